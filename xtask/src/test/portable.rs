//! Tests the code for other Unix systems on Linux.

use std::process::Command;

use super::report::Report;
use crate::command::{CommandFailure, cargo, root};
use crate::invocation::Invocation;

/// Runs the tests of the library and the command with the replacements for what only Linux offers.
/// A test of a promise that other systems do not keep needs Linux, and so stays ignored.
pub(crate) fn run(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut report = Report::default();
    report.tests("tests", tests().args(invocation.args))?;
    let mut names = Vec::new();
    for (reason, tests) in &report.results().ignored_by_reason {
        if !reason.starts_with("needs Linux") {
            names.extend(tests.iter().cloned());
        }
    }
    // The contract's embedded store needs Linux too, but libtest reports only one reason.
    names.retain(|name| !name.starts_with("file::"));
    let first_run = report.finish("Those that do not need Linux run next.");
    if names.is_empty() {
        return first_run;
    }
    let mut report = Report::default();
    report.tests("tests", tests().args(["--ignored", "--exact"]).args(names))?;
    report.finish("").and(first_run)
}

fn tests() -> Command {
    let mut tests = super::many_at_once(cargo(&["test", "--profile", "basic", "--no-fail-fast"]));
    // A separate directory, since other flags would compile everything again.
    tests.env("CARGO_TARGET_DIR", root().join("target/portable"));
    tests.env("RUSTFLAGS", "--cfg tenure_portable");
    tests.args(["-p", "tenure", "-p", "tenure-cli", "--all-features", "--tests", "--"]);
    tests
}
