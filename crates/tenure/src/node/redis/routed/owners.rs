//! Which server has which lock, as far as a client knows.

use tenure_core::topology::{HostPort, Slot, SlotMap};

use super::links::LinkTarget;
use crate::address::{ServerAddress, Topology};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Owners {
    /// No node and no sentinel has answered yet.
    Unknown,
    /// The server at the user's address has all locks.
    Address,
    /// The primary that the sentinels name has all locks.
    Primary(HostPort),
    Slots(SlotMap),
}

impl Owners {
    /// Where to send a request for a slot.
    pub(super) fn link_target_of(
        &self,
        slot: Option<Slot>,
        address: &ServerAddress,
    ) -> Option<LinkTarget> {
        let owner = match self {
            Self::Unknown => return None,
            Self::Address => return Some(LinkTarget::Address),
            Self::Primary(primary) => primary,
            Self::Slots(map) => match (slot.and_then(|slot| map.owner(slot)), &address.topology) {
                (Some(owner), _) => owner,
                // The slot's owner is unknown, so use any node. It redirects the request, or says
                // that the slot has no owner.
                (None, Topology::Cluster(seeds)) => {
                    map.nodes().first().or_else(|| seeds.first())?
                }
                (None, _) => return Some(LinkTarget::Address),
            },
        };
        Some(LinkTarget::of(owner, address))
    }

    /// Whether a link to this target is still needed.
    pub(super) fn has_locks_at(&self, link_target: &LinkTarget, address: &ServerAddress) -> bool {
        match self {
            // The user's address gets the requests for slots without a known owner.
            Self::Slots(map) if *link_target == LinkTarget::Address && !map.is_complete() => true,
            Self::Slots(map) => {
                let is_there = |node: &&HostPort| LinkTarget::of(node, address) == *link_target;
                map.nodes().iter().filter(is_there).any(|node| map.is_primary(node))
            }
            _ => self.link_target_of(None, address).as_ref() == Some(link_target),
        }
    }

    /// Records what a `MOVED` has said.
    pub(super) fn correct(&mut self, slot: Slot, owner: HostPort) {
        if !matches!(self, Self::Slots(_)) {
            *self = Self::Slots(SlotMap::default());
        }
        if let Self::Slots(map) = self {
            map.set_owner(slot, owner);
        }
    }
}
