//! `--reentrant`: runs a command under the hold of an outer run.

use tenure::{AcquireError, Lock, LockGuard, Share};

use crate::{
    args::RunArgs,
    events::Events,
    exit,
    failure::{Failure, indeterminate, of_config},
    holder::of_share,
    outer,
};

/// Resumes the outer hold of this lock; `None` if the server confirms none.
///
/// This process renews it too. So it ends its command after a loss even if the outer one is gone,
/// or is a script that supervises nothing. The guard must be detached: the hold is not its own.
///
/// # Errors
///
/// A [`Failure`] if the state is unknown, or if the outer hold is less than what is wanted.
pub(super) fn resume(
    wanted: &RunArgs,
    lock: &Lock,
    events: &mut Events,
) -> Result<Option<LockGuard>, Failure> {
    let Some(token) = lock.key().ok().and_then(outer::token) else { return Ok(None) };
    let held = token.share();
    // A quorum has no shares, so this token is for other servers.
    if held.is_some() && wanted.server.are_several() {
        return Ok(None);
    }
    let key = wanted.prefix.shown(&wanted.key);
    // The outer hold keeps its own minimum and maximum.
    let lock = lock.with_options(super::lease_options(wanted));
    // A signal must not drop the future, since that may release the lease.
    let guard = match events.block_on(lock.resume(token)) {
        Ok(Some(guard)) => guard,
        Ok(None) => return Ok(None),
        Err(AcquireError::Config { error, .. }) => return Err(of_config(&error)),
        Err(error) => {
            let what = format!("could not determine whether TENURE_TOKEN holds the lock {key}");
            return Err(indeterminate(&what, &error));
        }
    };
    match held {
        Some(held) if !covers(held, wanted.acquire.share) => {
            drop(guard.detach());
            let what = format!(
                "the outer run holds the lock {key} {}, so a run that needs more would wait for \
                 itself",
                of_share(held)
            );
            Err(Failure::new(exit::USAGE, what).hint("ask for as much in the outer run"))
        }
        _ => Ok(Some(guard)),
    }
}

/// Whether the holder of one share may do all that the holder of another may, or of the whole lock.
fn covers(held: Share, wanted: Option<Share>) -> bool {
    wanted
        .is_some_and(|wanted| wanted.permits() <= held.permits() && wanted.limit() >= held.limit())
}
