//! `cargo xtask test`: finds the servers, then runs `cargo test`.

pub(crate) mod basic;
mod failures;
mod portable;
pub(crate) mod report;
mod windows;

use std::collections::BTreeSet;
use std::process::Command;
use std::{env, thread};

use self::report::Report;
use crate::command::{self, CommandFailure, cargo, run_quietly};
use crate::install::{self, BROWSER, CRON, InstallOptions, PROMTOOL, SYSTEMD};

/// Runs the tests that the arguments select.
pub(crate) fn run(args: &[String]) -> Result<(), CommandFailure> {
    let mut args = args.to_vec();
    if args.first().is_some_and(|first| first == "--install")
        && args.get(1).is_some_and(|second| second != "--")
    {
        args.swap(0, 1);
    }
    match args.split_first() {
        Some((first, rest)) if first == "--all" => all(rest),
        Some((first, rest)) if first == "--remaining" => remaining(rest),
        Some((first, [])) if first == "--no-run" => basic::compile(),
        Some((first, rest)) if first == "--portable" => portable::run(rest),
        Some((first, rest)) if first == "--windows" => windows::run(rest),
        // These tests fetch their one server with or without `--install`.
        _ => basic::run(InstallOptions::parse(&args)?.1),
    }
}

/// Runs all tests of the workspace. A test fails if the host lacks what it needs.
fn all(args: &[String]) -> Result<(), CommandFailure> {
    let (options, rest) = InstallOptions::parse(args)?;
    let mut report = Report::new()?;
    report.phase("servers", || prepare_all(options))?;
    // Cargo refuses `--no-run` beside `--doc`.
    if !rest.iter().any(|arg| arg == "--doc") {
        report.phase("compiling", || command::run(&mut of_workspace(&["--no-run"], rest)))?;
    }
    report.tests("tests", of_workspace(&[], rest).env(SUITE, "all"))?;
    report.finish("")
}

/// Runs all tests except [`COMPLETE_IN_BASIC`]. Cargo cannot exclude a target, so this names the
/// others. With `--no-run`, it only prepares and compiles them.
pub(crate) fn remaining(args: &[String]) -> Result<(), CommandFailure> {
    let only_compiles = args.first().is_some_and(|first| first == "--no-run");
    let args = if only_compiles { args.get(1..).unwrap_or_default() } else { args };
    let (options, rest) = InstallOptions::parse(args)?;
    let mut report = Report::new()?;
    report.phase("servers", || prepare_all(options))?;
    let metadata = metadata()?;
    let mut targets = vec!["--lib", "--bins"];
    targets.extend(remaining_targets(&metadata).into_iter().flat_map(|name| ["--test", name]));
    report.phase("compiling", || {
        command::run(of_workspace(&targets, &[]).arg("--no-run"))?;
        command::run(&mut cargo(&["build", "--workspace", "--all-features", "--examples"]))
    })?;
    if only_compiles {
        return Ok(());
    }
    report.tests("tests", of_workspace(&targets, rest).env(SUITE, "all"))?;
    // `--doc` overrides the testkit's `doctest = false`.
    let docs = ["--doc", "--", "--skip", "testkit"];
    report.tests("doc tests", of_workspace(&docs, &[]).env(SUITE, "all"))?;
    report.finish("Not repeated: the scenarios, which `cargo xtask test` runs.")
}

/// The target whose tests depend on no feature, server or suite.
const COMPLETE_IN_BASIC: &str = "scenarios";

fn metadata() -> Result<String, CommandFailure> {
    run_quietly(&mut cargo(&["metadata", "--no-deps", "--format-version", "1"]))
}

/// The other integration tests. Cargo lists them, so that a new one cannot be forgotten.
fn remaining_targets(metadata: &str) -> BTreeSet<&str> {
    let targets = metadata.split(r#""kind":["test"],"crate_types":["bin"],"name":""#).skip(1);
    let names = targets.filter_map(|target| target.split('"').next());
    names.filter(|name| *name != COMPLETE_IN_BASIC).collect()
}

fn prepare_all(options: InstallOptions) -> Result<(), CommandFailure> {
    prepare(options)?;
    install::sql_servers(options)?;
    install::programs(options, &[CRON, PROMTOOL, SYSTEMD])
}

/// The variable that tells the testkit which command runs the tests.
const SUITE: &str = "TENURE_TEST_SUITE";

/// Checks that the servers, the browser and a C compiler are installed.
pub(crate) fn prepare(options: InstallOptions) -> Result<(), CommandFailure> {
    install::servers::all(options)?;
    install::programs(options, &[BROWSER])?;
    check_c_compiler()
}

fn check_c_compiler() -> Result<(), CommandFailure> {
    let version = run_quietly(Command::new("cc").arg("--version"));
    version.map(drop).map_err(|failure| failure.within("the tests need a C compiler named cc"))
}

/// `cargo test` for the workspace, or for the packages in the arguments. A crate with a failed
/// test does not hide the results of the others.
pub(crate) fn of_workspace(flags: &[&str], rest: &[String]) -> Command {
    let mut command = many_at_once(cargo(&["test", "--no-fail-fast", "--all-features"]));
    if !names_packages(rest) {
        command.arg("--workspace");
    }
    command.args(flags).args(rest);
    command
}

/// Runs more tests at once than there are processors, unless the caller has set a number. Most
/// tests wait for a server, a TTL or a time limit.
fn many_at_once(mut suite: Command) -> Command {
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
    use super::{metadata, names_packages, remaining_targets};

    #[test]
    fn only_the_scenarios_are_not_repeated() {
        let metadata = metadata().unwrap();
        let targets = remaining_targets(&metadata);
        for name in ["alone", "contract", "it", "lua", "main_paths", "real"] {
            assert!(targets.contains(name), "{name} is not in {targets:?}");
        }
        assert!(!targets.contains("scenarios"));
    }

    #[test]
    fn only_cargo_gets_the_packages() {
        let words = |line: &str| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
        assert!(names_packages(&words("--lib -p tenure")));
        assert!(names_packages(&words("--package=tenure")));
        assert!(!names_packages(&words("--lib -- -p tenure")));
    }
}
