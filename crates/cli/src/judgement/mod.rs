//! Interprets what the servers say about a lock and its job, once for all views.
//!
//! `status`, `list`, their JSON, the dashboard and its metrics only render a [`Judgement`], so they
//! cannot disagree. Whatever the servers' answers leave open is reported as unknown, never as free
//! or zero.

mod activity;
mod job;
mod schedule;

use tenure::{Inspection, job::PastRun, list::ListedLock};

pub(crate) use self::{
    activity::{Activity, SECOND_LOOK, was_granted_between, was_granted_within},
    job::{Job, Outcome},
    schedule::{JobSchedule, ScheduledRuns},
};
use crate::failure::chain;

/// What operators are told about a lock.
#[derive(Clone, Debug)]
pub(crate) struct Judgement {
    pub(crate) holding: Holding,
    pub(crate) activity: Activity,
    /// The job that the lock protects, if one is known.
    pub(crate) job: Option<Job>,
}

/// Whether a lock is held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Holding {
    Held,
    Free,
    /// The lock is not held, but cannot be acquired, for this reason.
    Blocked(String),
    /// Too few servers know whether the lock is held, for this reason.
    Unknown(String),
}

impl Judgement {
    /// Builds the judgement from a lock's state and its job's last run. `lock` is an error with the
    /// reason if the state is unknown. The run must have been read after the lock. In the other
    /// order, a run that ends between the reads would seem to have died.
    pub(crate) fn of(
        lock: Result<&Inspection, String>,
        last_run: Option<PastRun>,
        schedule: JobSchedule,
    ) -> Self {
        let lock = match lock {
            Ok(lock) => lock,
            Err(reason) => {
                // Mark the job's outcome as unknown too. The servers that could not tell the lock's
                // state may also have missed a later run.
                let job = last_run.map(|run| Job { last_run: Some(run), ..Job::UNKNOWN });
                return Self {
                    holding: Holding::Unknown(reason),
                    activity: Activity::default(),
                    job,
                };
            }
        };
        let holding = match (&lock.held, lock.fault) {
            (Some(_), _) => Holding::Held,
            (None, Some(fault)) => Holding::Blocked(fault.to_string()),
            (None, None) => Holding::Free,
        };
        let job = last_run.map(|run| Job {
            outcome: Outcome::of(&run, lock),
            last_run: Some(run),
            schedule,
        });
        Self { holding, activity: Activity::default(), job }
    }

    pub(crate) fn of_listed(listed: &ListedLock) -> Self {
        let lock = match &listed.unknown {
            Some(errors) => Err(chain(errors)),
            None => Ok(&listed.inspection),
        };
        #[cfg(feature = "cron")]
        let schedule = JobSchedule::of(&listed.schedule);
        #[cfg(not(feature = "cron"))]
        let schedule = JobSchedule::None;
        let activity = Activity::of_listed(listed);
        Self { activity, ..Self::of(lock, listed.last_run.clone(), schedule) }
    }

    pub(crate) const fn is_known(&self) -> bool {
        !matches!(self.holding, Holding::Unknown(_))
    }

    /// Whether the lock is worth listing: it is not known to be free, has waiters or a job, or is
    /// changing hands.
    pub(crate) fn is_in_use(&self, lock: &Inspection) -> bool {
        self.holding != Holding::Free
            || !lock.waiters.is_empty()
            || self.job.is_some()
            || self.activity.is_changing_hands
    }

    pub(crate) fn last_run(&self) -> Option<&PastRun> {
        self.job.as_ref()?.last_run.as_ref()
    }

    pub(crate) fn scheduled_runs(&self) -> Option<&ScheduledRuns> {
        self.job.as_ref()?.schedule.runs()
    }
}

impl Holding {
    /// The name in JSON.
    pub(crate) const fn id(&self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::Free => "free",
            Self::Blocked(_) => "blocked",
            Self::Unknown(_) => "unknown",
        }
    }

    pub(crate) fn reason(&self) -> Option<&str> {
        match self {
            Self::Blocked(reason) | Self::Unknown(reason) => Some(reason),
            Self::Held | Self::Free => None,
        }
    }
}
