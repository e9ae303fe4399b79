//! The suites of the release gate that have no module of their own.

use std::process::Command;

use crate::command::{CommandFailure, cargo, root, run_quietly};
use crate::installed::readme;
use crate::invocation::Invocation;
use crate::system;

/// Tests the programs outside the workspace, whose dependencies take minutes to compile: the
/// examples, and the frozen program with sqlx.
pub(crate) fn examples(_: Invocation<'_>) -> Result<(), CommandFailure> {
    for package in ["testing/drivers/seller", "examples/postgres", "examples/service"] {
        let manifest = format!("{package}/Cargo.toml");
        let mut tests = cargo(&["test", "--locked", "--manifest-path", &manifest]);
        // The sale under faults builds its seller there too.
        tests.args(["--target-dir", "target/interop/seller"]);
        system::run_with_servers(&["--frozen-clock"], &tests)?;
    }
    Ok(())
}

/// Runs the README's first command as printed.
pub(crate) fn first_command(_: Invocation<'_>) -> Result<(), CommandFailure> {
    let line = readme::command("cargo run ")?;
    println!("{line}");
    let printed = run_quietly(Command::new("sh").args(["-c", &line]).current_dir(root()))?;
    if printed != "I hold the lock\n" {
        return Err(CommandFailure::new(format!("`{line}` has printed {printed:?}")));
    }
    Ok(())
}
