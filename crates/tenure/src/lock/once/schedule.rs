//! The state of a job that runs by a schedule: when it is next due, and whether it was missed.

use std::time::{Duration, SystemTime};

use tenure_core::{FencingToken, JobRecord, RecordName, RecordedCalendar};

use crate::{
    Calendar,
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
    /// The schedule in the record of the last scheduled run, unless the job has run without one
    /// since. `last_run` is the fencing token of its last run of any kind.
    pub(crate) fn of_record(
        scheduled: Option<&JobRecord>,
        last_run: FencingToken,
        now_us: u64,
    ) -> Result<Option<Self>, ConfigError> {
        let Some(last) = scheduled.filter(|last| last.number >= last_run) else { return Ok(None) };
        let Some(recorded) = &last.calendar else { return Ok(None) };
        let calendar = Calendar::new(&recorded.expression, &recorded.zone)?;
        Ok(Some(Self::new(calendar, last, recorded, now_us)))
    }

    fn new(calendar: Calendar, last: &JobRecord, recorded: &RecordedCalendar, now_us: u64) -> Self {
        let now = from_unix_us(now_us);
        let of_last_run = SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(last.period));
        // A withdrawn run has not begun.
        let is_open = |time: &SystemTime| {
            !recorded.lasts_at(unix_us(*time)) || (last.attempt == 0 && Some(*time) == of_last_run)
        };
        // The last run may have begun early, or before the clock was set back.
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
    /// The servers know the schedule from the last run. So this is `None` unless that run used
    /// [`Period::cron`](crate::Period::cron), and for as long as [`Lock::last_run`] is.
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
        // Read in this order, so that a scheduled run that begins between the reads is not mistaken
        // for a run without a schedule.
        let Some(of_any_kind) = self.last_run().await? else { return Ok(None) };
        let read = self.read_record(&RecordName::cron(), None).await?;
        Schedule::of_record(read.record.as_ref(), of_any_kind.fencing_token, read.wall_us)
            .map_err(|error| InspectError::Config { key: self.key().ok().cloned(), error })
    }
}

/// How late a run may begin before it counts as missed. Hosts are late, or pause at random, and the
/// rarer a job is, the longer they may.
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
