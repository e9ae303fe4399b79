//! Semaphores and read-write locks.

use super::{Client, Lock, LockGuard, park::block_on};
use crate::{
    KeyError, LockKey, LockOptions,
    error::{AcquireError, InspectError},
    lock,
};

/// Locks with several holders.
impl Client {
    /// See [`crate::Client::semaphore`].
    #[must_use]
    pub fn semaphore(&self, key: impl AsRef<[u8]>, limit: u32) -> Semaphore {
        Semaphore(self.0.semaphore(key, limit))
    }

    /// See [`crate::Client::rw_lock`].
    #[must_use]
    pub fn rw_lock(&self, key: impl AsRef<[u8]>) -> RwLock {
        RwLock(self.0.rw_lock(key))
    }
}

/// See [`crate::Semaphore`].
///
/// ```
/// let gpus = tenure::blocking::Client::connect("memory://")?.semaphore("gpu", 4);
/// let _training = gpus.permit().acquire()?;
/// assert_eq!(gpus.available()?, 3);
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone)]
pub struct Semaphore(pub(super) lock::Semaphore);

impl Semaphore {
    /// See [`crate::Semaphore::with_options`].
    #[must_use = "this semaphore keeps its own settings; use the returned one"]
    pub fn with_options(&self, options: LockOptions) -> Self {
        Self(self.0.with_options(options))
    }

    /// See [`crate::Semaphore::key`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn key(&self) -> Result<&LockKey, KeyError> {
        self.0.key()
    }

    /// See [`crate::Semaphore::permit`].
    #[must_use]
    pub fn permit(&self) -> Lock {
        Lock(self.0.permit())
    }

    /// See [`crate::Semaphore::permits`].
    #[must_use]
    pub fn permits(&self, permits: u32) -> Lock {
        Lock(self.0.permits(permits))
    }

    /// See [`crate::Semaphore::exclusive`].
    #[must_use]
    pub fn exclusive(&self) -> Lock {
        Lock(self.0.exclusive())
    }

    /// See [`crate::Semaphore::available`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn available(&self) -> Result<u32, InspectError> {
        block_on(self.0.available())
    }
}

/// Settings. Each setter changes one, and keeps the others.
impl Semaphore {
    /// See [`crate::Semaphore::options`].
    #[must_use]
    pub const fn options(&self) -> &LockOptions {
        self.0.options()
    }

    lock::setters!();
}

/// See [`crate::RwLock`].
///
/// ```
/// let prices = tenure::blocking::Client::connect("memory://")?.rw_lock("prices");
/// let _reading = prices.read().acquire()?;
/// assert!(prices.write().try_acquire()?.is_none());
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone)]
pub struct RwLock(pub(super) lock::RwLock);

impl RwLock {
    /// See [`crate::RwLock::with_options`].
    #[must_use = "this lock keeps its own settings; use the returned one"]
    pub fn with_options(&self, options: LockOptions) -> Self {
        Self(self.0.with_options(options))
    }

    /// See [`crate::RwLock::key`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn key(&self) -> Result<&LockKey, KeyError> {
        self.0.key()
    }

    /// See [`crate::RwLock::read`].
    #[must_use]
    pub fn read(&self) -> Lock {
        Lock(self.0.read())
    }

    /// See [`crate::RwLock::write`].
    #[must_use]
    pub fn write(&self) -> Lock {
        Lock(self.0.write())
    }

    /// See [`crate::RwLock::downgrade`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn downgrade(&self, writing: LockGuard) -> Result<LockGuard, AcquireError> {
        block_on(self.0.downgrade(writing.0)).map(LockGuard)
    }
}

/// Settings. Each setter changes one, and keeps the others.
impl RwLock {
    /// See [`crate::RwLock::options`].
    #[must_use]
    pub const fn options(&self) -> &LockOptions {
        self.0.options()
    }

    lock::setters!();
}
