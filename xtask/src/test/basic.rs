//! `cargo xtask test`: the tests that anybody can run, in about ten minutes and with one server.

use std::path::Path;
use std::process::Command;

use super::report::Report;
use super::{SUITE, many_at_once};
use crate::command::{self, CommandFailure, cargo, without_tls};
use crate::install::servers;

/// Runs the tests. `args` are for the test programs.
pub(super) fn run(args: &[String]) -> Result<(), CommandFailure> {
    let mut report = Report::new()?;
    let server = report.phase("server", servers::one)?;
    report.phase("compiling", compile)?;
    for (name, mut tests) in commands(&server) {
        report.tests(name, tests.args(args))?;
    }
    report.finish(LEFT_OUT)
}

/// Compiles all but the doc tests, which rustdoc compiles in each run.
pub(crate) fn compile() -> Result<(), CommandFailure> {
    super::check_c_compiler()?;
    command::run(cargo_test().args(targets()).arg("--no-run"))
}

/// The commands that run the tests, with their names. Further arguments go to the test programs.
pub(crate) fn commands(server: &Path) -> [(&'static str, Command); 2] {
    [("tests", targets()), ("doc tests", vec!["--doc"])].map(|(name, targets)| {
        let mut tests = many_at_once(cargo_test());
        tests.args(targets).args(["--no-fail-fast", "--", "--format=terse"]);
        tests.env(SUITE, "basic").env(servers::ONE_SERVER, server);
        // Proptest's default. Some properties ask for many more, which needs an optimized build.
        tests.env("PROPTEST_CASES", "256");
        (name, tests)
    })
}

fn cargo_test() -> Command {
    with_selection(&["test", "--profile", "basic"])
}

/// Every command has the same packages and features, or cargo would compile the dependencies again.
fn with_selection(args: &[&str]) -> Command {
    let mut command = without_tls(cargo(args));
    command.args(["--no-default-features", "--features", FEATURES]);
    command.args(PACKAGES.iter().flat_map(|package| ["--package", package]));
    command
}

fn targets() -> Vec<&'static str> {
    let mut targets = vec!["--lib", "--bins"];
    targets.extend(TARGETS.iter().flat_map(|target| ["--test", target]));
    targets
}

const PACKAGES: [&str; 4] = ["tenure-core", "tenure", "tenure-cli", "tenure-world"];

/// Not `tls` and `dashboard`, whose dependencies take minutes to compile.
const FEATURES: &str = "tenure-cli/cron,tenure-cli/sqlite,tenure/testing";

/// The test targets besides the unit tests. Their tests survive a pause of the host at any moment.
const TARGETS: [&str; 4] = ["lua", "scenarios", "contract", "main_paths"];

const LEFT_OUT: &str = "\
Not compiled: the tests of TLS, of the dashboard, of faults in real servers and processes, and of
the project's own tools; the model checkers; and fuzzing beyond the seeds.
`cargo xtask test --all --install` runs everything. It needs Debian 12 and root.";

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
