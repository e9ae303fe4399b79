//! Creates handles on semaphores, read-write locks, sets of locks and elections.

use super::Client;
use crate::lock::{Election, LockSet, RwLock, Semaphore};

/// Other kinds of locks. Their keys follow the rules of [`Client::lock`].
impl Client {
    /// Creates a handle on the [`Semaphore`] at this key, of which at most `limit` permits are in
    /// use at a time. The first operation on a permit refuses a limit of zero.
    ///
    /// ```
    /// # smol::block_on(async {
    /// # let client = tenure::Client::connect("memory://")?;
    /// let _permit = client.semaphore("gpu", 4).permit().acquire().await?;
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    #[doc(alias("getSemaphore", "getPermitExpirableSemaphore"))]
    #[must_use]
    pub fn semaphore(&self, key: impl AsRef<[u8]>, limit: u32) -> Semaphore {
        Semaphore::new(self.lock(key), limit)
    }

    /// Creates a handle on the [`RwLock`] at this key.
    ///
    /// ```
    /// # smol::block_on(async {
    /// # let client = tenure::Client::connect("memory://")?;
    /// let _reading = client.rw_lock("prices").read().acquire().await?;
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    #[doc(alias = "getReadWriteLock")]
    #[must_use]
    pub fn rw_lock(&self, key: impl AsRef<[u8]>) -> RwLock {
        RwLock::new(self.lock(key))
    }

    /// Creates a [`LockSet`] of the exclusive locks at these keys, which may be in any order.
    ///
    /// ```
    /// # smol::block_on(async {
    /// # let client = tenure::Client::connect("memory://")?;
    /// let _both = client.lock_all(["account:1", "account:2"]).acquire().await?;
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    #[doc(alias = "getMultiLock")]
    #[must_use]
    pub fn lock_all(&self, keys: impl IntoIterator<Item = impl AsRef<[u8]>>) -> LockSet {
        LockSet::of(keys.into_iter().map(|key| self.lock(key)))
    }

    /// Creates a handle on the [`Election`] at this key.
    ///
    /// ```
    /// # smol::block_on(async {
    /// # let client = tenure::Client::connect("memory://")?;
    /// let _term = client.election("scheduler").campaign("10.0.0.5:8080").await?;
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    #[must_use]
    pub fn election(&self, key: impl AsRef<[u8]>) -> Election {
        Election::new(self.lock(key))
    }
}
