//! Runs `tenure-system`, which has the tests with real processes, on the installed packages.

use std::env;
use std::process::Command;

use crate::command::{CommandFailure, root, run};
use crate::install::servers;
use crate::installed;
use crate::invocation::Invocation;
use crate::test::built;

pub(crate) fn build(_: Invocation<'_>) -> Result<(), CommandFailure> {
    // With an example, cargo turns on the features of dev-dependencies, so the libraries serve for
    // the tests too.
    run(&mut built::ordinary_cargo(&["build", "--bin", "tenure-system", "--example", "threads"]))
}

pub(crate) fn build_releases(_: Invocation<'_>) -> Result<(), CommandFailure> {
    run(&mut command(&["releases", "build"]))
}

/// Takes `[FILTER]`.
pub(crate) fn compat(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run(command(&["releases"]).args(invocation.args))
}

/// Takes `[FILTER]`.
pub(crate) fn clients(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run(command(&["scenarios"]).args(invocation.args))
}

/// Takes `[FILTER]`.
pub(crate) fn migration(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run(command(&["migration"]).args(invocation.args))
}

/// Takes `[--seconds N] [WORD…]`.
pub(crate) fn faults(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run(command(&["faults"]).args(invocation.args))
}

/// Runs each plan once for each engine. Takes `[--all] [--seconds N] [WORD…]`.
pub(crate) fn all_faults(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run(command(&["faults", "--full"]).args(invocation.args))
}

/// Runs the command of [`with_servers`].
pub(crate) fn run_with_servers(options: &[&str], tests: &Command) -> Result<(), CommandFailure> {
    run(&mut with_servers(options, tests)?)
}

/// A command that starts servers, and runs `tests` with their addresses in its environment.
/// `options` are those of `tenure-system with-servers`.
pub(crate) fn with_servers(options: &[&str], tests: &Command) -> Result<Command, CommandFailure> {
    let mut system = command(&["with-servers"]);
    system.args(options).arg("--").arg(tests.get_program()).args(tests.get_args());
    system.env(servers::ONE_SERVER, servers::one()?);
    system.envs(tests.get_envs().filter_map(|(name, value)| Some((name, value?))));
    system.current_dir(tests.get_current_dir().unwrap_or_else(|| root()));
    Ok(system)
}

/// The program gets the installed packages, unless the caller's environment names others.
pub(crate) fn command(args: &[&str]) -> Command {
    let mut system = Command::new(root().join("target/debug/tenure-system"));
    system.args(args).current_dir(root());
    for (variable, path) in installed::VARIABLES {
        if env::var_os(variable).is_none() {
            system.env(variable, root().join(path));
        }
    }
    system
}
