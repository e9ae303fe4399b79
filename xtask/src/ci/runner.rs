//! Runs each suite in a process of its own, with its output in a log.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc;
use std::time::Instant;
use std::{env, thread};

use super::cost::{self, Cost};
use super::schedule::{Progress, Schedule};
use super::suite::{Load, Suite};
use super::summary;
use crate::command::{CommandFailure, root};
use crate::install::InstallOptions;
use crate::watchdog;

/// Runs the suites, prints the log of each when it ends, and then the summary. The run also fails
/// if one of `budgeted` exceeds its budget.
pub(super) fn run(
    suites: &[&Suite],
    budgeted: &[&Suite],
    options: InstallOptions,
) -> Result<(), CommandFailure> {
    let began = Instant::now();
    let xtask = own_copy().map_err(|error| CommandFailure::at(&logs(), &error))?;
    let processors = thread::available_parallelism().map_or(1, usize::from);
    let mut schedule = Schedule::new(suites, processors);
    let (sender, results) = mpsc::channel();
    loop {
        while let Some(suite) = schedule.start_next() {
            println!("=== {} starts, after {} s", suite.name, began.elapsed().as_secs());
            let name = suite.name;
            let command = command(&xtask, suite, options);
            let sender = sender.clone();
            thread::spawn(move || sender.send((name, run_logged(name, command))));
        }
        if !schedule.is_running() {
            break;
        }
        let Ok((name, result)) = results.recv() else { break };
        println!("=== the output of {name}\n{}", read_log(name));
        println!("=== {name} {}", summary::verdict(result));
        schedule.finish(name, result);
    }
    println!("{}", summary::of(&schedule.rows, began.elapsed(), read_log));
    judge(&schedule.rows, budgeted)
}

fn judge(rows: &[(&Suite, Progress)], budgeted: &[&Suite]) -> Result<(), CommandFailure> {
    let mut failed = Vec::new();
    let mut costly = Vec::new();
    for (suite, result) in rows {
        let is_budgeted = budgeted.iter().any(|other| other.name == suite.name);
        match result {
            Progress::Failed(_) => failed.push(suite.name),
            Progress::Passed(cost) if is_budgeted && suite.is_over_budget(*cost) => {
                costly.push(suite.name);
            }
            _ => {}
        }
    }
    if !failed.is_empty() {
        return Err(CommandFailure::new(format!(
            "the logs are in target/ci; to repeat the failed suites, run `cargo xtask ci {}`",
            failed.join(" ")
        )));
    }
    if !costly.is_empty() {
        return Err(CommandFailure::new(format!(
            "these suites have passed, but took more CPU than xtask/src/ci/table.rs allows: {}; \
             make each one cheaper, or move a part of it to the gate",
            costly.join(", ")
        )));
    }
    Ok(())
}

/// A later `cargo xtask` may replace the original while this run goes on.
fn own_copy() -> io::Result<PathBuf> {
    let copy = logs().join("xtask");
    fs::create_dir_all(logs())?;
    // Writing into the old file would fail while another run uses it.
    drop(fs::remove_file(&copy));
    fs::copy(env::current_exe()?, &copy)?;
    Ok(copy)
}

fn command(xtask: &Path, suite: &Suite, options: InstallOptions) -> Command {
    let niceness = match suite.load {
        Load::Waits | Load::Computes | Load::Crowds | Load::Alone => "0",
        Load::Builds => "10",
        // More suites wait for cargo.
        Load::BuildsGo => "15",
        Load::Busy => "19",
    };
    let mut command = cost::timing_shell(&times(suite.name));
    command.args(["nice", "-n", niceness]).arg(xtask).args([suite.name, "--no-build"]);
    if options.install {
        command.arg("--install");
    }
    watchdog::around(&command)
}

fn run_logged(name: &str, mut command: Command) -> Progress {
    // That of an earlier run must not be taken for this one's.
    drop(fs::remove_file(times(name)));
    let began = Instant::now();
    let status = File::create(log(name)).and_then(|log| {
        command.stdout(log.try_clone()?).stderr(log);
        let mut suite = command.spawn()?;
        // `wait` would close it first.
        let _watchdog = suite.stdin.take();
        suite.wait()
    });
    let cpu = fs::read_to_string(times(name)).ok().and_then(|times| cost::cpu_time(&times));
    let cost = Cost { elapsed: began.elapsed(), cpu: cpu.unwrap_or_default() };
    match status {
        Ok(status) if !status.success() => println!("{name} has ended with {status}"),
        Ok(_) if cpu.is_none() => println!("cannot read the CPU time in {}", times(name).display()),
        Ok(_) => return Progress::Passed(cost),
        Err(error) => println!("cannot run {name}: {error}"),
    }
    Progress::Failed(cost)
}

fn read_log(name: &str) -> String {
    String::from_utf8_lossy_owned(fs::read(log(name)).unwrap_or_default())
}

fn log(name: &str) -> PathBuf {
    logs().join(format!("{}.log", name.replace(':', "-")))
}

/// The file with a suite's CPU time.
fn times(name: &str) -> PathBuf {
    log(name).with_extension("times")
}

fn logs() -> PathBuf {
    root().join("target/ci")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Cost, Load, Progress, judge};
    use crate::ci::schedule::tests::suite;

    fn passed_after(cpu_seconds: u64) -> Progress {
        Progress::Passed(Cost { elapsed: Duration::MAX, cpu: Duration::from_secs(cpu_seconds) })
    }

    #[test]
    fn a_suite_over_its_budget_fails_only_a_run_that_checks_it() {
        let [a, b] = ["a", "b"].map(|name| suite(name, Load::Busy));
        let rows = [(&a, passed_after(a.budget)), (&b, passed_after(b.budget + 1))];
        assert!(judge(&rows, &[&a]).is_ok());
        let failure = judge(&rows, &[&a, &b]).unwrap_err().to_string();
        assert!(failure.contains("allows: b;"), "{failure}");
    }
}
