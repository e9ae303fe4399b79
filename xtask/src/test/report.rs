//! Runs the phases of a test command, and sums up their times and results.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Read as _, Write as _};
use std::path::PathBuf;
use std::process::{self, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use crate::command::{CommandFailure, root};
use crate::files;

/// What has happened so far.
pub(super) struct Report {
    phases: Vec<(String, Duration)>,
    total: Total,
    /// The testkit appends a line for each test that is left out.
    left_out: PathBuf,
}

impl Report {
    pub(super) fn new() -> Result<Self, CommandFailure> {
        let left_out = root().join(format!("target/tmp/left-out-{}", process::id()));
        files::write(&left_out, "")?;
        Ok(Self { phases: Vec::new(), total: Total::default(), left_out })
    }

    /// Announces a phase, and measures it.
    pub(super) fn phase<T>(&mut self, name: &str, work: impl FnOnce() -> T) -> T {
        println!("=== {name}");
        let started = Instant::now();
        let outcome = work();
        self.phases.push((name.to_owned(), started.elapsed()));
        outcome
    }

    /// Runs `cargo test` as a phase. A failed test is counted, and is no error yet.
    pub(super) fn tests(&mut self, name: &str, tests: &mut Command) -> Result<(), CommandFailure> {
        tests.env(LEFT_OUT, &self.left_out);
        let run = self.phase(name, || run_and_record(tests));
        let (output, status) =
            run.map_err(|e| CommandFailure::new(format!("cannot run the {name}: {e}")))?;
        let total = Total::of(&output, status.success());
        self.total.passed += total.passed;
        self.total.failed += total.failed;
        Ok(())
    }

    /// Prints the summary, with a remark on what the command never runs. Fails if a test has.
    pub(super) fn finish(self, remark: &str) -> Result<(), CommandFailure> {
        let left_out = fs::read_to_string(&self.left_out);
        let left_out = left_out.map_err(|error| CommandFailure::at(&self.left_out, &error))?;
        println!("{}", summary(&self.phases, self.total, &left_out, remark));
        if self.total.failed > 0 {
            return Err(CommandFailure::new("tests have failed; their output is above"));
        }
        if self.total.passed == 0 {
            return Err(CommandFailure::new("no test has run; check the filter"));
        }
        Ok(())
    }
}

impl Drop for Report {
    fn drop(&mut self) {
        drop(fs::remove_file(&self.left_out));
    }
}

/// The testkit reads this variable.
pub(crate) const LEFT_OUT: &str = "TENURE_TEST_LEFT_OUT";

/// The results as the test harness counts them: a test that is left out has passed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Total {
    passed: usize,
    failed: usize,
}

impl Total {
    /// Adds up the last lines of the test programs.
    fn of(output: &str, has_succeeded: bool) -> Self {
        let mut total = Self::default();
        for result in output.lines().filter_map(|line| line.strip_prefix("test result: ")) {
            let count = |what: &str| {
                let (before, _) = result.split_once(what)?;
                before.rsplit(' ').next()?.parse::<usize>().ok()
            };
            total.passed += count(" passed;").unwrap_or_default();
            total.failed += count(" failed;").unwrap_or_default();
        }
        // A program that crashes, or does not compile, prints no result.
        if !has_succeeded {
            total.failed = total.failed.max(1);
        }
        total
    }
}

/// Passes the output on as it comes, since a line of dots may take long to fill.
fn run_and_record(tests: &mut Command) -> io::Result<(String, ExitStatus)> {
    let mut cargo = tests.stdout(Stdio::piped()).spawn()?;
    let mut pipe = cargo.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let mut output = Vec::new();
    let mut buffer = [0; 8192];
    loop {
        let length = pipe.read(&mut buffer)?;
        let chunk = buffer.get(..length).unwrap_or_default();
        if chunk.is_empty() {
            break;
        }
        output.extend_from_slice(chunk);
        io::stdout().write_all(chunk)?;
        io::stdout().flush()?;
    }
    Ok((String::from_utf8_lossy(&output).into_owned(), cargo.wait()?))
}

/// `left_out` has lines with a test, a tab, and what the test needs.
fn summary(phases: &[(String, Duration)], total: Total, left_out: &str, remark: &str) -> String {
    let mut lines = vec!["=== summary".to_owned()];
    let all_phases = ("total".to_owned(), phases.iter().map(|(_, time)| *time).sum());
    for (name, time) in phases.iter().chain([&all_phases]) {
        lines.push(format!("{name:<10}{:>8.1} s", time.as_secs_f64()));
    }
    lines.push(String::new());

    let mut tests = BTreeSet::new();
    let mut by_need = BTreeMap::<&str, usize>::new();
    for (test, need) in left_out.lines().filter_map(|line| line.split_once('\t')) {
        if tests.insert(test) {
            *by_need.entry(need).or_default() += 1;
        }
    }
    if !tests.is_empty() {
        lines.push("Left out, though libtest counts them as passed, since they need:".to_owned());
        lines.extend(by_need.iter().map(|(need, count)| format!("{count:>6}  {need}")));
    }
    if !remark.is_empty() {
        lines.push(format!("{remark}\n"));
    }
    let passed = total.passed.saturating_sub(tests.len());
    lines.push(format!("{passed} passed, {} failed", total.failed));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Total, summary};

    const PASSED: &str = "..\ntest result: ok. 12 passed; 0 failed; 0 ignored; 0 measured\n";

    #[test]
    fn the_results_of_all_programs_are_added() {
        let output = format!("{PASSED}test result: FAILED. 30 passed; 2 failed; 0 ignored\n");
        assert_eq!(Total::of(&output, false), Total { passed: 42, failed: 2 });
    }

    #[test]
    fn a_program_that_crashes_counts_as_a_failure() {
        assert_eq!(Total::of(PASSED, false), Total { passed: 12, failed: 1 });
    }

    #[test]
    fn a_test_that_is_left_out_has_not_passed() {
        let phases = [("compiling", 61), ("tests", 2)];
        let phases = phases.map(|(name, seconds)| (name.to_owned(), Duration::from_secs(seconds)));
        let left_out = "it a\troot\nit b\troot\nit a\tcron\n";
        let summary = summary(&phases, Total { passed: 12, failed: 1 }, left_out, "Try this.");
        let lines = [
            "=== summary",
            "compiling     61.0 s",
            "tests          2.0 s",
            "total         63.0 s",
            "",
            "Left out, though libtest counts them as passed, since they need:",
            "     2  root",
            "Try this.",
            "",
            "10 passed, 1 failed",
        ];
        assert_eq!(summary.lines().collect::<Vec<_>>(), lines);
    }
}
