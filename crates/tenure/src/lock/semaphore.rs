//! A lock that a limited number of clients hold at once.

use tenure_core::{Inspect, KeyError, LockKey};

use super::{Lock, LockOptions, mode::Mode};
use crate::error::InspectError;

/// A limited number of permits at one key: a cheap handle that holds nothing.
///
/// Created by [`Client::semaphore`](crate::Client::semaphore). A request for permits is a [`Lock`],
/// with the same guard and errors. Permits are leases, so those of a crashed holder return after
/// their TTL. Waiters are served in arrival order: a request for many permits stops later ones.
///
/// The limit is stored only with each holder, and the smallest limit among the holders applies. To
/// change it, deploy the new one. A quorum does not support semaphores: every operation on a permit
/// returns a `Config` error.
///
/// ```
/// # smol::block_on(async {
/// let client = tenure::Client::connect("memory://")?;
/// let gpus = client.semaphore("gpu", 4);
///
/// let training = gpus.permits(3).acquire().await?;
/// assert_eq!(training.slots().len(), 3);
/// assert_eq!(gpus.available().await?, 1);
///
/// gpus.permit().run(async |lease| println!("on GPU {:?}", lease.slot())).await?;
/// assert!(gpus.exclusive().try_acquire().await?.is_none());
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[doc(alias("RSemaphore", "RPermitExpirableSemaphore"))]
#[derive(Clone, Debug)]
pub struct Semaphore {
    lock: Lock,
    limit: u32,
}

impl Semaphore {
    pub(crate) const fn new(lock: Lock, limit: u32) -> Self {
        Self { lock, limit }
    }

    /// The same semaphore, with these settings for all the locks that it returns.
    #[must_use = "this semaphore keeps its own settings; use the returned one"]
    pub fn with_options(&self, options: LockOptions) -> Self {
        Self { lock: self.lock.with_options(options), limit: self.limit }
    }

    /// The key, which begins with the client's prefix if it has one.
    ///
    /// # Errors
    ///
    /// As [`Lock::key`].
    pub fn key(&self) -> Result<&LockKey, KeyError> {
        self.lock.key()
    }

    /// A request for one permit.
    #[must_use]
    pub fn permit(&self) -> Lock {
        self.permits(1)
    }

    /// A request for several permits, which are acquired and released together.
    ///
    /// The number must be from 1 to the limit, and at most 100. The first operation refuses any
    /// other, as it refuses [`Lock::steal`], [`Lock::once`] and [`LockOptions::min_hold`].
    /// [`Lock::force_release`] ends the permits of all holders.
    #[must_use]
    pub fn permits(&self, permits: u32) -> Lock {
        self.lock.with_mode(Mode::Shared { permits, limit: self.limit })
    }

    /// The ordinary lock at this key, which excludes all permits.
    #[doc(alias = "drainPermits")]
    #[must_use]
    pub fn exclusive(&self) -> Lock {
        self.lock.clone()
    }

    /// The number of free permits, for people to read: it may have changed by the time the answer
    /// arrives, and waiters come first. Zero while the exclusive lock is held.
    ///
    /// # Errors
    ///
    /// As [`Lock::inspect`]. [`InspectError::NotALock`] if the key holds other data.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: it changes nothing.
    #[doc(alias("availablePermits", "available_permits"))]
    pub async fn available(&self) -> Result<u32, InspectError> {
        // Only the listed holders show a lower limit.
        let with_holders = |key| Inspect::with_entries(key, false);
        let inspection = self.permit().inspect_lock(with_holders).await?;
        let Some(shares) = inspection.shares else {
            return Ok(if inspection.held.is_some() { 0 } else { self.limit });
        };
        let limits = shares.holders.iter().map(|holder| holder.share.limit());
        let limit = limits.fold(self.limit, u32::min);
        let in_use = u32::try_from(shares.permits_in_use).unwrap_or(u32::MAX);
        Ok(limit.saturating_sub(in_use))
    }
}

/// Settings. Each setter changes one, and keeps the others.
impl Semaphore {
    /// This semaphore's settings.
    #[must_use]
    pub const fn options(&self) -> &LockOptions {
        self.lock.options()
    }

    super::setters!();
}
