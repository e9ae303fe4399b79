//! Re-entry.

use super::{Lock, park::block_on};
use crate::{
    Lease,
    error::{AcquireError, ReleaseError},
    lock,
};

/// See [`crate::Owner`].
///
/// ```
/// use tenure::blocking::{Client, Owner};
///
/// let lock = Client::connect("memory://")?.lock("order:7");
/// let _outer = Owner::of_thread().acquire(&lock)?;
/// let inner = Owner::of_thread().acquire(&lock)?;
/// assert_eq!(inner.depth(), 2);
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Default)]
pub struct Owner(pub(super) lock::Owner);

impl Owner {
    /// See [`crate::Owner::new`].
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// The owner of the calling thread, so that nested calls need not pass one on.
    ///
    /// Do not use it in async tasks, which share threads. A guard that moves to another thread
    /// still belongs to this owner.
    ///
    /// # Panics
    ///
    /// In the destructor of a thread-local value, if the thread's owner was destroyed before it.
    #[must_use]
    pub fn of_thread() -> Self {
        thread_local! {
            static OWNER: Owner = Owner::new();
        }
        OWNER.with(Self::clone)
    }

    /// See [`crate::Owner::acquire`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn acquire(&self, lock: &Lock) -> Result<ReentrantGuard, AcquireError> {
        block_on(self.0.acquire(&lock.0)).map(ReentrantGuard)
    }

    /// See [`crate::Owner::try_acquire`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn try_acquire(&self, lock: &Lock) -> Result<Option<ReentrantGuard>, AcquireError> {
        Ok(block_on(self.0.try_acquire(&lock.0))?.map(ReentrantGuard))
    }
}

/// See [`crate::ReentrantGuard`].
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// let guard = tenure::blocking::Owner::new().acquire(&client.lock("order:7"))?;
/// assert_eq!(guard.depth(), 1);
/// guard.release()?;
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[clippy::has_significant_drop]
#[must_use = "if unused, the lock is left at once"]
pub struct ReentrantGuard(pub(super) lock::ReentrantGuard);

impl ReentrantGuard {
    /// See [`crate::ReentrantGuard::lease`].
    #[must_use]
    pub fn lease(&self) -> Lease {
        self.0.lease()
    }

    /// See [`crate::ReentrantGuard::depth`].
    #[must_use]
    pub fn depth(&self) -> usize {
        self.0.depth()
    }

    /// See [`crate::ReentrantGuard::release`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn release(self) -> Result<(), ReleaseError> {
        block_on(self.0.release())
    }
}
