//! Waiting for scheduled times, for a job that keeps its own schedule.

use std::time::Duration;

use tenure_core::{LockKey, RecordName, Timestamp, Wait};

use super::{Once, PeriodRun, call::Call, loop_position::LoopPosition};
use crate::{
    clock,
    engine::RecordRead,
    error::{AcquireError, ConfigError},
    lock::{
        Lock,
        call_count::{CallCount, Ending},
        period::{Interval, Period, micros},
        wait_budget::{WaitBudget, is_outage, sleep_until},
    },
    measured::Measured,
};

/// Jobs that keep their own schedule.
impl Lock {
    /// Returns the runs that this client gets of a job. Loop over them on each instance of a
    /// service, and one instance runs the job at each scheduled time. This call sends nothing.
    ///
    /// # Errors
    ///
    /// [`AcquireError::Config`] for a bad key or setting, for a permit or a reader, and for an
    /// invalid, named or forced period.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// use tenure::{Client, job::Period};
    ///
    /// # async fn send_report() {}
    /// # async fn example(client: &Client, daily: Period) -> Result<(), Box<dyn std::error::Error>> {
    /// let mut runs = client.lock("report").scheduled_runs(&daily)?;
    /// while let Some(run) = runs.next().await {
    ///     match run {
    ///         Ok(run) => {
    ///             send_report().await;
    ///             run.succeed().await.unwrap_or_else(|error| eprintln!("{error}"));
    ///         }
    ///         Err(error) => eprintln!("{error}"),
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn scheduled_runs(&self, period: &Period) -> Result<ScheduledRuns, AcquireError> {
        let (key, name) = self.checked_job(period)?;
        let label = self.checked_request()?.label;
        period.check_scheduled().map_err(|error| self.bad_input(error))?;
        Ok(ScheduledRuns {
            lock: self.clone(),
            key,
            name,
            // Ignore `Period::delayed_by`, since a caller's pause does not move the scheduled times.
            period: period.clone().delayed_by(Duration::ZERO),
            position: LoopPosition::new(ScheduledRuns::DEFAULT_CATCH_UP, label),
            began: None,
            pause_end: Timestamp::default(),
        })
    }

    /// Waits for a scheduled time at which this client gets the job. Call it in a loop on each
    /// instance of a service, and one of them runs the job each time.
    ///
    /// The servers' clocks say when the time has come. If the servers or the lock are unavailable
    /// then, the job may begin late, up to the following scheduled time. While another instance
    /// runs the job, this call waits, and takes over after a failure if the period permits a retry.
    ///
    /// A scheduled time that had passed before the call is left out, unless its run has failed and
    /// has a retry left. [`Lock::scheduled_runs`] catches up on it, and suits most services better.
    /// A run that this instance has [withdrawn](PeriodRun::withdraw) is left to the others.
    ///
    /// # Errors
    ///
    /// Those of [`Lock::once`], but [`AcquireError::NoQuorum`] only for a fault that does not pass
    /// by itself, such as a wrong password. After [`AcquireError::OtherCalendar`] or
    /// [`AcquireError::OtherInterval`], the next call waits for the next scheduled time. A clock
    /// that was set back is only logged. Also [`AcquireError::Config`] for a named or a forced
    /// period.
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::once`]. While it sleeps, dropping the future has no effect.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// use tenure::{Client, job::Period};
    ///
    /// # async fn send_report() {}
    /// # async fn example(client: &Client, daily: Period) -> Result<(), Box<dyn std::error::Error>> {
    /// let report = client.lock("report");
    /// loop {
    ///     let run = report.next_run(&daily).await?;
    ///     send_report().await;
    ///     run.succeed().await?;
    /// }
    /// # }
    /// ```
    pub async fn next_run(&self, period: &Period) -> Result<PeriodRun, AcquireError> {
        let mut runs = self.scheduled_runs(period)?.catch_up(Duration::ZERO);
        loop {
            match runs.await_run().await {
                Err(error) if is_outage(&error) => {}
                result => return result,
            }
        }
    }
}

/// The runs that one instance gets of a job, from [`Lock::scheduled_runs`], which has an example.
///
/// The servers' clocks say when a scheduled time has come. If the servers or the lock are
/// unavailable then, the job may begin late, up to the following scheduled time. While another
/// instance runs the job, this one waits, and takes over after a failure if the period permits a
/// [retry](Period::retries).
#[must_use = "the job runs only while `next` is awaited"]
#[derive(Debug)]
pub struct ScheduledRuns {
    lock: Lock,
    key: LockKey,
    name: RecordName,
    period: Period,
    position: LoopPosition,
    /// When the first wait began. It counts even if the servers answer only much later.
    began: Option<Timestamp>,
    /// When the pause after the last error ends.
    pause_end: Timestamp,
}

impl ScheduledRuns {
    /// The default of [`ScheduledRuns::catch_up`], which covers a restart of all instances.
    const DEFAULT_CATCH_UP: Duration = Duration::from_secs(600);

    /// Sets how late a starting instance still runs a scheduled time that was missed: ten minutes
    /// by default, and never with zero.
    ///
    /// It applies once, when the servers first answer, and only to the latest scheduled time of a
    /// job that has run before. A longer catch-up repeats more runs if a server goes back to an old
    /// snapshot.
    pub const fn catch_up(mut self, longest: Duration) -> Self {
        self.position.catch_up = longest;
        self
    }

    /// Waits until this instance has the job's lock and must run it. Returns `None` once the client
    /// is closed.
    ///
    /// # Errors
    ///
    /// Those of [`Lock::once`]. Report the error, and call this method again, which first pauses
    /// for 10 s unless it has waited through an outage. An outage is reported every 10 s, or at the
    /// following scheduled time if it began while the lock was awaited.
    /// [`AcquireError::OtherCalendar`] and [`AcquireError::OtherInterval`] are reported once for
    /// each scheduled time. A clock that was set back is only logged.
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::once`]. A later call goes on with the same scheduled time, so this method suits
    /// `select!`.
    pub async fn next(&mut self) -> Option<Result<PeriodRun, AcquireError>> {
        sleep_until(&self.lock.engine, self.pause_end).await;
        let result = self.await_run().await;
        let ending = match &result {
            Ok(_) => Ending::Granted,
            Err(AcquireError::EngineStopped { .. }) => return None,
            Err(error) => Ending::Failed(error.kind()),
        };
        CallCount::of(&self.lock).count(ending);
        if result.as_ref().is_err_and(|error| !is_outage(error)) {
            self.pause_end = clock::now() + ERROR_INTERVAL;
        }
        Some(result)
    }

    async fn await_run(&mut self) -> Result<PeriodRun, AcquireError> {
        loop {
            let (read, began_us) = self.read().await?;
            let now_us = read.wall_us;
            let (latest, next) = self.intervals_around(now_us)?;
            let left = Duration::from_micros(next.scheduled_us.saturating_sub(now_us));
            let call = Call::new(&self.key, &self.period, &self.name, latest.scheduled_us);
            if !self.position.should_try(&call, &read, latest, began_us) {
                self.position.pass(now_us);
                sleep_until(&self.lock.engine, clock::now() + left.min(MAX_SLEEP)).await;
                continue;
            }
            let mut budget = WaitBudget::begin(Wait::Within(left));
            let found = Box::pin(self.lock.settle(call, read, &mut budget)).await;
            // After any other error, the scheduled time stays open for the next call.
            if let Ok(_)
            | Err(AcquireError::OtherCalendar { .. } | AcquireError::OtherInterval { .. }) =
                found
            {
                self.position.pass(now_us);
            }
            if let Once::Due(run) = found? {
                return Ok(run);
            }
        }
    }

    /// Reads the job's record. Also returns when the first wait began, by the servers' clocks.
    async fn read(&mut self) -> Result<(RecordRead, u64), AcquireError> {
        let now = clock::now();
        let waited = now.since(*self.began.get_or_insert(now));
        let mut budget = WaitBudget::begin(Wait::Within(ERROR_INTERVAL));
        let (read, asked_us) = self.lock.read_patiently(&self.name, &mut budget).await?;
        Ok((read, asked_us.saturating_sub(micros(waited))))
    }

    fn intervals_around(&self, wall_us: u64) -> Result<(Interval, Interval), AcquireError> {
        self.period.intervals_around(wall_us).ok_or_else(|| {
            let value = format!("at {} since 1970", Measured(Duration::from_micros(wall_us)));
            let bound = "no scheduled time is near that, so set the clock";
            self.lock.bad_input(ConfigError::setting("the server's clock", value, bound))
        })
    }
}

/// The longest sleep before the servers' time is read again, so that a change of their clocks is
/// noticed.
const MAX_SLEEP: Duration = Duration::from_secs(60);

/// The time between two errors that a loop reports. A restart of a server is over sooner, and so
/// causes none.
const ERROR_INTERVAL: Duration = Duration::from_secs(10);
