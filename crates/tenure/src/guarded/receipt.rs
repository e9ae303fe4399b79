//! The receipt of a commit: a key that shows that the commit has run. It keeps a resent commit from
//! running twice, and lets the client confirm the commit's replication.

use std::{error::Error as _, sync::Arc, time::Duration};

use tenure_core::{LockKey, Timestamp, Ttl, wire};

use super::leases::{Leases, unavailable};
use crate::{clock, engine::ops, error::GuardError, guard::Lease, platform::random};

#[derive(Debug)]
pub(super) struct CommitReceipt {
    lock: LockKey,
    id: u64,
    /// The earliest time at which the receipt may expire on the server.
    end: Timestamp,
    /// Set only with `?replicas=N`: the lease whose client confirms the commit, and the name of the
    /// lock's primary before the commit. Only that server's answer is trusted, since a slot
    /// migration can move the receipt without the data.
    confirmer: Option<(Lease, Arc<str>)>,
    /// How many replicas must confirm the commit: the `?replicas=N` of the client in `confirmer`,
    /// or else 0.
    pub(super) replicas: u32,
}

impl CommitReceipt {
    /// How long a server keeps a receipt. It outlasts the default retries of go-redis and redis-py.
    pub(super) const TTL: Duration = Duration::from_secs(120);

    pub(super) async fn new(leases: &Leases, lock: &LockKey) -> Result<Self, GuardError> {
        let no_id = |error| unavailable(lock, format!("the system has no randomness: {error}"));
        let id = random::id().map_err(no_id)?;
        let clients = leases.all().iter().filter_map(|it| Some((it, it.engine().upgrade()?)));
        let strictest = clients.max_by_key(|(_, engine)| engine.replicas());
        let mut confirmer = None;
        let mut replicas = 0;
        if let Some((lease, engine)) = strictest.filter(|(_, engine)| engine.replicas() > 0) {
            let Some(owner) = engine.owner_of(lock).await else {
                leases.check()?;
                return Err(unavailable(
                    lock,
                    "its primary is not known, so nothing was sent; retry",
                ));
            };
            confirmer = Some((lease.clone(), owner));
            replicas = engine.replicas();
        }
        // Check the leases again, since the search for the highest `replicas` has skipped closed
        // clients. A closed client's leases are lost, so the commit is refused here.
        leases.check()?;
        Ok(Self { lock: lock.clone(), id, end: clock::now() + Self::TTL, confirmer, replicas })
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

    /// With `?replicas=N`, waits until the replicas have the commit. The error says why they have
    /// not confirmed it.
    ///
    /// It writes to the receipt, and waits until that write is replicated. Renewing the lease
    /// instead would not do, since that also succeeds at a new primary that lacks the commit.
    pub(super) async fn await_replicas(&self) -> Result<(), String> {
        const CLOSED: &str = "the lock's client was closed before the replicas had confirmed it";
        const MOVED: &str = "the lock's primary does not have it, or has changed meanwhile, as in a \
                             failover or a migration";
        let Some((lease, owner)) = &self.confirmer else { return Ok(()) };
        let engine = lease.engine().upgrade().ok_or(CLOSED)?;
        let ttl = Ttl::new(Self::TTL).map_err(|error| error.to_string())?;
        let touch = ops::TouchReceipt { key: self.lock.clone(), id: self.id, ttl };
        match engine.touch_receipt(touch, Arc::clone(owner)).await.ok_or(CLOSED)? {
            Ok(true) => Ok(()),
            Ok(false) => Err(MOVED.to_owned()),
            Err(error) => {
                let cause = error.source().map(|cause| format!(": {cause}")).unwrap_or_default();
                Err(format!("the replicas have not confirmed it: {error}{cause}"))
            }
        }
    }
}
