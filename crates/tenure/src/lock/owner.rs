//! Re-entry: an owner acquires again what it holds.

use std::{
    collections::{HashMap, hash_map::Entry},
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use tenure_core::{LockKey, Share, Wait};
use tokio::sync::Notify;

use super::{Lock, Missed, run::unless};
use crate::{
    engine::{AcquireKind, ONE_ATTEMPT},
    error::{AcquireError, ReleaseError},
    guard::{Lease, LockGuard},
};

/// An identity that may acquire a lock again while it holds it. Clones are the same owner.
///
/// Async tasks move between threads, so the owner is a value that you pass on. Re-entry is counted
/// in this process, per client and key, and sends nothing. Inner guards have the lease, the fencing
/// number and the settings of the first. Tasks that share an owner do not exclude each other.
///
/// An exclusive hold covers every request. A reader or a permit covers a request for at most as
/// many permits under at least the same limit, so a read inside a read never waits for a writer.
///
/// ```
/// # smol::block_on(async {
/// let client = tenure::Client::connect("memory://")?;
/// let lock = client.lock("order:7");
/// let owner = tenure::Owner::new();
///
/// let outer = owner.acquire(&lock).await?;
/// let inner = owner.acquire(&lock).await?;
/// assert_eq!(inner.depth(), 2);
/// inner.release().await?;
/// assert!(lock.try_acquire().await?.is_none());
/// outer.release().await?;
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[doc(alias("reentrant", "ReentrantLock", "RLock"))]
#[derive(Clone, Default)]
pub struct Owner(Arc<Holds>);

#[derive(Default)]
struct Holds {
    by_id: Mutex<HashMap<HoldId, Hold>>,
    /// Tells the owner's waiting tasks that one of them has acquired a lock.
    added: Notify,
}

/// The engine and the key. A hold keeps its engine alive, so no other engine has that identifier.
type HoldId = (usize, LockKey);

struct Hold {
    guard: LockGuard,
    depth: usize,
}

impl Owner {
    /// An owner that holds nothing.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Enters the lock again if this owner holds it, and otherwise acquires it as [`Lock::acquire`]
    /// does. If another task of this owner gets the lock meanwhile, this call enters that hold.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire`]. [`AcquireError::WouldDeadlock`] if the owner holds less than the lock
    /// asks for, such as a read for a write. [`AcquireError::Lost`] if the owner's lease is lost,
    /// until all its guards have ended.
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`].
    pub async fn acquire(&self, lock: &Lock) -> Result<ReentrantGuard, AcquireError> {
        self.acquire_waiting(lock, lock.options.wait).await?.map_err(Missed::into_error)
    }

    /// As [`Owner::acquire`], but without waiting: `None` if the lock is held, and not by this
    /// owner. A hold is this owner's from the moment that the call that acquired it returns.
    ///
    /// # Errors
    ///
    /// As [`Owner::acquire`], without [`AcquireError::TimedOut`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`].
    pub async fn try_acquire(&self, lock: &Lock) -> Result<Option<ReentrantGuard>, AcquireError> {
        Ok(self.acquire_waiting(lock, ONE_ATTEMPT).await?.ok())
    }

    async fn acquire_waiting(
        &self,
        lock: &Lock,
        wait: Wait,
    ) -> Result<Result<ReentrantGuard, Missed>, AcquireError> {
        let request = lock.checked_request()?;
        let wanted = request.share;
        let id = (lock.engine.id(), request.key);
        // Re-entry is polled first, so nothing is sent if the owner holds the lock already.
        match unless(lock.acquire_as(AcquireKind::IfFree, wait), self.reenter(&id, wanted)).await {
            Err(reentered) => reentered.map(Ok),
            Ok(acquired) => match acquired? {
                Ok(guard) => self.add(id, guard).map(Ok),
                Err(missed) => Ok(Err(missed)),
            },
        }
    }

    /// Waits until this owner holds the lock, and enters that hold.
    async fn reenter(
        &self,
        id: &HoldId,
        wanted: Option<Share>,
    ) -> Result<ReentrantGuard, AcquireError> {
        loop {
            let added = self.0.added.notified();
            if let Some(hold) = self.holds().get_mut(id) {
                return self.enter(id.clone(), hold, wanted);
            }
            added.await;
        }
    }

    /// Makes a new guard this owner's hold. Two of its tasks can get shares at the same time; the
    /// second one then enters the first hold, and its own share is released.
    fn add(&self, id: HoldId, guard: LockGuard) -> Result<ReentrantGuard, AcquireError> {
        let wanted = guard.token().share();
        let entered = match self.holds().entry(id.clone()) {
            Entry::Occupied(first) => self.enter(id, first.into_mut(), wanted),
            Entry::Vacant(place) => Ok(self.count(id, place.insert(Hold { guard, depth: 0 }))),
        };
        self.0.added.notify_waiters();
        entered
    }

    fn enter(
        &self,
        id: HoldId,
        hold: &mut Hold,
        wanted: Option<Share>,
    ) -> Result<ReentrantGuard, AcquireError> {
        hold.guard.ensure_held().map_err(AcquireError::Lost)?;
        if !covers(hold.guard.token().share(), wanted) {
            return Err(AcquireError::WouldDeadlock { key: hold.guard.key().clone() });
        }
        Ok(self.count(id, hold))
    }

    fn count(&self, id: HoldId, hold: &mut Hold) -> ReentrantGuard {
        hold.depth += 1;
        ReentrantGuard { owner: self.clone(), id: Some(id), lease: hold.guard.lease() }
    }

    /// Counts one guard less. Returns the lock's own guard if that was the last.
    fn leave(&self, id: &HoldId) -> Option<LockGuard> {
        let mut holds = self.holds();
        let hold = holds.get_mut(id)?;
        hold.depth -= 1;
        if hold.depth > 0 {
            return None;
        }
        holds.remove(id).map(|hold| hold.guard)
    }

    /// Ignores poisoning: no code of the user runs under this mutex.
    fn holds(&self) -> MutexGuard<'_, HashMap<HoldId, Hold>> {
        self.0.by_id.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether a hold gives everything that a request would. `None` is the exclusive lock.
fn covers(held: Option<Share>, wanted: Option<Share>) -> bool {
    let Some(held) = held else { return true };
    wanted
        .is_some_and(|wanted| wanted.permits() <= held.permits() && wanted.limit() >= held.limit())
}

impl fmt::Debug for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys: Vec<_> = self.holds().keys().map(|(_, key)| key.clone()).collect();
        f.debug_struct("Owner").field("holds", &keys).finish()
    }
}

/// One entry of an [`Owner`] into a lock; see there for an example. The guards may end in any
/// order, and the last one releases the lock: in the background, if it is dropped.
///
/// ```
/// # smol::block_on(async {
/// # let client = tenure::Client::connect("memory://")?;
/// let lock = client.lock("order:7");
/// let owner = tenure::Owner::new();
/// let outer = owner.acquire(&lock).await?;
/// owner.acquire(&lock).await?.release().await?;
/// outer.lease().ensure_held()?;
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[clippy::has_significant_drop]
#[must_use = "if unused, the lock is left at once"]
pub struct ReentrantGuard {
    owner: Owner,
    /// `None` once it has left the hold.
    id: Option<HoldId>,
    lease: Lease,
}

impl ReentrantGuard {
    /// The lease that all guards of this hold share.
    #[must_use]
    pub fn lease(&self) -> Lease {
        self.lease.clone()
    }

    /// How many guards of this hold exist now, including this one.
    #[doc(alias("getHoldCount", "hold_count"))]
    #[must_use]
    pub fn depth(&self) -> usize {
        let holds = self.owner.holds();
        self.id.as_ref().and_then(|id| holds.get(id)).map_or(0, |hold| hold.depth)
    }

    /// Leaves the lock. The last guard releases it, and waits until the servers confirm that.
    ///
    /// # Errors
    ///
    /// As [`LockGuard::release`] for the last guard. For another one, [`ReleaseError::NotHeld`] if
    /// the lease is lost.
    ///
    /// # Cancel safety
    ///
    /// As [`LockGuard::release`].
    #[doc(alias = "unlock")]
    pub async fn release(mut self) -> Result<(), ReleaseError> {
        // Checked first: once this guard has left, another task may release the lease.
        let held = self.lease.ensure_held();
        match self.leave() {
            Some(last) => last.release().await,
            None => held.map_err(ReleaseError::NotHeld),
        }
    }

    fn leave(&mut self) -> Option<LockGuard> {
        self.owner.leave(&self.id.take()?)
    }
}

impl Drop for ReentrantGuard {
    fn drop(&mut self) {
        drop(self.leave());
    }
}

impl fmt::Debug for ReentrantGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReentrantGuard")
            .field("lease", &self.lease)
            .field("depth", &self.depth())
            .finish()
    }
}
