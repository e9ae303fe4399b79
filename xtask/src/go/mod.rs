//! Checks all Go code, and tests the Go client at real servers.

pub(crate) mod lint;
mod output;
pub(crate) mod snippets;
pub(crate) mod test;

use std::path::Path;
use std::process::Command;

pub(crate) fn tool(program: impl AsRef<Path>, directory: &Path) -> Command {
    let mut command = Command::new(program.as_ref());
    // As users build it.
    command.env("CGO_ENABLED", "0").current_dir(directory);
    command
}

pub(crate) const GOCRON: &str = "go/gocron";

/// A user of the client, with the drivers for SQL and other libraries.
pub(crate) const USER: &str = "testing/go";

pub(crate) const DRIVERS: &str = "testing/drivers/go";

pub(crate) const STACKS: &str = "testing/stacks/go";

const SHOP: &str = "examples/shop";
