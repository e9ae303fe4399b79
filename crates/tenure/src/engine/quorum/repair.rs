//! Adds nodes to a lease after the acquisition: those that granted late, and those that have lost
//! the key.
//!
//! A lease on a bare majority is lost if one of those nodes crashes, so missing keys are restored
//! without waiting for a renewal. While a reachable node does not count toward the majority, the
//! client sends *checks*: renewals that extend nothing. Once a majority confirms a check, the key
//! is set where it is missing. Another check follows at once, after which those nodes count. After
//! a failure, checks follow with growing pauses.

use std::{rc::Rc, time::Duration};

use tenure_core::{FencingToken, LockKey, NodeId, Op, Timestamp, Ttl};

use super::{
    QuorumLease, QuorumProtocol,
    check_times::{CheckTimes, FIRST_PAUSE},
};
use crate::{
    clock,
    engine::{
        lease::{LeaseId, LeaseRenewal, Purpose},
        limits::op_limit,
        ops::{self, AcquireAnswer, Ballot},
    },
    error::NodeError,
    runtime::task,
};

impl QuorumLease {
    fn needs_check(&self, node: NodeId) -> bool {
        self.placement.is_unproved(node) || self.needs_repair(node)
    }

    fn needs_repair(&self, node: NodeId) -> bool {
        self.repairs && self.placement.lacks_key(node)
    }
}

impl QuorumProtocol {
    /// Schedules a check of the lease if `node` needs its key set again, or does not count toward
    /// the majority yet. `when` chooses the time, but an earlier scheduled check is kept.
    pub(super) fn plan_check(
        &self,
        id: LeaseId,
        node: NodeId,
        when: fn(&mut CheckTimes) -> Timestamp,
    ) {
        self.leases.with(id, |entry| {
            if entry.details.needs_check(node) {
                let times = &mut entry.details.checks;
                self.checks.remove(times.next, id);
                times.next = when(times).min(times.next);
                self.checks.insert(times.next, id);
            }
        });
    }

    /// Takes the checks that are due and still needed. Unreachable nodes are ignored, since they
    /// get a check when they reconnect.
    pub(super) fn take_due_checks(&self) -> Vec<LeaseRenewal> {
        let is_reachable = |node: &NodeId| self.voters.link(*node).last_error().is_none();
        let reachable: Vec<_> = self.voters.ids().filter(is_reachable).collect();
        let check = |(_, id)| {
            let is_needed = self.leases.with(id, |entry| {
                entry.details.checks.next = Timestamp::MAX;
                !entry.has_run_out()
                    && reachable.iter().any(|node| entry.details.needs_check(*node))
            });
            if !is_needed? {
                return None;
            }
            Some((id, self.leases.renewal(id, Purpose::Check)?))
        };
        let due = self.checks.take_until(clock::now() + MAX_AHEAD, usize::MAX, |_, _| true);
        due.into_iter().filter_map(check).collect()
    }

    /// Renews and checks the affected leases after a node has reconnected, since it may have missed
    /// renewals or lost its keys. The check stands in for the renewal if the holder renews by hand,
    /// or if a renewal is still in flight.
    pub(super) fn handle_new_connection(
        &self,
        node: NodeId,
        is_affected: &dyn Fn(&LockKey) -> bool,
    ) {
        for id in self.leases.with_keys(is_affected) {
            self.leases.renew_at_once(id);
            self.leases.with(id, |entry| entry.details.placement.doubt(node));
            self.plan_check(id, node, CheckTimes::soon);
        }
    }

    /// Asks a node that lacks the lease's key to set it again, with the same token, unless the
    /// lock's settings forbid it. The lease can then survive the failure of another node. The new
    /// key is no evidence that the lease was held before.
    pub(super) fn repair(self: &Rc<Self>, id: LeaseId, node: NodeId) {
        let request = self.leases.with(id, |entry| {
            if !entry.details.needs_repair(node) || entry.lease.lost().is_some() {
                return None;
            }
            entry.details.placement.request(node);
            // Use the lease's remaining time if it exceeds the TTL, as after an extension, so that
            // this key lasts as long as the others.
            let left = Ttl::new(entry.lease.deadline().since(clock::now()));
            let op = Op::Acquire {
                key: entry.cell.key().clone(),
                token: entry.cell.token().clone(),
                policy: entry.policy,
                ttl: left.unwrap_or(Ttl::MIN_TTL).max(entry.lease.ttl()),
                proposal: Some(entry.cell.fencing_token()),
                waiter_info: None,
            };
            Some((ops::Restore(op), entry.lease.ttl(), entry.details.max_ttl))
        });
        let Some((vote, ttl, max_ttl)) = request.flatten() else { return };
        let limit = op_limit(self.voters.link(node).round_trip(), ttl);
        let checked = self.voters.ask_checked(node, vote, max_ttl, limit);
        let protocol = Rc::clone(self);
        task::spawn(async move {
            let ballot = checked.await.map(|checked| checked.answer);
            protocol.handle_late_ballot(id, node, ballot, false);
        });
    }

    /// Handles a node's answer to a request to set the key, after a majority has already granted
    /// the lease. `is_in_time` says whether it arrived within the attempt's time limit. If the
    /// lease has been released since, that release also removes this key.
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
        self.plan_check(id, node, CheckTimes::after_pause);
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
        self.plan_check(id, node, CheckTimes::at_once);
    }

    /// Raises the last fencing token of a node that granted a smaller one than the lease's. If the
    /// lease is resumed by its lock token, the node then reports the right fencing token.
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
        // Nothing depends on the answer, since the release also raises the node's last fencing
        // token.
        task::spawn(async move { drop(answer.await) });
    }
}

/// The longest time by which a check is sent early to join a batch. It is less than the shortest
/// pause between checks.
const MAX_AHEAD: Duration = Duration::from_millis(10);

// The jitter may halve a pause.
const _: () = assert!(MAX_AHEAD.as_millis() < FIRST_PAUSE.as_millis() / 2);
