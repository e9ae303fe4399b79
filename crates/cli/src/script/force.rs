//! `tenure steal` and `tenure release --force`: take a lock from its holder.

use std::io::{self, BufRead as _, IsTerminal as _};

use tenure::{
    FencingToken, Holder, Inspection, Renewal, Shares, blocking::Lock, error::InspectError,
};

use super::{acquire::hand_out, blocking_lock, lock};
use crate::{
    args::{ForceArgs, LockArgs, StealArgs},
    events::Events,
    exit,
    failure::{Failure, cannot_watch, indeterminate, not_a_lock, of_config},
    holder::{described_with_value, is_cooling_down, members},
    messages::{flush, print_message},
    waiting::{self, WaitReporting},
};

/// Takes the lock from its holder, and prints the new token.
///
/// # Errors
///
/// A [`Failure`] if the user does not confirm, if the value cannot be a lock, or if the outcome is
/// unknown.
pub(crate) fn steal(wanted: &StealArgs) -> Result<u8, Failure> {
    let StealArgs { acquire, force } = wanted;
    confirm(&blocking_lock(&acquire.lock)?, &acquire.lock.shown, "take", *force)?;
    let mut events = Events::watch().map_err(cannot_watch)?;
    let (client, lock) = lock(&acquire.lock, None)?;
    let options = acquire.acquire.lock_options().renewal(Renewal::Manual);
    let lock = lock.with_options(options.overwrite_data(force.any_value));
    let key = acquire.lock.shown.as_str();
    let settings = &acquire.acquire;
    let reporting = WaitReporting { key, server: &acquire.lock.server, settings };
    let guard = waiting::until_signal(lock.steal(), &client, &lock, &mut events, reporting)
        .map_err(|failure| with_any_value(failure, *force))?;
    hand_out(guard, acquire, &mut events)
}

/// Releases the lock for any holder, and reports who that was.
///
/// # Errors
///
/// Those of [`steal`], and a [`Failure`] if the lock is free.
pub(super) fn release(args: &LockArgs, force: ForceArgs) -> Result<u8, Failure> {
    let options = args.policy.lock_options().overwrite_data(force.any_value);
    let lock = blocking_lock(args)?.with_options(options);
    let key = &args.shown;
    confirm(&lock, key, "release", force)?;
    // Inspect the lock first. If readers or permit holders hold it, the reply to the release does
    // not say who they were.
    let before = lock.inspect().ok();
    match lock.force_release() {
        Ok(Some(holder)) if is_cooling_down(&holder) => {
            print_message(&format!("ended the minimum hold of the lock {key}: {holder}"));
            Ok(0)
        }
        Ok(Some(holder)) => {
            let who = match before.and_then(|before| shares_of(&holder, before)) {
                Some(shares) => format!("{}; each", members(&shares)),
                None => format!("{holder}; the holder"),
            };
            print_message(&format!(
                "released the lock {key}, which was held by {who} may keep working until its next \
                 renewal"
            ));
            Ok(0)
        }
        Ok(None) => Err(Failure::new(exit::NO, format!("nobody holds the lock {key}"))),
        Err(InspectError::Config { error, .. }) => Err(of_config(&error)),
        Err(InspectError::NotALock { found, .. }) => {
            Err(with_any_value(not_a_lock(key, &found), force))
        }
        Err(error) => Err(indeterminate(
            &format!("could not determine whether the lock {key} is released"),
            &error,
        )),
    }
}

/// Returns the inspection's shares, provided that the inspected holder is the same as `holder`.
fn shares_of(holder: &Holder, inspection: Inspection) -> Option<Shares> {
    if inspection.held?.holder == *holder { inspection.shares } else { None }
}

fn with_any_value(failure: Failure, force: ForceArgs) -> Failure {
    match failure.code {
        exit::NOT_A_LOCK if !force.any_value => failure
            .hint("check the key: its value is probably data, which --any-value would destroy"),
        _ => failure,
    }
}

/// Asks the user at the terminal for confirmation, unless `--yes` was given.
fn confirm(lock: &Lock, key: &str, verb: &str, force: ForceArgs) -> Result<(), Failure> {
    if force.yes {
        return Ok(());
    }
    if !io::stdin().is_terminal() {
        let what = format!("to {verb} the lock {key} from its holder requires confirmation");
        return Err(Failure::new(exit::USAGE, what).hint("give --yes"));
    }
    let inspect = || {
        let what = format!("could not determine who holds the lock {key}");
        lock.inspect().map_err(|error| match error {
            InspectError::Config { error, .. } => of_config(&error),
            error => indeterminate(&what, &error),
        })
    };
    let shown = inspect()?;
    let holder = described_with_value(&shown).unwrap_or_else(|| "nobody".to_owned());
    if shown.held.as_ref().is_some_and(|held| held.holder.is_foreign()) {
        print_message(&format!("tenure did not write {key}: if it is data, this destroys it"));
    }
    print_message(&format!("the lock {key} is held by {holder}; to {verb} it anyway, type yes:"));
    flush();
    let mut answer = String::new();
    match io::stdin().lock().read_line(&mut answer) {
        Ok(_) if answer.trim() == "yes" => {}
        _ => return Err(Failure::new(exit::USAGE, "not confirmed, and nothing changed")),
    }
    // Inspect again, and give up if another client has acquired the lock. The user has confirmed
    // only the holder that was shown.
    let current = grant(inspect()?);
    if current.is_some() && current != grant(shown) {
        let what = format!("another client has acquired the lock {key} since, and nothing changed");
        return Err(Failure::new(exit::USAGE, what));
    }
    Ok(())
}

/// Returns the holder, and the fencing token of its lease.
fn grant(inspection: Inspection) -> Option<(Holder, Option<FencingToken>)> {
    Some((inspection.held?.holder, inspection.last_number))
}
