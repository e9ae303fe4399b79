//! The state of an attempt's requests to one of several nodes.

use tenure_core::{Confirmation, FencingToken, NodeId};

use super::voters::Checked;
use crate::{
    engine::ops::Ballot,
    error::{NodeError, NodeErrorKind},
};

/// The state of the requests to one node.
#[derive(Debug, Default)]
pub(super) struct NodeRequest {
    pub(super) answered: bool,
    /// Why the node's answer is unknown.
    pub(super) last_error: Option<NodeError>,
    /// The node's last error, if it was known to be unreachable when the request was sent.
    pub(super) unreachable: Option<NodeError>,
    /// Why the node's grant does not count as a vote. Once set, it stays until the end of the
    /// attempt.
    pub(super) ineligible: Option<NodeError>,
    /// The fencing token that the node granted while it was ineligible.
    pub(super) granted_while_ineligible: Option<FencingToken>,
}

impl NodeRequest {
    /// Whether the node was sent a request of this attempt, and has not answered in time.
    pub(super) fn has_timed_out(&self) -> bool {
        let error = self.last_error.as_ref();
        error.is_some_and(|error| error.kind() == NodeErrorKind::TimedOut && error.may_be_applied())
    }

    /// Records the error of a failed request, unless that would replace the error of an earlier
    /// request that may still arrive.
    pub(super) fn failed(&mut self, error: NodeError) {
        if !self.last_error.as_ref().is_some_and(NodeError::may_be_applied) {
            self.last_error = Some(error);
        }
    }
}

/// A node's answer to a request for its vote, or for the confirmation of a fencing token.
pub(super) enum NodeResponse {
    Vote(NodeId, Result<Checked<Ballot>, NodeError>),
    Confirmation(NodeId, Result<Checked<Confirmation>, NodeError>),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_that_may_still_arrive_is_remembered() {
        let error = |kind| NodeError::new(&"n".into(), kind);
        let mut asked = NodeRequest::default();
        let kind = |asked: &NodeRequest| asked.last_error.as_ref().map(NodeError::kind);
        asked.failed(error(NodeErrorKind::Busy));
        assert_eq!(kind(&asked), Some(NodeErrorKind::Busy));
        asked.failed(error(NodeErrorKind::TimedOut).maybe_applied());
        assert_eq!(kind(&asked), Some(NodeErrorKind::TimedOut));
        asked.failed(error(NodeErrorKind::Unreachable));
        assert_eq!(kind(&asked), Some(NodeErrorKind::TimedOut), "nothing was sent the second time");
    }
}
