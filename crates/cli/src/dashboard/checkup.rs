//! The runs of `doctor`, and how long their results stand for the present.

use std::time::{Duration, Instant};

use tenure::doctor::Report;

/// One run of `doctor`.
#[derive(Debug)]
pub(super) struct Checkup {
    pub(super) began: Instant,
    pub(super) ended: Instant,
    pub(super) report: Result<Report, String>,
}

impl Checkup {
    /// Whether the next run should begin.
    pub(super) fn is_due(&self, now: Instant, has_page: bool) -> bool {
        now >= self.began + INTERVAL || has_page && now >= self.ended + PAUSE_FOR_PAGE
    }

    /// Whether a page may still show this run. It may not once the next run is late, since a
    /// server that has just stopped answering is the likely reason.
    pub(super) fn is_fresh(&self, now: Instant) -> bool {
        let took = self.ended - self.began;
        now < self.ended + PAUSE_FOR_PAGE + took + ALLOWED_DELAY
    }
}

/// The time between two runs while no page is open. Each acquires a trial lock, and the alerts
/// that depend on it wait for minutes.
const INTERVAL: Duration = Duration::from_secs(60);

/// The pause between two runs while a page is open. Only a run reveals a failover, or the loss of a
/// replica or of a minority of a quorum, since all locks can still be read then.
const PAUSE_FOR_PAGE: Duration = Duration::from_secs(3);

/// How much later than expected the next run may end before the last one counts as old.
const ALLOWED_DELAY: Duration = Duration::from_secs(3);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_page_makes_runs_frequent_and_a_late_run_ends_the_last_one() {
        let began = Instant::now();
        let at = |seconds| began + Duration::from_secs(seconds);
        let checkup = Checkup { began, ended: at(5), report: Err(String::new()) };
        assert_eq!([7, 8].map(|time| checkup.is_due(at(time), true)), [false, true]);
        assert_eq!([59, 60].map(|time| checkup.is_due(at(time), false)), [false, true]);
        assert_eq!([15, 16].map(|time| checkup.is_fresh(at(time))), [true, false]);
    }
}
