//! Watches the keys of long-held leases, so that changes by others are reported at once.
//!
//! Only with a single node. With several, the next renewal notices the change.

use std::rc::Rc;

use super::renew::Renewals;
use crate::{
    engine::{
        lease::{LeaseId, Purpose},
        voters::QuorumResult,
    },
    node::{Awaited, Watch, Watched},
    runtime::task,
};

impl Renewals {
    /// Watches leases that have been held for a while, for as long as the engine runs.
    pub(in crate::engine) async fn watch_keys(self: Rc<Self>) {
        loop {
            for id in self.leases.next_to_watch(&self.timers).await {
                self.watch(id);
            }
        }
    }

    fn watch(self: &Rc<Self>, id: LeaseId) {
        let Some(cell) = self.leases.held(id) else { return };
        let renewals = Rc::downgrade(self);
        let check = move || {
            if let Some(renewals) = renewals.upgrade() {
                task::spawn(renewals.check(id));
            }
        };
        let watch = Watch::new(cell.key().clone(), Awaited::Loss(cell.token().clone()), check);
        let is_watched = self.nodes.link_of(cell.key()).watch(&watch) == Watched::Yes;
        self.leases.with(id, |entry| entry.watch = is_watched.then_some(watch));
    }

    /// Checks whether a lease still has its key. Without an answer, the next renewal finds out.
    async fn check(self: Rc<Self>, id: LeaseId) {
        if let Some(QuorumResult::Ours) = self.ask_for(id, Purpose::Check).await {
            self.watch(id);
        }
    }
}
