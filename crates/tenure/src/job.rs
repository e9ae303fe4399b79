//! Jobs that run once per period, on one of many hosts.
//!
//! Give a [`Period`] to [`Lock::scheduled_runs`](crate::Lock::scheduled_runs), which waits for its
//! scheduled times. If you have a scheduler, let it call [`Lock::once`](crate::Lock::once), whose
//! answer says whether this client must run the job. Record the result through the [`PeriodRun`].

pub use tenure_core::JobState;

pub use crate::lock::{Once, PastRun, Period, PeriodRun, ScheduledRuns};
#[cfg(feature = "cron")]
pub use crate::{calendar::Calendar, lock::Schedule};
