//! Has the replicas confirm a commit.

use std::{error::Error as _, sync::Arc};

use tenure_core::LockKey;

use super::{
    leases::{Leases, unavailable},
    receipt::CommitReceipt,
};
use crate::{engine::Engine, error::GuardError, guard::Lease};

/// Where the replicas must confirm a commit.
#[derive(Debug)]
pub(super) struct Confirmer {
    /// A lease of the client that demands most of the replicas.
    lease: Lease,
    /// The name of the lock's primary before the commit. Only that server's answer is trusted,
    /// since a slot migration can move the receipt without the data.
    owner: Arc<str>,
}

/// Whose connection carries a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Carrier {
    Engine,
    UsersClient,
}

impl Confirmer {
    /// Finds the confirmer of a commit that has not run yet; `None` if it needs none.
    pub(super) async fn of(
        leases: &Leases,
        lock: &LockKey,
        carrier: Carrier,
    ) -> Result<Option<Self>, GuardError> {
        let clients = leases.all().iter().filter_map(|it| Some((it, it.engine().upgrade()?)));
        let demands = clients.filter_map(|(lease, engine)| Some((engine.demand()?, lease, engine)));
        let mut confirmer = None;
        if let Some((_, lease, engine)) = demands.min_by_key(|(it, ..)| std::cmp::Reverse(*it)) {
            let Some(owner) = engine.owner_of(lock).await else {
                leases.check()?;
                let reason = "its primary is not known, so nothing was sent; retry";
                return Err(unavailable(lock, reason));
            };
            let may_stray = carrier == Carrier::UsersClient && owner.may_have_former_primary;
            let is_needed = owner.has_replicas || may_stray;
            confirmer = is_needed.then(|| Self { lease: lease.clone(), owner: owner.name });
        }
        // Check the leases again, since the search has skipped closed clients. A closed client's
        // leases are lost, so the commit is refused here.
        leases.check()?;
        Ok(confirmer)
    }

    /// Whether a `WAIT` on a connection of this engine confirms the commit.
    pub(super) fn is_of(&self, engine: &Engine) -> bool {
        self.lease.engine().upgrade().is_some_and(|own| own.id() == engine.id())
    }

    /// Waits until the replicas have the commit. The error says why they have not confirmed it.
    ///
    /// It writes to the receipt, and waits until that write is replicated. Renewing the lease
    /// instead would not do, since that also succeeds at a new primary that lacks the commit.
    pub(super) async fn confirm(&self, receipt: &CommitReceipt) -> Result<(), String> {
        const CLOSED: &str = "the lock's client was closed before the replicas had confirmed it";
        const MOVED: &str = "the lock's primary does not have it, or has changed meanwhile, as in a \
                             failover or a migration";
        let engine = self.lease.engine().upgrade().ok_or(CLOSED)?;
        let touch = receipt.touch().map_err(|error| error.to_string())?;
        match engine.touch_receipt(touch, Arc::clone(&self.owner)).await.ok_or(CLOSED)? {
            Ok(true) => Ok(()),
            Ok(false) => Err(MOVED.to_owned()),
            Err(error) => {
                let cause = error.source().map(|cause| format!(": {cause}")).unwrap_or_default();
                Err(format!("the replicas have not confirmed it: {error}{cause}"))
            }
        }
    }
}
