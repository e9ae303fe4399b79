//! When a job's loop reports an outage.

use std::time::Duration;

use tenure_core::{Timestamp, Wait};

use crate::{clock, engine::Engine, lock::wait_budget::WaitBudget};

/// A series of failed steps of a loop, which may span several scheduled times.
#[derive(Debug)]
pub(super) struct Outage {
    /// When to report the outage next.
    report_at: Timestamp,
    last_failure: Timestamp,
    pauses: WaitBudget,
}

impl Outage {
    /// Adds a step that has been failing since `began` to the `earlier` outage. After a long time
    /// without a failure, as in a wait for the lock, the step begins a new one.
    pub(super) fn continued(earlier: Option<Self>, began: Timestamp) -> Self {
        let now = clock::now();
        // No step goes on failing for much longer than this, so a longer one has worked before.
        let began = began.max(now.before(REPORT_INTERVAL));
        match earlier {
            Some(earlier) if began.since(earlier.last_failure) < REPORT_INTERVAL => {
                Self { last_failure: now, ..earlier }
            }
            _ => Self {
                report_at: began + REPORT_INTERVAL,
                last_failure: now,
                pauses: WaitBudget::begin(Wait::Forever),
            },
        }
    }

    /// Whether to report the outage now. If so, it counts as reported.
    pub(super) fn take_report(&mut self) -> bool {
        let is_due = self.last_failure >= self.report_at;
        if is_due {
            self.report_at = self.last_failure + REPORT_INTERVAL;
        }
        is_due
    }

    /// Pauses before the next step: longer each time.
    pub(super) async fn pause(&mut self, engine: &Engine) {
        self.pauses.pause(engine).await;
    }
}

/// The time between two errors of a loop, and between two warnings of one kind. A restart of a
/// server is over sooner, and so causes no error.
pub(super) const REPORT_INTERVAL: Duration = Duration::from_secs(10);
