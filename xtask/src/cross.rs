//! Type-checks the code for other operating systems, without a linker or a C compiler for them.
//!
//! The feature `tls` is left out, since its cryptography compiles C for the target. Its code has
//! no condition on the system.

use crate::command::{CommandFailure, cargo, run, without_tls};
use crate::dependencies::Coverage;
use crate::install::{self, InstallOptions, wine::WINDOWS};

const MACOS: &str = "aarch64-apple-darwin";

/// Checks the library for Windows, with the contract, and the Python package. The library's other
/// tests need Unix.
pub(crate) fn windows(options: InstallOptions) -> Result<Coverage, CommandFailure> {
    let packages = ["-p", "tenure", "-p", "tenure-python"];
    let targets = ["--features", "tenure/cron,tenure/sqlite", "--lib", "--test", "contract"];
    check(options, WINDOWS, &[packages.as_slice(), &targets].concat())
}

/// Checks the library and the command for macOS, with their tests, and xtask, which runs those.
pub(crate) fn macos(options: InstallOptions) -> Result<Coverage, CommandFailure> {
    let packages = ["-p", "tenure-core", "-p", "tenure", "-p", "tenure-cli", "-p", "xtask"];
    let targets = ["--features", "tenure-cli/cron,tenure-cli/sqlite", "--tests"];
    check(options, MACOS, &[packages.as_slice(), &targets].concat())
}

fn check(options: InstallOptions, target: &str, what: &[&str]) -> Result<Coverage, CommandFailure> {
    if !install::rust_target(options, target)? {
        return Ok(Coverage::Without(format!("{target}: run `rustup target add {target}`")));
    }
    let mut clippy = without_tls(cargo(&["clippy", "--no-default-features", "--target", target]));
    // SQLite's bindings then expect a library of the system, and compile no C.
    clippy.env("LIBSQLITE3_SYS_USE_PKG_CONFIG", "1");
    run(clippy.args(what).args(["--", "-D", "warnings"]))?;
    Ok(Coverage::Complete)
}
