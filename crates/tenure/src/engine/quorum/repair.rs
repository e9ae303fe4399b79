//! Nodes that join a lease later: after a late grant, or because they had lost the key.

use std::rc::Rc;

use tenure_core::{FencingToken, NodeId, Op};

use super::QuorumProtocol;
use crate::{
    clock,
    engine::{
        lease::LeaseId,
        limits::op_limit,
        ops::{self, AcquireAnswer, Ballot},
    },
    error::NodeError,
    runtime::task,
};

impl QuorumProtocol {
    /// Asks a node that lost the lease's key to set it again, with the same token, unless the
    /// lock's settings forbid it. This helps to survive the next loss, and proves nothing about the
    /// time before.
    pub(super) fn repair(self: &Rc<Self>, id: LeaseId, node: NodeId) {
        let request = self.leases.with(id, |entry| {
            if !entry.details.repairs || entry.lease.lost().is_some() {
                return None;
            }
            entry.details.placement.request(node);
            let op = Op::Acquire {
                key: entry.cell.key().clone(),
                token: entry.cell.token().clone(),
                policy: entry.policy,
                ttl: entry.lease.ttl(),
                proposal: Some(entry.cell.fencing_token()),
                place: None,
            };
            Some((ops::Vote(op), entry.lease.ttl(), entry.details.max_ttl))
        });
        let Some((vote, ttl, max_ttl)) = request.flatten() else { return };
        let limit = op_limit(self.voters.link(node).round_trip(), ttl);
        let checked = self.voters.ask_checked(node, vote, max_ttl, limit);
        let protocol = Rc::clone(self);
        task::spawn(async move {
            // The next renewals decide when the node counts.
            let ballot = checked.await.map(|checked| checked.answer);
            protocol.handle_late_ballot(id, node, ballot, false);
        });
    }

    /// Handles an answer to a request for the key of a lease that a majority had already granted.
    /// `is_in_time` says whether it arrived within the time limit of the vote. If the lease has
    /// been released since, a release follows the request.
    pub(super) fn handle_late_ballot(
        &self,
        id: LeaseId,
        node: NodeId,
        ballot: Result<Ballot, NodeError>,
        is_in_time: bool,
    ) {
        let is_refused = match ballot.map(|ballot| ballot.answer) {
            Ok(Ok(AcquireAnswer::Granted { fencing_token, .. })) => {
                return self.handle_late_grant(id, node, fencing_token, is_in_time);
            }
            Ok(Ok(AcquireAnswer::Held(_)) | Err(_)) => true,
            Ok(Ok(_)) => false,
            Err(error) => !error.may_be_applied(),
        };
        self.leases.with(id, |entry| {
            if is_refused {
                entry.details.placement.reported(clock::now(), node, false);
            } else {
                entry.details.placement.indeterminate(node);
            }
        });
    }

    pub(super) fn handle_late_grant(
        &self,
        id: LeaseId,
        node: NodeId,
        granted: FencingToken,
        is_in_time: bool,
    ) {
        self.leases.with(id, |entry| {
            if is_in_time {
                entry.details.placement.voted(node);
            } else {
                entry.details.placement.reported(clock::now(), node, true);
            }
        });
        self.raise_counter(id, node, granted);
    }

    /// Raises the counter of a node that granted a smaller fencing token than the lease's. If the
    /// lease is resumed by its token, the node then reports the right one.
    pub(super) fn raise_counter(&self, id: LeaseId, node: NodeId, granted: FencingToken) {
        let confirm = self.leases.with(id, |entry| {
            let fencing_token = entry.cell.fencing_token();
            (entry.lease.lost().is_none() && granted < fencing_token).then(|| ops::Confirm {
                key: entry.cell.key().clone(),
                token: entry.cell.token().clone(),
                policy: entry.policy,
                ttl: entry.lease.ttl(),
                fencing_token,
            })
        });
        let Some(confirm) = confirm.flatten() else { return };
        let limit = op_limit(self.voters.link(node).round_trip(), confirm.ttl);
        let answer = self.voters.ask(node, confirm, limit);
        // Nothing depends on the answer: the release raises the counter too.
        task::spawn(async move { drop(answer.await) });
    }
}
