//! A second release of one lease. Only the bindings can ask for it, since Rust's release consumes
//! the guard.

use std::time::Duration;

use tenure_core::LossReason;

use super::run::unless;
use crate::{clock, engine::Command, error::ReleaseError, guard::Lease, node::MAX_LIMIT};

impl Lease {
    /// Waits for the release that the guard has already begun, until it is confirmed or the key's
    /// TTL has passed. Sends nothing, since the engine repeats that release by itself.
    ///
    /// # Errors
    ///
    /// [`ReleaseError::Unconfirmed`] after 2 s, and [`ReleaseError::EngineStopped`] if the client is
    /// closed first. [`ReleaseError::NotHeld`] if the lock is free, but the result of its job was
    /// not confirmed: nobody can record it any longer.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: dropping the future changes nothing.
    #[doc(hidden)]
    pub async fn await_release(&self) -> Result<(), ReleaseError> {
        self.await_free_lock().await?;
        if self.cell().release().is_result_unconfirmed() {
            return Err(ReleaseError::NotHeld(self.loss(LossReason::Released)));
        }
        Ok(())
    }

    async fn await_free_lock(&self) -> Result<(), ReleaseError> {
        let release = self.cell().release();
        loop {
            let end = clock::now() + MAX_WAIT;
            let until = release.unconfirmed().map_or(end, |first| first.expiry.min(end));
            let pause = self.engine().ask(|reply| Command::SleepForRelease { until, reply });
            let Ok(slept) = unless(pause, release.settled()).await else { return Ok(()) };
            match release.unconfirmed() {
                Some(first) if clock::now() >= first.expiry => return Ok(()),
                _ if slept.is_none() => {
                    return Err(ReleaseError::EngineStopped { key: self.key().clone() });
                }
                Some(first) => return Err(ReleaseError::Unconfirmed(first.errors.clone())),
                // The first request is still under way, and has a time limit of its own.
                None => {}
            }
        }
    }
}

/// How long a repeated release waits: as long as the first one waits for its answer.
const MAX_WAIT: Duration = Duration::from_secs(2);
const _: () = assert!(MAX_WAIT.as_millis() == MAX_LIMIT.as_millis());
