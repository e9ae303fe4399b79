//! `cargo xtask test`: the tests that anybody can run, in two minutes and with one server.

use std::path::Path;
use std::process::Command;

use super::report::Report;
use super::{UNSTABLE_OPTIONS, WITH_TIMES, many_at_once, scenarios};
use crate::command::{self, CommandFailure, cargo, without_tls};
use crate::install::{self, servers};
use crate::invocation::Invocation;

/// The arguments are for the test programs. The server is fetched with or without `--install`.
pub(crate) fn run(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut report = Report::default();
    let server = report.phase("server", servers::one)?;
    report.phase("compiling", compile)?;
    report.tests("tests", at_server(&server).args(WITH_TIMES).args(invocation.args))?;
    let mut scenarios = tests_of(&[SCENARIOS]);
    if invocation.args.is_empty() {
        scenarios.args(scenarios::BASIC);
    }
    report.tests("scenarios", scenarios.args(WITH_TIMES).args(invocation.args))?;
    report.finish(LEFT_OUT)
}

pub(crate) fn compile() -> Result<(), CommandFailure> {
    install::c_compiler()?;
    let mut build = cargo_test(&AT_SERVER);
    command::run(build.args(["--test", SCENARIOS, "--no-run"]))
}

/// The command that runs the tests at a real server. Further arguments go to the test programs.
pub(crate) fn at_server(server: &Path) -> Command {
    let mut tests = many_at_once(tests_of(&AT_SERVER));
    tests.env(servers::ONE_SERVER, server);
    tests
}

fn tests_of(targets: &[&str]) -> Command {
    let mut tests = cargo_test(targets);
    let runner = format!("target.'cfg(all())'.runner = ['env', '{UNSTABLE_OPTIONS}=1']");
    tests.args(["--config", &runner, "--no-fail-fast", "--"]);
    tests
}

fn cargo_test(targets: &[&str]) -> Command {
    let mut test = with_selection(&["test", "--profile", "basic"]);
    test.args(targets.iter().flat_map(|target| ["--test", target]));
    test
}

/// Every command has the same packages and features, or cargo would compile the dependencies again.
fn with_selection(args: &[&str]) -> Command {
    let mut command = without_tls(cargo(args));
    command.args(["--no-default-features", "--features", FEATURES]);
    command.args(PACKAGES.iter().flat_map(|package| ["--package", package]));
    command
}

const PACKAGES: [&str; 3] = ["tenure", "tenure-cli", "tenure-world"];

/// Not `tls` and `dashboard`, whose dependencies take minutes to compile.
const FEATURES: &str = "tenure-cli/cron,tenure-cli/sqlite,tenure/testing";

/// The test programs that need a server. Their tests survive a pause of the host at any moment.
const AT_SERVER: [&str; 2] = ["contract", "main_paths"];

/// The test program with the scenarios on virtual time.
const SCENARIOS: &str = "scenarios";

const LEFT_OUT: &str = "\
These were the library's contract and the command's main paths on a real server, and scenarios on
virtual time for a lock, guarded writes, a job and failovers. `cargo xtask scenarios` has more.
`cargo xtask ci --install` runs all other tests too. It needs Debian 12 and root.";

#[cfg(test)]
mod tests {
    use super::with_selection;
    use crate::command::run_quietly;

    #[test]
    fn the_basic_tests_compile_no_cryptography() {
        let tree = run_quietly(&mut with_selection(&["tree", "--locked"])).unwrap();
        assert!(tree.contains("tenure-testkit"), "{tree}");
        assert!(!tree.contains("aws-lc"), "{tree}");
    }
}
