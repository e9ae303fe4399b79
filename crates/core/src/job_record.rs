//! Jobs that run once per period: the name of a period, and the record of a run.

use std::{fmt, sync::Arc, time::Duration};

use crate::{FencingToken, Holder, HolderLabel, Shown};

/// The name of a job record. The lock's key and this name form the record's key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RecordName(Arc<str>);

impl RecordName {
    /// The record of the last run, in any period.
    #[must_use]
    pub fn last() -> Self {
        Self("last".into())
    }

    /// The record of the last run in periods of this length.
    #[must_use]
    pub fn every(length: Duration) -> Self {
        Self(format!("every.{}", length.as_millis()).into())
    }

    /// The record of the last run on a cron schedule. All schedules share this name, so clients
    /// with different schedules detect the mismatch.
    #[must_use]
    pub fn cron() -> Self {
        Self("cron".into())
    }

    /// The record of the run in a named period.
    #[must_use]
    pub fn period(name: &HolderLabel) -> Self {
        Self(format!("period.{}", name.encoded()).into())
    }

    /// The record of the run in the period `retired`, which marks a job as removed.
    #[must_use]
    pub fn retirement() -> Self {
        Self("period.retired".into())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

/// The record of one run of a periodic job.
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobRecord {
    /// The fencing token of the lease that the job ran under.
    pub number: FencingToken,
    /// The period of the run: its index since the epoch, its scheduled time in Unix seconds for a
    /// cron schedule, or zero for a period that the user has named.
    pub period: u64,
    /// The number of attempts in this period, including this one.
    pub attempt: u32,
    /// The state of the run.
    pub state: JobState,
    /// Who ran it.
    pub holder: HolderLabel,
    /// The cron schedule of the run. It is stored only under [`RecordName::cron`].
    pub calendar: Option<Arc<RecordedCalendar>>,
}

/// The cron schedule on which a job ran.
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedCalendar {
    /// The cron expression.
    pub expression: String,
    /// The time zone, without spaces.
    pub zone: String,
    /// When the run's period ends, in microseconds since the epoch. A client can respect that even
    /// if it does not know the zone.
    pub ends_us: u64,
}

impl RecordedCalendar {
    /// Creates the recorded schedule of a run whose period ends at `ends_us`.
    #[must_use]
    pub fn new(expression: &str, zone: &str, ends_us: u64) -> Self {
        Self { expression: expression.to_owned(), zone: zone.to_owned(), ends_us }
    }

    /// Whether the run's period has not ended at `wall_us`. If so, a call with another schedule
    /// that began at that time must not run the job, unless it is forced or takes over from this
    /// schedule.
    #[must_use]
    pub const fn lasts_at(&self, wall_us: u64) -> bool {
        wall_us < self.ends_us
    }

    fn read(text: &str) -> Option<Self> {
        let (ends_us, rest) = text.split_once(' ')?;
        let (zone, expression) = rest.split_once(' ')?;
        Some(Self::new(expression, zone, ends_us.parse().ok()?))
    }
}

/// Shows the schedule to people.
impl fmt::Display for RecordedCalendar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "'{}' in {}", Shown::new(&self.expression), Shown::new(&self.zone))
    }
}

/// The state of a run.
///
/// ```
/// # use tenure_core as tenure;
/// fn has_failed(state: tenure::JobState) -> bool {
///     matches!(state, tenure::JobState::Failed { .. })
/// }
/// ```
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobState {
    /// The run has begun. If the lock is free, the client has died or lost the lock.
    Started,
    /// The run succeeded.
    Succeeded {
        /// How long it ran.
        took: Duration,
    },
    /// The run failed.
    Failed {
        /// How long it ran.
        took: Duration,
        /// The exit code, if it has one.
        code: Option<i32>,
    },
}

impl JobRecord {
    /// The longest record, in bytes.
    pub(crate) const MAX_BYTES: usize = 1_023;

    /// Creates the record of a run that begins now.
    #[must_use]
    pub const fn started(
        fencing_token: FencingToken,
        period: u64,
        attempt: u32,
        holder: HolderLabel,
    ) -> Self {
        Self {
            number: fencing_token,
            period,
            attempt,
            state: JobState::Started,
            holder,
            calendar: None,
        }
    }

    /// Returns the record without its cron schedule, as it is kept under [`RecordName::last`].
    /// The wire format has the schedule only in the job's own record.
    #[must_use]
    pub fn without_calendar(&self) -> Self {
        Self { calendar: None, ..self.clone() }
    }

    /// The record as it is stored. [`JobRecord::read`] is the inverse.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        self.to_string().into_bytes()
    }

    /// Parses a stored record; `None` if it is invalid.
    #[must_use]
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let text = std::str::from_utf8(bytes).ok().filter(|text| text.len() <= Self::MAX_BYTES)?;
        let mut words = text.splitn(8, ' ');
        let mut word = || words.next();
        let fencing_token = FencingToken::new(word()?.parse().ok()?)?;
        let period = word()?.parse().ok()?;
        let attempt = word()?.parse().ok()?;
        let state = word()?;
        let took = word()?;
        let code = word()?;
        let took = || took.parse().ok().map(Duration::from_millis);
        let state = match (state, code) {
            ("started", _) => JobState::Started,
            ("succeeded", _) => JobState::Succeeded { took: took()? },
            ("failed", "-") => JobState::Failed { took: took()?, code: None },
            ("failed", code) => JobState::Failed { took: took()?, code: Some(code.parse().ok()?) },
            _ => return None,
        };
        let holder = HolderLabel::from_encoded(word()?);
        let calendar = word().and_then(RecordedCalendar::read).map(Arc::new);
        let record = Self { number: fencing_token, period, attempt, state, holder, calendar };
        // Accept the text only if formatting the record gives it back, so that each record has one
        // valid spelling.
        (record.to_string() == text).then_some(record)
    }

    /// Whether this run may have retired the job, which is recorded as a success in the named
    /// period `retired`. Records do not contain the period's name, so a copy under
    /// [`RecordName::last`] must be checked against [`RecordName::retirement`].
    #[must_use]
    pub const fn may_be_retirement(&self) -> bool {
        self.period == 0 && matches!(self.state, JobState::Succeeded { .. })
    }

    /// Whether this run has served the scheduled time `scheduled_us` of its own cron schedule, so
    /// that the job must not run for that time. False for a run without a schedule.
    ///
    /// Versions of the time zone database can put one scheduled time an hour or two apart, so a
    /// time before the recorded end of the period normally belongs to this run. The exception is
    /// the next time, which an update has moved before that end. It is more than two hours after
    /// this run's time, and nearer to the end.
    #[must_use]
    pub fn covers(&self, scheduled_us: u64) -> bool {
        const MAX_SHIFT_US: u64 = 2 * 3_600 * 1_000_000;
        let Some(calendar) = &self.calendar else { return false };
        let after_run_us = scheduled_us.saturating_sub(self.period.saturating_mul(1_000_000));
        let before_end_us = calendar.ends_us.saturating_sub(scheduled_us);
        let is_next_time = after_run_us > MAX_SHIFT_US && before_end_us < after_run_us;
        calendar.lasts_at(scheduled_us) && !is_next_time
    }

    /// Whether this record replaces another one of the same job: it belongs to a later run, or to a
    /// later state of the same run.
    #[must_use]
    pub fn is_newer_than(&self, other: &Self) -> bool {
        let ended = |record: &Self| record.state != JobState::Started;
        (self.number, ended(self)) > (other.number, ended(other))
    }
}

/// The result of writing a record.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "every caller must face every answer")]
pub enum Recorded {
    /// The token holds the lock, and the record was written.
    Written,
    /// The lock's key is gone.
    Gone,
    /// Another client holds the lock.
    Other(Holder),
}

/// Whether a job is due in a period.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "every caller must face every answer")]
pub enum JobDecision {
    /// The client should run the job.
    Due {
        /// The period that it runs for.
        period: u64,
        /// The number of this attempt, from 1.
        attempt: u32,
    },
    /// The job already succeeded in this period, or in a later one.
    Done(JobRecord),
    /// The job failed in this period, or has not ended, and has no retries left.
    Failed(JobRecord),
}

impl JobDecision {
    /// Decides from the record of the last run whether the job is due in `period`. The decision is
    /// final only if the client holds the lock, since another client may run the job after the
    /// record was read.
    #[must_use]
    pub fn of(last: Option<JobRecord>, period: u64, retries: u32) -> Self {
        // Treat a record of a later period like one of this period. With several servers, the
        // client that wrote it may have read other servers' clocks.
        let Some(last) = last.filter(|last| last.period >= period) else {
            return Self::Due { period, attempt: 1 };
        };
        match last.state {
            JobState::Succeeded { .. } => Self::Done(last),
            _ if last.attempt > retries => Self::Failed(last),
            _ => Self::Due { period: last.period, attempt: last.attempt + 1 },
        }
    }
}

/// Formats the record for storage: fencing token, period, attempt, state, milliseconds, exit code
/// and label, separated by spaces. A cron schedule adds the end of the period, the zone and the
/// expression.
impl fmt::Display for JobRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {} ", self.number, self.period, self.attempt)?;
        match self.state {
            JobState::Started => write!(f, "started - -")?,
            JobState::Succeeded { took } => write!(f, "succeeded {} -", took.as_millis())?,
            JobState::Failed { took, code } => {
                write!(f, "failed {} ", took.as_millis())?;
                match code {
                    Some(code) => write!(f, "{code}")?,
                    None => write!(f, "-")?,
                }
            }
        }
        write!(f, " {}", self.holder.encoded())?;
        if let Some(RecordedCalendar { expression, zone, ends_us }) = self.calendar.as_deref() {
            write!(f, " {ends_us} {zone} {expression}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(state: JobState) -> JobRecord {
        let holder = HolderLabel::new("host one/7").unwrap();
        JobRecord { state, ..JobRecord::started(FencingToken::MAX, u64::MAX, u32::MAX, holder) }
    }

    #[test]
    fn a_stored_record_reads_back() {
        let took = Duration::from_millis(u64::MAX);
        for state in [
            JobState::Started,
            JobState::Succeeded { took },
            JobState::Failed { took, code: None },
            JobState::Failed { took, code: Some(i32::MIN) },
        ] {
            let record = record(state);
            assert_eq!(JobRecord::read(&record.to_bytes()), Some(record));
        }
        let longest = HolderLabel::new(&"\u{7f}".repeat(HolderLabel::MAX_BYTES)).unwrap();
        let state = JobState::Failed { took, code: Some(i32::MIN) };
        let longest = JobRecord { holder: longest, ..record(state) };
        assert!(longest.to_bytes().len() <= JobRecord::MAX_BYTES);
    }

    #[test]
    fn a_calendar_follows_the_words_that_all_clients_know() {
        let text = "7 1800 1 started - - h 3540000000 Asia/Kolkata 30 7 * * *";
        let record = JobRecord::read(text.as_bytes()).unwrap();
        let calendar = RecordedCalendar::new("30 7 * * *", "Asia/Kolkata", 3_540_000_000);
        assert_eq!(record.calendar.as_deref(), Some(&calendar));
        assert_eq!(record.without_calendar().to_string(), "7 1800 1 started - - h");
    }

    #[test]
    fn anything_else_is_no_record() {
        for text in [
            "",
            "7",
            "7 1 1 started - -",
            "7 1 1 started 5 - h",
            "7 1 1 succeeded - - h",
            "7 1 1 failed 5 x h",
            "07 1 1 started - - h",
            "7 1 1 started - - h h",
            "7 1 1 started - - h 9 UTC",
            "7 1 1 started - - h x UTC @daily",
        ] {
            assert_eq!(JobRecord::read(text.as_bytes()), None, "{text}");
        }
    }

    #[test]
    fn the_end_of_a_run_is_newer_than_its_beginning() {
        let began = record(JobState::Started);
        let ended = record(JobState::Failed { took: Duration::ZERO, code: None });
        assert!(ended.is_newer_than(&began) && !began.is_newer_than(&ended));
        let earlier = JobRecord { number: FencingToken::MIN, ..ended };
        assert!(began.is_newer_than(&earlier) && !earlier.is_newer_than(&began));
    }

    #[test]
    fn a_job_runs_once_per_period_unless_it_may_be_tried_again() {
        let last = |period, attempt, state| {
            let started =
                JobRecord::started(FencingToken::MIN, period, attempt, HolderLabel::default());
            Some(JobRecord { state, ..started })
        };
        let of = |last, retries| JobDecision::of(last, 2, retries);
        let took = Duration::ZERO;
        let done = JobState::Succeeded { took };
        let failed = JobState::Failed { took, code: None };
        let due = |attempt| JobDecision::Due { period: 2, attempt };
        assert_eq!(of(None, 0), due(1));
        assert_eq!(of(last(1, 3, done), 0), due(1));
        assert!(matches!(of(last(2, 1, done), 9), JobDecision::Done(_)));
        assert!(matches!(of(last(3, 1, done), 0), JobDecision::Done(_)), "by another clock");
        for state in [JobState::Started, failed] {
            assert!(matches!(of(last(2, 1, state), 0), JobDecision::Failed(_)));
            assert_eq!(of(last(2, 1, state), 1), due(2));
            assert!(matches!(of(last(2, 2, state), 1), JobDecision::Failed(_)));
        }
    }
}
