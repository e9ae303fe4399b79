//! The formatter, the linter and the documentation of the Rust code.

use crate::command::{CommandFailure, cargo, checking_cargo, run};
use crate::invocation::Invocation;

pub(crate) fn tidy(_: Invocation<'_>) -> Result<(), CommandFailure> {
    crate::tidy::run()
}

pub(crate) fn fmt(_: Invocation<'_>) -> Result<(), CommandFailure> {
    let check = run(&mut cargo(&["fmt", "--all", "--", "--check"]));
    check.map_err(|failure| failure.within("`cargo fmt --all` corrects the format"))
}

pub(crate) fn clippy(_: Invocation<'_>) -> Result<(), CommandFailure> {
    lint(&["--workspace", "--all-features", "--all-targets"])
}

/// The library and the command without features.
pub(crate) fn without_features(_: Invocation<'_>) -> Result<(), CommandFailure> {
    lint(&["-p", "tenure", "-p", "tenure-cli", "--no-default-features"])
}

pub(crate) fn doc(_: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut doc = checking_cargo(&["doc", "--all-features", "--no-deps"]);
    doc.args(["--document-private-items", "-p", "tenure-core", "-p", "tenure"]);
    run(doc.env("RUSTDOCFLAGS", "-Dwarnings"))
}

fn lint(what: &[&str]) -> Result<(), CommandFailure> {
    let mut command = checking_cargo(&["clippy"]);
    run(command.args(what).args(["--", "-D", "warnings", "-D", "clippy::unimplemented"]))
}
