//! The table of held leases: when to renew each, which nodes have its key, and whether it is lost.

use std::{
    cell::{Cell, RefCell},
    collections::HashMap,
    hash::{BuildHasherDefault, DefaultHasher},
    rc::Rc,
    sync::Arc,
    time::Duration,
};

use tenure_core::{
    FencingToken, LeaseState, LockKey, LossReason, NodeId, Policy, RenewRequest, Timestamp, Token,
    Ttl,
};

use super::{
    cell::{LeaseCell, LeaseId, Leased},
    placement::Placement,
};
use crate::{
    clock::{self, Timers},
    engine::{
        due_times::DueTimes,
        request::AcquireRequest,
        status::EngineStatus,
        voters::{KeyState, QuorumResult},
    },
    event::{self, Class},
    node::{InUse, Node, Watch},
    platform::random,
};

/// The leases that this client holds.
#[derive(Debug)]
pub(in crate::engine) struct Leases {
    status: Arc<EngineStatus>,
    /// Only a sole node can fail over, so only the first one is told that it is in use.
    node: Rc<dyn Node>,
    next_id: Cell<u64>,
    /// Boxed, since up to half of a hash table is empty. The hasher has no random key, so that a
    /// simulation ends all leases in the same order each time. Callers cannot choose identifiers.
    entries: RefCell<HashMap<LeaseId, Box<LeaseEntry>, BuildHasherDefault<DefaultHasher>>>,
    /// When to check which lease, earliest first.
    due: DueTimes<LeaseId>,
    /// Leases whose keys will be watched once they have been held for a while.
    to_watch: DueTimes<LeaseId>,
}

/// Why a TTL is raised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::engine) enum Purpose {
    /// A renewal in the background.
    Renewal,
    /// The holder extends the lease once, to this TTL.
    Extension(Ttl),
    /// The holder wants to know whether the key has existed since the grant.
    Proof,
    /// The node reported a change of the key. This does not extend the lease: one that its holder
    /// renews by hand must end on time.
    Check,
}

/// A lease. Dropping it reports to the holder that nothing renews it any longer.
#[derive(Debug)]
pub(in crate::engine) struct LeaseEntry {
    pub(in crate::engine) lease: LeaseState,
    pub(in crate::engine) cell: Arc<LeaseCell>,
    pub(in crate::engine) class: Class,
    pub(in crate::engine) policy: Policy,
    /// The lock stays held for at least this long.
    pub(in crate::engine) min_hold: Option<Duration>,
    /// Which nodes have the key.
    pub(in crate::engine) placement: Placement,
    /// Whether to set the key again on nodes that have lost it.
    repair: bool,
    /// The longest TTL that any client uses for the lock, if several nodes vote on it.
    max_ttl: Option<Ttl>,
    /// The longest TTL that the nodes were asked for. Without an answer, they may have set it.
    requested_ttl: Ttl,
    /// From when on renewals also raise the TTL of the fence key, until one of them succeeds.
    number_due: Timestamp,
    due: Timestamp,
    /// Watches the lease's key for as long as it exists.
    pub(in crate::engine) watch: Option<Rc<Watch>>,
    _in_use: InUse,
}

impl LeaseEntry {
    /// Ends the lease because its holder released or detached it.
    pub(in crate::engine) fn settle(self) {
        self.cell.lose(LossReason::Released);
    }

    /// When no node can have the key any more, even if the last requests were never answered.
    pub(in crate::engine) fn latest_expiry(&self) -> Timestamp {
        self.lease.deadline() + self.requested_ttl.get()
    }
}

impl Drop for LeaseEntry {
    fn drop(&mut self) {
        self.cell.lose(LossReason::EngineStopped);
    }
}

impl Leases {
    pub(in crate::engine) fn new(status: &Arc<EngineStatus>, node: &Rc<dyn Node>) -> Self {
        Self {
            status: Arc::clone(status),
            node: Rc::clone(node),
            next_id: Cell::default(),
            entries: RefCell::default(),
            due: DueTimes::new(),
            to_watch: DueTimes::new(),
        }
    }

    /// Adds a lease that was granted to a request.
    pub(in crate::engine) fn insert(
        &self,
        lease: LeaseState,
        request: &AcquireRequest,
        token: Token,
        number: FencingToken,
        slots: Box<[u32]>,
        placement: Placement,
    ) -> Leased {
        let AcquireRequest { key, settings, min_hold, class, repair, max_ttl, policy, .. } =
            request;
        let id = LeaseId(self.next_id.get());
        self.next_id.set(id.0 + 1);
        let cell = LeaseCell::new(key.clone(), token, number, slots, Arc::clone(&self.status));
        let cell = Arc::new(cell);
        cell.set_deadline(lease.deadline(), lease.excuse());
        cell.set_provisional(lease.is_provisional());
        let due = lease.poll_timeout();
        // The life of the number depends on the TTL, which a provisional grant does not have.
        let number_kept =
            if lease.is_provisional() { Duration::ZERO } else { keep_number_every(*policy) };
        let entry = LeaseEntry {
            cell: Arc::clone(&cell),
            class: class.clone(),
            policy: *policy,
            min_hold: *min_hold,
            max_ttl: (placement.holds.len() > 1).then_some(*max_ttl),
            requested_ttl: settings.ttl,
            number_due: lease.granted() + number_kept,
            placement,
            repair: *repair,
            due,
            watch: None,
            _in_use: self.node.in_use(),
            lease,
        };
        self.watch_later(id, &entry);
        self.entries.borrow_mut().insert(id, Box::new(entry));
        self.due.insert(due, id);
        (id, cell)
    }

    pub(in crate::engine) fn remove(&self, id: LeaseId) -> Option<LeaseEntry> {
        let entry = self.entries.borrow_mut().remove(&id)?;
        self.due.remove(entry.due, id);
        Some(*entry)
    }

    /// Ends all leases.
    pub(in crate::engine) fn clear(&self) {
        self.entries.borrow_mut().clear();
    }

    /// Changes a lease, and publishes the result to its holder. `None` if the lease was released.
    fn update<T>(&self, id: LeaseId, change: impl FnOnce(&mut LeaseEntry) -> T) -> Option<T> {
        let mut entries = self.entries.borrow_mut();
        let entry = entries.get_mut(&id)?;
        let was_lost = entry.lease.lost().is_some();
        if let Some(pause) = self.status.pulse.last_pause(clock::now()) {
            entry.lease.handle_pause(pause);
        }
        let result = change(entry);
        match entry.lease.lost() {
            Some(_) if was_lost => {}
            Some(reason) => {
                event::lost(entry.cell.key(), &entry.class, reason);
                entry.cell.lose(reason.clone());
                entry.watch = None;
            }
            None => {
                if was_lost {
                    event::held_again(entry.cell.key(), &entry.class);
                    self.watch_later(id, entry);
                }
                entry.cell.set_provisional(entry.lease.is_provisional());
                entry.cell.set_deadline(entry.lease.deadline(), entry.lease.excuse());
            }
        }
        let due = entry.lease.poll_timeout();
        let was = std::mem::replace(&mut entry.due, due);
        drop(entries);
        if due != was {
            self.due.remove(was, id);
            self.due.insert(due, id);
        }
        Some(result)
    }

    /// The renewals to send now: those that are due, and those that are due soon enough to join
    /// them.
    pub(in crate::engine) fn take_due(&self, now: Timestamp) -> Vec<(LeaseId, RenewRequest)> {
        if self.due.first() > now {
            return Vec::new();
        }
        let renewal = |(was, id)| {
            self.due.insert(was, id);
            let wanted = self.update(id, |entry| {
                let lease = &mut entry.lease;
                let ahead = (lease.ttl().validity() / GO_ALONG).min(MAX_AHEAD);
                lease.poll_renewal(now, ahead).then(|| lease.ttl())
            });
            Some((id, self.renewal(id, wanted??)?))
        };
        let due = self.due.take_until(now + MAX_AHEAD, usize::MAX, |_, _| true);
        due.into_iter().filter_map(renewal).collect()
    }

    /// Renews the leases whose locks have come to another server, and watches them there.
    pub(in crate::engine) fn follow(&self, has_moved: &dyn Fn(&LockKey) -> bool) {
        let entries = self.entries.borrow();
        let moved = entries.iter().filter(|(_, entry)| has_moved(entry.cell.key()));
        let moved: Vec<_> = moved.map(|(id, _)| *id).collect();
        drop(entries);
        let now = clock::now();
        for id in moved {
            self.update(id, |entry| {
                entry.lease.handle_move(now);
                entry.watch = None;
                self.watch_later(id, entry);
            });
        }
    }

    /// Plans to watch the key of a lease that was just granted or restored. With several nodes, or
    /// with a short TTL, renewals notice a change as quickly. The key says nothing about one share.
    fn watch_later(&self, id: LeaseId, entry: &LeaseEntry) {
        let is_exclusive = entry.cell.slots().is_empty();
        if is_exclusive && entry.max_ttl.is_none() && entry.lease.ttl().get() >= MIN_WATCHED_TTL {
            self.to_watch.insert(clock::now() + MIN_HOLD, id);
        }
    }

    /// Waits until leases have been held for a while, and returns them, so that their keys are
    /// watched.
    pub(in crate::engine) async fn next_to_watch(&self, timers: &Rc<Timers>) -> Vec<LeaseId> {
        // Waking up for many at once is cheaper, and most leases are released long before.
        let next = self.to_watch.first().max(clock::now() + MIN_PAUSE);
        if !self.to_watch.sleep_until(timers, next).await {
            return Vec::new();
        }
        let due = self.to_watch.take_until(clock::now(), usize::MAX, |_, _| true);
        due.into_iter().map(|(_, id)| id).collect()
    }

    /// Reads or changes what is known about a lease, except its state. `None` if it was released.
    pub(in crate::engine) fn with<T>(
        &self,
        id: LeaseId,
        visit: impl FnOnce(&mut LeaseEntry) -> T,
    ) -> Option<T> {
        self.entries.borrow_mut().get_mut(&id).map(|entry| visit(entry))
    }

    /// The request that raises a lease's TTL.
    pub(in crate::engine) fn renewal(&self, id: LeaseId, ttl: Ttl) -> Option<RenewRequest> {
        self.with(id, |entry| {
            let keeps_number = ttl > entry.lease.ttl() || clock::now() >= entry.number_due;
            entry.requested_ttl = entry.requested_ttl.max(ttl);
            RenewRequest {
                key: entry.cell.key().clone(),
                token: entry.cell.token().clone(),
                ttl,
                retention: keeps_number.then_some(entry.policy.retention),
            }
        })
    }

    #[cfg(feature = "testing")]
    pub(in crate::engine) fn all(&self) -> Vec<Leased> {
        let entries = self.entries.borrow();
        entries.iter().map(|(id, entry)| (*id, Arc::clone(&entry.cell))).collect()
    }

    /// Why the lease was lost; `None` while it is held.
    pub(in crate::engine) fn lost(&self, id: LeaseId) -> Option<LossReason> {
        self.with(id, |entry| entry.lease.lost().cloned()).unwrap_or(Some(LossReason::Released))
    }

    /// Why the lease is permanently lost; `None` if it is held, or only expired.
    pub(in crate::engine) fn final_loss(&self, id: LeaseId) -> Option<LossReason> {
        let now = clock::now();
        // This reports an expiry before a proof can restore the lease.
        let over = self.update(id, |entry| {
            entry.lease.handle_time(now);
            entry.lease.final_loss(now)
        });
        over.unwrap_or(Some(LossReason::Released))
    }

    /// Whether this client holds the lock.
    pub(in crate::engine) fn holds(&self, key: &LockKey) -> bool {
        let entries = self.entries.borrow();
        entries.values().any(|entry| entry.cell.key() == key && entry.lease.lost().is_none())
    }

    /// The TTL that renewals of a lease ask for.
    pub(in crate::engine) fn ttl(&self, id: LeaseId) -> Option<Ttl> {
        self.with(id, |entry| entry.lease.ttl())
    }

    /// The longest TTL that any client uses for the lease's lock. `None` with a single node, whose
    /// vote does not depend on it.
    pub(in crate::engine) fn max_ttl(&self, id: LeaseId) -> Option<Ttl> {
        self.with(id, |entry| entry.max_ttl)?
    }

    /// The shared state of a lease, if it is held.
    pub(in crate::engine) fn held(&self, id: LeaseId) -> Option<Arc<LeaseCell>> {
        self.with(id, |entry| entry.lease.lost().is_none().then(|| Arc::clone(&entry.cell)))?
    }

    /// The shared state, the TTL and `max_ttl` of a lease whose lost keys may be set again. `None`
    /// if it is lost, or if its lock does not permit that.
    pub(in crate::engine) fn repairable(&self, id: LeaseId) -> Option<(Arc<LeaseCell>, Ttl, Ttl)> {
        let entries = self.entries.borrow();
        let entry = entries.get(&id)?;
        if !entry.repair || entry.lease.lost().is_some() {
            return None;
        }
        Some((Arc::clone(&entry.cell), entry.lease.ttl(), entry.max_ttl?))
    }

    /// Sleeps until the first lease is due. Returns false if another has become due earlier.
    pub(in crate::engine) async fn sleep_until_due(&self, timers: &Rc<Timers>) -> bool {
        self.due.sleep_until(timers, self.due.first()).await
    }

    /// Evaluates the state that one node reported, when asked to renew a lease. `None` if the lease
    /// was released.
    pub(in crate::engine) fn counted(
        &self,
        id: LeaseId,
        node: NodeId,
        state: KeyState,
    ) -> Option<KeyState> {
        self.with(id, |entry| {
            let now = clock::now();
            let has_run_out = entry.lease.lost().is_some() || now >= entry.lease.deadline();
            entry.placement.renewed(now, node, state, has_run_out)
        })
    }

    /// Applies the merged result of a request that was queued at `sent`. A holder's request that
    /// was not answered changes nothing.
    pub(in crate::engine) fn answer(
        &self,
        id: LeaseId,
        sent: Timestamp,
        purpose: Purpose,
        result: &QuorumResult,
    ) {
        let now = clock::now();
        let is_ours = matches!(result, QuorumResult::Ours);
        if is_ours && purpose == Purpose::Proof {
            // This reports an expiry before the proof can restore the lease.
            self.update(id, |entry| entry.lease.handle_time(now));
        }
        self.update(id, |LeaseEntry { lease, cell, placement, policy, number_due, .. }| {
            if is_ours {
                placement.prove(sent);
            }
            if is_ours && purpose == Purpose::Renewal && sent >= *number_due {
                *number_due = sent + keep_number_every(*policy);
            }
            match (result, purpose) {
                (QuorumResult::Ours, Purpose::Renewal) => lease.handle_renewed(now, sent),
                (QuorumResult::Ours, Purpose::Extension(ttl)) => {
                    lease.handle_extended(now, sent, ttl);
                }
                (QuorumResult::Ours, Purpose::Proof) => lease.handle_proved(now, sent),
                (QuorumResult::Gone | QuorumResult::AlreadyReleased, _) => {
                    lease.lose(LossReason::Gone);
                }
                (QuorumResult::Other(holder), _) => {
                    lease.lose(LossReason::Taken { holder: holder.clone() });
                }
                (QuorumResult::Indeterminate(errors), Purpose::Renewal) => {
                    cell.renewal_ended(sent, Some(errors.clone()));
                    return lease.handle_unknown(now, random::jitter());
                }
                (QuorumResult::Indeterminate(_), _) | (_, Purpose::Check) => return,
            }
            cell.renewal_ended(sent, None);
        });
    }
}

/// A renewal joins a batch if it is due within 1/36 of the validity, which is a twelfth of the
/// renewal interval. So batching adds at most 9 % more renewals.
const GO_ALONG: u32 = 36;

/// How often a renewal also raises the TTL of the fence key. So that key always outlives the lock
/// by at least nine tenths of its retention.
fn keep_number_every(policy: Policy) -> Duration {
    policy.retention.get() / 10
}

/// No renewal joins a batch earlier than this.
const MAX_AHEAD: Duration = Duration::from_millis(100);

/// How long a lease is held before its key is watched. Most are released earlier.
const MIN_HOLD: Duration = Duration::from_millis(250);

/// With this TTL, renewals are a third of a second apart.
const MIN_WATCHED_TTL: Duration = Duration::from_secs(1);

/// Limits how often a client with many short leases wakes up.
const MIN_PAUSE: Duration = Duration::from_millis(20);
