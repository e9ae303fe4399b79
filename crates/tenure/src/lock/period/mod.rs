//! The periods of a job.

#[cfg(feature = "cron")]
mod cron;

use std::time::{Duration, SystemTime};

use tenure_core::{
    HolderLabel, JobRecord, JobState, RecordName, RecordedCalendar, Shown, Ttl,
    has_stray_characters, wire,
};

#[cfg(doc)]
use super::Lock;
use crate::error::ConfigError;

/// The periods of a job that runs once in each: see [`Lock::once`].
///
/// An invalid value is kept, and [`Lock::once`] returns the error before it sends anything.
///
/// ```
/// use std::time::Duration;
/// use tenure::job::Period;
///
/// let hourly = Period::every(Duration::from_secs(3600)).retries(2);
/// let once_per_release = Period::named("v7");
/// ```
#[derive(Clone, Debug)]
pub struct Period {
    which: Which,
    pub(super) retries: u32,
    pub(super) is_forced: bool,
    delay: Duration,
}

#[derive(Clone, Debug)]
enum Which {
    Every(Duration),
    Named {
        name: String,
        keep: Duration,
    },
    #[cfg(feature = "cron")]
    Cron(cron::Cron),
}

/// One period. Its times are in microseconds since 1970, by the servers' clocks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Interval {
    /// The number that identifies the period in a job's record.
    pub(super) number: u64,
    /// When the job is meant to begin.
    pub(super) scheduled_us: u64,
    begins_us: u64,
    /// When the next period begins.
    ends_us: u64,
}

/// How a call's schedule relates to a different one in its job's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "cron"), expect(dead_code, reason = "no call has a schedule"))]
pub(super) enum OtherSchedule {
    /// The recorded schedule is a former one, from which the call takes over.
    Former,
    InSameZone,
    InOtherZone,
}

impl Period {
    const fn new(which: Which) -> Self {
        Self { which, retries: 0, is_forced: false, delay: Duration::ZERO }
    }

    /// Periods of this length, from 1 s to 366 days.
    ///
    /// Each period is centered on a multiple of this length, counted from 1970-01-01 00:00 UTC by
    /// the server's clock. So a job that cron starts on the hour on many hosts belongs to that
    /// hour, even if the clocks of some hosts are ahead. With several servers, the median of their
    /// clocks counts. The last run is remembered until the end of the next period, and for at
    /// least a week.
    ///
    /// Calls within a minute of a run's start, or a sixteenth of the length if that is less, are for
    /// the same tick of their schedulers. So a call just after a boundary belongs to a run that
    /// began just before it, and one with another length or with a schedule fails with
    /// [`AcquireError::OtherInterval`](crate::error::AcquireError::OtherInterval).
    #[must_use]
    pub const fn every(length: Duration) -> Self {
        Self::new(Which::Every(length))
    }

    /// A period with this name, of 1 to 64 bytes, such as a date or a release number. The name
    /// must not have white space, a byte order mark or quotes around it.
    ///
    /// It is remembered for 24 hours unless [`Period::keep`] says otherwise.
    #[must_use]
    pub fn named(name: impl Into<String>) -> Self {
        Self::new(Which::Named { name: name.into(), keep: DEFAULT_KEEP })
    }

    /// How long a named period is remembered, from 1 s to 366 days. This has no effect on other
    /// periods.
    #[must_use]
    pub fn keep(mut self, time: Duration) -> Self {
        if let Which::Named { keep, .. } = &mut self.which {
            *keep = time;
        }
        self
    }

    /// How often the job may run again in a period after a failure; 0 by default.
    ///
    /// The job also counts as failed if its client died.
    #[must_use]
    pub const fn retries(mut self, more: u32) -> Self {
        self.retries = more;
        self
    }

    /// Makes the job due although it has succeeded in this period, has no retries left, or last ran
    /// by another schedule.
    ///
    /// The run still needs the lock, and its result replaces the earlier one. Under the same
    /// schedule, it counts as a further attempt. Another cron expression in the job's time zone
    /// replaces the job's schedule, and attempts restart at 1. A call from another zone follows the
    /// recorded schedule and does not change it. If the last run lies more than a period ahead of
    /// the server's clock, the forced run is recorded for the current period, and the job is due
    /// again in the next.
    ///
    /// ```
    /// let again = tenure::job::Period::named("release 7").force();
    /// ```
    #[must_use]
    pub const fn force(mut self) -> Self {
        self.is_forced = true;
        self
    }

    /// Chooses the call's period as if the call had been made this much earlier; zero by default.
    ///
    /// A caller that pauses for a random time, so that not all hosts ask at once, passes that time
    /// here. Otherwise hosts that started together could find themselves in two periods. This has
    /// no effect on a named period.
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// let pause = Duration::from_secs(45);
    /// let period = tenure::job::Period::every(Duration::from_secs(60)).delayed_by(pause);
    /// ```
    #[must_use]
    pub const fn delayed_by(mut self, delay: Duration) -> Self {
        self.delay = delay;
        self
    }

    /// Returns the error that [`Lock::once`] would give for this period. It is public for the
    /// Node.js package, which checks a job when it is created.
    #[doc(hidden)]
    pub fn check(&self) -> Result<(), ConfigError> {
        self.record_name().map(drop)
    }

    /// The name of this period's record.
    pub(super) fn record_name(&self) -> Result<RecordName, ConfigError> {
        let bad = |setting, value, bound| Err(ConfigError::Setting { setting, value, bound });
        let is_bad = |span: &Duration| !(MIN_PERIOD..=MAX_PERIOD).contains(span);
        match &self.which {
            Which::Every(length) if is_bad(length) => {
                bad("every", format!("{length:?}"), "a period has 1 s to 366 days")
            }
            Which::Every(length) => Ok(RecordName::every(*length)),
            Which::Named { keep, .. } if is_bad(keep) => {
                bad("keep", format!("{keep:?}"), "a period is remembered for 1 s to 366 days")
            }
            Which::Named { name, .. } if has_stray_characters(name.as_bytes()) => {
                bad("period", Shown::quoted(name).to_string(), STRAY_CHARACTERS)
            }
            Which::Named { name, .. } => match HolderLabel::new(name) {
                Ok(label) if !name.is_empty() => Ok(RecordName::period(&label)),
                _ => bad(
                    "period",
                    format!("{} bytes long", name.len()),
                    "it must have 1 to 64 bytes",
                ),
            },
            #[cfg(feature = "cron")]
            Which::Cron(_) => Ok(RecordName::cron()),
        }
    }

    /// Like `check`, but also refuses a period whose scheduled times a caller cannot wait for. It is
    /// public for the bindings, which check a job when it is created.
    #[doc(hidden)]
    pub fn check_scheduled(&self) -> Result<(), ConfigError> {
        self.check()?;
        if matches!(self.which, Which::Named { .. }) {
            let bound = "only periods by a schedule or of a length have a next run";
            return Err(ConfigError::setting("the period", "named", bound));
        }
        if self.is_forced {
            let bound = "each instance would run the job, so force a run with `once`";
            return Err(ConfigError::setting("the period", "forced", bound));
        }
        Ok(())
    }

    /// Returns the time that chooses a call's period: `called_us`, less the delay set by
    /// `delayed_by`.
    pub(super) fn began_us(&self, called_us: u64) -> u64 {
        called_us.saturating_sub(micros(self.delay))
    }

    /// Returns the period that contains the time `wall_us`; `None` for a named period.
    fn interval_at(&self, wall_us: u64) -> Option<Interval> {
        match &self.which {
            Which::Every(length) => {
                let length = micros(*length);
                let number = wall_us.saturating_add(length / 2) / length;
                let scheduled_us = number * length;
                Some(Interval {
                    number,
                    scheduled_us,
                    begins_us: scheduled_us.saturating_sub(length / 2),
                    ends_us: scheduled_us.saturating_add(length - length / 2),
                })
            }
            Which::Named { .. } => None,
            #[cfg(feature = "cron")]
            Which::Cron(cron) => cron.interval_at(wall_us),
        }
    }

    fn interval_of(&self, number: u64) -> Option<Interval> {
        self.interval_at(self.scheduled_us(number)?)
    }

    /// Returns two periods: that of the latest scheduled time up to `wall_us`, and the one after
    /// it.
    pub(super) fn intervals_around(&self, wall_us: u64) -> Option<(Interval, Interval)> {
        let interval = self.interval_at(wall_us)?;
        if wall_us < interval.scheduled_us {
            return Some((self.interval_at(interval.begins_us.checked_sub(1)?)?, interval));
        }
        Some((interval, self.interval_at(interval.ends_us)?))
    }

    /// The scheduled time of period `number`; `None` for a named period.
    pub(super) fn scheduled_us(&self, number: u64) -> Option<u64> {
        let unit = match self.which {
            Which::Every(length) => length,
            Which::Named { .. } => return None,
            #[cfg(feature = "cron")]
            Which::Cron(_) => Duration::from_secs(1),
        };
        Some(number.saturating_mul(micros(unit)))
    }

    /// The number of the period of this moment; zero for a named period.
    pub(super) fn number_at(&self, wall_us: u64) -> u64 {
        self.interval_at(wall_us).map_or(0, |interval| interval.number)
    }

    /// The schedule, if there is one, for the record of a run in period `number`.
    pub(super) fn recorded_calendar(&self, number: u64) -> Option<RecordedCalendar> {
        match (&self.which, self.interval_of(number)) {
            #[cfg(feature = "cron")]
            (Which::Cron(cron), Some(interval)) => Some(cron.recorded(interval)),
            _ => None,
        }
    }

    /// Returns the schedule in `record`, and how it relates to this one, if both exist and are not
    /// equivalent.
    pub(super) fn other_schedule_of<'r>(
        &self,
        record: &'r JobRecord,
    ) -> Option<(&'r RecordedCalendar, OtherSchedule)> {
        match (&self.which, record.calendar.as_deref()) {
            #[cfg(feature = "cron")]
            (Which::Cron(cron), Some(recorded)) if !cron.means(recorded) => {
                let other = if cron.takes_over_from(recorded) {
                    OtherSchedule::Former
                } else if cron.has_zone_of(recorded) {
                    OtherSchedule::InSameZone
                } else {
                    OtherSchedule::InOtherZone
                };
                Some((recorded, other))
            }
            _ => None,
        }
    }

    /// Returns a copy that follows the schedule in `record` instead. Returns `None` unless both
    /// have a schedule, and this host can parse the record's.
    pub(super) fn by_schedule_of(&self, record: &JobRecord) -> Option<Self> {
        match (&self.which, record.calendar.as_deref()) {
            #[cfg(feature = "cron")]
            (Which::Cron(cron), Some(recorded)) => {
                Some(Self { which: Which::Cron(cron.by(recorded)?), ..*self })
            }
            _ => None,
        }
    }

    /// Detects a clock that was set back by more than a period since the run in period `number`. In
    /// that case returns the time until that period ends and the job is due again, and otherwise
    /// `None`.
    pub(super) fn due_again_in(&self, number: u64, wall_us: u64) -> Option<Duration> {
        let ran = self.interval_of(number)?;
        let is_ahead = ran.begins_us > self.interval_at(wall_us)?.ends_us;
        is_ahead.then(|| Duration::from_micros(ran.ends_us.saturating_sub(wall_us)))
    }

    pub(super) const fn has_fixed_length(&self) -> bool {
        matches!(self.which, Which::Every(_))
    }

    /// The length of the period of this moment; `None` for a named period.
    pub(super) fn length_at(&self, wall_us: u64) -> Option<Duration> {
        let Interval { begins_us, ends_us, .. } = self.interval_at(wall_us)?;
        Some(Duration::from_micros(ends_us.saturating_sub(begins_us)))
    }

    /// How much of its period is left at this moment; `None` for a named period.
    pub(super) fn left_at(&self, wall_us: u64) -> Option<Duration> {
        Some(Duration::from_micros(self.interval_at(wall_us)?.ends_us.saturating_sub(wall_us)))
    }

    /// Returns the greatest age that a record can have at `wall_us`, if its run belongs to the
    /// period that contains `began_us`.
    pub(super) fn open_for(&self, began_us: u64, wall_us: u64) -> Ttl {
        let span = if let Which::Named { keep, .. } = self.which {
            keep
        } else {
            let begins_us =
                self.interval_at(began_us).map_or(began_us, |interval| interval.begins_us);
            // Add a second, since the clocks of the servers may differ by that much.
            Duration::from_micros(wall_us.saturating_sub(begins_us)) + MIN_PERIOD
        };
        Ttl::new(span).unwrap_or(Ttl::MIN_TTL)
    }

    /// How long to keep the record of period `number`, from now on.
    pub(super) fn keep_at(&self, number: u64, wall_us: u64) -> Ttl {
        let keep = if let Which::Named { keep, .. } = self.which {
            keep
        } else {
            let next =
                self.interval_of(number).and_then(|interval| self.interval_at(interval.ends_us));
            let left_us = next.map_or(0, |next| next.ends_us.saturating_sub(wall_us));
            let left = Duration::from_micros(left_us);
            match self.which {
                #[cfg(feature = "cron")]
                Which::Cron(_) => left + cron::KEEP_MISSED,
                _ => left.max(KEEP_RUN),
            }
        };
        Ttl::new(keep.max(MIN_PERIOD)).unwrap_or(Ttl::MIN_TTL)
    }

    /// Like `keep_at`, for an earlier record that is written again. Rewriting does not prolong the
    /// time for which a named period is remembered.
    pub(super) fn keep_again(&self, record: &JobRecord, wall_us: u64) -> Ttl {
        let Which::Named { keep, .. } = self.which else {
            return self.keep_at(record.period, wall_us);
        };
        let took = match record.state {
            JobState::Succeeded { took } | JobState::Failed { took, .. } => took,
            _ => Duration::ZERO,
        };
        let ended_ago = wire::age(record.number, wall_us).unwrap_or_default().saturating_sub(took);
        Ttl::new(keep.saturating_sub(ended_ago).max(MIN_PERIOD)).unwrap_or(Ttl::MIN_TTL)
    }
}

pub(super) fn from_unix_us(wall_us: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_micros(wall_us)
}

#[cfg(feature = "cron")]
pub(super) fn unix_us(time: SystemTime) -> u64 {
    time.duration_since(SystemTime::UNIX_EPOCH).map_or(0, micros)
}

pub(super) fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

/// The shortest time for which two records are kept: that of a fixed-length period, and that of a
/// job's last run. It is long so that no run is repeated if a clock is wrong for a while and then
/// corrected. This costs no memory, since all periods of one length share one record key.
pub(super) const KEEP_RUN: Duration = Duration::from_secs(7 * 86_400);

const MIN_PERIOD: Duration = Duration::from_secs(1);
const MAX_PERIOD: Duration = Duration::from_secs(366 * 86_400);

const DEFAULT_KEEP: Duration = Duration::from_secs(86_400);

/// Why a name with stray characters is refused, and how to get rid of them without a second run.
const STRAY_CHARACTERS: &str = "a host that reads the name without the white space, byte order \
    mark or quotes around it would run the job again; remove them on all hosts, but if this period \
    has run, first record an empty run under the clean name";

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000;

    #[test]
    fn a_period_is_the_nearest_multiple_of_its_length() {
        let period = Period::every(Duration::from_secs(60));
        let numbers = [89, 90, 120, 149, 150].map(|at| period.number_at(at * SECOND));
        assert_eq!(numbers, [1, 2, 2, 2, 3]);
        assert_eq!(period.keep_at(2, 120 * SECOND).get(), KEEP_RUN);
        // From the middle of the second month to the end of the third.
        let month = Duration::from_secs(30 * 86_400);
        assert_eq!(Period::every(month).keep_at(2, 60 * 86_400 * SECOND).get(), month * 3 / 2);
        // Clocks of several servers may disagree by less than a period.
        assert_eq!(period.due_again_in(3, 120 * SECOND), None);
        assert_eq!(period.due_again_in(4, 120 * SECOND), Some(Duration::from_secs(150)));
    }

    #[test]
    fn a_delayed_call_belongs_to_the_period_in_which_it_began() {
        let period = Period::every(Duration::from_secs(60)).delayed_by(Duration::from_secs(55));
        let began_us = period.began_us(175 * SECOND);
        assert_eq!(period.number_at(began_us), 2);
        assert_eq!(period.left_at(began_us), Some(Duration::from_secs(30)));
        assert_eq!(period.open_for(began_us, 175 * SECOND).get(), Duration::from_secs(86));
        assert_eq!(period.due_again_in(4, 175 * SECOND), None, "no clock was set back");
    }

    #[test]
    fn a_bad_period_is_refused_with_its_bound() {
        let bad = |period: Period| period.record_name().unwrap_err().to_string();
        for (period, error_text) in [
            (Period::every(Duration::ZERO), "every is 0ns; a period has 1 s to 366 days"),
            (Period::every(Duration::MAX), "366 days"),
            (Period::named(""), "period is 0 bytes long; it must have 1 to 64 bytes"),
            (Period::named("x".repeat(65)), "65 bytes"),
            (Period::named("x").keep(Duration::ZERO), "keep is 0ns"),
        ] {
            let error = bad(period);
            assert!(error.contains(error_text), "{error}");
        }
    }
}
