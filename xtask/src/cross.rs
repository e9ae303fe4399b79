//! Type-checks the code for other operating systems, without a linker or a C compiler for them.
//!
//! The feature `tls` is left out, since its cryptography compiles C for the target. Its code has
//! no condition on the system.

use crate::command::{CommandFailure, checking_cargo, run, without_tls};
use crate::dependencies::Coverage;
use crate::install::{self, InstallOptions, wine::WINDOWS};

const MACOS: &str = "aarch64-apple-darwin";

/// What is checked. The tests take longer than the product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Targets {
    Product,
    WithTests,
}

/// Checks the library and the Python package for Windows. All tests but the contract need Unix.
pub(crate) fn windows(
    options: InstallOptions,
    targets: Targets,
) -> Result<Coverage, CommandFailure> {
    let mut what = vec!["-p", "tenure", "-p", "tenure-python"];
    what.extend(["--features", "tenure/cron,tenure/sqlite", "--lib"]);
    if targets == Targets::WithTests {
        what.extend(["--test", "contract"]);
    }
    check(options, WINDOWS, &what)
}

/// Checks the library and the command for macOS, and xtask, which runs their tests.
pub(crate) fn macos(options: InstallOptions, targets: Targets) -> Result<Coverage, CommandFailure> {
    let mut what = vec!["-p", "tenure-core", "-p", "tenure", "-p", "tenure-cli", "-p", "xtask"];
    what.extend(["--features", "tenure-cli/cron,tenure-cli/sqlite"]);
    if targets == Targets::WithTests {
        what.push("--tests");
    }
    check(options, MACOS, &what)
}

fn check(options: InstallOptions, target: &str, what: &[&str]) -> Result<Coverage, CommandFailure> {
    if !install::rust_target(options, target)? {
        return Ok(Coverage::Without(format!("{target}: run `rustup target add {target}`")));
    }
    let clippy = checking_cargo(&["clippy", "--no-default-features", "--target", target]);
    let mut clippy = without_tls(clippy);
    // SQLite's bindings then expect a library of the system, and compile no C.
    clippy.env("LIBSQLITE3_SYS_USE_PKG_CONFIG", "1");
    run(clippy.args(what).args(["--", "-D", "warnings"]))?;
    Ok(Coverage::Complete)
}
