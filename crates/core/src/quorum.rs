//! Nodes, and how many of them are a majority.

use std::fmt;

/// The index of a node in its quorum, from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[expect(clippy::exhaustive_structs, reason = "only an index")]
pub struct NodeId(pub usize);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The number of nodes that vote; one server is a quorum of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorum {
    nodes: usize,
}

impl Quorum {
    /// One server.
    pub const ONE: Self = Self { nodes: 1 };

    /// A quorum of this many nodes; `None` for zero.
    #[must_use]
    pub const fn new(nodes: usize) -> Option<Self> {
        if nodes == 0 { None } else { Some(Self { nodes }) }
    }

    /// The number of all nodes, reachable or not. If only reachable nodes counted, two disjoint
    /// majorities could exist.
    #[must_use]
    pub const fn nodes(self) -> usize {
        self.nodes
    }

    /// The number of grants needed: more than half, so that two majorities share a node.
    #[must_use]
    pub const fn needed(self) -> usize {
        self.nodes / 2 + 1
    }

    /// Whether a read is sure to have seen the newest record that was written to a majority.
    /// `answered` nodes have replied, and `witnesses` of them have lost no data since the earliest
    /// time at which that record may have been written.
    ///
    /// A node that has lost data cannot show that there was no write, so every majority must
    /// include a witness. If all nodes have answered, there is nothing more to learn.
    #[must_use]
    pub const fn has_read_enough(self, answered: usize, witnesses: usize) -> bool {
        answered == self.nodes || answered >= self.needed() && self.meets_every_majority(witnesses)
    }

    /// Whether every majority includes one of so many nodes.
    #[must_use]
    pub const fn meets_every_majority(self, nodes: usize) -> bool {
        nodes > self.nodes - self.needed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_majorities_always_share_a_node() {
        let needed: Vec<_> = (1..=6).map(|n| Quorum::new(n).unwrap().needed()).collect();
        assert_eq!(needed, [1, 2, 2, 3, 3, 4]);
        assert!((1..=6).all(|n| 2 * Quorum::new(n).unwrap().needed() > n));
        assert_eq!(Quorum::new(0), None);
    }
}
