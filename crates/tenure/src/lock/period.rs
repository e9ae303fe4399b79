//! The periods of a job.

use std::time::Duration;

use tenure_core::{HolderLabel, JobRecord, JobState, RecordName, Ttl, wire};

#[cfg(doc)]
use super::Lock;
use crate::error::ConfigError;

/// The periods of a job that runs once in each: see [`Lock::once`].
///
/// An invalid value is kept, and [`Lock::once`] returns the error before it sends anything.
#[derive(Clone, Debug)]
pub struct Period {
    which: Which,
    pub(super) retries: u32,
    delay: Duration,
}

#[derive(Clone, Debug)]
enum Which {
    Every(Duration),
    Named { name: String, keep: Duration },
}

impl Period {
    /// Periods of this length, from 1 s to 366 days.
    ///
    /// Each period is centered on a multiple of this length, counted from 1970-01-01 00:00 UTC by
    /// the server's clock. So a job that cron starts on the hour on many hosts belongs to that
    /// hour, even if the clocks of some hosts are ahead. With several servers, the median of their
    /// clocks counts. The last run is remembered until the end of the next period, and for at
    /// least a week.
    #[must_use]
    pub const fn every(length: Duration) -> Self {
        Self { which: Which::Every(length), retries: 0, delay: Duration::ZERO }
    }

    /// A period with this name, of 1 to 64 bytes, such as a date or a release number.
    ///
    /// It is remembered for 24 hours unless [`Period::keep`] says otherwise.
    #[must_use]
    pub fn named(name: impl Into<String>) -> Self {
        let (name, keep) = (name.into(), DEFAULT_KEEP);
        Self { which: Which::Named { name, keep }, retries: 0, delay: Duration::ZERO }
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

    /// Makes the call belong to the period of this long ago; zero by default.
    ///
    /// A caller that pauses for a random time, so that not all hosts ask at once, passes that time
    /// here. Otherwise hosts that started together could find themselves in two periods. This has
    /// no effect on a named period.
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// let pause = Duration::from_secs(45);
    /// let period = tenure::Period::every(Duration::from_secs(60)).delayed_by(pause);
    /// ```
    #[must_use]
    pub const fn delayed_by(mut self, delay: Duration) -> Self {
        self.delay = delay;
        self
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
            Which::Named { name, .. } => match HolderLabel::new(name) {
                Ok(label) if !name.is_empty() => Ok(RecordName::period(&label)),
                _ => bad(
                    "period",
                    format!("{} bytes long", name.len()),
                    "it must have 1 to 64 bytes",
                ),
            },
        }
    }

    /// The number of the period that a call at this time belongs to; zero for a named period.
    pub(super) fn number_at(&self, wall_us: u64) -> u64 {
        match self.which {
            Which::Every(length) => {
                let length = micros(length);
                (wall_us.saturating_sub(micros(self.delay)) + length / 2) / length
            }
            Which::Named { .. } => 0,
        }
    }

    /// How long a job that ran in period `number` is not due again, if that is longer than usual:
    /// the clock was set back by more than a period since the run.
    pub(super) fn due_again_in(&self, number: u64, wall_us: u64) -> Option<Duration> {
        let Which::Every(length) = self.which else { return None };
        let is_ahead = number > Self::every(length).number_at(wall_us) + 1;
        is_ahead.then(|| Duration::from_micros(end_us(number, length).saturating_sub(wall_us)))
    }

    /// How much of its period was left when the call began; `None` for a named period.
    pub(super) fn left_at(&self, wall_us: u64) -> Option<Duration> {
        let Which::Every(length) = self.which else { return None };
        let began_us = wall_us.saturating_sub(micros(self.delay));
        Some(Duration::from_micros(end_us(self.number_at(wall_us), length) - began_us))
    }

    /// The longest time since a run in this period can have been recorded.
    pub(super) fn open_for(&self, wall_us: u64) -> Ttl {
        let span = match self.which {
            Which::Every(length) => {
                let began_us =
                    end_us(self.number_at(wall_us), length).saturating_sub(micros(length));
                // The clocks of the servers may differ by this much.
                Duration::from_micros(wall_us.saturating_sub(began_us)) + MIN_PERIOD
            }
            Which::Named { keep, .. } => keep,
        };
        Ttl::new(span).unwrap_or(Ttl::MIN_TTL)
    }

    /// How long to keep the record of period `number`, from now on.
    pub(super) fn keep_at(&self, number: u64, wall_us: u64) -> Ttl {
        let keep = match self.which {
            Which::Every(length) => {
                let next = end_us(number + 1, length).saturating_sub(wall_us);
                Duration::from_micros(next).max(KEEP_RUN)
            }
            Which::Named { keep, .. } => keep,
        };
        Ttl::new(keep.max(MIN_PERIOD)).unwrap_or(Ttl::MIN_TTL)
    }

    /// The same for an earlier record that is written again. A named period is not remembered for
    /// longer because of that.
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

/// When period `number` ends.
fn end_us(number: u64, length: Duration) -> u64 {
    let length = micros(length);
    (number + 1).saturating_mul(length) - length / 2
}

pub(super) fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

/// How long a run is remembered at least. The record has one key for all periods of a length, so
/// this costs no memory. A clock that is wrong for a while, and then corrected, repeats no run.
pub(super) const KEEP_RUN: Duration = Duration::from_secs(7 * 86_400);

const MIN_PERIOD: Duration = Duration::from_secs(1);
const MAX_PERIOD: Duration = Duration::from_secs(366 * 86_400);

const DEFAULT_KEEP: Duration = Duration::from_secs(86_400);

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
        assert_eq!(period.number_at(175 * SECOND), 2);
        assert_eq!(period.left_at(175 * SECOND), Some(Duration::from_secs(30)));
        assert_eq!(period.open_for(175 * SECOND).get(), Duration::from_secs(86));
        assert_eq!(period.due_again_in(4, 175 * SECOND), None, "no clock was set back");
    }

    #[test]
    fn a_bad_period_is_refused_with_its_bound() {
        let bad = |period: Period| period.record_name().unwrap_err().to_string();
        for (period, words) in [
            (Period::every(Duration::ZERO), "every is 0ns; a period has 1 s to 366 days"),
            (Period::every(Duration::MAX), "366 days"),
            (Period::named(""), "period is 0 bytes long; it must have 1 to 64 bytes"),
            (Period::named("x".repeat(65)), "65 bytes"),
            (Period::named("x").keep(Duration::ZERO), "keep is 0ns"),
        ] {
            let error = bad(period);
            assert!(error.contains(words), "{error}");
        }
    }
}
