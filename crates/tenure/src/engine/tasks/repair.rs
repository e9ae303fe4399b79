//! Nodes that join a lease later: after a late grant, or because they had lost the key.

use std::rc::Rc;

use tenure_core::{FencingToken, NodeId, Op, Reply};

use super::renew::Renewals;
use crate::{
    clock,
    engine::{
        lease::{LeaseEntry, LeaseId},
        limits::op_limit,
    },
    error::NodeError,
    runtime::task,
};

impl Renewals {
    /// Asks a node that lost the lease's key to set it again, with the same token, unless the
    /// lock's settings forbid it. This helps to survive the next loss, and proves nothing about the
    /// time before.
    pub(super) fn repair(self: &Rc<Self>, id: LeaseId, node: NodeId) {
        let Some((cell, ttl, longest)) = self.leases.repairable(id) else { return };
        let Some(policy) = self.leases.with(id, |entry| entry.policy) else { return };
        self.leases.with(id, |entry| entry.placement.request(node));
        let key = cell.key().clone();
        let token = cell.token().clone();
        let proposal = Some(cell.number());
        let op = Op::Acquire { key, token, policy, ttl, proposal, place: None };
        let limit = op_limit(&self.nodes, node, cell.key(), ttl);
        let answer = self.nodes.call_checked(node, op, longest, limit);
        let renewals = Rc::clone(self);
        task::spawn(async move {
            // The next renewals decide when the node counts.
            let answer = answer.await.map(|answer| answer.reply);
            renewals.handle_late_answer(id, node, &answer, false);
        });
    }

    /// Handles an answer to a request for the key of a lease that a majority had already granted.
    /// `is_in_time` says whether it arrived within the time limit of the vote. If the lease has
    /// been released since, a release follows the request.
    pub(in crate::engine) fn handle_late_answer(
        &self,
        id: LeaseId,
        node: NodeId,
        answer: &Result<Reply, NodeError>,
        is_in_time: bool,
    ) {
        let now = clock::now();
        // The data for the next proposal is not needed.
        let answer = answer.as_ref().map(|reply| match reply {
            Reply::Voted { reply, .. } => reply,
            reply => reply,
        });
        self.leases.with(id, |LeaseEntry { placement, .. }| match answer {
            Ok(Reply::Granted(_)) if is_in_time => placement.voted(node),
            Ok(Reply::Granted(_)) => placement.reported(now, node, true),
            Ok(Reply::Held(_) | Reply::Faulty(_)) => placement.reported(now, node, false),
            Err(error) if !error.may_be_applied() => placement.reported(now, node, false),
            Ok(_) | Err(_) => placement.indeterminate(node),
        });
        if let Ok(Reply::Granted(number)) = answer {
            self.confirm_late(id, node, *number);
        }
    }

    /// Raises the number of a node that granted a smaller one than the lease's. If the lease is
    /// resumed by its token, the node then reports the right number.
    pub(in crate::engine) fn confirm_late(&self, id: LeaseId, node: NodeId, its: FencingToken) {
        let Some(cell) = self.leases.held(id) else { return };
        let Some(ttl) = self.leases.ttl(id) else { return };
        let Some(policy) = self.leases.with(id, |entry| entry.policy) else { return };
        if its < cell.number() {
            let key = cell.key().clone();
            let token = cell.token().clone();
            let number = cell.number();
            let op = Op::Confirm { key, token, policy, ttl, number };
            let answer = self.nodes.call(node, op, op_limit(&self.nodes, node, cell.key(), ttl));
            // Nothing depends on the answer: the release raises the number too.
            task::spawn(async move { drop(answer.await) });
        }
    }
}
