//! `cargo xtask ci` runs all checks for a change, and `cargo xtask check` those that need no server.

use std::time::{Duration, Instant};

use crate::command::{CommandFailure, cargo, checking_cargo, run as run_command};
use crate::cross::Targets;
use crate::dependencies::{self, Coverage};
use crate::install::InstallOptions;
use crate::{cross, go, node, page, programs, python, readme, test, tidy};

/// Runs all steps.
pub(crate) fn run(args: &[String]) -> Result<(), CommandFailure> {
    run_steps(&[CHECKS, WITH_SERVERS].concat(), args)
}

/// Runs the steps that need no server.
pub(crate) fn check(args: &[String]) -> Result<(), CommandFailure> {
    run_steps(CHECKS, args)
}

/// Runs the steps for other operating systems, with the tests that `check` leaves out.
pub(crate) fn cross(args: &[String]) -> Result<(), CommandFailure> {
    run_steps(CROSS, args)
}

/// Runs the steps in order, and stops at the first failure.
fn run_steps(steps: &[(&'static str, CiStep)], args: &[String]) -> Result<(), CommandFailure> {
    InstallOptions::parse(args)?;
    let mut rows = Vec::new();
    let mut outcome = Ok(());
    for &(name, step) in steps {
        println!("=== {name}");
        let started = Instant::now();
        let remark = match step(args) {
            Ok(Coverage::Complete) => String::new(),
            Ok(Coverage::Without(what)) => format!("NOT CHECKED: {what}"),
            Err(failure) => {
                outcome = Err(failure.within(name));
                "FAILED".to_owned()
            }
        };
        rows.push((name, started.elapsed(), remark));
        if outcome.is_err() {
            break;
        }
    }
    println!("{}", table(&rows));
    outcome
}

type CiStep = fn(&[String]) -> Result<Coverage, CommandFailure>;

/// The steps that compile nothing come first, so that their faults show within seconds.
const CHECKS: &[(&str, CiStep)] = &[
    ("fmt", |_| complete(run_command(&mut cargo(&["fmt", "--all", "--", "--check"])))),
    ("tidy", |_| complete(tidy::run())),
    ("page", |args| page::check(InstallOptions::leading(args).0)),
    ("clippy", |_| complete(clippy(&["--workspace", "--all-features", "--all-targets"]))),
    // The library and the command without features.
    ("plain", |_| complete(clippy(&["-p", "tenure", "-p", "tenure-cli", "--no-default-features"]))),
    ("windows", |args| cross::windows(InstallOptions::leading(args).0, Targets::Product)),
    ("macos", |args| cross::macos(InstallOptions::leading(args).0, Targets::Product)),
    ("doc", |_| {
        let mut doc = checking_cargo(&["doc", "--all-features", "--no-deps"]);
        doc.args(["--document-private-items", "-p", "tenure-core", "-p", "tenure"]);
        complete(run_command(doc.env("RUSTDOCFLAGS", "-Dwarnings")))
    }),
    ("deny", |args| dependencies::deny(InstallOptions::leading(args).0)),
    ("oldest", |args| dependencies::oldest_rust(InstallOptions::leading(args).0)),
];

const CROSS: &[(&str, CiStep)] = &[
    ("windows", |args| cross::windows(InstallOptions::leading(args).0, Targets::WithTests)),
    ("macos", |args| cross::macos(InstallOptions::leading(args).0, Targets::WithTests)),
];

/// The tests have installed the servers when `compat` begins.
const WITH_SERVERS: &[(&str, CiStep)] = &[
    ("test", |args| complete(test::run(args))),
    ("all", |args| complete(test::remaining(args))),
    ("compat", |_| complete(programs::compat(&[]))),
    ("python", |args| complete(python::check(args))),
    ("go", |args| complete(go::check(args))),
    ("node", |args| complete(node::check(args))),
    ("faults", |_| complete(programs::faults(&[]))),
    ("readme", |args| complete(readme::check(args))),
];

fn complete(outcome: Result<(), CommandFailure>) -> Result<Coverage, CommandFailure> {
    outcome.map(|()| Coverage::Complete)
}

fn clippy(what: &[&str]) -> Result<(), CommandFailure> {
    let mut command = checking_cargo(&["clippy"]);
    run_command(command.args(what).args(["--", "-D", "warnings", "-D", "clippy::unimplemented"]))
}

/// A line for each step, with its time and a remark.
fn table(rows: &[(&str, Duration, String)]) -> String {
    let mut lines = vec![String::new()];
    for (name, time, remark) in rows {
        let line = format!("{name:<8}{:>8.1} s  {remark}", time.as_secs_f64());
        lines.push(line.trim_end().to_owned());
    }
    let total: Duration = rows.iter().map(|(_, time, _)| *time).sum();
    lines.push(format!("{:<8}{:>8.1} s", "total", total.as_secs_f64()));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::table;

    #[test]
    fn the_table_names_the_step_that_failed() {
        let rows = [
            ("fmt", Duration::from_millis(1250), String::new()),
            ("clippy", Duration::from_secs(61), "FAILED".to_owned()),
        ];
        let lines = ["", "fmt          1.2 s", "clippy      61.0 s  FAILED", "total       62.2 s"];
        assert_eq!(table(&rows).lines().collect::<Vec<_>>(), lines);
    }
}
