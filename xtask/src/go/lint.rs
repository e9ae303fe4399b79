//! The formatter and the linters of all Go code.

use std::path::PathBuf;
use std::process::Command;

use super::{DRIVERS, GOCRON, SHOP, STACKS, USER, tool};
use crate::command::{CommandFailure, root, run, run_quietly};
use crate::install::{self, InstallOptions};
use crate::invocation::Invocation;

/// Lints what users get.
pub(crate) fn product(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    PRODUCT.iter().try_for_each(|path| module(path, invocation))
}

/// Runs vet and staticcheck on one module. Both also analyse all its dependencies.
pub(crate) fn module(path: &str, invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let directory = root().join(path);
    run(tool("go", &directory).args(["vet", "./..."]))?;
    run(tool(staticcheck(invocation.options)?, &directory).arg("./..."))
}

/// gofmt lists the files that it would change, and succeeds even so.
pub(crate) fn fmt(_: Invocation<'_>) -> Result<(), CommandFailure> {
    install::go()?;
    let unformatted = run_quietly(tool("gofmt", root()).arg("-l").args(PRODUCT).args(OF_TESTS))?;
    if unformatted.is_empty() {
        return Ok(());
    }
    Err(CommandFailure::new(format!("run `gofmt -w` on these files:\n{unformatted}")))
}

/// Finds the pinned staticcheck, or installs it. One in `PATH` serves without `--install`.
pub(crate) fn staticcheck(options: InstallOptions) -> Result<PathBuf, CommandFailure> {
    let directory = root().join(format!("target/tools/staticcheck-{STATICCHECK}"));
    let pinned = directory.join("staticcheck");
    if pinned.is_file() {
        return Ok(pinned);
    }
    let package = format!("honnef.co/go/tools/cmd/staticcheck@{STATICCHECK}");
    if options.install {
        install::go_program(&package, &directory)?;
        return Ok(pinned);
    }
    if run_quietly(Command::new("staticcheck").arg("-version")).is_ok() {
        return Ok("staticcheck".into());
    }
    Err(CommandFailure::new(format!(
        "staticcheck is missing; add --install, or run `go install {package}`"
    )))
}

const PRODUCT: [&str; 3] = ["go", GOCRON, SHOP];

/// The modules with many large dependencies. Each has a suite for its lints.
const OF_TESTS: [&str; 3] = [USER, DRIVERS, STACKS];

/// The version of staticcheck's module. conda-forge has none that understands Go 1.27.
const STATICCHECK: &str = "v0.8.2";
