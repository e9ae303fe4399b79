//! Tells why a job's loop got no run, without flooding the log.

use std::mem::discriminant;

use tenure_core::{FencingToken, Holder, JobRecord, LockKey, Timestamp};

use super::outage::REPORT_INTERVAL;
use crate::{
    clock, event,
    lock::{Lock, period::Period},
};

/// Why scheduled times have passed without a run on this instance.
#[derive(Clone, Debug)]
pub(super) enum Cause {
    /// The lock was held, and the record shows that no other instance had a run either.
    Held(Holder),
    /// The loop's requests have failed.
    Failures,
    /// The loop's requests were slow. A pause during a request looks the same.
    Stall,
    /// The loop's previous run had not ended.
    Overrun,
    /// The loop has not seen the times come.
    Absence,
}

/// The warnings of one loop. Dropping this value logs those that are held back.
#[derive(Debug)]
pub(super) struct LoopWarnings {
    lock: Lock,
    key: LockKey,
    /// One entry for each kind of cause that has occurred.
    kinds: Vec<Kind>,
    /// The last run that was reported as unfinished.
    unfinished: Option<FencingToken>,
}

/// The warnings with one kind of cause.
#[derive(Debug)]
struct Kind {
    /// The latest cause of this kind.
    cause: Cause,
    /// The first and the last scheduled time that are not logged yet, in Unix microseconds.
    held_back: Option<(u64, u64)>,
    /// The earliest time for the next line.
    next_line: Timestamp,
}

impl LoopWarnings {
    pub(super) const fn new(lock: Lock, key: LockKey) -> Self {
        Self { lock, key, kinds: Vec::new(), unfinished: None }
    }

    /// Warns that the scheduled times from `first_us` to `last_us` have passed. Soon after a line
    /// with the same kind of cause, they are held back for the next one.
    pub(super) fn missed(&mut self, cause: Cause, first_us: u64, last_us: u64) {
        let is_same = |kind: &&mut Kind| discriminant(&kind.cause) == discriminant(&cause);
        if let Some(kind) = self.kinds.iter_mut().find(is_same) {
            let first_us = kind.held_back.map_or(first_us, |(earlier_us, _)| earlier_us);
            kind.held_back = Some((first_us, last_us));
            kind.cause = cause;
        } else {
            let held_back = Some((first_us, last_us));
            self.kinds.push(Kind { cause, held_back, next_line: Timestamp::default() });
        }
        self.log_due();
    }

    /// Logs the warnings that have been held back for long enough.
    pub(super) fn log_due(&mut self) {
        self.log_due_at(clock::now());
    }

    fn log_due_at(&mut self, time: Timestamp) {
        let key = &self.key;
        for kind in self.kinds.iter_mut().filter(|kind| kind.next_line <= time) {
            let Some((first_us, last_us)) = kind.held_back.take() else { continue };
            kind.next_line = time + REPORT_INTERVAL;
            let passed = |cause| event::job_passed(key, first_us, last_us, cause);
            self.lock.engine.log(|| match &kind.cause {
                Cause::Held(holder) => event::job_held(key, first_us, last_us, holder),
                Cause::Failures => passed("its requests to the servers failed"),
                Cause::Stall => passed(
                    "its requests to the servers were slow, or it was paused or blocked during one",
                ),
                Cause::Overrun => passed("its previous run had not ended"),
                Cause::Absence => passed("it was paused or blocked, or the server's clock jumped"),
            });
        }
    }

    pub(super) fn has_reported(&self, run: &JobRecord) -> bool {
        self.unfinished == Some(run.number)
    }

    /// Warns, once for each run, that it has lost its lock without a result, and gets no retry.
    pub(super) fn unfinished(&mut self, run: &JobRecord, period: &Period) {
        if self.has_reported(run) {
            return;
        }
        self.unfinished = Some(run.number);
        let scheduled_us = period.scheduled_us(run.period).unwrap_or_default();
        let holder = Holder::Tenure(run.holder.clone());
        self.lock
            .engine
            .log(|| event::job_unfinished(&self.key, scheduled_us, run.attempt, &holder));
    }
}

impl Drop for LoopWarnings {
    fn drop(&mut self) {
        self.log_due_at(Timestamp::MAX);
    }
}
