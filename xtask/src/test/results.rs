//! Reads the output of libtest.

use std::collections::{BTreeMap, BTreeSet};

/// The sums of libtest's own counts.
#[derive(Debug, Default)]
pub(super) struct Results {
    pub(super) passed: usize,
    pub(super) failed: usize,
    pub(super) ignored: usize,
    pub(super) filtered_out: usize,
    /// The names of the ignored tests.
    pub(super) ignored_by_reason: BTreeMap<String, Vec<String>>,
    /// The cases that have passed in some setup.
    passed_cases: BTreeSet<String>,
}

impl Results {
    /// Adds the output of a command, which may have run several test programs.
    pub(super) fn add(&mut self, output: &str, has_succeeded: bool) {
        for line in output.lines().filter_map(|line| line.strip_prefix("test ")) {
            if let Some(counts) = line.strip_prefix("result: ") {
                self.passed += count(counts, " passed;");
                self.failed += count(counts, " failed;");
                self.ignored += count(counts, " ignored;");
                self.filtered_out += count(counts, " filtered out;");
            } else if let Some((name, reason)) = line.split_once(" ... ignored, ") {
                self.ignored_by_reason.entry(reason.to_owned()).or_default().push(name.to_owned());
            } else if let Some((test, _time)) = line.split_once(" ... ok") {
                self.passed_cases.extend(case_of(test).map(str::to_owned));
            }
        }
        // A program that crashes, or does not compile, prints no result.
        if !has_succeeded {
            self.failed = self.failed.max(1);
        }
    }

    /// Whether a test is a case that has passed in another setup.
    pub(super) fn is_repeat(&self, test: &str) -> bool {
        case_of(test).is_some_and(|case| self.passed_cases.contains(case))
    }
}

/// A test's name without its setup. The contract has each case once for each setup, such as a
/// server version or a cluster, under names like `cluster::acquire::a_lock_is_not_reentrant`.
fn case_of(test: &str) -> Option<&str> {
    let (_setup, case) = test.split_once("::")?;
    case.contains("::").then_some(case)
}

/// The number before a word.
fn count(counts: &str, word: &str) -> usize {
    let before = counts.split_once(word).map_or("", |(before, _)| before);
    before.rsplit(' ').next().and_then(|number| number.parse().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::Results;

    const PASSED: &str = "test result: ok. 12 passed; 0 failed; 0 ignored; 0 measured\n";

    fn passed_and_failed(output: &str) -> [usize; 2] {
        let mut results = Results::default();
        results.add(output, false);
        [results.passed, results.failed]
    }

    #[test]
    fn the_results_of_all_programs_are_added() {
        let output = format!("{PASSED}test result: FAILED. 30 passed; 2 failed; 0 ignored\n");
        assert_eq!(passed_and_failed(&output), [42, 2]);
    }

    #[test]
    fn only_a_case_that_has_passed_has_repeats() {
        let mut results = Results::default();
        let output =
            "test one::a::b ... ok <1.0s>\ntest one::a::c ... FAILED\ntest one::d ... ok\n";
        results.add(output, false);
        assert!(results.is_repeat("two::a::b"));
        for test in ["two::a::c", "two::other::b", "two::d", "d"] {
            assert!(!results.is_repeat(test), "{test}");
        }
    }

    #[test]
    fn a_program_that_crashes_counts_as_a_failure() {
        assert_eq!(passed_and_failed(PASSED), [12, 1]);
    }
}
