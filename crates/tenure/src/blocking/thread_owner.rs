//! Re-entrant locks that a thread owns, with guards that cannot leave that thread.

use std::{marker::PhantomData, ops::Deref, sync::MutexGuard, time::Duration};

use super::{
    Lock,
    owner::{Owner, ReentrantGuard, ReentrantSetGuard},
    set::LockSet,
};
use crate::{
    Lease,
    error::{AcquireError, BoxError, ReleaseError, RunError, WorkError},
};

/// Acquires re-entrant locks with the calling thread as their [`Owner`], so that nested calls need
/// not pass an owner on.
///
/// Its guards cannot leave the thread. Otherwise a request in a thread pool could send its guard
/// away, and the thread's next request would re-enter the lock. Do not keep a guard in a
/// thread-local value, or across an `await` while other tasks run on the thread: they would all
/// count as one owner.
///
/// Each function panics in the destructor of a thread-local value, if the thread's owner was
/// destroyed before that value.
///
/// ```
/// use tenure::blocking::{Client, ThreadOwner};
///
/// let lock = Client::connect("memory://")?.lock("order:7");
/// let _outer = ThreadOwner::acquire(&lock)?;
/// let inner = ThreadOwner::acquire(&lock)?;
/// assert_eq!(inner.depth(), 2);
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
#[non_exhaustive]
pub struct ThreadOwner;

impl ThreadOwner {
    /// See [`Owner::acquire`].
    ///
    /// # Errors
    ///
    /// The same as for that method of `Owner`.
    pub fn acquire(lock: &Lock) -> Result<ThreadGuard, AcquireError> {
        Owner::of_this_thread().acquire(lock).map(ThreadGuard::new)
    }

    /// See [`Owner::acquire_within`].
    ///
    /// # Errors
    ///
    /// The same as for that method of `Owner`.
    pub fn acquire_within(lock: &Lock, longest: Duration) -> Result<ThreadGuard, AcquireError> {
        Owner::of_this_thread().acquire_within(lock, longest).map(ThreadGuard::new)
    }

    /// See [`Owner::try_acquire`].
    ///
    /// # Errors
    ///
    /// The same as for that method of `Owner`.
    pub fn try_acquire(lock: &Lock) -> Result<Option<ThreadGuard>, AcquireError> {
        Ok(Owner::of_this_thread().try_acquire(lock)?.map(ThreadGuard::new))
    }

    /// See [`Owner::acquire_all`].
    ///
    /// # Errors
    ///
    /// The same as for that method of `Owner`.
    pub fn acquire_all(set: &LockSet) -> Result<ThreadGuard<ReentrantSetGuard>, AcquireError> {
        Owner::of_this_thread().acquire_all(set).map(ThreadGuard::new)
    }

    /// See [`Owner::try_acquire_all`].
    ///
    /// # Errors
    ///
    /// The same as for that method of `Owner`.
    pub fn try_acquire_all(
        set: &LockSet,
    ) -> Result<Option<ThreadGuard<ReentrantSetGuard>>, AcquireError> {
        Ok(Owner::of_this_thread().try_acquire_all(set)?.map(ThreadGuard::new))
    }

    /// See [`Owner::run`].
    ///
    /// # Errors
    ///
    /// The same as for that method of `Owner`.
    pub fn run<T>(lock: &Lock, work: impl FnOnce(Lease) -> T) -> Result<T, RunError<T>> {
        Owner::of_this_thread().run(lock, work)
    }

    /// See [`Owner::run_fallible`].
    ///
    /// # Errors
    ///
    /// The same as for that method of `Owner`.
    pub fn run_fallible<T>(
        lock: &Lock,
        work: impl FnOnce(Lease) -> Result<T, BoxError>,
    ) -> Result<T, WorkError> {
        Owner::of_this_thread().run_fallible(lock, work)
    }

    /// See [`Owner::run_typed`].
    ///
    /// # Errors
    ///
    /// The same as for that method of `Owner`.
    pub fn run_typed<T, E: From<WorkError>>(
        lock: &Lock,
        work: impl FnOnce(Lease) -> Result<T, E>,
    ) -> Result<T, E> {
        Owner::of_this_thread().run_typed(lock, work)
    }
}

/// A guard of a [`ThreadOwner`]. It has the methods of a [`ReentrantGuard`] or a
/// [`ReentrantSetGuard`], but is not `Send`. Other threads can use its lease:
///
/// ```
/// # let lock = tenure::blocking::Client::connect("memory://")?.lock("order:7");
/// let guard = tenure::blocking::ThreadOwner::acquire(&lock)?;
/// let lease = guard.lease();
/// std::thread::spawn(move || drop(lease));
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
///
/// The guard itself cannot leave the thread:
///
/// ```compile_fail,E0277
/// # let lock = tenure::blocking::Client::connect("memory://")?.lock("order:7");
/// let guard = tenure::blocking::ThreadOwner::acquire(&lock)?;
/// std::thread::spawn(move || drop(guard));
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[clippy::has_significant_drop]
#[must_use = "if unused, the lock is left at once"]
#[derive(Debug)]
pub struct ThreadGuard<G = ReentrantGuard> {
    guard: G,
    /// Makes this type `Sync` but not `Send`, like the guard of a mutex.
    not_send: PhantomData<MutexGuard<'static, ()>>,
}

impl<G> ThreadGuard<G> {
    const fn new(guard: G) -> Self {
        Self { guard, not_send: PhantomData }
    }
}

impl ThreadGuard {
    /// See [`ReentrantGuard::release`].
    ///
    /// # Errors
    ///
    /// The same as for `ReentrantGuard::release`.
    pub fn release(self) -> Result<(), ReleaseError> {
        self.guard.release()
    }
}

impl ThreadGuard<ReentrantSetGuard> {
    /// See [`ReentrantSetGuard::release`].
    ///
    /// # Errors
    ///
    /// The same as for `ReentrantSetGuard::release`.
    pub fn release(self) -> Result<(), ReleaseError> {
        self.guard.release()
    }
}

/// There is no `DerefMut`: through a mutable reference, the inner guard could be swapped out and
/// sent to another thread.
impl<G> Deref for ThreadGuard<G> {
    type Target = G;

    fn deref(&self) -> &G {
        &self.guard
    }
}
