//! Jobs that run once per period. [`crate::job`] has the other types.

use std::time::{Duration, SystemTime};

use super::{Lock, park::block_on};
use crate::{
    Lease,
    error::{AcquireError, InspectError, ReleaseError},
    lock::{self, Once, PastRun, Period},
};

/// Periodic jobs.
impl Lock {
    /// See [`crate::Lock::once`].
    ///
    /// # Errors
    ///
    /// Those of the async method.
    pub fn once(&self, period: &Period) -> Result<Once<PeriodRun>, AcquireError> {
        Ok(block_on(self.0.once(period))?.map(PeriodRun))
    }

    /// See [`crate::Lock::once_within`].
    ///
    /// # Errors
    ///
    /// Those of the async method.
    pub fn once_within(
        &self,
        period: &Period,
        longest: Duration,
    ) -> Result<Once<PeriodRun>, AcquireError> {
        Ok(block_on(self.0.once_within(period, longest))?.map(PeriodRun))
    }

    /// See [`crate::Lock::scheduled_runs`].
    ///
    /// # Errors
    ///
    /// Those of the async method.
    pub fn scheduled_runs(&self, period: &Period) -> Result<ScheduledRuns, AcquireError> {
        self.0.scheduled_runs(period).map(ScheduledRuns)
    }

    /// See [`crate::Lock::next_run`].
    ///
    /// # Errors
    ///
    /// Those of the async method.
    pub fn next_run(&self, period: &Period) -> Result<PeriodRun, AcquireError> {
        block_on(self.0.next_run(period)).map(PeriodRun)
    }

    /// See [`crate::Lock::schedule`].
    ///
    /// # Errors
    ///
    /// Those of the async method.
    #[cfg(feature = "cron")]
    pub fn schedule(&self) -> Result<Option<crate::job::Schedule>, InspectError> {
        block_on(self.0.schedule())
    }

    /// See [`crate::Lock::last_run`].
    ///
    /// # Errors
    ///
    /// Those of the async method.
    pub fn last_run(&self) -> Result<Option<PastRun>, InspectError> {
        block_on(self.0.last_run())
    }
}

/// See [`crate::job::PeriodRun`].
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// use tenure::job::{Once, Period};
///
/// if let Once::Due(run) = client.lock("migrate").once(&Period::named("v7"))? {
///     println!("migrating with fencing token {}", run.fencing_token());
///     run.succeed()?;
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[clippy::has_significant_drop]
#[must_use = "if unused, the job counts as failed"]
pub struct PeriodRun(pub(super) lock::PeriodRun);

impl PeriodRun {
    /// The lease that the job runs under.
    #[must_use]
    pub fn lease(&self) -> Lease {
        self.0.lease()
    }

    lock::guard_methods!(blocking, 0);

    /// See [`crate::job::PeriodRun::attempt`].
    #[must_use]
    pub const fn attempt(&self) -> u32 {
        self.0.attempt()
    }

    /// See [`crate::job::PeriodRun::scheduled`].
    #[must_use]
    pub fn scheduled(&self) -> Option<SystemTime> {
        self.0.scheduled()
    }

    /// When the call began, by the servers' clocks. This time determines the period of the run.
    #[must_use]
    pub fn called(&self) -> SystemTime {
        self.0.called()
    }

    /// See [`crate::job::PeriodRun::previous_calendar`].
    #[must_use]
    pub fn previous_calendar(&self) -> Option<&str> {
        self.0.previous_calendar()
    }

    /// See [`crate::job::PeriodRun::kept_calendar`].
    #[must_use]
    pub fn kept_calendar(&self) -> Option<&str> {
        self.0.kept_calendar()
    }

    /// See [`crate::job::PeriodRun::succeed`].
    ///
    /// # Errors
    ///
    /// Those of the async method.
    pub fn succeed(self) -> Result<(), ReleaseError> {
        block_on(self.0.succeed())
    }

    /// See [`crate::job::PeriodRun::fail`].
    ///
    /// # Errors
    ///
    /// Those of the async method.
    pub fn fail(self, code: Option<i32>) -> Result<(), ReleaseError> {
        block_on(self.0.fail(code))
    }

    /// See [`crate::job::PeriodRun::withdraw`].
    ///
    /// # Errors
    ///
    /// Those of the async method.
    pub fn withdraw(self) -> Result<(), ReleaseError> {
        block_on(self.0.withdraw())
    }
}

/// The runs that one instance gets of a job: see [`crate::job::ScheduledRuns`]. The iterator blocks
/// until the next one, and ends once the client is closed.
///
/// ```no_run
/// # fn send_report() {}
/// # fn example(lock: &tenure::blocking::Lock, daily: &tenure::job::Period) -> Result<(), tenure::error::AcquireError> {
/// for run in lock.scheduled_runs(daily)? {
///     match run {
///         Ok(run) => {
///             send_report();
///             run.succeed().unwrap_or_else(|error| eprintln!("{error}"));
///         }
///         Err(error) => eprintln!("{error}"),
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[must_use = "the job runs only while the iterator is advanced"]
#[derive(Debug)]
pub struct ScheduledRuns(lock::ScheduledRuns);

impl ScheduledRuns {
    /// See [`crate::job::ScheduledRuns::catch_up`].
    pub fn catch_up(self, longest: Duration) -> Self {
        Self(self.0.catch_up(longest))
    }
}

impl Iterator for ScheduledRuns {
    type Item = Result<PeriodRun, AcquireError>;

    fn next(&mut self) -> Option<Self::Item> {
        block_on(self.0.next()).map(|run| run.map(PeriodRun))
    }
}
