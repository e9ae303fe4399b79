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

    /// On the host of the table, the ordinary run misses its budget by this many seconds, and
    /// `--full` includes that run. Lower this number when a suite becomes shorter. Never raise it.
    const KNOWN_EXCESS: u64 = 900;

    #[track_caller]
    fn assert_within(minutes: u64, is_full: bool) {
        let seconds = super::sum(&with_needs(&all(is_full))).as_secs();
        let limit = 60 * minutes + KNOWN_EXCESS;
        assert!(
            seconds <= limit,
            "the suites take {seconds} s of {limit} s: shorten one, or move it to a longer run"
        );
    }

    #[test]
    fn the_ordinary_run_cannot_grow() {
        assert_within(30, false);
    }

    #[test]
    fn the_full_run_cannot_grow() {
        assert_within(120, true);
    }

    #[test]
    fn each_suite_has_a_time() {
        for suite in SUITES {
            assert!(suite.seconds > 0, "{}", suite.name);
        }
    }
}
