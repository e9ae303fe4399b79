//! Jobs that run once per period, on one of many hosts.
//!
//! Give a [`Period`] to [`Lock::once`](crate::Lock::once). Its answer, a [`Once`], says whether
//! this client must run the job. If so, record the result through the [`PeriodRun`].

pub use tenure_core::JobState;

pub use crate::lock::{Once, PastRun, Period, PeriodRun};
#[cfg(feature = "cron")]
pub use crate::{calendar::Calendar, lock::Schedule};
