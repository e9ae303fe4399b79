//! `cargo xtask quick`: what a developer runs before each commit.
//!
//! Nothing here needs a server or meets a real deadline, so a busy host only makes it slower.

use crate::checks;
use crate::command::{self, CommandFailure, cargo};
use crate::install::{self, InstallOptions};
use crate::invocation::Invocation;
use crate::test::report::Report;

/// Stops at the first phase that fails, and begins with the shortest. Takes `[-- ARGS]` for the
/// tests.
pub(crate) fn run(args: &[String]) -> Result<(), CommandFailure> {
    let (options, args) = InstallOptions::parse(args)?;
    let invocation = Invocation { options, args: &[] };
    install::c_compiler()?;
    let mut report = Report::default();
    report.phase("fmt", || checks::fmt(invocation))?;
    report.phase("tidy", || checks::tidy(invocation))?;
    report.phase("clippy", || checks::clippy(invocation))?;
    report.phase("compiling", || command::run(cargo(&TESTS).arg("--no-run")))?;
    report.tests("tests", cargo(&TESTS).args(["--no-fail-fast", "--"]).args(args))?;
    report.finish(LEFT_OUT)
}

const TESTS: [&str; 7] =
    ["test", "--workspace", "--all-features", "--lib", "--bins", "--test", "scenarios"];

const LEFT_OUT: &str = "\
These were Rust's unit tests, and the scenarios on virtual time.
`cargo xtask ci --since main --install` adds real servers and the other languages.";
