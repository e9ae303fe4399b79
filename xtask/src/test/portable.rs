//! Tests the code for other Unix systems on Linux.

use super::report::Report;
use crate::command::{CommandFailure, cargo, root};
use crate::invocation::Invocation;

/// Runs the tests of the library and the command with the replacements for what only Linux offers.
/// A test of a promise that other systems do not keep needs Linux, and so is left out.
pub(crate) fn run(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut suite = super::many_at_once(cargo(&["test", "--profile", "basic", "--no-fail-fast"]));
    // A separate directory, since other flags would compile everything again.
    suite.env("CARGO_TARGET_DIR", root().join("target/portable"));
    suite.env("RUSTFLAGS", "--cfg tenure_portable");
    suite.args(["-p", "tenure", "-p", "tenure-cli", "--all-features", "--tests"]);
    suite.arg("--").args(invocation.args);
    let mut report = Report::new()?;
    report.tests("tests", &mut suite)?;
    report.finish("")
}
