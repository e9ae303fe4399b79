//! The lock of a job, from its grant until the call collects it to start a run.

use std::time::Duration;

use tenure_core::{Holder, Wait};

use crate::{
    clock,
    engine::{AcquireKind, Command},
    error::AcquireError,
    guard::LockGuard,
    lock::Lock,
};

/// How a call asks for the lock of its job.
#[derive(Clone, Copy, Debug)]
pub(super) struct GrantTerms {
    pub(super) wait: Wait,
    /// Whether the engine takes the grant back if the call is not polled for a TTL.
    pub(super) must_be_collected: bool,
    /// How long an outage may last before it ends the wait.
    pub(super) max_outage: Option<Duration>,
}

impl Lock {
    /// Acquires the lock without starting its minimum hold. Otherwise returns the holder.
    pub(super) async fn acquire_for_job(
        &self,
        terms: GrantTerms,
    ) -> Result<Result<LockGuard, Option<Holder>>, AcquireError> {
        let mut request = self.acquire_request(AcquireKind::IfFree, terms.wait)?;
        request.must_be_collected = terms.must_be_collected;
        request.max_outage = terms.max_outage;
        let command = |request, reply| Command::Acquire { request, reply };
        let acquired = self.ask_for_lease(request, command).await?;
        Ok(acquired.map_err(|missed| missed.held.map(|held| held.holder)))
    }

    /// Collects a grant, from when the maximum hold counts. Returns false if its lease has ended.
    pub(super) fn collect(&self, guard: &LockGuard) -> bool {
        let collection = guard.cell().collection();
        let was_collected = collection.is_collected();
        if has_ended(guard) || !collection.collect() {
            return false;
        }
        if !was_collected && let Some(longest) = self.options.max_hold {
            guard.restart_max_hold(longest);
        }
        true
    }
}

/// Shows the engine that the call is being polled, so that slow requests do not forfeit its grant.
/// Returns false if it is forfeited already.
pub(super) fn keep_grant(guard: &LockGuard) -> bool {
    let collection = guard.cell().collection();
    collection.postpone(clock::now() + guard.cell().ttl().get());
    !collection.is_forfeited()
}

/// Whether the lease has ended, although its key may still be there.
pub(super) fn has_ended(guard: &LockGuard) -> bool {
    guard.valid_for().is_none_or(|left| left.is_zero())
}
