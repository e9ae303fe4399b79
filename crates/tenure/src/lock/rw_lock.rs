//! A lock for many readers or one writer.

use tenure_core::{LockKey, LossReason, Share, Shown, wire};

use super::{Lock, LockOptions, mode::Mode};
use crate::{
    engine::{AcquireKind, Command, ONE_ATTEMPT},
    error::{AcquireError, ConfigError, Loss},
    guard::LockGuard,
};

/// A lock that many readers or one writer hold: a cheap handle that holds nothing.
///
/// Created by [`Client::rw_lock`](crate::Client::rw_lock). Both sides are a [`Lock`], with the same
/// guard and errors. They wait in one queue, so a waiting writer stops later readers. A reader that
/// asks for a second read can therefore wait for itself; an [`Owner`](crate::Owner) prevents that.
/// There is no upgrade, since two readers that asked for one would wait for each other.
///
/// A quorum does not support readers: every operation on a reader returns a `Config` error.
///
/// ```
/// # smol::block_on(async {
/// let client = tenure::Client::connect("memory://")?;
/// let prices = client.rw_lock("prices");
///
/// let writing = prices.write().acquire().await?;
/// assert!(prices.read().try_acquire().await?.is_none());
///
/// let _reading = prices.downgrade(writing).await?;
/// assert!(prices.read().try_acquire().await?.is_some());
/// assert!(prices.write().try_acquire().await?.is_none());
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[doc(alias("RReadWriteLock", "ReadWriteLock"))]
#[derive(Clone, Debug)]
pub struct RwLock {
    lock: Lock,
}

impl RwLock {
    pub(crate) const fn new(lock: Lock) -> Self {
        Self { lock }
    }

    /// The same lock, with these settings for readers and writers.
    #[must_use = "this lock keeps its own settings; use the returned one"]
    pub fn with_options(&self, options: LockOptions) -> Self {
        Self { lock: self.lock.with_options(options) }
    }

    /// The key, which begins with the client's prefix if it has one.
    ///
    /// # Errors
    ///
    /// As [`Lock::key`].
    pub fn key(&self) -> Result<&LockKey, tenure_core::KeyError> {
        self.lock.key()
    }

    /// The lock for a reader. It refuses [`Lock::steal`], [`Lock::once`] and
    /// [`LockOptions::min_hold`]. [`Lock::force_release`] ends the leases of all readers.
    #[doc(alias("readLock", "shared"))]
    #[must_use]
    pub fn read(&self) -> Lock {
        self.lock.with_mode(Mode::READ)
    }

    /// The lock for a writer, which is the ordinary lock at this key.
    #[doc(alias = "writeLock")]
    #[must_use]
    pub fn write(&self) -> Lock {
        self.lock.clone()
    }

    /// Turns a writer into a reader, with no other writer in between.
    ///
    /// The reader has this handle's settings, a new lease and a larger fencing token. The writer's
    /// [`Lease`](crate::Lease) ends at once, as if it had been released, and its
    /// [`LockOptions::max_hold`] also ends the reader. A request without an answer is repeated for
    /// as long as the writer's lease was valid, whatever [`LockOptions::wait`] says.
    ///
    /// # Errors
    ///
    /// [`AcquireError::Config`] unless the guard is an exclusive one of this key and this client,
    /// without a [`LockOptions::min_hold`], which a reader could not serve.
    /// [`AcquireError::Lost`] if its lease was lost. [`AcquireError::NoQuorum`] if the outcome is
    /// still unknown at the end of that lease, or the server refuses permanently. After any error
    /// the caller holds nothing: the lock is released in the background, like that of a dropped
    /// guard.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future gives up the lock, as an error does, whether or not the server has made
    /// the writer a reader yet.
    pub async fn downgrade(&self, writing: LockGuard) -> Result<LockGuard, AcquireError> {
        let reader = self.read();
        let key = reader.checked_request()?.key;
        let checked = self.check_writer(&writing, &key);
        checked.map_err(|error| reader.bad_input(error))?;
        writing.ensure_held().map_err(AcquireError::Lost)?;

        let token = wire::share_token(writing.token(), Share::READER);
        let request = reader.acquire_request(AcquireKind::Resume(token), ONE_ATTEMPT)?;
        let writer = writing.into_holding();
        let command = |request, reply| Command::Downgrade { writer, request, reply };
        match reader.ask_for_lease(request, command).await? {
            Ok(reading) => Ok(reading),
            Err(missed) => {
                let reason = match missed.held {
                    Some(held) => LossReason::Taken { holder: held.holder },
                    None => LossReason::Gone,
                };
                Err(AcquireError::Lost(Loss::new(&missed.key, reason, None)))
            }
        }
    }

    fn check_writer(&self, guard: &LockGuard, key: &LockKey) -> Result<(), ConfigError> {
        let found = if guard.key() != key {
            format!("that of {}", Shown::quoted(guard.key().as_bytes()))
        } else if guard.engine().id() != self.lock.engine.id() {
            "that of another client".to_owned()
        } else if guard.token().share().is_some() {
            "that of a permit or a reader".to_owned()
        } else if guard.cell().min_hold_end().is_some() {
            let bound =
                "a reader has no minimum hold, so leave it unset for a writer that downgrades";
            return Err(ConfigError::setting("min_hold", "set for the writer", bound));
        } else {
            return Ok(());
        };
        let bound = "a downgrade needs a writer of the same key and client";
        Err(ConfigError::setting("the guard", found, bound))
    }
}

/// Settings. Each setter changes one, and keeps the others.
impl RwLock {
    /// This lock's settings.
    #[must_use]
    pub const fn options(&self) -> &LockOptions {
        self.lock.options()
    }

    super::setters!();
}
