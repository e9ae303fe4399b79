//! Re-entrant locking: an `Owner` can acquire a lock that it already holds.

mod set;

use std::{
    collections::{HashMap, hash_map::Entry},
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tenure_core::{LockKey, Share, Wait};
use tokio::sync::Notify;
use tracing::Instrument as _;

pub use self::set::ReentrantSetGuard;
use super::{
    Lock, Missed,
    call_count::CallCount,
    finish, flatten_boxed, flatten_typed,
    run::{OnCancel, unless},
};
use crate::{
    engine::{AcquireKind, ONE_ATTEMPT},
    error::{AcquireError, BoxError, ReleaseError, RunError, WorkError},
    event,
    guard::{Lease, LockGuard},
};

/// An identity that may acquire a lock again while it holds it. Clones are the same owner.
///
/// Async tasks move between threads, so the owner is a value that you pass on. Re-entry is counted
/// in this process, per client and key, and sends nothing. Inner guards have the lease, the fencing
/// token and the settings of the first. Tasks that share an owner do not exclude each other.
///
/// An owner that holds the exclusive lock can re-enter it in any mode. An owner that holds a read
/// lock or permits can re-enter only as a reader or for permits: it must ask for no more permits
/// than it holds, with a limit that is no smaller. So a nested read never waits for a writer.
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

/// Identifies a hold by its engine's id and its key. A hold keeps its engine alive, so no other
/// engine can have that id.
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

    /// As [`Owner::acquire`], but waits at most this long; zero means one attempt.
    ///
    /// # Errors
    ///
    /// As [`Owner::acquire`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`].
    pub async fn acquire_within(
        &self,
        lock: &Lock,
        longest: Duration,
    ) -> Result<ReentrantGuard, AcquireError> {
        self.acquire_waiting(lock, Wait::Within(longest)).await?.map_err(Missed::into_error)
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

    /// Runs work under the lock, as [`Lock::run`] does, but enters the lock again if this owner
    /// holds it.
    ///
    /// # Errors
    ///
    /// As [`Lock::run`], with the errors of [`Owner::acquire`] in [`RunError::Acquire`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future drops the work's, and leaves the lock. If the owner has no other guard,
    /// the lock is released in the background.
    pub async fn run<T, F, W>(&self, lock: &Lock, work: F) -> Result<T, RunError<T>>
    where
        F: FnOnce(Lease) -> W,
        W: Future<Output = T>,
    {
        let guard = self.acquire(lock).await.map_err(RunError::Acquire)?;
        let _running = guard.lease.begin_work();
        let work = work(guard.lease()).instrument(event::work(guard.key(), guard.fencing_token()));
        let on_cancel = OnCancel::new(|| guard.lease.record_cancelled_work());
        let outcome = unless(work, guard.lost()).await;
        on_cancel.disarm();
        match outcome {
            Ok(output) => finish(output, guard.release().await),
            Err(reason) => Err(RunError::Lost { loss: guard.lease.loss(reason), output: None }),
        }
    }

    /// As [`Owner::run`], for work that may use `?` on any error.
    ///
    /// # Errors
    ///
    /// As [`Lock::run_fallible`].
    ///
    /// # Cancel safety
    ///
    /// As [`Owner::run`].
    ///
    /// # Examples
    ///
    /// ```
    /// # smol::block_on(async {
    /// # let lock = tenure::Client::connect("memory://")?.lock("order:7");
    /// let owner = tenure::Owner::new();
    /// owner.run_fallible(&lock, async |outer| {
    ///     let inner = owner.run(&lock, async |lease| lease.fencing_token()).await?;
    ///     assert_eq!(inner, outer.fencing_token());
    ///     Ok(())
    /// }).await?;
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    pub async fn run_fallible<T, F, W>(&self, lock: &Lock, work: F) -> Result<T, WorkError>
    where
        F: FnOnce(Lease) -> W,
        W: Future<Output = Result<T, BoxError>>,
    {
        flatten_boxed(self.run(lock, work).await)
    }

    /// As [`Owner::run`], for work that returns your own error type.
    ///
    /// # Errors
    ///
    /// As [`Lock::run_typed`].
    ///
    /// # Cancel safety
    ///
    /// As [`Owner::run`].
    pub async fn run_typed<T, E, F, W>(&self, lock: &Lock, work: F) -> Result<T, E>
    where
        F: FnOnce(Lease) -> W,
        W: Future<Output = Result<T, E>>,
        E: From<WorkError>,
    {
        flatten_typed(self.run(lock, work).await)
    }

    async fn acquire_waiting(
        &self,
        lock: &Lock,
        wait: Wait,
    ) -> Result<Result<ReentrantGuard, Missed>, AcquireError> {
        let request = lock.checked_request()?;
        let wanted = request.share;
        let id = (lock.engine.id(), request.key);
        let call = CallCount::of(lock);
        // Re-entry is polled first, so nothing is sent if the owner holds the lock already.
        let first =
            unless(lock.acquire_as(AcquireKind::IfFree, wait), self.reenter(&id, wanted)).await;
        call.settle(match first {
            Err(reentered) => reentered.map(Ok),
            Ok(Ok(Ok(guard))) => self.add(id, guard).map(Ok),
            Ok(Ok(Err(missed))) => Ok(Err(missed)),
            Ok(Err(error)) => Err(error),
        })
    }

    /// Waits until this owner holds the lock, and enters that hold.
    async fn reenter(
        &self,
        id: &HoldId,
        wanted: Option<Share>,
    ) -> Result<ReentrantGuard, AcquireError> {
        loop {
            let added = self.0.added.notified();
            if let Some(entered) = self.enter_if_held(id, wanted) {
                return entered;
            }
            added.await;
        }
    }

    fn enter_if_held(
        &self,
        id: &HoldId,
        wanted: Option<Share>,
    ) -> Option<Result<ReentrantGuard, AcquireError>> {
        self.holds().get_mut(id).map(|hold| self.enter(id.clone(), hold, wanted))
    }

    /// Stores a newly acquired guard as this owner's hold, and enters it. Two of the owner's tasks
    /// can get shares at the same time; the second one then enters the first hold, and its own
    /// share is released.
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

    /// Decrements the hold's depth. At zero, removes the hold and returns its `LockGuard`.
    fn leave(&self, id: &HoldId) -> Option<LockGuard> {
        let mut holds = self.holds();
        let hold = holds.get_mut(id)?;
        hold.depth -= 1;
        if hold.depth > 0 {
            return None;
        }
        holds.remove(id).map(|hold| hold.guard)
    }

    /// Locks the map of holds. Ignores poisoning, since no code of the user runs under this mutex.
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

/// The guard for one acquisition by an [`Owner`]; see there for an example. An owner's guards of
/// one lock may end in any order, and the last one releases the lock. If that guard is dropped, the
/// release runs in the background.
///
/// It has the methods of a [`LockGuard`], which act on the lease that all guards of the hold share.
/// Only `detach` is missing, since it would end that lease for the others.
///
/// ```
/// # smol::block_on(async {
/// # let client = tenure::Client::connect("memory://")?;
/// let lock = client.lock("order:7");
/// let owner = tenure::Owner::new();
/// let outer = owner.acquire(&lock).await?;
/// owner.acquire(&lock).await?.release().await?;
/// outer.ensure_held()?;
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[clippy::has_significant_drop]
#[must_use = "if unused, the lock is left at once"]
pub struct ReentrantGuard {
    owner: Owner,
    /// The hold that this guard has entered; `None` once it has left.
    id: Option<HoldId>,
    lease: Lease,
}

impl ReentrantGuard {
    super::guard_methods!(async, lease);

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
        // Check the lease before leaving. Afterwards another task may release it, which would look
        // like a loss.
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
