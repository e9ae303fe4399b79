//! `tenure retire`.

use std::time::Duration;

use tenure::{
    error::AcquireError,
    job::{Once, Period},
};

use super::blocking_lock;
use crate::{
    args::LockArgs,
    exit,
    failure::{Failure, indeterminate, not_a_lock, of_config},
    messages::print_message,
};

/// Retires a job by recording a successful run in the period "retired" as its last one. That run
/// has no schedule, so no version of tenure expects further runs.
///
/// # Errors
///
/// A [`Failure`] if the job is running, or the servers do not confirm the record.
pub(crate) fn retire(wanted: &LockArgs) -> Result<u8, Failure> {
    let key = &wanted.shown;
    let what = format!("could not retire the job {key}");
    let lock = blocking_lock(wanted)?;
    let last_run = lock.last_run().map_err(|error| indeterminate(&what, &error))?;
    // Force the run, since the period "retired" may already be done: a forgotten host may have run
    // the job again after an earlier retirement.
    let period = Period::named("retired").keep(KEEP).force();
    let found = lock.once(&period).map_err(|error| match error {
        AcquireError::Config { error, .. } => of_config(&error),
        AcquireError::NotALock { found, .. } => not_a_lock(key, &found),
        error => indeterminate(&what, &error),
    })?;
    let Once::Due(run) = found else {
        let failure = Failure::new(exit::BUSY, format!("{what}: its lock is held"));
        return Err(failure.hint("retry when the run has ended; tenure status names the holder"));
    };
    run.succeed().map_err(|error| indeterminate(&what, &error))?;
    // Only warn if there was no last run, since it must be possible to retire a job whose record
    // has vanished.
    if last_run.is_none() {
        print_message(&format!(
            "{key} is retired, but had no record of a run; unless it is an election, check the key"
        ));
    }
    Ok(0)
}

/// How long the record of the period "retired" is kept. It must last as long as the job's last-run
/// record, which without it would look like a real success.
const KEEP: Duration = Duration::from_secs(7 * 86_400);
