//! The suites of the release gate that have no module of their own.

use std::process::Command;

use crate::command::{CommandFailure, cargo, run};
use crate::invocation::Invocation;
use crate::system;

/// The programs outside the workspace, whose dependencies take minutes to compile: the seller,
/// whose tests fence through sqlx, and the examples.
const PACKAGES: [&str; 3] = ["testing/drivers/seller", "examples/postgres", "examples/service"];

/// Compiles the tests of [`PACKAGES`]. A build yields the processors to other suites, which these
/// tests must not do, since they run in real time.
pub(crate) fn build_examples(_: Invocation<'_>) -> Result<(), CommandFailure> {
    for package in PACKAGES {
        run(tests_of(package).arg("--no-run"))?;
    }
    Ok(())
}

/// Runs the tests of [`PACKAGES`].
pub(crate) fn examples(_: Invocation<'_>) -> Result<(), CommandFailure> {
    for package in PACKAGES {
        system::run_with_servers(&["--frozen-clock"], &tests_of(package))?;
    }
    Ok(())
}

fn tests_of(package: &str) -> Command {
    let manifest = format!("{package}/Cargo.toml");
    let mut tests = cargo(&["test", "--locked", "--manifest-path", &manifest]);
    // The sale under faults builds its seller there too.
    tests.args(["--target-dir", "target/interop/seller"]);
    tests
}
