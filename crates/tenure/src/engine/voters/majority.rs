//! The state of a lease's key on one node, and on a majority of all nodes.

use tenure_core::{Holder, Quorum, Release};

use crate::error::{NodeError, NodeErrors};

/// The state of a lease's key on one node, or the merged result of all nodes.
#[derive(Clone, Debug)]
pub(in crate::engine) enum KeyState<E = NodeError> {
    /// The node has the key, or has just released it. Merged: this is so on a majority of all
    /// nodes.
    Ours,
    /// The node does not have the key, or has not had it without a gap. Merged: so many nodes do
    /// not have it that a majority is impossible, and most of them have no key at all.
    Gone,
    /// Another client holds the lock on the node. Merged: so many nodes do not have our key that a
    /// majority is impossible, and most of them have another holder.
    Other(Holder),
    /// An earlier release already released the key on the node. Merged: a majority of all nodes had
    /// the key until it was released, but too few until this release.
    AlreadyReleased,
    /// The state is unknown, for this reason. Merged: too many nodes are unknown.
    Indeterminate(E),
}

/// The merged result of all nodes.
pub(in crate::engine) type QuorumResult = KeyState<NodeErrors>;

impl KeyState {
    /// The state that the answer to a release shows.
    pub(in crate::engine) fn of_release(answer: Result<&Release, &NodeError>) -> Self {
        match answer {
            Ok(Release::Released(_)) => Self::Ours,
            Ok(Release::Free) => Self::Gone,
            Ok(Release::Other(holder)) => Self::Other(holder.clone()),
            Ok(Release::AlreadyReleased) => Self::AlreadyReleased,
            Err(error) => Self::Indeterminate(error.clone()),
        }
    }
}

/// Merges the states of all nodes. Unreachable nodes are part of the total, since two disjoint
/// majorities of the reachable ones could exist.
#[derive(Debug)]
pub(in crate::engine) struct MajorityCount {
    quorum: Quorum,
    ours: usize,
    gone: usize,
    others: Vec<Holder>,
    already_released: usize,
    failed: Vec<NodeError>,
    /// [`MajorityCount::add`] has returned a result.
    is_settled: bool,
}

impl MajorityCount {
    pub(in crate::engine) const fn new(quorum: Quorum) -> Self {
        Self {
            quorum,
            ours: 0,
            gone: 0,
            others: Vec::new(),
            already_released: 0,
            failed: Vec::new(),
            is_settled: false,
        }
    }

    /// Adds the state of one more node. Returns the merged result once, as soon as no further
    /// answer can change it.
    pub(in crate::engine) fn add(&mut self, state: KeyState) -> Option<QuorumResult> {
        match state {
            KeyState::Ours => self.ours += 1,
            KeyState::Gone => self.gone += 1,
            KeyState::Other(holder) => self.others.push(holder),
            KeyState::AlreadyReleased => self.already_released += 1,
            KeyState::Indeterminate(error) => self.failed.push(error),
        }
        if self.is_settled {
            return None;
        }
        let result = self.result();
        self.is_settled = result.is_some();
        result
    }

    /// Whether a majority of all nodes has the key.
    pub(in crate::engine) const fn is_ours(&self) -> bool {
        self.ours >= self.quorum.needed()
    }

    /// The merged result, as soon as no further answer can change it.
    pub(in crate::engine) fn result(&self) -> Option<QuorumResult> {
        let needed = self.quorum.needed();
        let nodes = self.quorum.nodes();
        let against = self.gone + self.others.len();
        let had_it = self.ours + self.already_released;
        let open = nodes.saturating_sub(had_it + against + self.failed.len());
        if self.is_ours() {
            return Some(QuorumResult::Ours);
        }
        if had_it >= needed && self.ours + open < needed {
            return Some(QuorumResult::AlreadyReleased);
        }
        if against > nodes - needed {
            if let Some(holder) = self.others.first()
                && self.others.len() >= self.gone
            {
                return Some(QuorumResult::Other(holder.clone()));
            }
            return Some(QuorumResult::Gone);
        }
        let is_certain = had_it + open < needed && against + open <= nodes - needed;
        if !is_certain && open > 0 {
            return None;
        }
        // If all have answered, at least one failed: otherwise one of the results above would
        // apply.
        NodeErrors::of(self.failed.iter().cloned()).map(QuorumResult::Indeterminate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::NodeErrorKind;
    use tenure_core::wire;

    fn result(nodes: usize, votes: &str) -> &'static str {
        let mut majority = MajorityCount::new(Quorum::new(nodes).unwrap());
        for one in votes.chars() {
            majority.add(match one {
                'y' => KeyState::Ours,
                'g' => KeyState::Gone,
                'o' => KeyState::Other(wire::holder(b"x")),
                'u' => KeyState::AlreadyReleased,
                _ => KeyState::Indeterminate(NodeError::new(&"n".into(), NodeErrorKind::TimedOut)),
            });
        }
        match majority.result() {
            None => "open",
            Some(QuorumResult::Ours) => "ours",
            Some(QuorumResult::Gone) => "gone",
            Some(QuorumResult::Other(_)) => "other",
            Some(QuorumResult::AlreadyReleased) => "given up",
            Some(QuorumResult::Indeterminate(_)) => "unknown",
        }
    }

    #[test]
    fn a_majority_of_all_decides_as_soon_as_it_is_certain() {
        for (nodes, votes, means) in [
            (1, "y", "ours"),
            (1, "g", "gone"),
            (1, "o", "other"),
            (1, "e", "unknown"),
            (3, "y", "open"),
            (3, "yy", "ours"),
            (3, "gg", "gone"),
            (3, "go", "other"),
            (3, "ye", "open"),
            (3, "yeg", "unknown"),
            (3, "ee", "unknown"),
            (4, "yy", "open"),
            (4, "gg", "gone"),
            (4, "yyg", "open"),
            (4, "yyge", "unknown"),
            (4, "yyy", "ours"),
            (5, "yyegg", "unknown"),
            (5, "eyygg", "unknown"),
            (5, "ggg", "gone"),
            (1, "u", "given up"),
            (3, "uu", "given up"),
            (3, "uy", "open"),
            (3, "yu", "open"),
            (3, "uyy", "ours"),
            (3, "yug", "given up"),
            (3, "uye", "given up"),
            (3, "ug", "open"),
            (3, "ugg", "gone"),
            (3, "uge", "unknown"),
            (5, "uug", "open"),
            (5, "uuyee", "given up"),
        ] {
            assert_eq!(result(nodes, votes), means, "{nodes} nodes: {votes}");
        }
    }
}
