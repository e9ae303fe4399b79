//! `tenure extend` and `tenure release`: commands for the owner of a token.

use tenure::{
    LossReason, Renewal, Token,
    blocking::Lock,
    error::{AcquireError, Loss, ReleaseError},
};

use super::{blocking_lock, force};
use crate::{
    args::{ExtendArgs, ReleaseArgs, TOKEN},
    exit,
    failure::{Failure, indeterminate, of_config},
    holder::described,
    messages::print_message,
};

/// Extends the lock.
///
/// # Errors
///
/// A [`Failure`] that distinguishes "not held", "held by another client" and "unknown".
pub(crate) fn extend(wanted: &ExtendArgs) -> Result<u8, Failure> {
    let key = &wanted.lock.shown;
    let options = wanted.lock.policy.lock_options().ttl(wanted.ttl).renewal(Renewal::Manual);
    let lock = blocking_lock(&wanted.lock)?.with_options(options);
    let what = format!("could not determine whether the lock {key} is extended");
    match lock.resume(wanted.token.clone()) {
        Ok(Some(guard)) => {
            // Resuming the lease has already raised the TTL.
            drop(guard.detach());
            Ok(0)
        }
        Ok(None) => Err(not_ours(&lock, &wanted.token, "extended", key)),
        Err(AcquireError::Config { error, .. }) => Err(of_config(&error)),
        Err(error) => Err(indeterminate(&what, &error)),
    }
}

/// Releases the lock. If an earlier release has already done so, prints a message and succeeds.
///
/// # Errors
///
/// Like [`extend`].
pub(crate) fn release(wanted: &ReleaseArgs) -> Result<u8, Failure> {
    if let Some(force) = wanted.force {
        return force::release(&wanted.lock, force);
    }
    let key = &wanted.lock.shown;
    let lock = blocking_lock(&wanted.lock)?;
    let Some(token) = &wanted.token else {
        let holder = match lock.inspect() {
            Ok(inspection) => described(&inspection)
                .map_or_else(|| "nobody holds it".to_owned(), |holder| format!("held by {holder}")),
            Err(_) => "its holder is unknown".to_owned(),
        };
        let what = format!("the lock {key} is not released without its token; {holder}");
        return Err(Failure::new(exit::USAGE, what).hint(TOKEN));
    };
    match lock.release(token) {
        Ok(()) => Ok(0),
        Err(ReleaseError::NotHeld(Loss { reason: LossReason::Taken { holder }, .. })) => {
            Err(others("released", key, &holder.to_string()))
        }
        Err(ReleaseError::NotHeld(_)) => Err(nobodys("released", key)),
        Err(ReleaseError::AlreadyReleased { .. }) => {
            print_message(&format!("the lock {key} is already released by this token"));
            Ok(0)
        }
        Err(ReleaseError::Config { error, .. }) => Err(of_config(&error)),
        Err(error) => Err(indeterminate(
            &format!("could not determine whether the lock {key} is released"),
            &error,
        )),
    }
}

/// The failure if the token does not hold the lock. Checks whether another client does.
fn not_ours(lock: &Lock, token: &Token, what: &str, key: &str) -> Failure {
    match lock.inspect() {
        // The token's share is gone and other shares hold the lock. Report "no longer held" rather
        // than a takeover, since those shares may have been there all along.
        Ok(inspection) if inspection.shares.is_some() && token.share().is_some() => {
            nobodys(what, key)
        }
        Ok(inspection) => described(&inspection)
            .map_or_else(|| nobodys(what, key), |holder| others(what, key, &holder)),
        Err(error) => {
            indeterminate(&format!("the lock {key} is not {what}: who holds it is unknown"), &error)
        }
    }
}

fn others(what: &str, key: &str, holder: &str) -> Failure {
    let what = format!("the lock {key} is not {what}: it is held by {holder}");
    Failure::new(exit::BUSY, what).hint("your work may have overlapped that client's")
}

fn nobodys(what: &str, key: &str) -> Failure {
    let what = format!("the lock {key} is not {what}: it is no longer held");
    Failure::new(exit::NO, what).hint("it expired, or was released earlier")
}
