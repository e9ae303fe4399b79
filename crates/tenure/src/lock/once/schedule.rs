//! The state of a job that runs by a calendar: when it is next due, and whether it was missed.

use std::time::{Duration, SystemTime};

use tenure_core::{JobRecord, RecordName, RecordedCalendar};

use crate::{
    Calendar,
    error::InspectError,
    lock::{
        Lock,
        period::{from_unix_us, unix_us},
    },
};

/// The schedule of a job that runs by a calendar: see [`Lock::schedule`].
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
    /// The calendar of the last run.
    pub calendar: Calendar,
    /// The next scheduled time for which no run has begun; `None` if the calendar has none.
    pub next: Option<SystemTime>,
    /// How long until then, by the server's clock.
    pub next_in: Option<Duration>,
    /// The latest scheduled time, if no run has begun for it. A time counts as missed after five
    /// minutes, or halfway to the next one if that is sooner. A run that failed was not missed.
    pub missed: Option<SystemTime>,
}

impl Schedule {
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

/// The latest scheduled time whose grace is over.
fn latest_overdue(calendar: &Calendar, now: SystemTime) -> Option<SystemTime> {
    let latest = calendar.latest(now)?;
    let interval = calendar.next(latest)?.duration_since(latest).ok()?;
    if now >= latest + GRACE.min(interval / 2) {
        return Some(latest);
    }
    calendar.latest(latest.checked_sub(Duration::from_secs(1))?)
}

/// Jobs that run by a calendar. They need the feature `cron`.
impl Lock {
    /// Returns the next scheduled time of the job, and whether the last one was missed.
    ///
    /// The servers know the calendar from the last run. So this is `None` unless that run used
    /// [`Period::cron`](crate::Period::cron), and for as long as [`Lock::last_run`] is.
    ///
    /// # Errors
    ///
    /// [`InspectError::Unanswered`] if too few servers answered. [`InspectError::Config`] if this
    /// host does not know the time zone of the calendar.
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
        // In this order, a run that begins between the reads does not look like one of another kind.
        let Some(of_any_kind) = self.last_run().await? else { return Ok(None) };
        let read = self.read_record(&RecordName::cron(), None).await?;
        let last = read.record.filter(|last| last.number >= of_any_kind.fencing_token);
        let Some(last) = last else { return Ok(None) };
        let Some(recorded) = &last.calendar else { return Ok(None) };
        let calendar = Calendar::new(&recorded.expression, &recorded.zone)
            .map_err(|error| InspectError::Config { key: self.key().ok().cloned(), error })?;
        Ok(Some(Schedule::new(calendar, &last, recorded, read.wall_us)))
    }
}

/// How late a run may begin before it counts as missed: hosts are late, or pause at random.
const GRACE: Duration = Duration::from_secs(5 * 60);
