//! What a majority of all nodes says about a lease's key.

use tenure_core::{Holder, Quorum};

use crate::{
    engine::lease::{KeyState, Verdict},
    error::{NodeError, NodeErrors},
};

/// Merges the states of a lease's key on all nodes into one verdict. A majority is counted of all
/// nodes, including unreachable ones, since otherwise two disjoint majorities could exist.
///
/// Once so many nodes lack the key that a majority is impossible, the verdict is `Gone` or `Other`,
/// whichever more of them report. It is `AlreadyReleased` if too few nodes have released the key
/// through this release, but they make a majority together with those that had released it earlier.
#[derive(Debug)]
pub(super) struct MajorityCount {
    quorum: Quorum,
    ours: usize,
    gone: usize,
    others: Vec<Holder>,
    already_released: usize,
    failed: Vec<NodeError>,
    /// Whether [`MajorityCount::add`] has already returned the verdict.
    is_settled: bool,
}

impl MajorityCount {
    pub(super) const fn new(quorum: Quorum) -> Self {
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

    /// Adds the state of one more node. Returns the verdict once, as soon as no further
    /// answer can change it.
    pub(super) fn add(&mut self, state: KeyState) -> Option<Verdict> {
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
        let result = self.verdict();
        self.is_settled = result.is_some();
        result
    }

    /// Whether a majority of all nodes has the key.
    pub(super) const fn is_ours(&self) -> bool {
        self.ours >= self.quorum.needed()
    }

    /// The verdict, as soon as no further answer can change it.
    pub(super) fn verdict(&self) -> Option<Verdict> {
        let needed = self.quorum.needed();
        let nodes = self.quorum.nodes();
        let against = self.gone + self.others.len();
        let had_it = self.ours + self.already_released;
        let open = nodes.saturating_sub(had_it + against + self.failed.len());
        if self.is_ours() {
            return Some(Verdict::Ours);
        }
        if had_it >= needed && self.ours + open < needed {
            return Some(Verdict::AlreadyReleased);
        }
        if against > nodes - needed {
            if let Some(holder) = self.others.first()
                && self.others.len() >= self.gone
            {
                return Some(Verdict::Other(holder.clone()));
            }
            return Some(Verdict::Gone);
        }
        let is_certain = had_it + open < needed && against + open <= nodes - needed;
        if !is_certain && open > 0 {
            return None;
        }
        // The verdict is unknown, so return the nodes' errors. If all have answered, there is at
        // least one error, or one of the cases above would apply.
        NodeErrors::of(self.failed.iter().cloned()).map(Verdict::Indeterminate)
    }
}

/// The holder that most nodes have, and how many have it.
pub(super) fn most_frequent(holders: Vec<Holder>) -> (Option<Holder>, usize) {
    let count = |holder: &Holder| holders.iter().filter(|other| *other == holder).count();
    let most = holders.iter().max_by_key(|holder| count(holder));
    (most.cloned(), most.map_or(0, count))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::NodeErrorKind;

    fn result(nodes: usize, votes: &str) -> &'static str {
        let mut majority = MajorityCount::new(Quorum::new(nodes).unwrap());
        for one in votes.chars() {
            majority.add(match one {
                'y' => KeyState::Ours,
                'g' => KeyState::Gone,
                'u' => KeyState::AlreadyReleased,
                _ => KeyState::Indeterminate(NodeError::new(&"n".into(), NodeErrorKind::TimedOut)),
            });
        }
        match majority.verdict() {
            None => "open",
            Some(Verdict::Ours) => "ours",
            Some(Verdict::Gone) => "gone",
            Some(Verdict::Other(_)) => "other",
            Some(Verdict::AlreadyReleased) => "given up",
            Some(Verdict::Indeterminate(_)) => "unknown",
        }
    }

    /// `testing/quorum` has the cases without an earlier release.
    #[test]
    fn a_key_that_was_released_before_is_no_loss() {
        for (nodes, votes, means) in [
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
