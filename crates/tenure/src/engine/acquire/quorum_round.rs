//! One attempt on several nodes at once.

use std::rc::Rc;

use tenure_core::{
    Attempt, Confirmation, FenceFault, FencingToken, Held, NodeId, NodeState, Op, Outcome, Reply,
    Timestamp, Token, Vote,
};
use tokio::sync::mpsc;

use super::{
    attempt_result::AttemptResult,
    node_request::{NodeRequest, NodeResponse},
    vote::read_vote,
};
use crate::{
    clock::{self, Timers},
    engine::{
        lease::{LeaseId, NodeHold},
        limits::{Limit, MIN_LIMIT},
        request::AcquireRequest,
        tasks::Renewals,
        voters::Nodes,
    },
    error::{NoQuorum, NodeError, NodeErrorKind},
    node::Residue,
    runtime::task,
};

/// One attempt. It passes the nodes' answers to core's [`Attempt`], and sends the requests that the
/// attempt needs.
///
/// Each node has its own time limit from the start, so none waits for another. The attempt does not
/// wait for an unreachable node, and waits only briefly for one that was unreachable at the last
/// try and is being tried again. Both still get the request, and a late grant becomes part of the
/// lease.
pub(super) struct QuorumRound<'a> {
    nodes: &'a Rc<Nodes>,
    request: &'a AcquireRequest,
    token: Token,
    /// The request for a vote.
    op: Op,
    limit: Limit,
    pub(super) attempt: Attempt,
    requests: Vec<NodeRequest>,
    sender: mpsc::UnboundedSender<NodeResponse>,
    responses: mpsc::UnboundedReceiver<NodeResponse>,
}

impl<'a> QuorumRound<'a> {
    /// Sends a request to every node. The requests are queued when this returns.
    pub(super) fn begin(
        nodes: &'a Rc<Nodes>,
        request: &'a AcquireRequest,
        token: Token,
        proposal: FencingToken,
        limit: Limit,
    ) -> Self {
        let ttl = request.settings.ttl;
        let least = request.min_validity.unwrap_or_default();
        let attempt = Attempt::new(clock::now(), nodes.quorum(), ttl, least);
        let (sender, responses) = mpsc::unbounded_channel();
        let op = request.op(token.clone(), Some(proposal));
        let requests = Vec::new();
        let mut round =
            Self { nodes, request, token, op, limit, attempt, requests, sender, responses };
        while let Some(id) = round.attempt.poll_ask() {
            let ineligible = nodes.judge(id, request.max_ttl).err();
            let unreachable = nodes.link(id, None).trouble();
            round.requests.push(NodeRequest { unreachable, ineligible, ..NodeRequest::default() });
            round.send(id, round.op.clone());
        }
        round.skip_unreachable(|id| nodes.link(id, None).is_out_of_reach());
        round
    }

    /// Sends a request, and delivers the reply when it arrives. The request continues even if the
    /// attempt is over.
    fn send(&self, node: NodeId, op: Op) {
        let is_confirmation = matches!(op, Op::Confirm { .. });
        let call = self.nodes.call_checked(node, op, self.request.max_ttl, self.limit.span);
        let responses = self.sender.clone();
        task::spawn(async move {
            let answer = call.await;
            // Sending fails if the attempt is over.
            _ = responses.send(NodeResponse { node, is_confirmation, answer });
        });
    }

    /// Waits until no further answer can change the outcome.
    pub(super) async fn settle(&mut self, timers: &Rc<Timers>) -> AttemptResult {
        let patience = self.attempt.sent() + MIN_LIMIT;
        loop {
            while let Some((id, number)) = self.attempt.poll_confirm() {
                self.send(id, self.request.confirmation(self.token.clone(), number));
            }
            let outcome = self.attempt.outcome();
            let has_unreachable = self.requests.iter().any(|node| node.unreachable.is_some());
            let is_short = has_unreachable || outcome.is_some();
            match outcome {
                // Waiting a moment longer tells the error about missing servers which of them work.
                Some(Outcome::Unknown { .. })
                    if self.open().count() > 0 && clock::now() < patience => {}
                Some(Outcome::Acquired(number)) => return AttemptResult::Acquired(number),
                Some(Outcome::Held(held)) => return self.held(held),
                Some(Outcome::Unknown { .. } | Outcome::TooLate) => return self.unknown(),
                None => {}
            }
            let patience = if is_short { patience } else { Timestamp::MAX };
            let timer = self.attempt.poll_timer().unwrap_or(Timestamp::MAX);
            match timers.timeout_at(timer.min(patience), self.responses.recv()).await.flatten() {
                Some(response) => self.take(response),
                None => {
                    if clock::now() >= patience {
                        self.skip_unreachable(|_| true);
                    }
                    self.attempt.handle_time(clock::now());
                }
            }
        }
    }

    /// The nodes that have not answered yet, and were not known to be unreachable.
    fn open(&self) -> impl Iterator<Item = &NodeRequest> {
        let is_open = |node: &&NodeRequest| !node.answered && node.trouble.is_none();
        self.requests.iter().filter(is_open).filter(|node| node.unreachable.is_none())
    }

    /// The result if too many nodes refused for a majority.
    fn held(&self, held: Held) -> AttemptResult {
        let found = |node_state: &NodeState| match node_state.vote() {
            Some(Vote::Refused { held, .. }) if self.request.how.refuses(held) => {
                Some(held.holder.clone())
            }
            _ => None,
        };
        let mut found = self.attempt.node_states().iter().filter_map(found);
        let quorum = self.nodes.quorum();
        // It is not a lock only if no majority is possible without these nodes.
        let found = found.nth(quorum.nodes() - quorum.needed());
        found.map_or(AttemptResult::Held(held), AttemptResult::NotALock)
    }

    /// The result if the outcome is unknown, with the failure of each node.
    fn unknown(&self) -> AttemptResult {
        let needed = self.nodes.quorum().needed();
        let is_over = clock::now() >= self.attempt.sent() + self.limit.span;
        let mut granted = 0;
        let mut failed = Vec::new();
        let mut refused = Vec::new();
        for ((id, _), (request, node_state)) in
            self.nodes.iter().zip(self.requests.iter().zip(self.attempt.node_states()))
        {
            granted += usize::from(self.attempt.holds(id));
            let trouble = request.trouble.as_ref().or(request.unreachable.as_ref()).cloned();
            match node_state.vote() {
                Some(Vote::Refused { held, .. }) => refused.push(held.clone()),
                Some(Vote::Granted(_)) => failed.extend(trouble),
                Some(Vote::Unknown) | None => failed.push(trouble.unwrap_or_else(|| {
                    let late = self.nodes.error(id, NodeErrorKind::TimedOut);
                    if is_over {
                        self.limit.explain(late.maybe_applied())
                    } else {
                        late.with_source("the other servers had already decided")
                    }
                })),
            }
        }
        // The nodes whose answers were not awaited may be up, too.
        let open = if is_over { 0 } else { self.open().count() };
        let is_contended = granted < needed && granted + refused.len() + open >= needed;
        let held = if is_contended { refused.into_iter().next() } else { None };
        AttemptResult::Indeterminate(NoQuorum::new(granted, needed, failed), held)
    }

    fn take(&mut self, response: NodeResponse) {
        let NodeResponse { node: id, is_confirmation, answer } = response;
        let now = clock::now();
        let Self { nodes, request, limit, .. } = *self;
        let Some(node) = self.requests.get_mut(id.0) else { return };
        let (answer, ineligible) = match answer {
            Ok(checked) => (Ok(checked.reply), checked.ineligible),
            Err(error) => (Err(error), None),
        };
        // Once ineligible, the node stays so until the end of the attempt, since a later answer may
        // be about a key that was set before.
        if node.ineligible.is_none() {
            node.ineligible = ineligible.or_else(|| nodes.judge(id, request.max_ttl).err());
        }
        // The node has only removed old entries from its queue. Its vote is still open, as if the
        // request had been delayed.
        if matches!(&answer, Ok(Reply::Voted { reply, .. }) if **reply == Reply::More)
            && now < self.attempt.sent() + limit.span
        {
            return self.send(id, self.op.clone());
        }
        let trouble = if is_confirmation {
            let (answer, trouble) = match answer {
                // If it refused another node's number, the fault is with that node.
                Ok(Reply::Confirmed { answer, .. }) => match answer {
                    Confirmation::Faulty(fault) if fault != FenceFault::Ahead => {
                        (Some(answer), Some(nodes.of_fault(id, fault, &request.key)))
                    }
                    answer => (Some(answer), None),
                },
                Ok(_) => (None, Some(nodes.error(id, NodeErrorKind::Protocol))),
                Err(error) => (None, Some(error)),
            };
            let answer = if node.ineligible.is_none() { answer } else { None };
            self.attempt.handle_confirmed(now, id, answer);
            trouble
        } else {
            let (mut vote, mut trouble) = read_vote(nodes, id, &request.key, answer);
            if let (Vote::Granted(number), Some(ineligible)) = (&vote, &node.ineligible) {
                // The node may have forgotten an earlier grant.
                node.granted_while_ineligible = Some(*number);
                node.trouble = Some(ineligible.clone());
                (vote, trouble) = (Vote::Unknown, None);
            }
            (node.answered, node.unreachable) = (true, None);
            self.attempt.handle_vote(now, id, vote);
            trouble
        };
        if let Some(error) = trouble {
            node.failed(limit.explain(error));
        }
    }

    /// Stops waiting for matching nodes that were unreachable before.
    fn skip_unreachable(&mut self, is_one: impl Fn(NodeId) -> bool) {
        for (id, node) in (0..).map(NodeId).zip(&mut self.requests) {
            if let Some(error) = node.unreachable.take_if(|_| is_one(id)) {
                node.trouble = Some(error);
                self.attempt.handle_vote(clock::now(), id, Vote::Unknown);
            }
        }
    }

    /// The next node that may have, or still get, something of a failed attempt.
    pub(super) fn poll_undo(&mut self) -> Option<(NodeId, Residue)> {
        while let Some(id) = self.attempt.poll_undo() {
            let node = self.requests.get(id.0)?;
            if node.granted_while_ineligible.is_some() {
                return Some((id, Residue::default()));
            }
            let trouble = if node.answered { node.trouble.as_ref() } else { None };
            let ambiguous = trouble.is_some_and(NodeError::may_be_applied);
            // A request that was never sent needs no undo.
            if trouble.is_none() || ambiguous || self.attempt.holds(id) {
                return Some((id, Residue { ambiguous, ..Residue::default() }));
            }
        }
        None
    }

    /// What is known about the new lease on each node.
    pub(super) fn placement(&self) -> Vec<NodeHold> {
        let now = clock::now();
        let placement = self.requests.iter().enumerate().map(|(index, node)| {
            if self.attempt.holds(NodeId(index)) {
                return NodeHold::granted(Residue::default(), now);
            }
            let mut hold = NodeHold::asked();
            if node.answered && node.granted_while_ineligible.is_none() {
                let trouble = node.trouble.as_ref();
                hold.is_unsure = trouble.is_some_and(NodeError::may_be_applied);
                hold.residue.ambiguous = hold.is_unsure;
            }
            hold
        });
        placement.collect()
    }

    /// Continues to receive answers for the lease from the nodes that have not answered. Grants of
    /// ineligible nodes become part of it too, since the majority shows that nobody else has the
    /// lock.
    pub(super) fn follow(self, renewals: &Rc<Renewals>, id: LeaseId) {
        let until = self.attempt.sent() + self.limit.span;
        let Self { mut responses, sender, requests, attempt, .. } = self;
        drop(sender);
        for (id_of_node, node) in (0..).map(NodeId).zip(requests) {
            if let Some(number) = node.granted_while_ineligible {
                renewals.handle_late_answer(id, id_of_node, &Ok(Reply::Granted(number)), true);
            } else if let Some(number) = attempt.number(id_of_node) {
                renewals.confirm_late(id, id_of_node, number);
            }
        }
        let renewals = Rc::clone(renewals);
        task::spawn(async move {
            while let Some(response) = responses.recv().await {
                if !response.is_confirmation {
                    let answer = response.answer.map(|checked| checked.reply);
                    // If this process was stopped in the meantime, the keys of the other nodes may
                    // have expired.
                    let is_in_time = clock::now() <= until;
                    renewals.handle_late_answer(id, response.node, &answer, is_in_time);
                }
            }
        });
    }
}
