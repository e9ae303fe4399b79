//! The periods of a calendar: each begins shortly before a scheduled time.

use std::time::Duration;

use tenure_core::RecordedCalendar;

use super::{Interval, Period, Which, from_unix_us, unix_us};
use crate::Calendar;

/// A calendar, and how early a call may be.
#[derive(Clone, Debug)]
pub(super) struct Cron {
    calendar: Calendar,
    tolerance: Duration,
}

/// Periods by the calendar. They need the feature `cron`.
impl Period {
    /// One period for each scheduled time of a calendar.
    ///
    /// A call belongs to the latest scheduled time by the server's clock, so a late call never
    /// takes the next period. It may be early by the [tolerance](Period::tolerance). The last run
    /// is remembered until the end of the next period, and for at least a week.
    ///
    /// All clients of a job must use the same calendar. Until the period of the last run has
    /// ended, a call with another one fails with
    /// [`AcquireError::OtherCalendar`](crate::AcquireError::OtherCalendar), unless it is
    /// [forced](Period::force).
    ///
    /// ```
    /// use tenure::job::{Calendar, Period};
    ///
    /// let mornings = Period::cron(Calendar::new("30 7 * * MON-FRI", "UTC")?).retries(1);
    /// # Ok::<(), tenure::error::ConfigError>(())
    /// ```
    #[must_use]
    pub const fn cron(calendar: Calendar) -> Self {
        Self::new(Which::Cron(Cron { calendar, tolerance: DEFAULT_TOLERANCE }))
    }

    /// How long before a scheduled time a call already belongs to it; a minute by default.
    ///
    /// At most half of the interval since the previous scheduled time counts. This has an effect
    /// only on [`Period::cron`].
    #[must_use]
    pub const fn tolerance(mut self, early: Duration) -> Self {
        if let Which::Cron(cron) = &mut self.which {
            cron.tolerance = early;
        }
        self
    }
}

impl Cron {
    /// The period of this moment; `None` if a clock is beyond the years that a calendar knows.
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

    /// This calendar, for the record of a run in this period.
    pub(super) fn recorded(&self, interval: Interval) -> RecordedCalendar {
        RecordedCalendar::new(self.calendar.expression(), self.calendar.zone(), interval.ends_us)
    }

    /// Whether a recorded calendar means the same. One that this host cannot read does not.
    pub(super) fn means(&self, recorded: &RecordedCalendar) -> bool {
        let RecordedCalendar { expression, zone, .. } = recorded;
        // Equal texts save the lookup of the zone.
        (expression == self.calendar.expression() && zone == self.calendar.zone())
            || Calendar::new(expression, zone).is_ok_and(|calendar| calendar == self.calendar)
    }
}

const DEFAULT_TOLERANCE: Duration = Duration::from_secs(60);
