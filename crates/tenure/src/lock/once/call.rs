//! One call for a job: the period that it belongs to, and what a record means for it.

use std::{
    ops::ControlFlow::{self, Break, Continue},
    sync::Arc,
    time::Duration,
};

use tenure_core::{
    FencingToken, HolderLabel, JobRecord, JobState, JobTurn, LockKey, RecordName, RecordedCalendar,
    Timestamp, Ttl,
};

use super::{Once, PastRun};
use crate::{
    clock,
    engine::RecordRead,
    error::AcquireError,
    lock::period::{Period, micros},
};

/// The servers' time at one moment. From there on, the local clock measures it.
#[derive(Clone, Copy, Debug)]
pub(super) struct ServerTime {
    wall_us: u64,
    at: Timestamp,
}

impl ServerTime {
    /// The time of an answer that has just arrived.
    pub(super) fn of(read: &RecordRead) -> Self {
        Self { wall_us: read.wall_us, at: clock::now() }
    }

    pub(super) fn elapsed(self) -> Duration {
        clock::now().since(self.at)
    }

    pub(super) fn now_us(self) -> u64 {
        self.wall_us.saturating_add(micros(self.elapsed()))
    }
}

/// A call that may span several attempts.
#[derive(Debug)]
pub(super) struct Call<'a> {
    pub(super) period: &'a Period,
    pub(super) name: &'a RecordName,
    key: &'a LockKey,
    /// When the call began, by the servers' clocks. It stays in the period of that moment, so that
    /// a caller that waits does not take the next one.
    began_us: u64,
    /// What this call tried to record after it could not confirm its own start.
    withdrawal: Option<JobRecord>,
}

/// A run that is due.
#[derive(Debug)]
pub(super) struct Due {
    period: u64,
    attempt: u32,
    /// The result that a forced run replaces.
    pub(super) overridden: Option<JobRecord>,
    /// The calendar of the last run, if it is another one.
    pub(super) previous_calendar: Option<String>,
}

impl<'a> Call<'a> {
    pub(super) const fn new(
        key: &'a LockKey,
        period: &'a Period,
        name: &'a RecordName,
        began_us: u64,
    ) -> Self {
        Self { period, name, key, began_us, withdrawal: None }
    }

    /// Continues with the run that is due according to a read, or breaks with the run that settles
    /// the period.
    pub(super) fn turn(&self, read: &RecordRead) -> Result<ControlFlow<Once, Due>, AcquireError> {
        let last = self.last_of(read);
        let number = self.period.number_at(self.began_us);
        if let Some(last) = last
            && let Some(theirs) = self.period.other_calendar_of(last)
        {
            return self.change_calendar(last, theirs, number, read.wall_us).map(Continue);
        }
        // Hosts whose zone rules differ in age may put the same day's run at different times.
        let scheduled_us = self.period.scheduled_us(number).unwrap_or(u64::MAX);
        let number = match last {
            Some(last) if last.calendar.as_ref().is_some_and(|it| it.lasts_at(scheduled_us)) => {
                last.period
            }
            _ => number,
        };
        Ok(match JobTurn::of(last.cloned(), number, self.period.retries) {
            JobTurn::Due { period, attempt } => {
                Continue(Due { period, attempt, overridden: None, previous_calendar: None })
            }
            JobTurn::Done(last) | JobTurn::Failed(last) if self.period.is_forced => Continue(Due {
                period: last.period,
                attempt: last.attempt.saturating_add(1),
                overridden: result_of(&last),
                previous_calendar: None,
            }),
            JobTurn::Done(last) => Break(Once::Done(self.past(last, read.wall_us))),
            JobTurn::Failed(last) => Break(Once::Failed(self.past(last, read.wall_us))),
        })
    }

    /// The record that counts. This call knows that the job did not begin after its own start.
    fn last_of<'r>(&'r self, read: &'r RecordRead) -> Option<&'r JobRecord> {
        match (&read.record, &self.withdrawal) {
            (Some(read), Some(withdrawal)) if read.number == withdrawal.number => Some(withdrawal),
            (read, _) => read.as_ref(),
        }
    }

    /// The first run by this call's calendar, unless the period of the last run still lasts.
    fn change_calendar(
        &self,
        last: &JobRecord,
        theirs: &RecordedCalendar,
        period: u64,
        wall_us: u64,
    ) -> Result<Due, AcquireError> {
        let lasts = theirs.lasts_at(self.began_us);
        if lasts && !self.period.is_forced {
            let ours = self.period.recorded_calendar(period);
            return Err(AcquireError::OtherCalendar {
                key: self.key.clone(),
                ours: ours.map(|ours| ours.to_string()).unwrap_or_default(),
                theirs: theirs.to_string(),
                holder: last.holder.clone(),
                ends_in: Duration::from_micros(theirs.ends_us.saturating_sub(wall_us)),
            });
        }
        let overridden = if lasts { result_of(last) } else { None };
        Ok(Due { period, attempt: 1, overridden, previous_calendar: Some(theirs.to_string()) })
    }

    fn past(&self, record: JobRecord, wall_us: u64) -> PastRun {
        let due_again_in = self.period.due_again_in(record.period, wall_us);
        let period_ends_in = self.period.left_at(self.began_us);
        PastRun { due_again_in, period_ends_in, ..PastRun::new(record, wall_us) }
    }

    /// The longest time since a run in this call's period can have been recorded.
    pub(super) fn open_for(&self, time: ServerTime) -> Ttl {
        self.period.open_for(self.began_us, time.now_us())
    }

    /// The record of the start of a run.
    pub(super) fn start(&self, due: &Due, number: FencingToken, holder: HolderLabel) -> JobRecord {
        let mut record = JobRecord::started(number, due.period, due.attempt, holder);
        record.calendar = self.period.recorded_calendar(due.period).map(Arc::new);
        record
    }

    /// Notes that the job did not begin, in case the servers keep the record of its start.
    pub(super) fn withdraw(&mut self, withdrawal: JobRecord) {
        self.withdrawal = Some(withdrawal);
    }
}

/// The record of a run, if that has ended.
fn result_of(record: &JobRecord) -> Option<JobRecord> {
    (record.state != JobState::Started).then(|| record.clone())
}

/// What replaces the start of a run that did not begin after all, and so does not count as an
/// attempt. A forced run puts the earlier result back, under its own number, which is newer.
pub(super) fn withdrawn(start: &JobRecord, overridden: Option<&JobRecord>) -> JobRecord {
    let mut record = overridden.unwrap_or(start).clone();
    record.number = start.number;
    if overridden.is_none() {
        record.attempt -= 1;
        record.state = JobState::Failed { took: Duration::ZERO, code: None };
    }
    record
}
