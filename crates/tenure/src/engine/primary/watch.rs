//! Watches the keys of long-held leases, so that changes by others are reported at once.

use std::{rc::Rc, time::Duration};

use super::PrimaryProtocol;
use crate::{
    clock,
    engine::lease::{LeaseId, Purpose, Verdict},
    node::{Awaited, Watch, Watched},
    runtime::task,
};

impl PrimaryProtocol {
    /// Plans to watch the key of a lease that was just granted, restored or moved, and ends its
    /// earlier watch. With a short TTL, renewals notice a change as quickly. The key says nothing
    /// about one share.
    pub(super) fn watch_later(&self, id: LeaseId) {
        self.leases.with(id, |entry| {
            entry.details.watch = None;
            let is_exclusive = entry.cell.slots().is_empty();
            if is_exclusive && entry.lease.ttl().get() >= MIN_WATCHED_TTL {
                self.to_watch.insert(clock::now() + WATCH_AFTER, id);
            }
        });
    }

    /// Watches leases that have been held for a while, for as long as the engine runs.
    pub(super) async fn watch_keys(self: Rc<Self>) {
        loop {
            // Waking up for many at once is cheaper, and most leases are released long before.
            let next = self.to_watch.first().max(clock::now() + MIN_PAUSE);
            if !self.to_watch.sleep_until(&self.context.timers, next).await {
                continue;
            }
            for (_, id) in self.to_watch.take_until(clock::now(), usize::MAX, |_, _| true) {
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
        let is_watched = self.link(cell.key()).watch(&watch) == Watched::Yes;
        self.leases.with(id, |entry| entry.details.watch = is_watched.then_some(watch));
    }

    /// Checks whether a lease still has its key. Without an answer, the next renewal finds out.
    async fn check_key(self: Rc<Self>, id: LeaseId) {
        if let Some(Verdict::Ours) = self.renew_now(id, Purpose::Check).await {
            self.watch(id);
        }
    }
}

/// How long a lease is held before its key is watched. Most are released earlier.
const WATCH_AFTER: Duration = Duration::from_millis(250);

/// With this TTL, renewals are a third of a second apart.
const MIN_WATCHED_TTL: Duration = Duration::from_secs(1);

/// Limits how often a client with many short leases wakes up.
const MIN_PAUSE: Duration = Duration::from_millis(20);
