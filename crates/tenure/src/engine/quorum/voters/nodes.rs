//! The nodes of a quorum, and requests to them.

use std::{cell::RefCell, iter, rc::Rc, time::Duration};

use tenure_core::{
    Eligibility, FenceFault, FencingToken, LockKey, MarkerCheck, MarkerMode, NodeId, Op, Quorum,
    Reply, Timestamp, Ttl,
};

use super::{
    gather::{Answers, each_until},
    record::{VoterRecord, ahead_us, record_instances},
};
use crate::{
    address::Address,
    clock,
    engine::{
        marker_use::MarkerUse,
        ops::{PendingAnswer, Recipient, ReplyReader, Request},
        protocol::Answering,
    },
    error::{NodeError, NodeErrorKind, NodeErrors},
    node::{Link, Node, PendingReply},
};

/// The nodes that vote, in the order of their addresses.
#[derive(Debug)]
pub(in crate::engine::quorum) struct Voters {
    first: Rc<dyn Node>,
    others: Vec<Rc<dyn Node>>,
    /// What determines whether each node may vote.
    records: RefCell<Vec<VoterRecord>>,
}

/// One node of a quorum, as the recipient of requests.
pub(in crate::engine::quorum) struct Voter {
    voters: Rc<Voters>,
    id: NodeId,
}

impl Recipient for Voter {
    fn node(&self) -> &Rc<dyn Node> {
        self.voters.get(self.id)
    }

    fn send(&self, op: Op, limit: Duration) -> PendingReply {
        self.voters.send(self.id, op, false, limit)
    }
}

/// An answer, with whether it counts as a vote.
#[derive(Clone, Debug)]
pub(in crate::engine::quorum) struct Checked<A> {
    pub(in crate::engine::quorum) answer: A,
    /// Whether this request opened the node's marker for an operator.
    pub(in crate::engine::quorum) is_opened: bool,
    /// Set if the node is ineligible, with the reason. Its grant or renewal then does not count as
    /// a vote, but what it says about another holder is still true.
    pub(in crate::engine::quorum) ineligible: Option<NodeError>,
}

type PendingChecked<A> = Answering<Result<Checked<A>, NodeError>>;

type Addressed<'a> = (Rc<dyn Node>, &'a Address);

impl Voters {
    pub(in crate::engine::quorum) fn new(
        first: &Addressed<'_>,
        others: &[Addressed<'_>],
    ) -> Rc<Self> {
        let record = |(node, address): &Addressed<'_>| {
            let link = Rc::clone(node).link(None);
            VoterRecord::new(node.name(), link, address.database(), address.is_durable())
        };
        let records = iter::once(record(first)).chain(others.iter().map(record));
        Rc::new(Self {
            first: Rc::clone(&first.0),
            others: others.iter().map(|(node, _)| Rc::clone(node)).collect(),
            records: RefCell::new(records.collect()),
        })
    }

    pub(in crate::engine::quorum) fn quorum(&self) -> Quorum {
        Quorum::new(self.others.len() + 1).unwrap_or(Quorum::ONE)
    }

    pub(in crate::engine::quorum) fn ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..=self.others.len()).map(NodeId)
    }

    pub(in crate::engine::quorum) fn first(&self) -> &Rc<dyn Node> {
        &self.first
    }

    /// The node with this index, which must exist.
    pub(in crate::engine::quorum) fn get(&self, id: NodeId) -> &Rc<dyn Node> {
        id.0.checked_sub(1).and_then(|index| self.others.get(index)).unwrap_or(&self.first)
    }

    pub(in crate::engine::quorum) fn voter(self: &Rc<Self>, id: NodeId) -> Voter {
        Voter { voters: Rc::clone(self), id }
    }

    /// Returns the link to a node's server. A node of a quorum is a single server, so it has one
    /// link for all locks.
    pub(in crate::engine::quorum) fn link(&self, id: NodeId) -> Rc<dyn Link> {
        Rc::clone(self.get(id)).link(None)
    }

    /// The measured round trip to each node.
    pub(in crate::engine::quorum) fn round_trips(&self) -> impl Iterator<Item = Duration> {
        self.ids().map(|id| self.link(id).round_trip())
    }

    /// Creates an error of this node.
    pub(in crate::engine::quorum) fn error(&self, id: NodeId, kind: NodeErrorKind) -> NodeError {
        NodeError::new(self.get(id).name(), kind)
    }

    /// Creates the error of a node whose answer was no longer awaited.
    pub(in crate::engine::quorum) fn outpaced(&self, id: NodeId) -> NodeError {
        self.error(id, NodeErrorKind::TimedOut).with_source("the other servers had already decided")
    }

    /// Creates the error of a node that reported a `FenceFault`, such as an unusable value in the
    /// lock's fence key.
    pub(in crate::engine::quorum) fn of_fault(
        &self,
        id: NodeId,
        fault: FenceFault,
        key: &LockKey,
    ) -> NodeError {
        NodeError::of_fault(self.get(id).name(), fault, key)
    }

    /// Queues a request at a node. If that is a second address of a server, the answer is always an
    /// error.
    pub(in crate::engine::quorum) fn ask<R: Request>(
        self: &Rc<Self>,
        id: NodeId,
        request: R,
        limit: Duration,
    ) -> PendingAnswer<R> {
        PendingAnswer::of(self.get(id), request, |op| self.send(id, op, R::RESTORES, limit))
    }

    /// Queues a request at every node.
    pub(in crate::engine::quorum) fn ask_all<R: Request + Clone>(
        self: &Rc<Self>,
        request: &R,
        limit: Duration,
    ) -> Vec<PendingAnswer<R>> {
        self.ids().map(|id| self.ask(id, request.clone(), limit)).collect()
    }

    /// Waits until `merge` can make one result of the answers so far. If it cannot with all of
    /// them, returns their errors.
    pub(in crate::engine::quorum) fn until_certain<A: Clone + 'static, T: 'static>(
        self: &Rc<Self>,
        answers: Vec<impl Future<Output = Result<A, NodeError>> + Unpin + 'static>,
        merge: fn(Quorum, &Answers<A>) -> Option<T>,
    ) -> Answering<Result<T, NodeErrors>> {
        let voters = Rc::clone(self);
        Box::pin(async move {
            let quorum = voters.quorum();
            let answers = each_until(answers, |so_far| merge(quorum, &so_far).is_some()).await;
            merge(quorum, &answers).ok_or_else(|| voters.errors_of(answers))
        })
    }

    /// The errors among answers that were not enough for a result.
    pub(in crate::engine::quorum) fn errors_of<A>(
        &self,
        answers: Vec<Result<A, NodeError>>,
    ) -> NodeErrors {
        let errors = NodeErrors::of(answers.into_iter().filter_map(Result::err));
        // If all nodes had answered, there would be a result, so at least one error exists.
        errors.unwrap_or_else(|| self.error(NodeId(0), NodeErrorKind::Protocol).into())
    }

    fn send(self: &Rc<Self>, id: NodeId, op: Op, restores: bool, limit: Duration) -> PendingReply {
        let sent = clock::now();
        // If this node is a second address of another node's server, send only a request for the
        // clock. A release over it, for example, would leave no key for the first address to find.
        // The clock request still detects when the address starts to lead to a different server.
        let refusal = self.record(id, |record| record.is_counted()).err();
        let op = if refusal.is_some() { Op::Clock } else { op };
        let node = self.get(id);
        let call = if restores { node.call_restoring(op, limit) } else { node.call(op, limit) };
        let voters = Rc::clone(self);
        Box::pin(async move {
            let answer = call.await;
            let counted = voters.observe(id, sent, &answer);
            let reply = answer?;
            counted?;
            refusal.map_or(Ok(reply), Err)
        })
    }

    /// Updates the records from the nodes' connections, and from a node's answer to a request that
    /// was sent at `sent`. Returns an error if the node's answers do not count.
    fn observe(
        &self,
        id: NodeId,
        sent: Timestamp,
        answer: &Result<Reply, NodeError>,
    ) -> Result<(), NodeError> {
        record_instances(&mut self.records.borrow_mut());
        self.record(id, |record| {
            if let Ok(
                Reply::Voted { wall_us, .. }
                | Reply::Confirmed { wall_us, .. }
                | Reply::Clock { wall_us },
            ) = answer.as_ref().map(Reply::unchecked)
            {
                record.clock.observe(sent, clock::now(), *wall_us);
            }
            record.is_counted()
        })
    }

    /// Runs the check `counts` on a node's record, and returns its result.
    fn record(
        &self,
        id: NodeId,
        counts: impl FnOnce(&mut VoterRecord) -> Result<(), NodeError>,
    ) -> Result<(), NodeError> {
        self.records.borrow_mut().get_mut(id.0).map_or(Ok(()), counts)
    }

    /// Like [`Voters::ask`], but also checks the node's marker, and returns whether the answer
    /// counts as a vote. `longest` is the longest TTL that any client uses for the lock.
    pub(in crate::engine::quorum) fn ask_checked<R: Request>(
        self: &Rc<Self>,
        id: NodeId,
        request: R,
        longest: Ttl,
        limit: Duration,
    ) -> PendingChecked<R::Answer> {
        self.ask_with_marker(id, request, longest, MarkerMode::Check.into(), limit)
    }

    /// Like [`Voters::ask_checked`], but `marker_use` says whether to read, check or open the
    /// marker.
    pub(in crate::engine::quorum) fn ask_with_marker<R: Request>(
        self: &Rc<Self>,
        id: NodeId,
        request: R,
        longest: Ttl,
        marker_use: MarkerUse,
        limit: Duration,
    ) -> PendingChecked<R::Answer> {
        let (mode, reopened) = match marker_use {
            MarkerUse::Mode(mode) => (mode, None),
            // Reopening takes two requests. This first one clears the longest TTL that the marker
            // records, and the main request below records the new one.
            MarkerUse::Reopen => {
                let check = self.marker_check(id, longest, MarkerMode::Open);
                let check = check.map(MarkerCheck::reopening);
                (MarkerMode::Open, Some(self.send_checked(id, Op::Clock, check, false, limit)))
            }
        };
        let (op, reader) = ReplyReader::of(self.get(id), request);
        let check = self.marker_check(id, longest, mode);
        let call = self.send_checked(id, op, check, R::RESTORES, limit);
        let voters = Rc::clone(self);
        Box::pin(async move {
            let mut is_opened = false;
            if let Some(reopened) = reopened {
                let (_, eligibility) = beside_eligibility(reopened.await?);
                is_opened = eligibility == Eligibility::Opened;
            }
            let (reply, eligibility) = beside_eligibility(call.await?);
            is_opened |= eligibility == Eligibility::Opened;
            let ineligible = voters.record(id, |record| record.marked(longest, eligibility)).err();
            Ok(Checked { answer: reader.read(reply)?, is_opened, ineligible })
        })
    }

    /// Whether a node's marker shows that it has lost no data for at least `span`, or that an
    /// operator has opened it. False after any error. This changes no marker, and logs nothing
    /// about a closed node. The request is queued when this returns.
    pub(in crate::engine::quorum) fn remembers(
        self: &Rc<Self>,
        id: NodeId,
        span: Ttl,
        limit: Duration,
    ) -> Answering<bool> {
        let check = self.marker_check(id, span, MarkerMode::Peek);
        let call = self.send_checked(id, Op::Clock, check, false, limit);
        Box::pin(async move {
            matches!(call.await, Ok(Reply::Checked { eligibility: Eligibility::Eligible, .. }))
        })
    }

    fn marker_check(&self, id: NodeId, longest: Ttl, mode: MarkerMode) -> Option<MarkerCheck> {
        Some(self.records.borrow().get(id.0)?.check(longest, mode))
    }

    fn send_checked(
        self: &Rc<Self>,
        id: NodeId,
        op: Op,
        check: Option<MarkerCheck>,
        restores: bool,
        limit: Duration,
    ) -> PendingReply {
        match check {
            Some(check) => self.send(id, op.checked(check), restores, limit),
            None => self.send(id, op, restores, limit),
        }
    }

    /// Checks that a node may vote as far as its clock and address are concerned: no recent clock
    /// step, and not a second address of a server. `longest` is the longest TTL that any client
    /// uses for the lock.
    ///
    /// # Errors
    ///
    /// The reason why it does not count, and for how long.
    pub(in crate::engine::quorum) fn judge(
        &self,
        id: NodeId,
        longest: Ttl,
    ) -> Result<(), NodeError> {
        self.record(id, |record| record.judge(clock::now(), longest))
    }

    /// Like `judge`, but also takes the result of the node's marker check into account.
    pub(in crate::engine::quorum) fn judge_checked(
        &self,
        id: NodeId,
        longest: Ttl,
        checked: Checked<()>,
    ) -> Result<(), NodeError> {
        checked.ineligible.map_or_else(|| self.judge(id, longest), Err)
    }

    /// Returns an error if the node's last fencing token is far ahead of its clock, since it then
    /// cannot agree with the other nodes. Logs a warning each time this state begins.
    pub(in crate::engine::quorum) fn counter_error(
        &self,
        id: NodeId,
        last: Option<FencingToken>,
        wall_us: u64,
    ) -> Option<NodeError> {
        self.records.borrow_mut().get_mut(id.0)?.counter_error(last, wall_us)
    }

    /// The median of the nodes' wall clocks, in microseconds, or this host's clock until a node has
    /// reported its own.
    pub(in crate::engine::quorum) fn wall_us(&self) -> u64 {
        match ahead_us(&self.records.borrow()) {
            Some(ahead) => (clock::now().as_nanos() / 1_000).saturating_add_signed(ahead),
            None => clock::node_time().wall_us,
        }
    }
}

/// Separates the reply to an op from the result of its marker check.
fn beside_eligibility(reply: Reply) -> (Reply, Eligibility) {
    match reply {
        Reply::Checked { reply, eligibility } => (*reply, eligibility),
        reply => (reply, Eligibility::Eligible),
    }
}
