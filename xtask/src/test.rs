//! `cargo xtask test`: checks the servers, then runs `cargo test`.

mod portable;
mod windows;

use std::process::Command;
use std::{env, thread};

use crate::command::{CommandFailure, cargo, run_quietly};
use crate::install::{self, InstallOptions};

/// Runs the tests of the workspace.
pub(crate) fn run(args: &[String]) -> Result<(), CommandFailure> {
    match args.split_first() {
        Some((first, rest)) if first == "--portable" => return portable::run(rest),
        Some((first, rest)) if first == "--windows" => return windows::run(rest),
        _ => {}
    }
    let (options, rest) = InstallOptions::parse(args)?;
    prepare(options)?;
    run_tests(&[], rest, &[])
}

/// Checks that everything the tests need besides cargo is installed.
pub(crate) fn prepare(options: InstallOptions) -> Result<(), CommandFailure> {
    install::servers(options)?;
    install::browser(options)?;
    run_quietly(Command::new("cc").arg("--version")).map(drop).map_err(|failure| {
        CommandFailure::new(format!(
            "the tests need a C compiler named cc (package gcc): {failure}"
        ))
    })
}

/// Runs `cargo test` for the workspace, or for the packages in the arguments. A crate with a failed
/// test does not hide the results of the others.
pub(crate) fn run_tests(
    flags: &[&str],
    rest: &[String],
    variables: &[(&str, &str)],
) -> Result<(), CommandFailure> {
    let mut command = many_at_once(cargo(&["test", "--no-fail-fast"]));
    if !names_packages(rest) {
        command.arg("--workspace");
    }
    // The feature `metrics` has its own tests.
    command.arg("--all-features").args(flags).args(rest).envs(variables.iter().copied());
    crate::command::run(&mut command)
}

/// Runs more tests at once than there are processors, unless the caller has set a number. Most
/// tests wait for a server, a TTL or a time limit.
pub(crate) fn many_at_once(mut suite: Command) -> Command {
    const PER_PROCESSOR: usize = 4;
    if env::var_os(THREADS).is_none() {
        let processors = thread::available_parallelism().map_or(1, usize::from);
        suite.env(THREADS, (PER_PROCESSOR * processors).to_string());
    }
    suite
}

/// The test harness reads this variable.
const THREADS: &str = "RUST_TEST_THREADS";

/// Whether the arguments for cargo, not those for the tests, select packages.
fn names_packages(args: &[String]) -> bool {
    let mut of_cargo = args.iter().take_while(|arg| *arg != "--");
    of_cargo.any(|arg| arg.starts_with("-p") || arg.starts_with("--package"))
}

#[cfg(test)]
mod tests {
    use super::names_packages;

    #[test]
    fn only_cargo_gets_the_packages() {
        let words = |line: &str| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
        assert!(names_packages(&words("--lib -p tenure")));
        assert!(names_packages(&words("--package=tenure")));
        assert!(!names_packages(&words("--lib -- -p tenure")));
    }
}
