//! The end of a run's output. Often only the end of a long log is kept, so it repeats what matters.

use std::time::Duration;

use super::cost::Cost;
use super::schedule::Progress;
use super::slowest;
use super::suite::Suite;
use crate::command::NOT_CHECKED;

/// The slowest tests of each suite, an excerpt of each failed one's log, and a line for each suite.
pub(super) fn of(
    rows: &[(&Suite, Progress)],
    total: Duration,
    log_of: impl Fn(&str) -> String,
) -> String {
    let mut slow_tests = Vec::new();
    let mut excerpts = Vec::new();
    let mut table = vec!["=== suites".to_owned()];
    let mut passed = 0;
    let mut failed = 0;
    let mut cpu = Duration::ZERO;
    for (suite, result) in rows {
        let name = suite.name;
        let line = format!("{name:<20}{}", verdict(*result));
        let (Progress::Passed(cost) | Progress::Failed(cost)) = result else {
            table.push(line);
            continue;
        };
        let excess = if suite.is_over_budget(*cost) { ", EXCEEDED" } else { "" };
        table.push(format!("{line}, budget{:>5}{excess}", suite.budget));
        cpu += cost.cpu;
        let log = log_of(name);
        let slowest = slowest::of(&log);
        if !slowest.is_empty() {
            slow_tests.push(format!("=== the slowest tests of {name}"));
            slow_tests.extend(slowest);
        }
        if let Progress::Failed(_) = result {
            failed += 1;
            excerpts.push(format!("=== from the log of {name}"));
            excerpts.extend(excerpt(&log));
        } else {
            passed += 1;
            let remarks = log.lines().filter(|line| line.starts_with(NOT_CHECKED));
            table.extend(remarks.map(|remark| format!("    {remark}")));
        }
    }
    let skipped = rows.len() - passed - failed;
    table.push(format!("{:<26}{}", "in total", shown(Cost { elapsed: total, cpu })));
    table.push(format!("suites: {passed} passed, {failed} failed, {skipped} skipped"));
    [slow_tests, excerpts, table].concat().join("\n")
}

pub(super) fn verdict(result: Progress) -> String {
    match result {
        Progress::Passed(cost) => format!("passed{}", shown(cost)),
        Progress::Failed(cost) => format!("FAILED{}", shown(cost)),
        Progress::Skipped(need) => format!("SKIPPED, since it needs {need}"),
        Progress::Pending | Progress::Running => "UNFINISHED".to_owned(),
    }
}

fn shown(cost: Cost) -> String {
    format!("{:>6} s,{:>6} s of CPU", cost.elapsed.as_secs(), cost.cpu.as_secs())
}

/// The beginning of the first failure, and the last lines.
fn excerpt(log: &str) -> Vec<String> {
    let lines: Vec<_> = log.lines().collect();
    let (earlier, last) = lines.split_at(lines.len().saturating_sub(LINES));
    let failure = earlier.iter().skip_while(|line| !begins_a_failure(line)).take(LINES);
    failure.chain(last).map(|line| line.chars().take(COLUMNS).collect()).collect()
}

/// In libtest, Go, pytest, Node.js and the compilers. Go reports a race before it names the test.
fn begins_a_failure(line: &str) -> bool {
    let beginnings =
        ["---- ", "--- FAIL", "WARNING: DATA RACE", "panic: ", "E   ", "✖ ", "error:", "error["];
    beginnings.iter().any(|beginning| line.trim_start().starts_with(beginning))
}

const LINES: usize = 20;

/// A message may dump a whole history in one line.
const COLUMNS: usize = 400;

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Cost, LINES, excerpt, of};
    use crate::ci::schedule::Progress;
    use crate::ci::schedule::tests::suite;
    use crate::ci::suite::Load;

    #[test]
    fn the_summary_has_each_failure_and_each_suite() {
        let [a, b, c, d] = ["a", "b", "c", "d"].map(|name| suite(name, Load::Busy));
        let minute = Duration::from_secs(60);
        let cheap = Cost { elapsed: minute, cpu: minute / 2 };
        let costly = Cost { elapsed: 2 * minute, cpu: 4 * minute };
        let rows = [
            (&a, Progress::Failed(cheap)),
            (&b, Progress::Passed(costly)),
            (&c, Progress::Skipped("a")),
            (&d, Progress::Failed(cheap)),
        ];
        let log_of = |name: &str| match name {
            "b" => "test fine ... ok <2.0s>\nNOT CHECKED: advisories".to_owned(),
            _ => format!("{name} is broken"),
        };
        let lines = [
            "=== the slowest tests of b",
            "     2.0 s  fine",
            "=== from the log of a",
            "a is broken",
            "=== from the log of d",
            "d is broken",
            "=== suites",
            "a                   FAILED    60 s,    30 s of CPU, budget  100",
            "b                   passed   120 s,   240 s of CPU, budget  100, EXCEEDED",
            "    NOT CHECKED: advisories",
            "c                   SKIPPED, since it needs a",
            "d                   FAILED    60 s,    30 s of CPU, budget  100",
            "in total                     180 s,   300 s of CPU",
            "suites: 1 passed, 2 failed, 1 skipped",
        ];
        assert_eq!(of(&rows, 3 * minute, log_of).lines().collect::<Vec<_>>(), lines);
    }

    #[test]
    fn an_excerpt_has_a_failure_from_long_before_the_end() {
        let log = format!("ok\n    --- FAIL: TestClose\n{}end", "ok\n".repeat(100));
        let excerpt = excerpt(&log);
        assert_eq!(excerpt.len(), 2 * LINES);
        assert_eq!(excerpt.first().unwrap(), "    --- FAIL: TestClose");
        assert_eq!(excerpt.last().unwrap(), "end");
    }

    #[test]
    fn an_excerpt_begins_with_the_report_of_a_race() {
        let log = format!("WARNING: DATA RACE\n--- FAIL: TestClose\n{}", "ok\n".repeat(100));
        assert_eq!(excerpt(&log).first().unwrap(), "WARNING: DATA RACE");
    }
}
