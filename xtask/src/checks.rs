//! The formatter, the linter and the documentation of the Rust code, and the linters of scripts.

use std::process::Command;

use crate::command::{CommandFailure, cargo, checking_cargo, root, run};
use crate::files;
use crate::install::{self, LUACHECK, SHELLCHECK};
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

/// Formats and lints the examples that are not in the workspace.
pub(crate) fn examples(_: Invocation<'_>) -> Result<(), CommandFailure> {
    outside_the_workspace(["examples/postgres", "examples/service"])
}

/// The same for the drivers.
pub(crate) fn drivers(_: Invocation<'_>) -> Result<(), CommandFailure> {
    outside_the_workspace(["testing/drivers/rust", "testing/drivers/seller"])
}

fn outside_the_workspace(directories: [&str; 2]) -> Result<(), CommandFailure> {
    for directory in directories {
        let manifest = format!("{directory}/Cargo.toml");
        run(&mut cargo(&["fmt", "--manifest-path", &manifest, "--", "--check"]))?;
        lint(&["--locked", "--manifest-path", &manifest, "--all-targets"])?;
    }
    Ok(())
}

/// Looks for undefined names in the assembled Lua scripts, and lints the shell scripts.
pub(crate) fn scripts(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    install::programs(invocation.options, &[LUACHECK, SHELLCHECK])?;
    let mut lua = Command::new("luacheck");
    // The warnings whose codes begin with 1 are those about global names.
    lua.args(["go/scripts", "--quiet", "--std", "lua51", "--only", "1"]);
    run(lua.args(["--read-globals", "redis", "--globals", "KEYS", "ARGV"]).current_dir(root()))?;

    let mut scripts = files::sources()?;
    scripts.retain(|file| file.is(&["sh"]) || file.path.starts_with(".ci/"));
    let mut shell = Command::new("shellcheck");
    run(shell.args(scripts.iter().map(|file| &file.path)).current_dir(root()))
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
