//! `tenure acquire`.

use std::time::Duration;

use tenure::{LockGuard, Renewal};

use super::lock;
use crate::{
    args::AcquireArgs,
    duration::seconds,
    events::Events,
    exit,
    failure::{Failure, cannot_watch},
    json::Object,
    messages::print_message,
    output::{Output, print},
    system::Moment,
    waiting::{self, WaitReporting},
};

/// Acquires the lock, prints the token, and leaves the lock to its TTL and the token's owner.
///
/// # Errors
///
/// A [`Failure`] if the lock was not acquired, or the token cannot be printed.
pub(crate) fn acquire(wanted: &AcquireArgs) -> Result<u8, Failure> {
    let (client, lock) = lock(&wanted.lock, wanted.acquire.share)?;
    // Install the signal handlers only after creating the client. Creating it may block on reading
    // a password from a pipe, and a signal must still end tenure then.
    let mut events = Events::watch().map_err(cannot_watch)?;
    let settings = &wanted.acquire;
    let lock = lock.with_options(settings.lock_options().renewal(Renewal::Manual));
    let key = wanted.lock.shown.as_str();
    let reporting = WaitReporting { key, server: &wanted.lock.server, settings };
    let guard = waiting::until_signal(lock.acquire(), &client, &lock, &mut events, reporting)?;
    hand_out(guard, wanted, &mut events)
}

/// Prints the lock token, and leaves the lock held for whoever reads the token. Releases the lock
/// if the token cannot be printed.
///
/// # Errors
///
/// A [`Failure`] when the token cannot be printed.
pub(super) fn hand_out(
    guard: LockGuard,
    wanted: &AcquireArgs,
    events: &mut Events,
) -> Result<u8, Failure> {
    let settings = &wanted.acquire;
    let key = &wanted.lock.shown;
    let fencing_token = guard.fencing_token();
    let ttl_ms = u64::try_from(settings.ttl.as_millis()).ok();
    let line = if wanted.json {
        Object::new()
            .key(wanted.lock.key.as_encoded_bytes())
            .prefix(&wanted.lock.prefix)
            .with("token", guard.token().as_str())
            .with("fence", fencing_token.get())
            .with("ttl_ms", ttl_ms)
            .slots(guard.slots())
            .line()
    } else {
        format!("{}\n", guard.token().as_str())
    };
    let until = Moment::now() + guard.valid_for().unwrap_or_default().max(MIN_PRINTING);
    let failure = match print(line, events, until) {
        Output::Written => None,
        Output::Failed(error) => {
            let code = exit::of_system(&error, exit::NOT_WRITTEN);
            Some(Failure::new(code, format!("cannot print the token of the lock {key}: {error}")))
        }
        Output::Signal(signal) => Some(Failure::silent(exit::of_signal(signal))),
    };
    if let Some(failure) = failure {
        // Nobody has the token, so nobody else could release the lock.
        let hint = match events.block_on(guard.release()) {
            Ok(()) => "the lock is released again",
            Err(_) => "the release is not confirmed, so the lock ends with its TTL",
        };
        return Err(failure.hint(hint));
    }
    if settings.verbose {
        print_message(&format!(
            "acquired the lock {key} for {}, fencing token {fencing_token}",
            seconds(settings.ttl)
        ));
    }
    drop(guard.detach());
    Ok(0)
}

/// The least time allowed for printing the lock token. It is enough for any program that reads the
/// output, even on a busy machine. A lease that is shorter than this may expire during the write,
/// which does no harm.
const MIN_PRINTING: Duration = Duration::from_secs(1);
