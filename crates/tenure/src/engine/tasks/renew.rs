//! Renews leases, in the background and on request of their holders.
//!
//! The table says which leases are due. Each node gets a batch of them: one script renews up to 128
//! leases, or 8 shares of one lock. `Placement` judges each answer, `MajorityCount` counts them,
//! and a majority moves the deadline in the cell that handles read. A node that has lost the key
//! gets it again (`repair.rs`).
//!
//! A lease that expired by the local clock need not have gone to another client. Only a request of
//! the lease's own attempt can create its key. So if a majority can still raise the TTL, on nodes
//! to which no such request was under way, the key has been there all the time. `revalidate` asks
//! for that proof, and the lease is then held again.

use std::{
    cell::{Cell, RefCell},
    collections::HashMap,
    rc::Rc,
    time::Duration,
};

use tenure_core::{
    LockKey, LossReason, NodeId, Op, RenewRequest, RenewalAnswer, Reply, Timestamp, Ttl,
};
use tokio::sync::oneshot;

use crate::{
    clock::{self, Timers},
    engine::{
        count::{Counted, OpenCount},
        lease::{LeaseId, Leased, Leases, Purpose},
        limits::{MAX_LIMIT, op_limit},
        voters::{KeyState, MajorityCount, Nodes, QuorumResult},
    },
    error::{ConfigError, ExtendError, NodeError, NodeErrorKind, RevalidateError},
    event,
    node::batch::{self, Batch},
    runtime::task,
};

/// A lease, and the request that renews it.
type LeaseRenewal = (LeaseId, RenewRequest);

/// The state of a lease's key on one node, and why "ours" is no vote there, if that is so.
type NodeAnswer = (KeyState, Option<NodeError>);

/// The renewal of several leases on all nodes, with the result for each lease.
struct Round {
    sent: Timestamp,
    purpose: Purpose,
    /// Gets the first result; `None` afterwards.
    asked: Cell<Option<oneshot::Sender<QuorumResult>>>,
    leases: RefCell<HashMap<LeaseId, OneLease>>,
    _open: Counted,
}

struct OneLease {
    majority: MajorityCount,
    /// Nodes that have no key, and may get a new one.
    missing: Vec<NodeId>,
}

/// Keeps leases alive: renews them on all nodes, sets lost keys again, and watches for changes by
/// others.
#[derive(Debug)]
pub(in crate::engine) struct Renewals {
    pub(super) nodes: Rc<Nodes>,
    pub(super) timers: Rc<Timers>,
    pub(super) leases: Rc<Leases>,
    rounds: OpenCount,
}

impl Renewals {
    pub(in crate::engine) fn new(
        nodes: &Rc<Nodes>,
        timers: &Rc<Timers>,
        leases: &Rc<Leases>,
    ) -> Self {
        Self {
            nodes: Rc::clone(nodes),
            timers: Rc::clone(timers),
            leases: Rc::clone(leases),
            rounds: OpenCount::default(),
        }
    }

    /// Renews leases and reports losses, for as long as the engine runs.
    pub(in crate::engine) async fn run(self: Rc<Self>) {
        loop {
            if !self.leases.sleep_until_due(&self.timers).await {
                continue;
            }
            let mut renewals = self.leases.take_due(clock::now());
            // One request concerns leases with the same `max_ttl`, since eligibility depends on it,
            // or the shares of one lock.
            let kind = |(id, renewal): &LeaseRenewal| {
                let shared_lock = renewal.token.share().map(|_| renewal.key.clone());
                (self.leases.max_ttl(*id), shared_lock)
            };
            renewals.sort_by_cached_key(kind);
            for alike in renewals.chunk_by(|one, other| kind(one) == kind(other)) {
                let are_shares = alike.first().is_some_and(|first| kind(first).1.is_some());
                for batch in alike.chunks(if are_shares { MAX_SHARES } else { MAX_IN_A_BATCH }) {
                    drop(self.begin_round(batch.to_vec(), Purpose::Renewal));
                    self.pause_between_batches().await;
                }
            }
            if self.nodes.sole().is_none() && !renewals.is_empty() {
                self.watch_clocks(&renewals.into());
            }
        }
    }

    /// Lets other requests be queued between the batches, and bounds the memory of thousands of
    /// renewals. A hung node must not delay the other batches, so this waits only briefly.
    async fn pause_between_batches(&self) {
        tokio::task::yield_now().await;
        if self.rounds.get() >= MAX_OPEN_ROUNDS {
            self.timers.timeout_at(clock::now() + MAX_PAUSE, self.rounds.one_ended()).await;
        }
    }

    /// Checks alongside a renewal whether the nodes would still vote on the locks. So a clock step
    /// is logged while it matters, and not only when the next client acquires.
    fn watch_clocks(self: &Rc<Self>, renewals: &Rc<[LeaseRenewal]>) {
        for (node, _) in self.nodes.iter() {
            let clock = self.nodes.call(node, Op::Clock, 2 * MAX_LIMIT);
            let this = Rc::clone(self);
            let renewals = Rc::clone(renewals);
            task::spawn(async move {
                // Ends before the request's own time limit, since the renewal itself detects a hung
                // node.
                if this.timers.timeout_at(clock::now() + MAX_LIMIT, clock).await.is_none() {
                    return;
                }
                // `Nodes::call` has recorded the clock. Judging it logs a step.
                for max_ttl in renewals.iter().filter_map(|(id, _)| this.leases.max_ttl(*id)) {
                    _ = this.nodes.judge(node, max_ttl);
                }
            });
        }
    }

    /// Renews a batch on every node, without waiting for one before the other. The receiver gets
    /// the first result, for a holder with one lease.
    fn begin_round(
        self: &Rc<Self>,
        batch: Vec<LeaseRenewal>,
        purpose: Purpose,
    ) -> oneshot::Receiver<QuorumResult> {
        let quorum = self.nodes.quorum();
        let one = || OneLease { majority: MajorityCount::new(quorum), missing: Vec::new() };
        let leases = RefCell::new(batch.iter().map(|(id, _)| (*id, one())).collect());
        let (asked, result) = oneshot::channel();
        let asked = Cell::new(Some(asked));
        let _open = self.rounds.begin();
        let round = Rc::new(Round { sent: clock::now(), purpose, asked, leases, _open });
        let ask = |node, batch| {
            let on_node = RoundOnNode { renewals: Rc::clone(self), round: Rc::clone(&round), node };
            task::spawn(batch::ask(Rc::clone(self.nodes.get(node)), on_node, batch));
        };
        for (node, _) in self.nodes.iter().skip(1) {
            ask(node, batch.clone());
        }
        ask(NodeId(0), batch);
        result
    }

    /// Evaluates the state of one lease's key on one node. "Ours" does not count yet if the node
    /// may have forgotten another lease.
    fn renewed(
        self: &Rc<Self>,
        round: &Round,
        id: LeaseId,
        node: NodeId,
        state: KeyState,
        ineligible: Option<&NodeError>,
    ) {
        let mut leases = round.leases.borrow_mut();
        let Some(lease) = leases.get_mut(&id) else { return };
        match &state {
            // Only failed renewals are logged. A holder gets the error of its own request.
            KeyState::Indeterminate(error) if round.purpose == Purpose::Renewal => {
                self.leases.with(id, |entry| {
                    event::renewal_failed(entry.cell.key(), &entry.class, error);
                });
            }
            KeyState::Gone => lease.missing.push(node),
            _ => {}
        }
        let is_ours = matches!(state, KeyState::Ours);
        let Some(counted) = self.leases.counted(id, node, state) else { return };
        let counted = match ineligible {
            Some(why) if is_ours => KeyState::Indeterminate(why.clone()),
            _ => counted,
        };
        if let Some(result) = lease.majority.add(counted) {
            self.leases.answer(id, round.sent, round.purpose, &result);
            if let Some(asked) = round.asked.take() {
                // Sending fails if the caller has stopped waiting; the servers' changes remain.
                _ = asked.send(result);
            }
        }
        if lease.majority.is_ours() {
            let missing = std::mem::take(&mut lease.missing);
            drop(leases);
            missing.into_iter().for_each(|node| self.repair(id, node));
        }
    }

    /// Extends a lease once, for its holder.
    pub(in crate::engine) async fn extended(
        self: Rc<Self>,
        (id, cell): Leased,
        ttl: Ttl,
    ) -> Result<(), ExtendError> {
        let not_held = |reason| Err(ExtendError::NotHeld(cell.lost_by(reason)));
        if let Some(reason) = self.leases.lost(id) {
            return not_held(reason);
        }
        if self.leases.max_ttl(id).is_some_and(|longest| ttl > longest) {
            let error = ConfigError::Setting {
                setting: "ttl",
                value: format!("{:?}", ttl.get()),
                bound: "with several servers, it must be at most the lock's max_ttl",
            };
            return Err(ExtendError::Config { key: cell.key().clone(), error });
        }
        match self.ask_for(id, Purpose::Extension(ttl)).await {
            Some(QuorumResult::Indeterminate(errors)) => {
                Err(ExtendError::Unconfirmed(errors.of_lock(cell.key())))
            }
            _ => self.leases.lost(id).map_or(Ok(()), not_held),
        }
    }

    /// Asks the nodes to prove that a lease's key has existed since the grant.
    pub(in crate::engine) async fn proved(
        self: Rc<Self>,
        (id, cell): Leased,
    ) -> Result<(), RevalidateError> {
        let not_held = |reason| Err(RevalidateError::NotHeld(cell.lost_by(reason)));
        if let Some(reason) = self.leases.final_loss(id) {
            return not_held(reason);
        }
        match self.ask_for(id, Purpose::Proof).await {
            Some(QuorumResult::Indeterminate(errors)) => {
                Err(RevalidateError::Unconfirmed(errors.of_lock(cell.key())))
            }
            Some(QuorumResult::Gone | QuorumResult::AlreadyReleased) => not_held(LossReason::Gone),
            Some(QuorumResult::Other(holder)) => not_held(LossReason::Taken { holder }),
            Some(QuorumResult::Ours) | None => self.leases.lost(id).map_or(Ok(()), not_held),
        }
    }

    /// Asks the nodes to raise the TTL of one lease. `None` if it was released in the meantime.
    pub(super) async fn ask_for(
        self: &Rc<Self>,
        id: LeaseId,
        purpose: Purpose,
    ) -> Option<QuorumResult> {
        let ttl = match purpose {
            Purpose::Extension(ttl) => ttl,
            Purpose::Check => Ttl::MIN_TTL,
            Purpose::Renewal | Purpose::Proof => self.leases.ttl(id)?,
        };
        let renewal = self.leases.renewal(id, ttl)?;
        self.begin_round(vec![(id, renewal)], purpose).await.ok()
    }
}

/// The part of a round that one node answers.
struct RoundOnNode {
    renewals: Rc<Renewals>,
    round: Rc<Round>,
    node: NodeId,
}

impl Batch for RoundOnNode {
    type Item = LeaseRenewal;
    type Answer = NodeAnswer;

    fn lock((_, renewal): &LeaseRenewal) -> &LockKey {
        &renewal.key
    }

    fn denies((state, _): &NodeAnswer) -> bool {
        !matches!(state, KeyState::Ours | KeyState::Indeterminate(_))
    }

    fn ask(
        &self,
        batch: &[LeaseRenewal],
    ) -> impl Future<Output = Result<Vec<NodeAnswer>, NodeError>> + use<> {
        let Renewals { nodes, leases, .. } = &*self.renewals;
        let node = self.node;
        let renewals: Vec<_> = batch.iter().map(|(_, renewal)| renewal.clone()).collect();
        let shortest = renewals.iter().min_by_key(|renewal| renewal.ttl);
        let limit = shortest.map_or(MAX_LIMIT, |it| op_limit(nodes, node, &it.key, it.ttl));
        let max_ttl = batch.iter().find_map(|(id, _)| leases.max_ttl(*id));
        let longest = max_ttl.or_else(|| renewals.iter().map(|renewal| renewal.ttl).max());
        let longest = longest.unwrap_or(Ttl::MIN_TTL);
        let answer = nodes.call_checked(node, Op::Renew(renewals), longest, limit);
        let nodes = Rc::clone(nodes);
        async move {
            let answer = answer.await?;
            let Reply::Renewed(answers) = answer.reply else {
                return Err(nodes.error(node, NodeErrorKind::Protocol));
            };
            let state = |answer| match answer {
                RenewalAnswer::Renewed => KeyState::Ours,
                RenewalAnswer::Gone => KeyState::Gone,
                RenewalAnswer::Other(holder) => KeyState::Other(holder),
                RenewalAnswer::Refused(words) => {
                    KeyState::Indeterminate(nodes.get(node).refusal(&words))
                }
            };
            Ok(answers.into_iter().map(|it| (state(it), answer.ineligible.clone())).collect())
        }
    }

    fn answered(&self, (id, _): LeaseRenewal, answer: Result<NodeAnswer, NodeError>) {
        let failed = |error| (KeyState::Indeterminate(error), None);
        let (state, ineligible) = answer.unwrap_or_else(failed);
        self.renewals.renewed(&self.round, id, self.node, state, ineligible.as_ref());
    }
}

/// One such script blocks a server for about 0.4 ms.
const MAX_IN_A_BATCH: usize = 128;

/// A share takes several times as long. Every fiftieth script also collects garbage for about
/// 0.6 ms, and should still end within 1 ms.
const MAX_SHARES: usize = 8;

const MAX_OPEN_ROUNDS: usize = 16;

/// A server answers a batch in about this time.
const MAX_PAUSE: Duration = Duration::from_millis(1);
