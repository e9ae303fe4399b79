//! `tenure wait`.

use std::{future::pending, time::Duration};

use tenure::{
    Inspection,
    error::{InspectError, NodeError, NodeErrorKind},
};

use super::lock;
use crate::{
    args::WaitArgs,
    duration::seconds,
    events::Events,
    exit,
    failure::{Failure, cannot_watch, indeterminate, not_a_lock, of_config},
    holder::described,
    system::Moment,
    waiting::{print_holder, print_outage, ready_by},
};

/// Waits until the lock is free, without acquiring it.
///
/// # Errors
///
/// A [`Failure`] if the lock is held for the whole wait, if its state is unknown, or if the value
/// at the key cannot be a lock.
pub(crate) fn wait(wanted: &WaitArgs) -> Result<u8, Failure> {
    let (_client, lock) = lock(&wanted.lock, None)?;
    let key = &wanted.lock.shown;
    // Install the signal handlers only after creating the client. Creating it may block on reading
    // a password from a pipe, and a signal must still end tenure then.
    let mut events = Events::watch().map_err(cannot_watch)?;
    let began = Moment::now();
    let end = wanted.longest.map(|longest| began + longest);
    let mut was_held = false;
    let mut was_silent = false;
    let mut was_reached = false;
    loop {
        let latest = end.map(|end| end.max(Moment::now() + LAST_TRY));
        let answer = ready_by(latest, lock.inspect(), &mut events)?;
        let is_over = end.is_some_and(|end| end <= Moment::now());
        let unknown = || format!("could not determine whether the lock {key} is free");
        match answer {
            Some(Ok(inspection)) => {
                let Some(holder) = described(&inspection) else { return free(&inspection, key) };
                if let Some(held) = inspection.held.as_ref().filter(|held| held.is_data()) {
                    return Err(not_a_lock(key, &held.holder).hint("name another key"));
                }
                if is_over {
                    let what = format!("the lock {key} is held by {holder}");
                    return Err(Failure::new(exit::BUSY, what));
                }
                if !std::mem::replace(&mut was_held, true) {
                    print_holder(&lock, Some(&inspection), false);
                }
            }
            Some(Err(InspectError::Config { error, .. })) => return Err(of_config(&error)),
            // Retry after a transient error. If the wait has no time limit, retry only if a server
            // has answered before, since the address may be wrong otherwise.
            Some(Err(error)) => {
                was_reached |= was_held || is_not_ready(&error);
                if is_over || !(was_reached || end.is_some()) || !may_end(&error) {
                    return Err(indeterminate(&unknown(), &error));
                }
                if !std::mem::replace(&mut was_silent, true) {
                    print_outage(key, &error);
                }
            }
            None => {
                let waited = seconds(Moment::now().since(began));
                let what = format!("{}: no answer within {waited}", unknown());
                return Err(Failure::new(exit::UNKNOWN, what));
            }
        }
        let next = Moment::now() + POLL;
        ready_by(Some(end.map_or(next, |end| end.min(next))), pending::<()>(), &mut events)?;
    }
}

/// Whether this error may be transient, so that a retry can succeed without a change of settings.
pub(super) fn may_end(error: &InspectError) -> bool {
    matches!(error, InspectError::Unanswered(nodes) if nodes.iter().any(NodeError::is_retryable))
}

/// Whether each server that failed has answered that it cannot serve for now.
fn is_not_ready(error: &InspectError) -> bool {
    use NodeErrorKind as Kind;
    let is_passing = |error: &NodeError| {
        matches!(
            error.kind(),
            Kind::Busy | Kind::Down | Kind::Loading | Kind::Migrating | Kind::TooManyClients
        )
    };
    matches!(error, InspectError::Unanswered(nodes) if nodes.iter().all(is_passing))
}

fn free(inspection: &Inspection, key: &str) -> Result<u8, Failure> {
    match inspection.fault {
        None => Ok(0),
        Some(fault) => {
            let what = format!("the lock {key} is not held, but cannot be acquired: {fault}");
            Err(Failure::new(exit::UNKNOWN, what))
        }
    }
}

/// The time between two inspections of the lock. Clients without a queue poll at the same interval.
const POLL: Duration = Duration::from_millis(250);

/// The least time that an inspection gets, even at the end of the wait. A healthy server answers
/// within it, even on a busy machine.
const LAST_TRY: Duration = Duration::from_secs(1);
