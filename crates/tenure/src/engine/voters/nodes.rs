//! The nodes of a client, and requests to them.

use std::{
    cell::RefCell,
    future::{poll_fn, ready},
    iter,
    pin::Pin,
    rc::Rc,
    sync::Arc,
    task::Poll,
    time::Duration,
};

use tenure_core::{
    Eligibility, FenceFault, FencingToken, LockKey, MarkerMode, NodeId, Op, OtherLibraries, Policy,
    Quorum, RecordName, Reply, Timestamp, Ttl,
};

use super::{
    MarkerUse,
    record::{VoterRecord, ahead_us, meet},
};
use crate::{
    address::Address,
    clock::{self, Timers},
    error::{NodeError, NodeErrorKind, NodeErrors},
    node::{self, Link, Node, PendingReply},
    runtime::quiet::Work,
};

/// One node, or several that vote, in the order of their addresses.
///
/// Only a single node has a queue, since several would each have their own order. With several,
/// waiters are notified of each release, and poll.
#[derive(Debug)]
pub(in crate::engine) struct Nodes {
    first: Rc<dyn Node>,
    others: Vec<Rc<dyn Node>>,
    /// What determines whether each node may vote.
    records: RefCell<Vec<VoterRecord>>,
}

impl Nodes {
    /// Opens the nodes; `None` without an address. Sends nothing.
    pub(in crate::engine) fn open(
        addresses: &[Address],
        timers: &Rc<Timers>,
        work: Option<&Arc<Work>>,
    ) -> Option<Self> {
        let open = |address| node::open(address, timers, work, addresses.len() > 1);
        let nodes: Vec<_> = addresses.iter().map(open).collect();
        let record = |(node, of): (&Rc<dyn Node>, &Address)| {
            let link = Rc::clone(node).link(None);
            VoterRecord::new(node.name(), link, of.database(), of.is_durable())
        };
        let records = RefCell::new(nodes.iter().zip(addresses).map(record).collect());
        let mut nodes = nodes.into_iter();
        Some(Self { first: nodes.next()?, others: nodes.collect(), records })
    }

    /// The first node. If it is the only one, it has the queue.
    pub(in crate::engine) fn first(&self) -> &Rc<dyn Node> {
        &self.first
    }

    /// The node, if it is the only one. It differs from a quorum of one in two ways: it has a
    /// queue, and its answers count without a check of its clock and marker.
    pub(in crate::engine) fn sole(&self) -> Option<&Rc<dyn Node>> {
        self.others.is_empty().then_some(&self.first)
    }

    /// The settings of a lock as these nodes need them.
    pub(in crate::engine) fn fit(&self, mut policy: Policy) -> Policy {
        match self.sole() {
            Some(node) if node.is_server() => {}
            Some(_) => policy.other_libraries = OtherLibraries::Absent,
            None => policy.retention = policy.retention.for_votes(),
        }
        policy
    }

    pub(in crate::engine) fn quorum(&self) -> Quorum {
        Quorum::new(self.others.len() + 1).unwrap_or(Quorum::ONE)
    }

    pub(in crate::engine) fn iter(&self) -> impl Iterator<Item = (NodeId, &Rc<dyn Node>)> {
        let nodes = iter::once(&self.first).chain(&self.others);
        nodes.enumerate().map(|(index, node)| (NodeId(index), node))
    }

    /// The node with this index, which must exist.
    pub(in crate::engine) fn get(&self, id: NodeId) -> &Rc<dyn Node> {
        id.0.checked_sub(1).and_then(|index| self.others.get(index)).unwrap_or(&self.first)
    }

    /// The link of a node to the server that has this lock.
    pub(in crate::engine) fn link(&self, id: NodeId, key: Option<&LockKey>) -> Rc<dyn Link> {
        Rc::clone(self.get(id)).link(key)
    }

    /// The same for the first node, which has the queue if it is the only one.
    pub(in crate::engine) fn link_of(&self, key: &LockKey) -> Rc<dyn Link> {
        self.link(NodeId(0), Some(key))
    }

    /// Creates an error of this node.
    pub(in crate::engine) fn error(&self, id: NodeId, kind: NodeErrorKind) -> NodeError {
        NodeError::new(self.get(id).name(), kind)
    }

    /// Creates the error of a node on which a derived key of the lock holds a foreign value.
    pub(in crate::engine) fn of_fault(
        &self,
        id: NodeId,
        fault: FenceFault,
        key: &LockKey,
    ) -> NodeError {
        NodeError::of_fault(self.get(id).name(), fault, key)
    }

    /// Sends a request to a node; see [`Node::call`]. If the node is a second address of a server,
    /// the answer is always an error.
    pub(in crate::engine) fn call(
        self: &Rc<Self>,
        id: NodeId,
        op: Op,
        limit: Duration,
    ) -> PendingReply {
        if self.sole().is_some() {
            return self.get(id).call(op, limit);
        }
        let sent = clock::now();
        // A second address only gets a request for the clock. It must not carry out a release, for
        // example: the server's first address would then find no key. The request still shows when
        // the address leads to another server.
        let (op, refusal) = match self.record(id, |record| record.is_counted()) {
            Ok(()) => (op, None),
            Err(error) => (Op::Clock, Some(error)),
        };
        let call = self.get(id).call(op, limit);
        let nodes = Rc::clone(self);
        Box::pin(async move {
            let answer = call.await;
            let counted = nodes.observe(id, sent, &answer);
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
        meet(&mut self.records.borrow_mut());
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

    /// Asks a node's record whether something counts.
    fn record(
        &self,
        id: NodeId,
        counts: impl FnOnce(&mut VoterRecord) -> Result<(), NodeError>,
    ) -> Result<(), NodeError> {
        self.records.borrow_mut().get_mut(id.0).map_or(Ok(()), counts)
    }

    /// Like [`Nodes::call`], and also returns whether the answer counts as a vote, if no client
    /// uses a longer TTL than `longest`.
    pub(in crate::engine) fn call_checked(
        self: &Rc<Self>,
        id: NodeId,
        op: Op,
        longest: Ttl,
        limit: Duration,
    ) -> CheckedCall {
        self.call_marker(id, op, longest, MarkerMode::Check, limit)
    }

    /// Like [`Nodes::call_checked`], with this use of the marker.
    pub(in crate::engine) fn call_marker(
        self: &Rc<Self>,
        id: NodeId,
        op: Op,
        longest: Ttl,
        marker_use: impl Into<MarkerUse>,
        limit: Duration,
    ) -> CheckedCall {
        let mode = match marker_use.into() {
            MarkerUse::Mode(mode) => mode,
            MarkerUse::Reopen => return self.reopen(id, op, longest, limit),
        };
        // A single node needs no marker. But an operator may open one that will become one of
        // several.
        let is_checked = self.sole().is_none() || mode == MarkerMode::Open;
        let op = match self.records.borrow().get(id.0) {
            Some(record) if is_checked => op.checked(record.check(longest, mode)),
            _ => op,
        };
        let call = self.call(id, op, limit);
        let nodes = Rc::clone(self);
        Box::pin(async move {
            let (reply, eligibility) = match call.await? {
                Reply::Checked { reply, eligibility } => (*reply, eligibility),
                reply => (reply, Eligibility::Eligible),
            };
            let marked = nodes.record(id, |record| record.marked(longest, eligibility));
            let is_opened = eligibility == Eligibility::Opened;
            Ok(Checked { reply, is_opened, ineligible: marked.err() })
        })
    }

    /// Whether a node's marker shows that it has lost no data for at least `span`, or that an
    /// operator has opened it. Always true for a single node, and false after any error. Changes no
    /// marker, and logs no closure. The request is queued when this returns.
    pub(in crate::engine) fn remembers(
        self: &Rc<Self>,
        id: NodeId,
        span: Ttl,
        limit: Duration,
    ) -> Answering<bool> {
        if self.sole().is_some() {
            return Box::pin(ready(true));
        }
        let peek = match self.records.borrow().get(id.0) {
            Some(record) => Op::Clock.checked(record.check(span, MarkerMode::Peek)),
            None => Op::Clock,
        };
        let call = self.call(id, peek, limit);
        Box::pin(async move {
            matches!(call.await, Ok(Reply::Checked { eligibility: Eligibility::Eligible, .. }))
        })
    }

    /// Opens a node for an operator whatever closed it. That withdraws the longest TTL that was
    /// declared before, so `op` follows with the new one.
    fn reopen(self: &Rc<Self>, id: NodeId, op: Op, longest: Ttl, limit: Duration) -> CheckedCall {
        let reopening = match self.records.borrow().get(id.0) {
            Some(record) => Op::Clock.checked(record.check(longest, MarkerMode::Open).reopening()),
            None => Op::Clock,
        };
        let reopened = self.call(id, reopening, limit);
        let declared = self.call_marker(id, op, longest, MarkerMode::Open, limit);
        Box::pin(async move {
            let reply = reopened.await?;
            let mut checked = declared.await?;
            checked.is_opened |=
                matches!(reply, Reply::Checked { eligibility: Eligibility::Opened, .. });
            Ok(checked)
        })
    }

    /// Whether the clock and the address of a node permit its grant to count as a vote, if no
    /// client uses a longer TTL than `longest`.
    ///
    /// # Errors
    ///
    /// The reason why it does not count, and for how long.
    pub(in crate::engine) fn judge(&self, id: NodeId, longest: Ttl) -> Result<(), NodeError> {
        self.record(id, |record| record.judge(clock::now(), longest))
    }

    /// The same for a node whose marker was just checked.
    pub(in crate::engine) fn judge_checked(
        &self,
        id: NodeId,
        longest: Ttl,
        checked: Checked,
    ) -> Result<(), NodeError> {
        checked.ineligible.map_or_else(|| self.judge(id, longest), Err)
    }

    /// The error of a node whose last number is far ahead of its clock, since it cannot agree with
    /// the others. Logged each time this state begins.
    pub(in crate::engine) fn number_trouble(
        &self,
        id: NodeId,
        last: Option<FencingToken>,
        wall_us: u64,
    ) -> Option<NodeError> {
        self.records.borrow_mut().get_mut(id.0)?.number_trouble(last, wall_us)
    }

    /// The median of the nodes' wall clocks, in microseconds, or this host's clock until a node has
    /// reported its own.
    pub(in crate::engine) fn wall_us(&self) -> u64 {
        match ahead_us(&self.records.borrow()) {
            Some(ahead) => (clock::now().as_nanos() / 1_000).saturating_add_signed(ahead),
            None => clock::node_time().wall_us,
        }
    }

    /// Measures how long a majority of the lock's servers takes to answer a request that changes
    /// nothing, up to `longest`.
    pub(in crate::engine) async fn measure(
        self: &Rc<Self>,
        key: &LockKey,
        longest: Duration,
    ) -> Duration {
        let began = clock::now();
        let call = |(id, node): (NodeId, &Rc<dyn Node>)| {
            // The clock is read wherever the marker is, which may be another shard.
            let op = match node.sharding() {
                Some(sharding) if sharding.is_known() => {
                    Op::ReadRecord { key: key.clone(), name: RecordName::last() }
                }
                _ => Op::Clock,
            };
            self.call(id, op, longest)
        };
        let calls = self.iter().map(call);
        let needed = self.quorum().needed();
        let are_enough =
            |answers: Answers| answers.iter().filter(|answer| answer.is_ok()).count() >= needed;
        drop(each_until(calls.collect(), are_enough).await);
        clock::now().since(began)
    }

    /// Whether no node has anything left to write, so that the program may exit.
    pub(in crate::engine) fn is_drained(&self) -> bool {
        self.iter().all(|(_, node)| node.is_drained())
    }
}

/// An answer, with whether it counts as a vote.
#[derive(Clone, Debug)]
pub(in crate::engine) struct Checked {
    pub(in crate::engine) reply: Reply,
    /// Whether this request opened the node's marker for an operator.
    pub(in crate::engine) is_opened: bool,
    /// Why the answer is not a vote, if it concerns our own key. What it says about another holder
    /// is true in any case.
    pub(in crate::engine) ineligible: Option<NodeError>,
}

/// A pending [`Checked`] answer.
type CheckedCall = Answering<Result<Checked, NodeError>>;

/// The answers of several nodes.
pub(in crate::engine) type Answers = Vec<Result<Reply, NodeError>>;

/// The errors among the answers, if there are any.
pub(in crate::engine) fn errors_of(answers: Answers) -> Option<NodeErrors> {
    NodeErrors::of(answers.into_iter().filter_map(Result::err))
}

/// Awaits all calls at the same time. Returns their results in the order of the calls.
pub(in crate::engine) async fn each<T: Clone>(calls: Vec<Answering<T>>) -> Vec<T> {
    each_until(calls, |_| false).await
}

/// A pending result.
pub(in crate::engine) type Answering<T> = Pin<Box<dyn Future<Output = T>>>;

/// Like [`each`], but returns as soon as `are_enough` accepts the results so far.
pub(in crate::engine) async fn each_until<T: Clone>(
    mut calls: Vec<Answering<T>>,
    are_enough: impl Fn(Vec<T>) -> bool,
) -> Vec<T> {
    let mut answers: Vec<_> = calls.iter().map(|_| None).collect();
    poll_fn(|cx| {
        let mut is_open = false;
        let mut is_new = false;
        for (call, answer) in calls.iter_mut().zip(&mut answers) {
            if answer.is_none() {
                match call.as_mut().poll(cx) {
                    Poll::Ready(result) => (*answer, is_new) = (Some(result), true),
                    Poll::Pending => is_open = true,
                }
            }
        }
        let is_over = !is_open || is_new && are_enough(answers.iter().flatten().cloned().collect());
        if is_over { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    answers.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    #[test]
    fn a_call_waits_for_no_more_replies_than_needed() {
        let free = || -> PendingReply { Box::pin(ready(Ok(Reply::Free))) };
        let calls = vec![free(), Box::pin(pending()), free()];
        let two = each_until(calls, |answers| answers.len() == 2);
        assert_eq!(smol::block_on(two).len(), 2);
        assert_eq!(smol::block_on(each(vec![free(), free(), free()])).len(), 3);
    }
}
