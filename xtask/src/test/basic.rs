//! `cargo xtask test`: the tests that anybody can run, in a few minutes and with one server.

use std::path::Path;
use std::process::Command;

use super::many_at_once;
use super::report::Report;
use crate::command::{self, CommandFailure, cargo, without_tls};
use crate::install::{self, servers};
use crate::invocation::Invocation;

/// The arguments are for the test programs. The server is fetched with or without `--install`.
pub(crate) fn run(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut report = Report::default();
    let server = report.phase("server", servers::one)?;
    report.phase("compiling", compile)?;
    report.tests("tests", command(&server).args(invocation.args))?;
    report.finish(LEFT_OUT)
}

pub(crate) fn compile() -> Result<(), CommandFailure> {
    install::c_compiler()?;
    command::run(cargo_test().arg("--no-run"))
}

/// The command that runs the tests. Further arguments go to the test programs.
pub(crate) fn command(server: &Path) -> Command {
    let mut tests = many_at_once(cargo_test());
    tests.args(["--no-fail-fast", "--"]);
    tests.args(CROWDS.iter().flat_map(|module| ["--skip", module]));
    tests.env(servers::ONE_SERVER, server);
    tests
}

fn cargo_test() -> Command {
    let mut test = with_selection(&["test", "--profile", "basic"]);
    test.args(TARGETS.iter().flat_map(|target| ["--test", target]));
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

/// Their tests survive a pause of the host at any moment.
const TARGETS: [&str; 3] = ["contract", "main_paths", "scenarios"];

/// The scenarios of these modules take two thirds of the time, since nothing is optimized here.
const CROWDS: [&str; 9] = [
    "lease::backlog::",
    "quorum::crowds::",
    "quorum::minority::",
    "quorum::other_libraries::",
    "routing::sick_shard::",
    "topology::conditions::",
    "waiting::blocked_shares::",
    "waiting::overload",
    "waiting::shapes",
];

const LEFT_OUT: &str = "\
These were the library's contract and the command's main paths on a real server, and the scenarios
on virtual time. The largest crowds are filtered out, since they are slow without optimization.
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
