//! Renews leases at a quorum, in the background and on request of their holders.
//!
//! The table of leases says which are due, and each node gets them in batches. `Placement` decides
//! whether each answer counts, and `MajorityCount` adds them up. If a majority confirms, the
//! guard's deadline is extended, and the key is set again on nodes that have lost it (`repair.rs`).

use std::{
    cell::{Cell, RefCell},
    collections::HashMap,
    rc::Rc,
};

use tenure_core::{LockKey, NodeId, Timestamp, Ttl};
use tokio::sync::oneshot;

use super::{QuorumProtocol, check_times::CheckTimes, majority::MajorityCount, voters::Checked};
use crate::{
    clock,
    engine::{
        count::Counted,
        lease::{KeyState, LeaseId, LeaseRenewal, Leased, MAX_IN_A_BATCH, Purpose, Verdict},
        limits::{MAX_LIMIT, op_limit},
        ops,
        protocol::Renewing,
    },
    error::{ConfigError, ExtendError, NodeError, RevalidateError},
    node::batch::{self, Batch},
    runtime::task,
};

/// The renewal of several leases on all nodes, with the votes for each lease.
struct RenewalRound {
    sent: Timestamp,
    purpose: Purpose,
    /// The longest TTL that any client uses for these locks. Only leases with the same value are
    /// renewed together, since a node's eligibility depends on it.
    max_ttl: Ttl,
    /// Sends the first verdict to the holder that asked for this renewal. `None` afterwards.
    holder: Cell<Option<oneshot::Sender<Verdict>>>,
    votes: RefCell<HashMap<LeaseId, Votes>>,
    _open: Counted,
}

struct Votes {
    majority: MajorityCount,
    /// Nodes that have no key, and may get a new one.
    missing: Vec<NodeId>,
}

/// The state of a lease's key on one node.
struct NodeAnswer {
    state: KeyState,
    /// Why the node's answer does not count as a vote, even if it has the lease's key.
    ineligible: Option<NodeError>,
}

impl QuorumProtocol {
    /// Renews leases and reports losses, for as long as the engine runs.
    pub(super) async fn renew_leases(self: Rc<Self>) {
        loop {
            let due = self.leases.next_due(&self.context.timers).await;
            let max_ttls = self.begin_rounds(due, Purpose::Renewal).await;
            if !max_ttls.is_empty() {
                self.watch_clocks(&max_ttls.into());
            }
        }
    }

    /// Sends the due checks, for as long as the engine runs. A check is a renewal that extends
    /// nothing, and finds out which nodes need the key set again.
    pub(super) async fn check_leases(self: Rc<Self>) {
        loop {
            while !self.checks.sleep_until(&self.context.timers, self.checks.first()).await {}
            self.begin_rounds(self.take_due_checks(), Purpose::Check).await;
        }
    }

    /// Sends renewals in batches. Returns the distinct `max_ttl` values of their locks.
    async fn begin_rounds(
        self: &Rc<Self>,
        mut due: Vec<LeaseRenewal>,
        purpose: Purpose,
    ) -> Vec<Ttl> {
        let max_ttl = |(id, _): &LeaseRenewal| self.max_ttl(*id);
        due.sort_by_cached_key(max_ttl);
        let mut max_ttls = Vec::new();
        for alike in due.chunk_by(|one, other| max_ttl(one) == max_ttl(other)) {
            // Skip these leases if all were released during a pause between batches, which leaves
            // them no `max_ttl`.
            let Some(max_ttl) = alike.iter().find_map(max_ttl) else { continue };
            max_ttls.push(max_ttl);
            for batch in alike.chunks(MAX_IN_A_BATCH) {
                drop(self.begin_round(batch, purpose, max_ttl));
                self.pace.pause(&self.context.timers).await;
            }
        }
        max_ttls
    }

    fn max_ttl(&self, id: LeaseId) -> Option<Ttl> {
        self.leases.with(id, |entry| entry.details.max_ttl)
    }

    /// Reads each node's clock alongside a renewal, and logs a clock step that would affect locks
    /// with these `max_ttls`. Otherwise the step would be logged only at the next acquisition.
    fn watch_clocks(self: &Rc<Self>, max_ttls: &Rc<[Ttl]>) {
        for node in self.voters.ids() {
            let answer = self.voters.ask(node, ops::Probe::CLOCK, 2 * MAX_LIMIT);
            let this = Rc::clone(self);
            let max_ttls = Rc::clone(max_ttls);
            task::spawn(async move {
                // Ends before the request's own time limit, since the renewal itself detects a hung
                // node.
                let end = clock::now() + MAX_LIMIT;
                if this.context.timers.timeout_at(end, answer).await.is_none() {
                    return;
                }
                // `Voters` has recorded the node's clock from the answer. `judge` logs any clock
                // step.
                for max_ttl in max_ttls.iter() {
                    _ = this.voters.judge(node, *max_ttl);
                }
            });
        }
    }

    /// Sends a batch of renewals to all nodes concurrently. The returned channel gets the first
    /// verdict, which is useful if the batch has only one lease.
    fn begin_round(
        self: &Rc<Self>,
        batch: &[LeaseRenewal],
        purpose: Purpose,
        max_ttl: Ttl,
    ) -> oneshot::Receiver<Verdict> {
        let quorum = self.voters.quorum();
        let no_votes = || Votes { majority: MajorityCount::new(quorum), missing: Vec::new() };
        let (holder, verdict) = oneshot::channel();
        let round = Rc::new(RenewalRound {
            sent: clock::now(),
            purpose,
            max_ttl,
            holder: Cell::new(Some(holder)),
            votes: RefCell::new(batch.iter().map(|(id, _)| (*id, no_votes())).collect()),
            _open: self.pace.begin_batch(),
        });
        for node in self.voters.ids() {
            let on_node = RoundOnNode { protocol: Rc::clone(self), round: Rc::clone(&round), node };
            task::spawn(batch::ask(Rc::clone(self.voters.get(node)), on_node, batch.to_vec()));
        }
        verdict
    }

    /// Counts one node's answer about one lease, and applies the verdict once it is certain. An
    /// ineligible node does not count toward the majority, even if it has this lease's key.
    fn count(self: &Rc<Self>, round: &RenewalRound, id: LeaseId, node: NodeId, answer: NodeAnswer) {
        let NodeAnswer { state, ineligible } = answer;
        let mut all_votes = round.votes.borrow_mut();
        let Some(votes) = all_votes.get_mut(&id) else { return };
        match &state {
            // Log only background renewals, since a holder gets the error of its own request.
            KeyState::Indeterminate(error) if round.purpose == Purpose::Renewal => {
                self.leases.log_failed_renewal(id, error);
            }
            // Remember the node, to set the key there again. Do so even if it has another client's
            // key, which on a minority usually belongs to a failed attempt and is about to be
            // undone.
            KeyState::Gone | KeyState::Other(_) => votes.missing.push(node),
            _ => {}
        }
        let has_key = matches!(state, KeyState::Ours);
        let judged = self.leases.with(id, |entry| {
            let has_run_out = entry.has_run_out();
            entry.details.placement.renewed(clock::now(), node, state, has_run_out)
        });
        let Some(judged) = judged else { return };
        let vote = match ineligible {
            Some(why) if has_key => KeyState::Indeterminate(why),
            _ => judged,
        };
        if let Some(verdict) = votes.majority.add(vote) {
            if matches!(verdict, Verdict::Ours) {
                self.leases.with(id, |entry| entry.details.placement.prove(round.sent));
            }
            self.leases.apply(id, round.sent, round.purpose, &verdict);
            if let Some(holder) = round.holder.take() {
                // Sending fails if the caller has stopped waiting; the servers' changes remain.
                _ = holder.send(verdict);
            }
        }
        if votes.majority.is_ours() {
            let missing = std::mem::take(&mut votes.missing);
            drop(all_votes);
            for node in missing {
                self.repair(id, node);
            }
        }
        self.plan_check(id, node, CheckTimes::after_pause);
    }

    /// Raises the TTL of one lease now. `None` if it was released in the meantime.
    async fn renew_now(self: &Rc<Self>, id: LeaseId, purpose: Purpose) -> Option<Verdict> {
        let renewal = self.leases.renewal(id, purpose)?;
        self.begin_round(&[(id, renewal)], purpose, self.max_ttl(id)?).await.ok()
    }
}

impl Renewing for QuorumProtocol {
    async fn extend(self: Rc<Self>, lease: Leased, ttl: Ttl) -> Result<(), ExtendError> {
        let (id, cell) = &lease;
        let is_held = self.leases.held(*id).is_some();
        if is_held && self.max_ttl(*id).is_some_and(|longest| ttl > longest) {
            let bound = "with several servers, it must be at most the lock's max_ttl";
            let error = ConfigError::setting("ttl", format!("{:?}", ttl.get()), bound);
            return Err(ExtendError::Config { key: cell.key().clone(), error });
        }
        self.leases.extend(&lease, self.renew_now(*id, Purpose::Extension(ttl))).await
    }

    async fn revalidate(self: Rc<Self>, lease: Leased) -> Result<(), RevalidateError> {
        self.leases.revalidate(&lease, self.renew_now(lease.0, Purpose::Proof)).await
    }

    fn all_leases(&self) -> Vec<Leased> {
        self.leases.all()
    }
}

/// One node's part of a `RenewalRound`.
struct RoundOnNode {
    protocol: Rc<QuorumProtocol>,
    round: Rc<RenewalRound>,
    node: NodeId,
}

impl Batch for RoundOnNode {
    type Item = LeaseRenewal;
    type Answer = NodeAnswer;

    fn lock((_, renewal): &LeaseRenewal) -> &LockKey {
        &renewal.key
    }

    fn denies(answer: &NodeAnswer) -> bool {
        answer.state.is_denial()
    }

    fn ask(
        &self,
        batch: &[LeaseRenewal],
    ) -> impl Future<Output = Result<Vec<NodeAnswer>, NodeError>> + use<> {
        let voters = &self.protocol.voters;
        let renewals: Vec<_> = batch.iter().map(|(_, renewal)| renewal.clone()).collect();
        let shortest = renewals.iter().map(|renewal| renewal.ttl).min();
        // The time limit normally follows from the TTL. A check always asks for the smallest TTL,
        // so give it `MAX_LIMIT` instead.
        let shortest = shortest.filter(|_| self.round.purpose != Purpose::Check);
        let round_trip = voters.link(self.node).round_trip();
        let limit = shortest.map_or(MAX_LIMIT, |ttl| op_limit(round_trip, ttl));
        let checked =
            voters.ask_checked(self.node, ops::Renew(renewals), self.round.max_ttl, limit);
        let node = Rc::clone(voters.get(self.node));
        async move {
            let Checked { answer: answers, ineligible, .. } = checked.await?;
            let read = |answer| NodeAnswer {
                state: KeyState::of_renewal(answer, &*node),
                ineligible: ineligible.clone(),
            };
            Ok(answers.into_iter().map(read).collect())
        }
    }

    fn answered(&self, (id, _): LeaseRenewal, answer: Result<NodeAnswer, NodeError>) {
        let failed = |error| NodeAnswer { state: KeyState::Indeterminate(error), ineligible: None };
        self.protocol.count(&self.round, id, self.node, answer.unwrap_or_else(failed));
    }
}
