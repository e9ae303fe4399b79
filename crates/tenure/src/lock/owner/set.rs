//! Re-entrant acquisition of a set of locks, some of which the owner may hold already.

use std::{fmt, future::poll_fn, task::Poll, time::Duration};

use futures_util::future::join_all;
use tenure_core::Wait;

use super::{HoldId, Owner, ReentrantGuard};
use crate::{
    engine::ONE_ATTEMPT,
    error::{AcquireError, ExtendError, Loss, ReleaseError, RenewalFailure, RevalidateError},
    guard::Lease,
    lock::{
        LockSet, Missed,
        call_count::CallCount,
        run::unless,
        set_acquisition::acquire_all,
        set_entries::{Entry, entries},
        set_guard::{loss_first, with_name},
        wait_budget::WaitBudget,
    },
};

/// Sets of locks.
impl Owner {
    /// Enters the locks of the set that this owner holds, and acquires the others as
    /// [`LockSet::acquire`] does: all or none. Each lock can then be entered alone, too.
    ///
    /// The owner's earlier guards keep their locks during the wait, whatever the order of the keys,
    /// so this call can deadlock with another client's set. To prevent that, acquire the largest
    /// set first, or limit the wait.
    ///
    /// # Errors
    ///
    /// As [`LockSet::acquire`], and as [`Owner::acquire`] for a lock that the owner holds.
    ///
    /// # Cancel safety
    ///
    /// As [`LockSet::acquire`]. The owner keeps what it held before.
    ///
    /// # Examples
    ///
    /// ```
    /// # smol::block_on(async {
    /// # let client = tenure::Client::connect("memory://")?;
    /// let owner = tenure::Owner::new();
    /// let accounts = owner.acquire_all(&client.lock_all(["account:1", "account:2"])).await?;
    /// let one = owner.acquire(&client.lock("account:1")).await?;
    /// assert_eq!(one.depth(), 2);
    /// accounts.release().await?;
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    pub async fn acquire_all(&self, set: &LockSet) -> Result<ReentrantSetGuard, AcquireError> {
        self.acquire_all_waiting(set, set.shortest_wait()).await?.map_err(Missed::into_error)
    }

    /// As [`Owner::acquire_all`], but without waiting: `None` if one of the locks is held, and not
    /// by this owner.
    ///
    /// # Errors
    ///
    /// As [`Owner::acquire_all`], without [`AcquireError::TimedOut`].
    ///
    /// # Cancel safety
    ///
    /// As [`Owner::acquire_all`].
    pub async fn try_acquire_all(
        &self,
        set: &LockSet,
    ) -> Result<Option<ReentrantSetGuard>, AcquireError> {
        Ok(self.acquire_all_waiting(set, ONE_ATTEMPT).await?.ok())
    }

    async fn acquire_all_waiting(
        &self,
        set: &LockSet,
        wait: Wait,
    ) -> Result<Result<ReentrantSetGuard, Missed>, AcquireError> {
        let call = CallCount::of_set(set.locks());
        let entered = self.enter_all(set, wait).await;
        call.settle(entered)
    }

    /// Enters the locks that this owner holds, and acquires the others.
    async fn enter_all(
        &self,
        set: &LockSet,
        wait: Wait,
    ) -> Result<Result<ReentrantSetGuard, Missed>, AcquireError> {
        let budget = WaitBudget::begin(wait);
        let entries = entries(set.locks())?;
        // Keeps the newly acquired locks held until the next pass of the loop has entered them.
        let mut acquired = Vec::new();
        loop {
            let mut members = Vec::new();
            let mut missing_ids = Vec::new();
            let mut missing = Vec::new();
            for Entry { positions, lock, .. } in &entries {
                let request = lock.checked_request()?;
                let id = (lock.engine.id(), request.key);
                if let Some(entered) = self.enter_if_held(&id, request.share) {
                    let positions = positions.clone();
                    members.push(Member {
                        positions,
                        prefix_len: lock.prefix_len,
                        guard: entered?,
                    });
                } else {
                    missing_ids.push(id);
                    missing.push(lock.clone());
                }
            }
            if missing.is_empty() {
                members.sort_by_key(|member| member.positions.first().copied());
                return Ok(Ok(ReentrantSetGuard { members }));
            }
            // Drop this call's guards before waiting for the missing locks. A set that keeps a
            // later key while it waits for an earlier one could deadlock with another set.
            drop(members);
            acquired.clear();

            let acquisition = acquire_all(&missing, budget.left());
            let Ok(outcome) = unless(acquisition, self.until_holds_any(&missing_ids)).await else {
                continue;
            };
            let guards = match outcome? {
                Ok(guard) => guard.into_guards(),
                Err(missed) => return Ok(Err(Missed { waited: budget.waited(), ..missed })),
            };
            for guard in guards {
                let id = (guard.engine().id(), guard.key().clone());
                acquired.push(self.add(id, guard)?);
            }
        }
    }

    /// Waits until another task of this owner has acquired one of these locks. The set would
    /// otherwise wait for its own owner.
    async fn until_holds_any(&self, ids: &[HoldId]) {
        loop {
            let added = self.0.added.notified();
            if ids.iter().any(|id| self.holds().contains_key(id)) {
                return;
            }
            added.await;
        }
    }
}

/// The guard for an [`Owner`]'s acquisition of a set, with the methods of a
/// [`LockSetGuard`](crate::LockSetGuard). When it ends, it releases the locks for which the owner
/// has no other guard.
///
/// ```
/// # smol::block_on(async {
/// # let client = tenure::Client::connect("memory://")?;
/// let guard = tenure::Owner::new().acquire_all(&client.lock_all(["from", "to"])).await?;
/// guard.ensure_held()?;
/// println!("fencing token {}", guard.leases()[1].fencing_token());
/// guard.release().await?;
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[clippy::has_significant_drop]
#[must_use = "if unused, the locks are left at once"]
pub struct ReentrantSetGuard {
    members: Vec<Member>,
}

struct Member {
    /// The indices of this member's key among the locks that the user gave.
    positions: Vec<usize>,
    prefix_len: usize,
    guard: ReentrantGuard,
}

impl ReentrantSetGuard {
    /// See [`LockSetGuard::lease`](crate::LockSetGuard::lease).
    #[must_use]
    pub fn lease(&self, key: impl AsRef<[u8]>) -> Option<Lease> {
        let guards = self.members.iter().map(|it| (it.guard.key(), it.prefix_len, &it.guard));
        with_name(guards, key.as_ref()).map(ReentrantGuard::lease)
    }

    /// See [`LockSetGuard::leases`](crate::LockSetGuard::leases).
    #[must_use]
    pub fn leases(&self) -> Vec<Lease> {
        let mut leases = Vec::new();
        for Member { positions, guard, .. } in &self.members {
            leases.extend(positions.iter().map(|position| (position, guard.lease())));
        }
        leases.sort_by_key(|(position, _)| *position);
        leases.into_iter().map(|(_, lease)| lease).collect()
    }

    /// See [`LockSetGuard::into_guards`](crate::LockSetGuard::into_guards).
    #[must_use = "if unused, the locks are left at once"]
    pub fn into_guards(self) -> Vec<ReentrantGuard> {
        self.members.into_iter().map(|member| member.guard).collect()
    }

    /// Resolves when the first lease is lost, with its key and the reason.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: dropping the future changes nothing.
    pub async fn lost(&self) -> Loss {
        let mut losses: Vec<_> = self.guards().map(|guard| Box::pin(loss_of(guard))).collect();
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
        self.guards().try_for_each(ReentrantGuard::ensure_held)
    }

    /// See [`LockSetGuard::valid_for`](crate::LockSetGuard::valid_for).
    #[must_use]
    pub fn valid_for(&self) -> Option<Duration> {
        self.guards().map(ReentrantGuard::valid_for).min().flatten()
    }

    /// See [`LockSetGuard::renewal_failure`](crate::LockSetGuard::renewal_failure).
    #[must_use]
    pub fn renewal_failure(&self) -> Option<RenewalFailure> {
        let failures = self.guards().filter_map(ReentrantGuard::renewal_failure);
        failures.max_by_key(|failure| failure.failing_for)
    }

    /// See [`LockSetGuard::extend`](crate::LockSetGuard::extend).
    ///
    /// # Errors
    ///
    /// As `LockSetGuard::extend`.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future does not undo the requests: the TTLs may still be raised.
    pub async fn extend(&self, ttl: Duration) -> Result<(), ExtendError> {
        let requests: Vec<_> = self.guards().map(|guard| guard.extend(ttl)).collect();
        loss_first(join_all(requests).await, |error| matches!(error, ExtendError::NotHeld(_)))
    }

    /// See [`LockSetGuard::revalidate`](crate::LockSetGuard::revalidate).
    ///
    /// # Errors
    ///
    /// As `LockSetGuard::revalidate`.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future does not undo the requests: the leases may still be restored.
    pub async fn revalidate(&self) -> Result<(), RevalidateError> {
        let requests: Vec<_> = self.guards().map(ReentrantGuard::revalidate).collect();
        loss_first(join_all(requests).await, |error| matches!(error, RevalidateError::NotHeld(_)))
    }

    /// Leaves all locks, as [`ReentrantGuard::release`] leaves one.
    ///
    /// # Errors
    ///
    /// As `ReentrantGuard::release`, for one of the locks; the others are still left.
    /// [`ReleaseError::NotHeld`] comes before any other error.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future does not undo the releases: they continue in the background.
    #[doc(alias = "unlock")]
    pub async fn release(self) -> Result<(), ReleaseError> {
        let releases: Vec<_> =
            self.into_guards().into_iter().map(ReentrantGuard::release).collect();
        loss_first(join_all(releases).await, |error| matches!(error, ReleaseError::NotHeld(_)))
    }

    fn guards(&self) -> impl Iterator<Item = &ReentrantGuard> {
        self.members.iter().map(|member| &member.guard)
    }
}

async fn loss_of(guard: &ReentrantGuard) -> Loss {
    let reason = guard.lost().await;
    guard.lease.loss(reason)
}

impl fmt::Debug for ReentrantSetGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReentrantSetGuard").field("leases", &self.leases()).finish()
    }
}
