//! What a command runs under: a lock, several, that of an outer run, or that of a periodic job.

use std::time::Duration;

use tenure::{
    Client, FencingToken, Lease, Lock, LockGuard, LockSetGuard, NodeError, NodeErrorKind, Once,
    PastRun, PeriodRun, ReleaseError,
};

use crate::{
    args::{JobArgs, RunArgs},
    duration::seconds,
    events::Events,
    failure::{Failure, Skipped},
    holder::of_run,
    outer,
    waiting::{self, WaitReporting},
};

/// A lock that is held while the command runs.
#[derive(Debug)]
pub(super) enum HeldLock {
    /// For a single run.
    Run(LockGuard),
    /// For a run with `--also`.
    Several(LockSetGuard),
    /// By an outer run, which will release it.
    Outer(LockGuard),
    /// For the run of a periodic job.
    Period(Box<PeriodRun>),
}

/// What a command is told about one of its locks.
#[derive(Clone, Debug)]
pub(super) struct Grant {
    pub(super) number: FencingToken,
    /// Empty unless a share was wanted, or is held.
    pub(super) slots: Vec<u32>,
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
        let own =
            |lease: &Lease| Grant { number: lease.fencing_token(), slots: lease.slots().to_vec() };
        let Self::Outer(guard) = self else { return self.leases(wanted).iter().map(own).collect() };
        let mut grant = own(&guard.lease());
        match (guard.token().share(), wanted.acquire.share) {
            // A resumed share gets a larger number, whose use would fence off the outer command.
            (Some(_), _) => grant.number = outer::number(guard.key()).unwrap_or(grant.number),
            // The holder of the whole lock may use any slot.
            (None, Some(share)) => grant.slots = (0..share.permits()).collect(),
            (None, None) => {}
        }
        vec![grant]
    }

    /// Releases what is left after a loss, without waiting for it.
    pub(super) fn give_up(self) {
        match self {
            // The outer run may still have renewed it in time.
            Self::Outer(guard) => drop(guard.detach()),
            own => drop(own),
        }
    }

    /// Releases the locks at once, because the command could not start. A periodic job is left to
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
                // By its token, since a minimum hold is for commands that have run.
                lock.release(&guard.detach()).await?;
            }
        }
        Ok(())
    }

    /// Releases the locks. A periodic job records the command's exit code.
    pub(super) async fn release(self, code: u8, client: Client) -> Result<(), ReleaseError> {
        let released = match self {
            Self::Run(guard) => guard.release().await,
            Self::Several(guard) => guard.release().await,
            Self::Outer(guard) => {
                let held = guard.ensure_held();
                drop(guard.detach());
                return held.map_err(ReleaseError::NotHeld);
            }
            Self::Period(run) if code == 0 => return run.succeed().await,
            Self::Period(run) => return run.fail(Some(code.into())).await,
        };
        // A server that has hung has already taken as long as this may take.
        let is_brief =
            |error: &NodeError| error.is_retryable() && error.kind() != NodeErrorKind::TimedOut;
        match released {
            // The server may be restarting. The engine repeats the release until it is closed.
            Err(ReleaseError::Unconfirmed(errors)) if errors.iter().all(is_brief) => {
                client.close().await.map_err(|_| ReleaseError::Unconfirmed(errors))
            }
            released => released,
        }
    }
}

/// Begins the job of a period, unless it is done, is running elsewhere, or has failed. The call
/// belongs to the period of `delay` ago.
///
/// # Errors
///
/// A [`Failure`] with the reason. Its code is 0 if the job is already done.
pub(super) fn begin(
    job: &JobArgs,
    delay: Duration,
    lock: &Lock,
    events: &mut Events,
    reporting: WaitReporting<'_>,
) -> Result<PeriodRun, Failure> {
    let WaitReporting { key, settings, .. } = reporting;
    let period = job.period.clone().delayed_by(delay);
    match waiting::until_signal(lock.once(&period), lock, events, reporting)? {
        Once::Due(run) => Ok(run),
        Once::Done(PastRun { due_again_in: Some(left), .. })
        | Once::Failed(PastRun { due_again_in: Some(left), .. }) => {
            let what = format!(
                "the job {key} is skipped for {}: the server's clock was set back by more than a \
                 period since the last run",
                seconds(left)
            );
            let hint = "to run it earlier, use another KEY";
            Err(Failure::new(settings.busy, what).hint(hint))
        }
        Once::Done(run) if may_be_early(job, &run) => {
            let left = seconds(run.period_ends_in.unwrap_or_default());
            let what = format!(
                "the job {key} is skipped, {left} before the end of its period: {}",
                of_run(&run, false)
            );
            let hint = "if this call was meant for the next period, as after a change to summer \
                        time, name the period: --period \"$(date +%F)\"";
            Err(Failure { skipped: Some(Skipped::Done), ..Failure::new(0, what) }.hint(hint))
        }
        Once::Done(run) if settings.verbose => {
            let run = of_run(&run, false);
            Err(Failure::new(0, format!("the job {key} is done for this period: {run}")))
        }
        Once::Done(_) => Err(Failure::silent(0)),
        Once::Running(holder) => {
            let by = holder.as_ref().map(|holder| format!(", by {holder}")).unwrap_or_default();
            let what = format!("the job {key} is running elsewhere{by}");
            Err(Failure::skip(settings.busy, what, holder))
        }
        Once::Failed(run) => {
            let what = format!("the job {key} has failed in this period: {}", of_run(&run, false));
            let failure = Failure::skip(settings.busy, what, None);
            let failure = Failure { skipped: Some(Skipped::Failed), ..failure };
            Err(failure.hint("--retry N lets it run again"))
        }
    }
}

/// Whether a skipped call may have been meant for the next period: it came in the last sixteenth of
/// its period, and the run in the first half. For a day that covers the hour of summer time.
fn may_be_early(job: &JobArgs, run: &PastRun) -> bool {
    let (Some(length), Some(left), Some(ago)) = (job.length, run.period_ends_in, run.began_ago)
    else {
        return false;
    };
    left <= length / 16 && ago > length / 2
}
