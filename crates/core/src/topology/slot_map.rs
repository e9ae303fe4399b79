//! Which primary of a cluster has which slot.

use std::collections::BTreeSet;

use super::{
    HostPort, Slot,
    host_port::{field, text},
};
use crate::script::Answer;

/// The owners of a cluster's slots, as far as they are known, and all its nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlotMap {
    /// For each slot, the index of its owner among the nodes.
    owners: Box<[u16]>,
    nodes: Vec<HostPort>,
    /// The ids of the nodes, which identify the cluster wherever its nodes move.
    ids: BTreeSet<String>,
    /// The indexes of the primaries for which the map lists no replica.
    alone: BTreeSet<u16>,
}

impl Default for SlotMap {
    fn default() -> Self {
        Self {
            owners: vec![NOBODY; Slot::COUNT.into()].into(),
            nodes: Vec::new(),
            ids: BTreeSet::new(),
            alone: BTreeSet::new(),
        }
    }
}

impl SlotMap {
    /// Parses the reply to `CLUSTER SLOTS` of the node at `answering_host`, with each inner map as
    /// a list of names and values. A node without a usable address is left out.
    #[must_use]
    pub fn read(reply: &Answer, answering_host: &str) -> Option<Self> {
        let Answer::Array(ranges) = reply else { return None };
        let mut map = Self::default();
        for range in ranges {
            let Answer::Array(range) = range else { return None };
            let [Answer::Int(first), Answer::Int(last), primary, replicas @ ..] = &range[..] else {
                return None;
            };
            let slots = usize::try_from(*first).ok()?..=usize::try_from(*last).ok()?;
            let owner = node(primary, answering_host).map_or(NOBODY, |node| map.index_of(node));
            map.owners.get_mut(slots)?.fill(owner);
            for replica in replicas.iter().filter_map(|replica| node(replica, answering_host)) {
                map.index_of(replica);
            }
            map.alone.extend(replicas.is_empty().then_some(owner));
            map.ids.extend(replicas.iter().chain([primary]).filter_map(id));
        }
        Some(map)
    }

    /// The primary that has a slot.
    #[must_use]
    pub fn owner(&self, slot: Slot) -> Option<&HostPort> {
        self.nodes.get(usize::from(*self.owners.get(usize::from(slot.get()))?))
    }

    /// Corrects the owner of one slot.
    pub fn set_owner(&mut self, slot: Slot, owner: HostPort) {
        let index = self.index_of(owner);
        if let Some(entry) = self.owners.get_mut(usize::from(slot.get())) {
            *entry = index;
        }
    }

    /// Whether this node has a slot.
    #[must_use]
    pub fn is_primary(&self, node: &HostPort) -> bool {
        self.position(node).is_some_and(|index| self.owners.contains(&index))
    }

    /// Whether this node is a primary without a working replica. A map leaves out a replica that
    /// most primaries have declared failed.
    #[must_use]
    pub fn has_no_replica(&self, node: &HostPort) -> bool {
        self.position(node).is_some_and(|index| self.alone.contains(&index))
    }

    /// Whether a node has the same slots in both maps.
    #[must_use]
    pub fn agrees_on(&self, node: &HostPort, other: &Self) -> bool {
        let here = self.position(node);
        let there = other.position(node);
        let mut owners = self.owners.iter().zip(&other.owners);
        owners.all(|(own, other)| (Some(*own) == here) == (Some(*other) == there))
    }

    /// Whether the two maps share no node id, and so describe different clusters. Always false if a
    /// service hides the ids of its nodes.
    #[must_use]
    pub fn is_foreign_to(&self, other: &Self) -> bool {
        !self.ids.is_empty() && !other.ids.is_empty() && self.ids.is_disjoint(&other.ids)
    }

    /// Whether each slot has the same owner in both maps, whatever replicas they list.
    #[must_use]
    pub fn has_same_owners(&self, other: &Self) -> bool {
        let in_other: Vec<_> = self.nodes.iter().map(|node| other.position(node)).collect();
        let translate = |own: u16| in_other.get(usize::from(own)).copied().unwrap_or(Some(NOBODY));
        self.owners.iter().zip(&other.owners).all(|(own, other)| translate(*own) == Some(*other))
    }

    /// The ids of all primaries and replicas; none if the service hides them.
    pub fn node_ids(&self) -> impl Iterator<Item = &str> {
        self.ids.iter().map(String::as_str)
    }

    /// Whether each slot has an owner.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        !self.owners.contains(&NOBODY)
    }

    /// All primaries and replicas.
    #[must_use]
    pub fn nodes(&self) -> &[HostPort] {
        &self.nodes
    }

    fn position(&self, node: &HostPort) -> Option<u16> {
        u16::try_from(self.nodes.iter().position(|known| known == node)?).ok()
    }

    /// Returns the index of a node, and adds the node if it is new. Returns `NOBODY` if there is no
    /// room for it.
    fn index_of(&mut self, node: HostPort) -> u16 {
        if let Some(index) = self.position(&node) {
            return index;
        }
        match u16::try_from(self.nodes.len()) {
            Ok(index) if index < MAX_NODES => {
                self.nodes.push(node);
                index
            }
            _ => NOBODY,
        }
    }
}

/// Reads `[endpoint, port, id, other names]`.
fn node(node: &Answer, answering_host: &str) -> Option<HostPort> {
    let Answer::Array(node) = node else { return None };
    let [endpoint, port, rest @ ..] = &node[..] else { return None };
    let host = match text(endpoint) {
        // The node is set to announce a host name, but has none, so use its IP address.
        Some("?") => rest.get(1).and_then(|names| text(field(names, "ip")?)),
        host => host,
    };
    HostPort::read(host.filter(|host| !host.is_empty()).unwrap_or(answering_host), port)
}

fn id(node: &Answer) -> Option<String> {
    let Answer::Array(node) = node else { return None };
    text(node.get(2)?).filter(|id| !id.is_empty()).map(str::to_owned)
}

const NOBODY: u16 = u16::MAX;

/// The most nodes that a map keeps. Redis Cluster is designed for up to 1 000 primaries.
const MAX_NODES: u16 = 4_096;

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(text: &str) -> Answer {
        Answer::Bytes(text.into())
    }

    fn range(first: i64, last: i64, endpoints: &[(Answer, i64)]) -> Answer {
        let node = |(endpoint, port): &(Answer, i64)| {
            let names = Answer::Array(vec![bytes("ip"), bytes("10.0.0.9")]);
            Answer::Array(vec![endpoint.clone(), Answer::Int(*port), bytes("id"), names])
        };
        let ends = [Answer::Int(first), Answer::Int(last)];
        Answer::Array(ends.into_iter().chain(endpoints.iter().map(node)).collect())
    }

    #[test]
    fn each_slot_has_its_owner_whatever_the_node_announces() {
        let reply = Answer::Array(vec![
            range(0, 9, &[(bytes("a"), 1), (bytes("replica"), 2)]),
            range(10, 10, &[(bytes(""), 3)]),
            range(11, 11, &[(Answer::Other, 4)]),
            range(12, 12, &[(bytes("?"), 5)]),
            range(13, 13, &[(bytes("a"), 0)]),
        ]);
        let mut map = SlotMap::read(&reply, "seed").unwrap();
        let owner = |slot| map.owner(Slot::new(slot).unwrap()).map(ToString::to_string);
        let owners = [9, 10, 11, 12, 13, 14].map(|slot| owner(slot).unwrap_or_default());
        assert_eq!(owners, ["a:1", "seed:3", "seed:4", "10.0.0.9:5", "", ""]);
        let replica = HostPort::new("replica", 2).unwrap();
        assert!(map.nodes().contains(&replica) && !map.is_primary(&replica));
        assert!(map.has_no_replica(&HostPort::new("seed", 3).unwrap()));
        assert!(!map.has_no_replica(&HostPort::new("a", 1).unwrap()));
        map.set_owner(Slot::new(0).unwrap(), replica.clone());
        assert!(map.is_primary(&replica) && !map.has_no_replica(&replica));
    }

    #[test]
    fn only_the_owners_decide_whether_maps_agree() {
        let map = |first: &[(Answer, i64)], second: &str| {
            let ranges = vec![range(0, 9, first), range(10, 19, &[(bytes(second), 1)])];
            SlotMap::read(&Answer::Array(ranges), "seed").unwrap()
        };
        let plain = map(&[(bytes("a"), 1)], "b");
        assert!(plain.has_same_owners(&map(&[(bytes("a"), 1), (bytes("replica"), 1)], "b")));
        assert!(!plain.has_same_owners(&map(&[(bytes("a"), 1), (bytes("b"), 1)], "c")));
        assert!(!plain.has_same_owners(&SlotMap::default()));
        assert!(!SlotMap::default().has_same_owners(&plain));
    }

    #[test]
    fn a_range_outside_of_the_slots_is_no_map() {
        for (first, last) in [(-1, 0), (0, 16_384), (5, 3)] {
            let reply = Answer::Array(vec![range(first, last, &[(bytes("a"), 1)])]);
            assert_eq!(SlotMap::read(&reply, "seed"), None, "{first} to {last}");
        }
    }
}
