//! The ways in which a command holds its lock: one lock, several locks, an outer run's lock, or a
//! periodic job's lock.

use tenure::{
    FencingToken, Lease, Lock, LockGuard, LockSetGuard, error::ReleaseError, job::PeriodRun,
};

use super::job;
use crate::{args::RunArgs, outer};

/// A lock that is held while the command runs.
#[derive(Debug)]
pub(super) enum HeldLock {
    /// For a single run.
    Run(LockGuard),
    /// For a run with `--also`.
    Several(LockSetGuard),
    /// Held by an outer run, which will release it.
    Outer(LockGuard),
    /// For the run of a periodic job.
    Period(Box<PeriodRun>),
}

/// What a command is told about one of its locks.
#[derive(Clone, Debug)]
pub(super) struct Grant {
    pub(super) fencing_token: FencingToken,
    /// The slots of the permits. Empty unless a share was wanted, or is held.
    pub(super) slots: Vec<u32>,
    /// The scheduled time or the name of the period, for a job.
    pub(super) period: Option<String>,
}

impl HeldLock {
    /// One lease for each key.
    pub(super) fn leases(&self, wanted: &RunArgs) -> Vec<Lease> {
        match self {
            Self::Run(guard) | Self::Outer(guard) => vec![guard.lease()],
            Self::Several(guard) => {
                wanted.keys().filter_map(|key| guard.lease(key.as_encoded_bytes())).collect()
            }
            Self::Period(run) => vec![run.guard().lease()],
        }
    }

    /// One grant for each key.
    pub(super) fn grants(&self, wanted: &RunArgs) -> Vec<Grant> {
        let period = match (self, &wanted.period) {
            (Self::Period(run), Some(args)) => job::period_of(args, run),
            _ => None,
        };
        let own = |lease: &Lease| Grant {
            fencing_token: lease.fencing_token(),
            slots: lease.slots().to_vec(),
            period: period.clone(),
        };
        let Self::Outer(guard) = self else { return self.leases(wanted).iter().map(own).collect() };
        let mut grant = own(&guard.lease());
        match (guard.token().share(), wanted.acquire.share) {
            // Give the command the outer run's fencing token. A resumed share gets a larger one,
            // and once the resource had seen that, it would reject the outer command.
            (Some(_), _) => {
                grant.fencing_token =
                    outer::fencing_token(guard.key()).unwrap_or(grant.fencing_token);
            }
            // The outer run holds the whole lock, so any slots are safe to use. Give the command
            // the first ones.
            (None, Some(share)) => grant.slots = (0..share.permits()).collect(),
            (None, None) => {}
        }
        vec![grant]
    }

    /// Releases what is left after a loss, without waiting for it.
    pub(super) fn give_up(self) {
        match self {
            // Detach the lease instead of releasing it, since the outer run may have renewed it in
            // time and still use it.
            Self::Outer(guard) => drop(guard.detach()),
            own => drop(own),
        }
    }

    /// Releases the locks at once, because the command was not started. A periodic job is left to
    /// other hosts.
    pub(super) async fn withdraw(self, locks: &[Lock]) -> Result<(), ReleaseError> {
        let guards = match self {
            Self::Run(guard) => vec![guard],
            Self::Several(guard) => guard.into_guards(),
            Self::Outer(guard) => {
                drop(guard.detach());
                return Ok(());
            }
            Self::Period(run) => return run.withdraw().await,
        };
        for guard in guards {
            let is_its = |lock: &&Lock| lock.key().is_ok_and(|key| key == guard.key());
            if let Some(lock) = locks.iter().find(is_its) {
                // Release by lock token to bypass the minimum hold, which is only for commands that
                // have run.
                match lock.release(&guard.detach()).await {
                    // The other locks of a set must be released even if this one was lost.
                    Ok(())
                    | Err(ReleaseError::NotHeld(_) | ReleaseError::AlreadyReleased { .. }) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Releases the locks. A periodic job records the command's exit code.
    pub(super) async fn release(self, code: u8) -> Result<(), ReleaseError> {
        match self {
            Self::Run(guard) => guard.release().await,
            Self::Several(guard) => guard.release().await,
            Self::Outer(guard) => {
                let held = guard.ensure_held();
                drop(guard.detach());
                held.map_err(ReleaseError::NotHeld)
            }
            Self::Period(run) if code == 0 => run.succeed().await,
            Self::Period(run) => run.fail(Some(code.into())).await,
        }
    }
}
