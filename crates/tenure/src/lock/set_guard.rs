//! The guard of several locks.

use std::{fmt, future::poll_fn, task::Poll};

use super::Lock;
use crate::{
    error::{Loss, ReleaseError},
    guard::{Lease, LockGuard},
};

/// The held locks of a [`LockSet`](crate::LockSet). Dropping the guard releases them in the
/// background.
///
/// Each lock has its own lease and fencing token. The guard is lost with the first of them.
///
/// ```
/// # smol::block_on(async {
/// # let client = tenure::Client::connect("memory://")?;
/// let guard = client.lock_all(["from", "to"]).acquire().await?;
/// for lease in guard.leases() {
///     guard.ensure_held()?;
///     println!("writing to {} with the number {}", lease.key(), lease.fencing_token());
/// }
/// guard.release().await?;
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[clippy::has_significant_drop]
#[must_use = "if unused, the locks are released at once"]
pub struct LockSetGuard {
    members: Vec<Member>,
}

/// A held lock of a set.
pub(super) struct Member {
    /// Its position among the locks that the user gave.
    pub(super) position: usize,
    pub(super) lock: Lock,
    pub(super) guard: LockGuard,
}

impl Member {
    /// The key without the client's prefix.
    fn name(&self) -> Option<&[u8]> {
        self.guard.key().as_bytes().get(self.lock.prefix_len..)
    }
}

impl LockSetGuard {
    pub(super) const fn empty() -> Self {
        Self { members: Vec::new() }
    }

    pub(super) fn push(&mut self, member: Member) {
        self.members.push(member);
    }

    pub(super) fn in_given_order(mut self) -> Self {
        self.members.sort_by_key(|member| member.position);
        self
    }

    /// For a set that could not be completed: frees the locks that a minimum hold would keep, since
    /// no work was done under them. Returns the others.
    pub(super) async fn waive_min_holds(self) -> Self {
        let mut others = Self::empty();
        for member in self.members {
            if member.lock.options.min_hold.is_some() {
                // After a failure, the key ends with its TTL.
                _ = member.lock.give_back(member.guard).await;
            } else {
                others.push(member);
            }
        }
        others
    }

    /// The lease of this key; `None` if the set does not have it.
    ///
    /// Give the key as it was given to the client, without the client's prefix. If locks with
    /// different prefixes have the same name, give the whole key.
    #[must_use]
    pub fn lease(&self, key: impl AsRef<[u8]>) -> Option<Lease> {
        let key = key.as_ref();
        let mut named = self.members.iter().filter(|member| member.name() == Some(key));
        if let Some(member) = named.next()
            && named.next().is_none()
        {
            return Some(member.guard.lease());
        }
        self.guards().find(|guard| guard.key().as_bytes() == key).map(LockGuard::lease)
    }

    /// All leases, in the order in which their locks were given. A repeated lock appears once.
    #[must_use]
    pub fn leases(&self) -> Vec<Lease> {
        self.guards().map(LockGuard::lease).collect()
    }

    /// Splits this into a guard for each lock, in the order of [`leases`](Self::leases), to extend
    /// or release them one by one.
    #[must_use = "if unused, the locks are released at once"]
    pub fn into_guards(self) -> Vec<LockGuard> {
        self.members.into_iter().map(|member| member.guard).collect()
    }

    /// Resolves when the first lease is lost, with its key and the reason. The other locks stay
    /// held until the guard ends. See [`LockGuard::lost`].
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: dropping the future changes nothing.
    pub async fn lost(&self) -> Loss {
        let mut losses = Vec::new();
        for member in &self.members {
            losses.push(Box::pin(loss_of(&member.guard)));
        }
        poll_fn(|cx| {
            let mut polls = losses.iter_mut().map(|loss| loss.as_mut().poll(cx));
            polls.find(Poll::is_ready).unwrap_or(Poll::Pending)
        })
        .await
    }

    /// Fails once any lease is lost. Call it between the steps of the work.
    ///
    /// # Errors
    ///
    /// The [`Loss`] of one of the locks.
    pub fn ensure_held(&self) -> Result<(), Loss> {
        self.guards().try_for_each(LockGuard::ensure_held)
    }

    /// Releases all locks at once, and waits until the servers confirm it.
    ///
    /// # Errors
    ///
    /// As [`LockGuard::release`], for one of the locks; the others are still released.
    /// [`ReleaseError::NotHeld`] comes before any other error.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future does not undo the releases: they continue in the background.
    #[doc(alias = "unlock")]
    pub async fn release(self) -> Result<(), ReleaseError> {
        let releases: Vec<_> =
            self.into_guards().into_iter().map(LockGuard::send_release).collect();
        let mut errors = Vec::new();
        for release in releases {
            if let Err(error) = release.await {
                errors.push(error);
            }
        }
        let is_loss = |error: &ReleaseError| matches!(error, ReleaseError::NotHeld(_));
        errors.into_iter().min_by_key(|error| !is_loss(error)).map_or(Ok(()), Err)
    }

    fn guards(&self) -> impl Iterator<Item = &LockGuard> {
        self.members.iter().map(|member| &member.guard)
    }
}

async fn loss_of(guard: &LockGuard) -> Loss {
    let reason = guard.lost().await;
    guard.lease().loss(reason)
}

impl fmt::Debug for LockSetGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LockSetGuard").field("leases", &self.leases()).finish()
    }
}
