//! Watches the keys of long-held leases, so that changes by others are reported at once.

use std::{cell::RefCell, collections::VecDeque, rc::Rc, time::Duration};

use tenure_core::Timestamp;
use tokio::sync::Notify;

use super::PrimaryProtocol;
use crate::{
    clock,
    engine::lease::{LeaseId, Purpose, Verdict},
    node::{Awaited, Watch, Watched},
    runtime::task,
};

/// Leases whose keys will be watched once they have been held for a while. All wait equally long,
/// so the oldest is due first.
#[derive(Debug, Default)]
pub(super) struct ToWatch {
    leases: RefCell<VecDeque<(Timestamp, LeaseId)>>,
    filled: Notify,
}

impl ToWatch {
    fn push(&self, id: LeaseId) {
        let mut leases = self.leases.borrow_mut();
        if leases.is_empty() {
            self.filled.notify_one();
        }
        leases.push_back((clock::now() + WATCH_AFTER, id));
    }

    /// When the oldest lease is due. Waits until there is one.
    async fn first(&self) -> Timestamp {
        loop {
            if let Some(&(due, _)) = self.leases.borrow().front() {
                return due;
            }
            self.leases.take();
            self.filled.notified().await;
        }
    }

    fn take_due(&self, now: Timestamp) -> Vec<LeaseId> {
        let mut leases = self.leases.borrow_mut();
        let count = leases.partition_point(|(due, _)| *due <= now);
        leases.drain(..count).map(|(_, id)| id).collect()
    }
}

impl PrimaryProtocol {
    /// Schedules a watch on the key of a lease that was just granted, restored or moved, and ends
    /// its earlier watch. A lease with a short TTL gets none, since its renewals notice a change as
    /// quickly. Nor does a share, since the lock's key says nothing about a single share.
    pub(super) fn watch_later(&self, id: LeaseId) {
        self.leases.with(id, |entry| {
            entry.details.watch = None;
            let is_exclusive = entry.cell.slots().is_empty();
            if is_exclusive && entry.lease.ttl().get() >= MIN_WATCHED_TTL {
                self.to_watch.push(id);
            }
        });
    }

    /// Watches leases that have been held for a while, for as long as the engine runs.
    pub(super) async fn watch_keys(self: Rc<Self>) {
        loop {
            // Sleep for at least `MIN_PAUSE`, so that one wake-up handles many leases. Most of them
            // are released by then anyway.
            let next = self.to_watch.first().await.max(clock::now() + MIN_PAUSE);
            self.context.timers.sleep_until(next).await;
            for id in self.to_watch.take_due(clock::now()) {
                self.watch(id);
            }
        }
    }

    fn watch(self: &Rc<Self>, id: LeaseId) {
        let Some(cell) = self.leases.held(id) else { return };
        let primary = Rc::downgrade(self);
        let check = move || {
            if let Some(primary) = primary.upgrade() {
                task::spawn(primary.check_key(id));
            }
        };
        let watch = Watch::new(cell.key().clone(), Awaited::Loss(cell.token().clone()), check);
        let is_kept = self.link(cell.key()).watch(&watch) != Watched::Full;
        self.leases.with(id, |entry| entry.details.watch = is_kept.then_some(watch));
    }

    /// Checks whether a lease still has its key, and watches the key again if so. If the outcome is
    /// unknown, schedules a later watch, which reads the key again.
    async fn check_key(self: Rc<Self>, id: LeaseId) {
        match self.renew_now(id, Purpose::Check).await {
            Some(Verdict::Ours) => self.watch(id),
            Some(Verdict::Indeterminate(_)) => self.watch_later(id),
            _ => {}
        }
    }
}

/// How long a lease is held before its key is watched. Most are released earlier.
const WATCH_AFTER: Duration = Duration::from_millis(250);

/// The shortest TTL for which a key is watched. With this TTL, renewals are a third of a second
/// apart.
const MIN_WATCHED_TTL: Duration = Duration::from_secs(1);

/// The shortest sleep of the task that starts watches. It limits how often a client with many short
/// leases wakes up.
const MIN_PAUSE: Duration = Duration::from_millis(20);
