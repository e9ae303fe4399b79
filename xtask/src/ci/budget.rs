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

    // On the host of the table, the runs miss their budgets by this many seconds. Lower these
    // numbers when a suite becomes shorter. Never raise them.
    const EXCESS_OF_ORDINARY_RUN: u64 = 895;
    const EXCESS_OF_FULL_RUN: u64 = 823;

    #[track_caller]
    fn assert_within(limit: u64, is_full: bool) {
        let seconds = super::sum(&with_needs(&all(is_full))).as_secs();
        assert!(
            seconds <= limit,
            "the suites take {seconds} s of {limit} s: shorten one, or move it to a longer run"
        );
    }

    #[test]
    fn the_ordinary_run_cannot_grow() {
        assert_within(30 * 60 + EXCESS_OF_ORDINARY_RUN, false);
    }

    #[test]
    fn the_full_run_cannot_grow() {
        assert_within(120 * 60 + EXCESS_OF_FULL_RUN, true);
    }

    #[test]
    fn each_suite_has_a_time() {
        for suite in SUITES {
            assert!(suite.seconds > 0, "{}", suite.name);
        }
    }
}
