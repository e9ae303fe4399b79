//! The periods of a schedule: each begins shortly before a scheduled time.

use std::time::{Duration, SystemTime};

use tenure_core::RecordedCalendar;

use super::{Interval, Period, Which, from_unix_us, unix_us};
use crate::calendar::Calendar;

/// A cron schedule. A call may come up to `tolerance` before a scheduled time. `former` lists the
/// job's earlier schedules, which this one may replace.
#[derive(Clone, Debug)]
pub(super) struct Cron {
    calendar: Calendar,
    tolerance: Duration,
    former: Vec<Calendar>,
}

/// Periods by a schedule. They need the feature `cron`.
impl Period {
    /// One period for each scheduled time.
    ///
    /// A call belongs to the latest scheduled time by the server's clock, so a late call never
    /// takes the next period. It may be early by the [tolerance](Period::tolerance). The last run
    /// is remembered for a year beyond the end of the next period.
    ///
    /// All clients of a job must use the same schedule. Until the period of the last run has
    /// ended, a call with another one fails with
    /// [`AcquireError::OtherCalendar`](crate::error::AcquireError::OtherCalendar), unless it
    /// [takes over](Period::was) or is [forced](Period::force).
    ///
    /// ```
    /// use tenure::job::{Calendar, Period};
    ///
    /// let mornings = Period::cron(Calendar::new("30 7 * * MON-FRI", "UTC")?).retries(1);
    /// # Ok::<(), tenure::error::ConfigError>(())
    /// ```
    #[must_use]
    pub const fn cron(calendar: Calendar) -> Self {
        Self::new(Which::Cron(Cron { calendar, tolerance: DEFAULT_TOLERANCE, former: Vec::new() }))
    }

    /// How long before a scheduled time a call already belongs to it; a minute by default.
    ///
    /// The tolerance is capped at half of the interval since the previous scheduled time. This has
    /// an effect only on [`Period::cron`].
    #[must_use]
    pub const fn tolerance(mut self, early: Duration) -> Self {
        if let Which::Cron(cron) = &mut self.which {
            cron.tolerance = early;
        }
        self
    }

    /// Takes over from this former schedule of the job. It may be given several times, and has an
    /// effect only on [`Period::cron`].
    ///
    /// If the last run used the former schedule, the job is next due at the first time of the new
    /// schedule after that run's scheduled time, even on the same day. Once a run has used the new
    /// schedule, clients that still have the former one are refused until that run's period ends.
    ///
    /// ```
    /// use tenure::job::{Calendar, Period};
    ///
    /// let nightly = Calendar::new("0 2 * * *", "UTC")?;
    /// let period = Period::cron(nightly).was(Calendar::new("@monthly", "UTC")?);
    /// # Ok::<(), tenure::error::ConfigError>(())
    /// ```
    #[must_use]
    pub fn was(mut self, former: Calendar) -> Self {
        if let Which::Cron(cron) = &mut self.which {
            cron.former.push(former);
        }
        self
    }

    /// Checks whether a call at the time `at` is far from the scheduled time that it belongs to,
    /// and if so returns that scheduled time. A call is far if it is late by at least five minutes
    /// and at least the [tolerance](Period::tolerance). It is also far on a day that matches the
    /// expression only as [Kubernetes](Calendar::in_kubernetes) interprets it. Returns `None` for
    /// other calls, and for periods without a schedule.
    ///
    /// If such a call is skipped, its scheduler probably has another expression or zone, and a run
    /// is lost. See [`PastRun::off_schedule`](crate::job::PastRun::off_schedule).
    #[must_use]
    pub fn off_schedule(&self, at: SystemTime) -> Option<SystemTime> {
        let Which::Cron(Cron { calendar, tolerance, .. }) = &self.which else { return None };
        let scheduled = calendar.scheduled_for(at, *tolerance)?;
        let late_by = at.duration_since(scheduled).ok()?;
        let is_for_kubernetes = || {
            let theirs = calendar.in_kubernetes();
            theirs.and_then(|theirs| theirs.scheduled_for(at, *tolerance)) > Some(scheduled)
        };
        (late_by >= FAR.max(*tolerance) || is_for_kubernetes()).then_some(scheduled)
    }
}

impl Cron {
    /// Returns the period that contains the time `wall_us`, or `None` if that time is beyond the
    /// years that a schedule knows.
    pub(super) fn interval_at(&self, wall_us: u64) -> Option<Interval> {
        let scheduled = self.calendar.scheduled_for(from_unix_us(wall_us), self.tolerance)?;
        let next = self.calendar.next(scheduled)?;
        let scheduled_us = unix_us(scheduled);
        Some(Interval {
            number: Duration::from_micros(scheduled_us).as_secs(),
            scheduled_us,
            begins_us: unix_us(self.calendar.opens_at(scheduled, self.tolerance)),
            ends_us: unix_us(self.calendar.opens_at(next, self.tolerance)),
        })
    }

    /// Returns this schedule in the form that is stored in the record of a run in `interval`.
    pub(super) fn recorded(&self, interval: Interval) -> RecordedCalendar {
        RecordedCalendar::new(self.calendar.expression(), self.calendar.zone(), interval.ends_us)
    }

    pub(super) fn means(&self, recorded: &RecordedCalendar) -> bool {
        means(&self.calendar, recorded)
    }

    pub(super) fn takes_over_from(&self, recorded: &RecordedCalendar) -> bool {
        self.former.iter().any(|former| means(former, recorded))
    }

    pub(super) fn has_zone_of(&self, recorded: &RecordedCalendar) -> bool {
        self.calendar.is_in(&recorded.zone)
    }

    /// Returns a copy that follows the `recorded` schedule instead, or `None` if this host cannot
    /// parse that schedule.
    pub(super) fn by(&self, recorded: &RecordedCalendar) -> Option<Self> {
        let calendar = Calendar::new(&recorded.expression, &recorded.zone).ok()?;
        Some(Self { calendar, tolerance: self.tolerance, former: Vec::new() })
    }
}

/// Whether the `recorded` schedule is equivalent to `calendar`. One that this host cannot parse is
/// not.
fn means(calendar: &Calendar, recorded: &RecordedCalendar) -> bool {
    let RecordedCalendar { expression, zone, .. } = recorded;
    // Compare the texts first, which avoids looking up the time zone if they are equal.
    (expression == calendar.expression() && zone == calendar.zone())
        || Calendar::new(expression, zone).is_ok_and(|theirs| theirs == *calendar)
}

/// How long a cron job's record is kept after the end of the next period. It is long because a job
/// that has stopped running can be noticed only while its record exists.
pub(super) const KEEP_MISSED: Duration = Duration::from_secs(366 * 86_400);

const DEFAULT_TOLERANCE: Duration = Duration::from_secs(60);

/// How late a call must be to count as off schedule, unless its tolerance is larger. It is longer
/// than a container takes to start, and shorter than the 15 minutes by which time zones differ at
/// least.
const FAR: Duration = Duration::from_secs(5 * 60);
