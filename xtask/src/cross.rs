//! Type-checks the code for other operating systems, without a linker or a C compiler for them.
//!
//! The feature `tls` is left out, since its cryptography compiles C for the target. Its code has
//! no condition on the system.

use crate::command::{CommandFailure, checking_cargo, not_checked, run, without_tls};
use crate::install::{self, wine::WINDOWS};
use crate::invocation::Invocation;

const MACOS: &str = "aarch64-apple-darwin";

/// Checks the library and the Python package for Windows, where only the contract's tests build.
/// For macOS, checks the library, the command, their tests, and xtask, which runs those.
pub(crate) fn all(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let windows = check(invocation, WINDOWS, FOR_WINDOWS);
    let macos = check(invocation, MACOS, FOR_MACOS);
    windows.and(macos)
}

const FOR_WINDOWS: &str =
    "-p tenure -p tenure-python --features tenure/cron,tenure/sqlite --lib --test contract";

const FOR_MACOS: &str = "-p tenure-core -p tenure -p tenure-cli -p xtask \
    --features tenure-cli/cron,tenure-cli/sqlite --lib --bins --tests";

fn check(invocation: Invocation<'_>, target: &str, what: &str) -> Result<(), CommandFailure> {
    if !install::rust_target(invocation.options, target)? {
        not_checked(&format!("{target}: run `rustup target add {target}`"));
        return Ok(());
    }
    let clippy = checking_cargo(&["clippy", "--no-default-features", "--target", target]);
    let mut clippy = without_tls(clippy);
    clippy.args(what.split(' '));
    run(clippy.args(["--", "-D", "warnings"]))
}
