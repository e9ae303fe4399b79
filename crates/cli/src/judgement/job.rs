//! What has become of the last run of a job.

use std::time::Duration;

use tenure::{Inspection, JobState, job::PastRun};

use super::schedule::JobSchedule;

/// A job: its last run, and its schedule.
#[derive(Clone, Debug)]
pub(crate) struct Job {
    pub(crate) outcome: Outcome,
    /// The record of the last run. It is `None` only if the outcome is unknown.
    pub(crate) last_run: Option<PastRun>,
    pub(crate) schedule: JobSchedule,
}

impl Job {
    /// A job whose records cannot be read.
    pub(crate) const UNKNOWN: Self =
        Self { outcome: Outcome::Unknown, last_run: None, schedule: JobSchedule::None };

    /// Whether the last run has failed or did not finish; `None` if that is unknown.
    pub(crate) const fn has_failed(&self) -> Option<bool> {
        match self.outcome {
            Outcome::Failed | Outcome::DidNotFinish => Some(true),
            Outcome::Running | Outcome::Succeeded => Some(false),
            Outcome::Unknown => None,
        }
    }

    /// Whether the last record is that of `tenure retire`. Its outcome is a success, but nothing ran.
    pub(crate) fn is_retired(&self) -> bool {
        let is_retirement = self.last_run.as_ref().is_some_and(|run| run.is_retirement);
        is_retirement && self.outcome == Outcome::Succeeded
    }

    /// Whether no run has begun for the latest scheduled time; `None` without a known schedule.
    pub(crate) fn has_missed(&self) -> Option<bool> {
        self.schedule.runs().map(|runs| runs.missed.is_some())
    }

    /// Whether a job with `--every` has had a whole period without a run; `None` for other jobs.
    pub(crate) fn is_overdue(&self) -> Option<bool> {
        let run = self.last_run.as_ref().filter(|_| self.outcome != Outcome::Unknown)?;
        // Two runs in consecutive periods can be up to two periods apart: one at the start of the
        // first period, and the other at the end of the second.
        let longest_gap = run.period_length?.saturating_mul(2);
        Some(run.began_ago? > longest_gap.max(MIN_GAP))
    }

    /// Whether the job has missed a run or is overdue; `None` if neither can be judged.
    #[cfg(feature = "dashboard")]
    pub(crate) fn is_behind(&self) -> Option<bool> {
        self.has_missed().max(self.is_overdue())
    }
}

/// What has become of a run. Those that need attention come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Outcome {
    /// Its process died, or lost the lock.
    DidNotFinish,
    Failed,
    Unknown,
    Running,
    Succeeded,
}

impl Outcome {
    /// The outcome of a run that does not hold its lock.
    pub(crate) const fn without_lock(run: &PastRun) -> Self {
        match run.state {
            JobState::Started => Self::DidNotFinish,
            JobState::Succeeded { .. } => Self::Succeeded,
            JobState::Failed { .. } => Self::Failed,
            _ => Self::Unknown,
        }
    }

    /// Returns the outcome of a run, taking into account whether it still holds the lock. The run's
    /// record must have been read after `lock`.
    pub(super) fn of(run: &PastRun, lock: &Inspection) -> Self {
        match Self::without_lock(run) {
            Self::DidNotFinish if holds(run, lock) => Self::Running,
            outcome => outcome,
        }
    }

    /// The name in JSON and in metrics.
    pub(crate) const fn id(self) -> &'static str {
        match self {
            Self::DidNotFinish => "did_not_finish",
            Self::Failed => "failed",
            Self::Unknown => "unknown",
            Self::Running => "running",
            Self::Succeeded => "succeeded",
        }
    }
}

/// Whether the run holds the lock, or has acquired it since the lock was read.
fn holds(run: &PastRun, lock: &Inspection) -> bool {
    let is_held = lock.held.as_ref().is_some_and(|held| !held.holder.is_foreign());
    match lock.last_number {
        Some(last) if last == run.fencing_token => is_held,
        Some(last) => last < run.fencing_token,
        // There is no fencing token to compare, as when the fence key's retention is over. Assume
        // that the run holds the lock if a tenure client holds it, or if the run may have begun
        // after the lock was read.
        None => is_held || run.began_ago.is_some_and(|ago| ago < BETWEEN_READS),
    }
}

/// A job is never overdue within this time after its last run began. Schedulers may be late, and
/// many start jobs only once a minute.
const MIN_GAP: Duration = Duration::from_secs(5 * 60);

/// An upper bound on the time between reading a lock and reading its job's record.
const BETWEEN_READS: Duration = Duration::from_secs(2);
