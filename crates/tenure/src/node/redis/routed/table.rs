//! The routing table: which server has which locks now, and what the engine was last told about
//! that.

use std::{
    cell::{Cell, RefCell},
    sync::Arc,
};

use tenure_core::topology::{HostPort, Slot};

use super::{links::LinkTarget, owners::Owners};
use crate::{
    address::{ServerAddress, Topology},
    node::redis::directory::Finding,
};

#[derive(Debug)]
pub(super) struct RoutingTable {
    owners: RefCell<Owners>,
    /// The owners that the waiters and the leases were last told of.
    announced: RefCell<Owners>,
    /// How often the owners have changed.
    version: Cell<u64>,
    /// The node or sentinel that has last said where locks are.
    source: RefCell<Option<Arc<str>>>,
}

/// The owners before and after some locks have moved.
pub(super) struct Change {
    pub(super) before: Owners,
    pub(super) after: Owners,
}

impl RoutingTable {
    pub(super) fn new(address: &ServerAddress) -> Self {
        let owners = match address.topology {
            Topology::Single => Owners::Address,
            Topology::Cluster(_) | Topology::Sentinel(_) => Owners::Unknown,
        };
        Self {
            announced: RefCell::new(owners.clone()),
            owners: RefCell::new(owners),
            version: Cell::new(0),
            source: RefCell::default(),
        }
    }

    /// Where to send a request for a slot; `None` until an owner is known.
    pub(super) fn link_target_of(
        &self,
        slot: Option<Slot>,
        address: &ServerAddress,
    ) -> Option<LinkTarget> {
        self.owners.borrow().link_target_of(slot, address)
    }

    pub(super) fn version(&self) -> u64 {
        self.version.get()
    }

    pub(super) fn source(&self) -> Option<Arc<str>> {
        self.source.borrow().clone()
    }

    pub(super) fn adopt(&self, finding: Finding) {
        let (owners, source) = match finding {
            // Keep using the user's address while it answers, since the address that the node
            // announces may be unreachable.
            Finding::Slots { is_from_address: true, .. }
                if *self.owners.borrow() == Owners::Address =>
            {
                return;
            }
            Finding::Slots { map, source, .. } => (Owners::Slots(map), source),
            Finding::Primary { primary, source } => (Owners::Primary(primary), source),
        };
        self.source.replace(Some(source));
        if *self.owners.borrow() != owners {
            self.owners.replace(owners);
            self.version.update(|version| version + 1);
        }
    }

    /// Records the slot's new owner from a `MOVED` reply of the server named `source`.
    pub(super) fn correct(&self, slot: Slot, owner: HostPort, source: Arc<str>) {
        self.source.replace(Some(source));
        self.owners.borrow_mut().correct(slot, owner);
        self.version.update(|version| version + 1);
    }

    /// What has changed since the last call, if anything has.
    pub(super) fn take_change(&self) -> Option<Change> {
        let after = self.owners.borrow().clone();
        let before = self.announced.replace(after.clone());
        (before != after).then_some(Change { before, after })
    }
}
