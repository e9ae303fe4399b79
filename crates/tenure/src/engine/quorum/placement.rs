//! Which nodes have the key of a lease.

use tenure_core::{NodeId, Timestamp};

use crate::{engine::lease::KeyState, node::PendingCleanup};

/// What is known about a lease on one node.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeHold {
    /// What the acquisition may have left at the node, for the release to clean up.
    pub(super) cleanup: PendingCleanup,
    /// When the node first reported that it has the key. `None` if it never has, or has lost the
    /// key since.
    since: Option<Timestamp>,
    /// Whether a request to set the key is unanswered, so that it may still arrive.
    pub(super) is_unsure: bool,
    /// Whether the client is still waiting for the answer to a request to set the key.
    pub(super) is_awaited: bool,
    /// Whether the node may have restarted: it has not answered since its connection was replaced.
    is_doubted: bool,
    /// Whether resuming the lease left it unknown if the node has the key.
    is_unanswered: bool,
    /// Whether the lease was resumed, so that requests of its earlier client may still arrive.
    is_resumed: bool,
}

impl NodeHold {
    /// Creates the state of a node that reported at `now` that it has the key.
    pub(super) fn granted(cleanup: PendingCleanup, now: Timestamp) -> Self {
        Self { cleanup, since: Some(now), ..Self::default() }
    }

    /// Marks the state as that of a resumed lease.
    pub(super) fn resumed(self) -> Self {
        Self { is_resumed: true, ..self }
    }

    /// Returns what the release must clean up at this node, including whether late requests call
    /// for a tombstone.
    pub(super) fn cleanup_at_release(&self) -> PendingCleanup {
        let mut cleanup = self.cleanup.clone();
        cleanup.ambiguous |= self.is_resumed;
        cleanup
    }

    /// Whether the node has nothing of the lease, and nothing can still arrive there.
    pub(super) fn is_vacant(&self) -> bool {
        self.since.is_none() && !self.may_have_late_requests()
    }

    /// Whether a request may still arrive that was sent when the lease was acquired or resumed.
    pub(super) fn may_have_late_requests(&self) -> bool {
        self.is_unanswered || self.may_still_be_set()
    }

    /// Whether a request for the key may still arrive.
    fn may_still_be_set(&self) -> bool {
        self.is_unsure || self.cleanup.ambiguous
    }

    /// Creates the state of a node that was asked to set the key, and has not answered yet.
    pub(super) fn asked() -> Self {
        Self { is_unsure: true, is_awaited: true, ..Self::default() }
    }

    /// Creates the state of a node for which resuming the lease left it unknown whether it has the
    /// key.
    pub(super) fn unanswered() -> Self {
        Self { is_unanswered: true, is_resumed: true, ..Self::default() }
    }
}

/// Which nodes have the key of a lease, and which have had it without a gap.
///
/// At every moment a majority of the nodes must have had the key; otherwise another client may have
/// held the lock in between. So a node that got its key later counts toward the majority only once
/// a majority has confirmed a renewal sent after that. The model in `testing/models/src/repair.rs`
/// shows that simpler rules are unsafe.
///
/// One exception is a node whose grant arrives after the attempt was decided, but within the
/// attempt's time limit. It counts at once, which assumes that the other nodes kept their keys
/// during that short time.
#[derive(Debug)]
pub(super) struct Placement {
    pub(super) holds: Box<[NodeHold]>,
    /// The latest time at which a majority is known to have had the key.
    proved_at: Timestamp,
}

impl Placement {
    /// The placement of a lease that a majority granted before `now`.
    pub(super) fn new(holds: Vec<NodeHold>, now: Timestamp) -> Self {
        Self { holds: holds.into(), proved_at: now }
    }

    /// Records a node's answer to a renewal, received at `now`, and returns the state to count as
    /// its vote.
    ///
    /// A key that the node got after `proved_at` counts as gone. So does a key of an expired lease,
    /// if a delayed request may have created it again after it expired on the node.
    pub(super) fn renewed(
        &mut self,
        now: Timestamp,
        node: NodeId,
        state: KeyState,
        has_run_out: bool,
    ) -> KeyState {
        let Some(hold) = self.holds.get_mut(node.0) else { return state };
        hold.is_doubted &= matches!(state, KeyState::Indeterminate(_));
        match state {
            KeyState::Ours => {
                let since = *hold.since.get_or_insert(now);
                let may_be_new = has_run_out && hold.may_still_be_set();
                if since <= self.proved_at && !may_be_new { KeyState::Ours } else { KeyState::Gone }
            }
            KeyState::Indeterminate(_) => state,
            KeyState::Gone | KeyState::Other(_) | KeyState::AlreadyReleased => {
                hold.since = None;
                state
            }
        }
    }

    /// Records that a majority had the key when the renewal sent at `sent` reached it.
    pub(super) fn prove(&mut self, sent: Timestamp) {
        self.proved_at = self.proved_at.max(sent);
    }

    /// Whether this node is not known to have the key, and no request to set it there is being
    /// awaited.
    pub(super) fn lacks_key(&self, node: NodeId) -> bool {
        self.holds.get(node.0).is_some_and(|hold| hold.since.is_none() && !hold.is_awaited)
    }

    /// Whether the node has reported having the key, but needs another check: it does not count
    /// toward the majority yet, or may have restarted since.
    pub(super) fn is_unproved(&self, node: NodeId) -> bool {
        let Some(hold) = self.holds.get(node.0) else { return false };
        hold.since.is_some_and(|since| hold.is_doubted || since > self.proved_at)
    }

    /// Records that the node has a new connection, so that it may have restarted and lost the key.
    pub(super) fn doubt(&mut self, node: NodeId) {
        if let Some(hold) = self.holds.get_mut(node.0) {
            hold.is_doubted = hold.since.is_some();
        }
    }

    /// Records that a request to set the key again is being sent to the node.
    pub(super) fn request(&mut self, node: NodeId) {
        if let Some(hold) = self.holds.get_mut(node.0) {
            hold.is_unsure = true;
            hold.is_awaited = true;
        }
    }

    /// Records the node's answer to a request to set the key: whether it has the key now.
    pub(super) fn reported(&mut self, now: Timestamp, node: NodeId, has_key: bool) {
        if let Some(hold) = self.holds.get_mut(node.0) {
            hold.is_unsure = false;
            hold.is_awaited = false;
            if has_key {
                hold.since.get_or_insert(now);
            }
        }
    }

    /// Records a grant that arrived after the attempt was decided, but within its time limit.
    pub(super) fn voted(&mut self, node: NodeId) {
        self.reported(self.proved_at, node, true);
    }

    /// Records that the node did not answer, so that the request may be executed at any time.
    pub(super) fn indeterminate(&mut self, node: NodeId) {
        if let Some(hold) = self.holds.get_mut(node.0) {
            hold.cleanup.ambiguous = true;
            hold.is_awaited = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Timestamp {
        Timestamp::from_nanos(ms * 1_000_000)
    }

    fn is_ours(placement: &mut Placement, now: u64, node: usize, has_run_out: bool) -> bool {
        let state = placement.renewed(at(now), NodeId(node), KeyState::Ours, has_run_out);
        matches!(state, KeyState::Ours)
    }

    fn renew(placement: &mut Placement, now: u64, node: usize) -> bool {
        is_ours(placement, now, node, false)
    }

    /// The node may still set the key, over a connection that has broken since.
    #[test]
    fn a_node_that_was_asked_for_the_key_is_not_vacant_until_it_answers() {
        let mut placement = Placement::new(vec![NodeHold::default()], at(1));
        assert!(placement.holds[0].is_vacant());
        placement.request(NodeId(0));
        assert!(!placement.holds[0].is_vacant());
        placement.reported(at(2), NodeId(0), false);
        assert!(placement.holds[0].is_vacant());
    }

    /// A release skips only a node that has nothing of the lease and never will.
    #[test]
    fn a_release_covers_everything_that_may_be_on_the_node() {
        let mut indeterminate = Placement::new(vec![NodeHold::default()], at(1));
        indeterminate.indeterminate(NodeId(0));
        let indeterminate = indeterminate.holds[0].clone();
        let granted = NodeHold::granted(PendingCleanup::default(), at(1));
        for (hold, is_vacant, is_ambiguous) in [
            (NodeHold::default(), true, false),
            (granted.clone(), false, false),
            (NodeHold::asked(), false, false),
            (indeterminate, false, true),
            (granted.resumed(), false, true),
            (NodeHold::unanswered(), false, true),
        ] {
            let found = (hold.is_vacant(), hold.cleanup_at_release().ambiguous);
            assert_eq!(found, (is_vacant, is_ambiguous), "{hold:?}");
        }
    }

    /// The second was asked once more than it has answered, the third has its key since after the
    /// last proof.
    #[test]
    fn after_expiry_only_a_key_that_cannot_be_new_counts() {
        let granted = || NodeHold::granted(PendingCleanup::default(), at(1));
        let mut placement = Placement::new(vec![granted(), granted(), NodeHold::default()], at(1));
        placement.request(NodeId(1));
        placement.indeterminate(NodeId(1));
        placement.reported(at(5), NodeId(1), true);
        placement.reported(at(9), NodeId(2), true);
        assert!(renew(&mut placement, 10, 1), "while it is held, others prove that it was");
        assert!(is_ours(&mut placement, 20, 0, true));
        assert!(!is_ours(&mut placement, 20, 1, true), "the request may have come after the end");
        assert!(!is_ours(&mut placement, 20, 2, true), "nobody knows who had the key before");
        // The end of one moment proves nothing about the next.
        placement.prove(at(20));
        assert!(is_ours(&mut placement, 21, 2, true));
        assert!(!is_ours(&mut placement, 21, 1, true));
    }
}
