//! The state of a job that runs by a schedule: when it is next due, and whether it was missed.

use std::time::{Duration, SystemTime};

use tenure_core::{FencingToken, JobRecord, RecordName};

use crate::{
    calendar::Calendar,
    error::{ConfigError, InspectError},
    lock::{
        Lock,
        period::{from_unix_us, unix_us},
    },
};

/// The next and the missed run of a job: see [`Lock::schedule`].
///
/// ```
/// # smol::block_on(async {
/// # let client = tenure::Client::connect("memory://")?;
/// if let Some(schedule) = client.lock("report").schedule().await? {
///     println!("next run: {:?}, missed: {:?}", schedule.next, schedule.missed);
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule {
    /// The schedule of the last run.
    pub calendar: Calendar,
    /// The next scheduled time for which no run has begun; `None` if the calendar has none.
    pub next: Option<SystemTime>,
    /// How long until then, by the server's clock.
    pub next_in: Option<Duration>,
    /// The latest scheduled time, if no run has begun for it. A run that failed was not missed.
    ///
    /// A time counts as missed after 1/48 of the interval to the next one, which is half an hour
    /// for a daily job. That grace is between five minutes and six hours, but it ends halfway to
    /// the next time at the latest.
    pub missed: Option<SystemTime>,
}

impl Schedule {
    /// Builds the schedule from `scheduled`, the record of the last run that had a cron schedule.
    /// Returns `None` if the job has since run without one. `last_run` is the fencing token of the
    /// job's last run of any kind.
    pub(crate) fn of_record(
        scheduled: Option<&JobRecord>,
        last_run: FencingToken,
        now_us: u64,
    ) -> Result<Option<Self>, ConfigError> {
        let Some(last) = scheduled.filter(|last| last.number >= last_run) else { return Ok(None) };
        let Some(recorded) = &last.calendar else { return Ok(None) };
        let calendar = Calendar::new(&recorded.expression, &recorded.zone)?;
        Ok(Some(Self::new(calendar, last, now_us)))
    }

    fn new(calendar: Calendar, last: &JobRecord, now_us: u64) -> Self {
        let now = from_unix_us(now_us);
        let of_last_run = SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(last.period));
        // Whether no run has begun for a scheduled time: either the last run does not cover that
        // time, or it was for that time and was withdrawn (`attempt` is 0).
        let is_open = |time: &SystemTime| {
            !last.covers(unix_us(*time)) || (last.attempt == 0 && Some(*time) == of_last_run)
        };
        // The last run may already cover the next scheduled time, if it began early or the clock
        // was set back since. In that case take the first time after the last run's.
        let next = calendar.next(now).filter(is_open).or_else(|| calendar.next(of_last_run?));
        let next_in = next.and_then(|next| next.duration_since(now).ok());
        let missed = latest_overdue(&calendar, now).filter(is_open);
        Self { calendar, next, next_in, missed }
    }
}

/// Returns the latest scheduled time whose grace period is over.
fn latest_overdue(calendar: &Calendar, now: SystemTime) -> Option<SystemTime> {
    let latest = calendar.latest(now)?;
    let interval = calendar.next(latest)?.duration_since(latest).ok()?;
    if now >= latest + grace(interval) {
        return Some(latest);
    }
    calendar.latest(latest.checked_sub(Duration::from_secs(1))?)
}

/// Jobs that run by a schedule. They need the feature `cron`.
impl Lock {
    /// Returns the next scheduled time of the job, and whether the last one was missed.
    ///
    /// The servers know the schedule only from the last run. So this returns `None` if that run did
    /// not use [`Period::cron`](crate::job::Period::cron), or if [`Lock::last_run`] returns `None`.
    ///
    /// # Errors
    ///
    /// [`InspectError::Unanswered`] if too few servers answered. [`InspectError::Config`] if this
    /// host does not know the time zone of the schedule.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: it changes nothing.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # async fn example(client: &tenure::Client) -> Result<(), tenure::error::InspectError> {
    /// if let Some(schedule) = client.lock("report").schedule().await?
    ///     && let Some(missed) = schedule.missed
    /// {
    ///     eprintln!("no report for {}", schedule.calendar.format(missed));
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn schedule(&self) -> Result<Option<Schedule>, InspectError> {
        // Read the last run before the cron record. In the other order, a scheduled run that begins
        // between the reads would be newer than the cron record, and would seem to have no
        // schedule.
        let Some(of_any_kind) = self.last_run().await? else { return Ok(None) };
        let read = self.read_record(&RecordName::cron(), None).await?;
        Schedule::of_record(read.record.as_ref(), of_any_kind.fencing_token, read.wall_us)
            .map_err(|error| InspectError::Config { key: self.key().ok().cloned(), error })
    }
}

/// How late a run may begin before it counts as missed. Hosts may start late or add a random delay,
/// and a job with a longer interval is allowed more of that.
fn grace(interval: Duration) -> Duration {
    (interval / 48).clamp(MIN_GRACE, MAX_GRACE).min(interval / 2)
}

const MIN_GRACE: Duration = Duration::from_secs(5 * 60);

/// The longest grace period, so that a missed nightly run is reported by the morning.
const MAX_GRACE: Duration = Duration::from_secs(6 * 3_600);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_grace_grows_with_the_interval() {
        let seconds = |interval| grace(Duration::from_secs(interval)).as_secs();
        let intervals = [60, 3_600, 86_400, 7 * 86_400, 31 * 86_400];
        assert_eq!(intervals.map(seconds), [30, 300, 1_800, 12_600, 21_600]);
    }
}
