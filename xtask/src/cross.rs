//! Type-checks the code for other operating systems, without a linker or a C compiler for them.
//!
//! The feature `tls` is left out, since its cryptography compiles C for the target. Its code has
//! no condition on the system.

use crate::command::{CommandFailure, cargo, run};
use crate::dependencies::Coverage;
use crate::install::{self, InstallOptions, wine::WINDOWS};

const MACOS: &str = "aarch64-apple-darwin";

/// Checks the library for Windows.
pub(crate) fn windows(options: InstallOptions) -> Result<Coverage, CommandFailure> {
    check(options, WINDOWS, &["-p", "tenure", "--features", "cron,sqlite"])
}

/// Checks the command for macOS, and with it the library.
pub(crate) fn macos(options: InstallOptions) -> Result<Coverage, CommandFailure> {
    check(options, MACOS, &["-p", "tenure-cli", "--features", "cron,sqlite"])
}

fn check(options: InstallOptions, target: &str, what: &[&str]) -> Result<Coverage, CommandFailure> {
    if !install::rust_target(options, target)? {
        return Ok(Coverage::Without(format!("{target}: run `rustup target add {target}`")));
    }
    let mut clippy = cargo(&["clippy", "--no-default-features", "--target", target]);
    // SQLite's bindings then expect a library of the system, and compile no C.
    clippy.env("LIBSQLITE3_SYS_USE_PKG_CONFIG", "1");
    run(clippy.args(what).args(["--", "-D", "warnings"]))?;
    Ok(Coverage::Complete)
}
