//! The receipt of a commit: a key that shows that the commit has run. It keeps a resent commit from
//! running twice, and lets the client confirm the commit's replication.

use std::time::Duration;

use tenure_core::{LockKey, Timestamp, Ttl, TtlError, wire};

use super::leases::unavailable;
use crate::{clock, engine::ops, error::GuardError, platform::random};

#[derive(Debug)]
pub(super) struct CommitReceipt {
    lock: LockKey,
    id: u64,
    /// The earliest time at which the receipt may expire on the server.
    end: Timestamp,
}

impl CommitReceipt {
    /// How long a server keeps a receipt. It outlasts the default retries of go-redis and redis-py.
    pub(super) const TTL: Duration = Duration::from_secs(120);

    pub(super) fn new(lock: &LockKey) -> Result<Self, GuardError> {
        let no_id = |error| unavailable(lock, format!("the system has no randomness: {error}"));
        let id = random::id().map_err(no_id)?;
        Ok(Self { lock: lock.clone(), id, end: clock::now() + Self::TTL })
    }

    pub(super) fn key(&self) -> Vec<u8> {
        wire::receipt_key(&self.lock, self.id)
    }

    /// Fails if the receipt may have expired. The reply cannot be trusted then: a resent commit may
    /// have run a second time, or been refused although its first copy ran.
    pub(super) fn check_age(&self) -> Result<(), GuardError> {
        if clock::now() >= self.end {
            let reason = "the commit took over two minutes, so it may have been applied twice, or \
                          not at all; check the data, and if you pass a Redis client, give it a \
                          shorter timeout";
            return Err(unavailable(&self.lock, reason));
        }
        Ok(())
    }

    /// The request that writes to the receipt, so that a `WAIT` behind it covers the commit.
    pub(super) fn touch(&self) -> Result<ops::TouchReceipt, TtlError> {
        Ok(ops::TouchReceipt { key: self.lock.clone(), id: self.id, ttl: Ttl::new(Self::TTL)? })
    }
}
