//! Keeps the runs short: a suite that does not fit must displace another.

use std::time::Duration;

use super::suite::Suite;

/// How long these suites take together, by the table.
pub(super) fn sum(suites: &[&Suite]) -> Duration {
    Duration::from_secs(suites.iter().map(|suite| suite.seconds).sum())
}

#[cfg(test)]
mod tests {
    use crate::ci::selection::{all, with_needs};
    use crate::ci::table::SUITES;

    #[track_caller]
    fn assert_within(minutes: u64, is_full: bool) {
        let seconds = super::sum(&with_needs(&all(is_full))).as_secs();
        let budget = 60 * minutes;
        assert!(
            seconds <= budget,
            "the suites take {seconds} s of {budget} s: shorten one, or move it to a longer run"
        );
    }

    #[test]
    fn the_ordinary_run_keeps_its_budget() {
        assert_within(30, false);
    }

    #[test]
    fn the_full_run_keeps_its_budget() {
        assert_within(120, true);
    }

    #[test]
    fn each_suite_has_a_time() {
        for suite in SUITES {
            assert!(suite.seconds > 0, "{}", suite.name);
        }
    }
}
