//! Waiting for the next scheduled time, for a program that schedules its jobs itself.

use std::{ops::ControlFlow::Continue, time::Duration};

use tenure_core::{HolderLabel, RecordName, Wait};

use super::{
    Once, PeriodRun,
    call::{Call, WITHDRAWN},
};
use crate::{
    clock,
    engine::RecordRead,
    error::{AcquireError, ConfigError},
    lock::{
        Lock,
        period::{Interval, Period},
        wait_budget::{WaitBudget, is_outage, sleep_until},
    },
    measured::Measured,
};

/// Jobs that a service schedules itself.
impl Lock {
    /// Waits for a scheduled time at which this client gets the job. Call it in a loop on each
    /// instance of a service, and one of them runs the job each time.
    ///
    /// The servers' clocks say when the time has come. If the servers or the lock are unavailable
    /// then, the job may begin late, up to the following scheduled time. While another instance
    /// runs the job, this call waits, and takes over after a failure if the period permits a retry.
    ///
    /// A scheduled time that had passed before the call is left out, unless its run has failed and
    /// has a retry left. To catch up on it when the service starts, call [`Lock::once`] first.
    /// A run that this instance has [withdrawn](PeriodRun::withdraw) is left to the others.
    ///
    /// # Errors
    ///
    /// Those of [`Lock::once`], but [`AcquireError::NoQuorum`] only for a fault that does not pass
    /// by itself, such as a wrong password. After [`AcquireError::OtherCalendar`], the next call
    /// waits for the next scheduled time. Also [`AcquireError::Config`] for a named or a forced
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
        let (key, name) = self.checked_job(period)?;
        let label = self.checked_request()?.label;
        period.require_scheduled().map_err(|error| self.bad_input(error))?;
        // Ignore `Period::delayed_by`, since a caller's pause does not move the scheduled times.
        let period = &period.clone().delayed_by(Duration::ZERO);
        let (mut read, mut seen_us) = self.read_through_outage(&name).await?;
        loop {
            let now_us = read.wall_us;
            let (latest, next) = self.intervals_around(period, now_us)?;
            let left = Duration::from_micros(next.scheduled_us.saturating_sub(now_us));
            let call = Call::new(&key, period, &name, latest.scheduled_us);
            if latest.scheduled_us > seen_us || has_retry_left(&call, &read, latest, &label) {
                let mut budget = WaitBudget::begin(Wait::Within(left));
                match Box::pin(self.settle(call, read, &mut budget)).await {
                    Ok(Once::Due(run)) => return Ok(run),
                    Err(error) if !is_outage(&error) => return Err(error),
                    _ => {}
                }
            } else {
                sleep_until(&self.engine, clock::now() + left.min(MAX_SLEEP)).await;
            }
            seen_us = now_us;
            (read, _) = self.read_through_outage(&name).await?;
        }
    }

    async fn read_through_outage(
        &self,
        name: &RecordName,
    ) -> Result<(RecordRead, u64), AcquireError> {
        self.read_patiently(name, &mut WaitBudget::begin(Wait::Forever)).await
    }

    fn intervals_around(
        &self,
        period: &Period,
        wall_us: u64,
    ) -> Result<(Interval, Interval), AcquireError> {
        period.intervals_around(wall_us).ok_or_else(|| {
            let value = format!("at {} since 1970", Measured(Duration::from_micros(wall_us)));
            let bound = "no scheduled time is near that, so set the clock";
            self.bad_input(ConfigError::setting("the server's clock", value, bound))
        })
    }
}

/// Whether a run in this period has begun, and the instance with this `label` may try it again.
/// An instance that has withdrawn a retry may not, or it would get that retry again at once.
fn has_retry_left(
    call: &Call<'_>,
    read: &RecordRead,
    interval: Interval,
    label: &HolderLabel,
) -> bool {
    let Some(last) = &read.record else { return false };
    // After a withdrawn first attempt, `attempt` is 0.
    let has_begun = last.period == interval.number && last.attempt > 0;
    let has_withdrawn = last.state == WITHDRAWN && last.holder == *label;
    has_begun && !has_withdrawn && matches!(call.decide(read), Ok(Continue(_)))
}

/// The longest sleep before the servers' time is read again, so that a change of their clocks is
/// noticed.
const MAX_SLEEP: Duration = Duration::from_secs(60);
