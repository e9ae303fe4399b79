//! One attempt on several nodes at once.

use std::{rc::Rc, time::Duration};

use tenure_core::{
    Attempt, Confirmation, FenceFault, FencingToken, Held, NodeId, NodeState, Outcome, Timestamp,
    Token, Vote,
};
use tokio::sync::mpsc;

use super::{
    QuorumProtocol,
    attempt_result::AttemptResult,
    node_request::{NodeRequest, NodeResponse},
    placement::NodeHold,
    refusers::Refusers,
    voters::{Checked, Voters},
};
use crate::{
    clock::{self, Timers},
    engine::{
        lease::LeaseId,
        limits::{Limit, MIN_LIMIT, TRIPS},
        ops::{self, AcquireAnswer, Ballot, Request},
        request::AcquireRequest,
    },
    error::{NoQuorum, NodeError, NodeErrorKind},
    node::PendingCleanup,
    runtime::calls::Calls,
};

/// One attempt. It passes the nodes' answers to core's [`Attempt`], and sends the requests that the
/// attempt needs.
///
/// Each node's time limit runs from the start, so none waits for another. The attempt does not wait
/// for a node that is known to be unreachable, and waits only briefly for one that is reconnecting
/// after a failure. Both still get the request, and a late grant becomes part of the lease.
pub(super) struct Round<'a> {
    voters: &'a Rc<Voters>,
    calls: &'a Calls,
    request: &'a AcquireRequest,
    token: Token,
    vote: ops::Vote,
    limit: Limit,
    pub(super) attempt: Attempt,
    requests: Vec<NodeRequest>,
    sender: mpsc::UnboundedSender<NodeResponse>,
    responses: mpsc::UnboundedReceiver<NodeResponse>,
}

impl<'a> Round<'a> {
    /// Starts an attempt: sends the request to every node, except those with too many unanswered
    /// undos. The requests are queued when this returns.
    pub(super) fn begin(
        protocol: &'a QuorumProtocol,
        request: &'a AcquireRequest,
        token: Token,
        proposal: FencingToken,
        limit: Limit,
    ) -> Self {
        let QuorumProtocol { voters, context, flow, .. } = protocol;
        let ttl = request.settings.ttl;
        let least = request.min_validity.unwrap_or_default();
        let attempt = Attempt::new(clock::now(), voters.quorum(), ttl, least);
        let (sender, responses) = mpsc::unbounded_channel();
        let vote = ops::Vote(request.op(token.clone(), Some(proposal)));
        let requests = Vec::new();
        let calls = &context.calls;
        let mut round = Self {
            voters,
            calls,
            request,
            token,
            vote,
            limit,
            attempt,
            requests,
            sender,
            responses,
        };
        while let Some(id) = round.attempt.poll_ask() {
            let ineligible = voters.judge(id, request.max_ttl).err();
            let unreachable = voters.link(id).last_error();
            round.requests.push(NodeRequest { unreachable, ineligible, ..NodeRequest::default() });
            if let Some(refusal) = flow.refusal(id) {
                round.handle_vote(id, Err(refusal));
            } else {
                round.send(id, round.vote.clone(), NodeResponse::Vote);
            }
        }
        round.skip_unreachable(|id| voters.link(id).is_out_of_reach());
        round
    }

    /// Sends a request, and delivers the reply when it arrives. The request continues even if the
    /// attempt is over.
    fn send<R: Request>(
        &self,
        node: NodeId,
        request: R,
        response: impl FnOnce(NodeId, Result<Checked<R::Answer>, NodeError>) -> NodeResponse + 'static,
    ) {
        let answer = self.voters.ask_checked(node, request, self.request.max_ttl, self.limit.span);
        let responses = self.sender.clone();
        // Sending fails if the attempt is over.
        self.calls.spawn(async move { _ = responses.send(response(node, answer.await)) });
    }

    /// Waits until no further answer can change the outcome. If the votes are split with a rival
    /// attempt, gives up early instead of waiting for slow nodes. A refusing key that has been seen
    /// for `max_age` is no longer assumed to be a rival's.
    pub(super) async fn settle(
        &mut self,
        timers: &Rc<Timers>,
        refusers: &mut Refusers,
        max_age: Duration,
    ) -> AttemptResult {
        let reconnect_deadline = self.attempt.sent() + MIN_LIMIT.max(self.time_to_reconnect());
        let mut split_end = None;
        loop {
            while let Some((id, fencing_token)) = self.attempt.poll_confirm() {
                if self.requests.get(id.0).is_some_and(NodeRequest::has_timed_out) {
                    // Count the confirmation as failed without asking, since this node has already
                    // timed out. During a second timeout, this attempt's keys on the other nodes
                    // would block the lock.
                    self.attempt.handle_confirmed(clock::now(), id, None);
                    continue;
                }
                let confirm = self.request.confirmation(self.token.clone(), fencing_token);
                self.send(id, confirm, NodeResponse::Confirmation);
            }
            let outcome = self.attempt.outcome();
            let has_unreachable = self.requests.iter().any(|node| node.unreachable.is_some());
            let is_short = has_unreachable || matches!(outcome, Some(Outcome::Unknown { .. }));
            match outcome {
                // Wait a moment longer, so that the error can say which servers work.
                Some(Outcome::Unknown { .. })
                    if self.open().count() > 0 && clock::now() < reconnect_deadline => {}
                Some(Outcome::Acquired(fencing_token)) => {
                    return AttemptResult::Acquired(fencing_token);
                }
                // Wait for the missing votes, which show whether this is contention or an outage.
                Some(Outcome::Held(_)) if self.lacks_voters() && self.may_get_voters() => {}
                Some(Outcome::Held(held)) => return self.held(held),
                Some(Outcome::Unknown { .. } | Outcome::TooLate) => return self.unknown(),
                None => {}
            }
            let reconnect_deadline = if is_short { reconnect_deadline } else { Timestamp::MAX };
            let mut timer = self.attempt.poll_timer().unwrap_or(Timestamp::MAX);
            if let Some(held) = self.rival()
                && let age = refusers.record(&self.attempt)
                && age < max_age
            {
                // The votes are split with a rival. Wait for the remaining nodes only about as long
                // as a new attempt would take, or longer if the rival's key has stayed, and then
                // give up.
                let now = clock::now();
                let grace = now.since(self.attempt.sent()).max(MIN_GRACE).max(age / 2);
                let end = *split_end.get_or_insert(now + grace);
                if now >= end {
                    return AttemptResult::Held(held.clone());
                }
                timer = timer.min(end);
            }
            match timers
                .within_limit(timer.min(reconnect_deadline), self.responses.recv())
                .await
                .flatten()
            {
                Some(NodeResponse::Vote(id, answer)) => self.handle_vote(id, answer),
                Some(NodeResponse::Confirmation(id, answer)) => {
                    self.handle_confirmation(id, answer);
                }
                None => {
                    if clock::now() >= reconnect_deadline {
                        self.skip_unreachable(|_| true);
                    }
                    self.attempt.handle_time(clock::now());
                }
            }
        }
    }

    /// How long the nodes that were unreachable need for an answer, if they are back.
    fn time_to_reconnect(&self) -> Duration {
        let nodes = self.voters.ids().zip(&self.requests);
        let unreachable = nodes.filter(|(_, node)| node.unreachable.is_some());
        let trips = unreachable.map(|(id, _)| self.voters.link(id).round_trip() * TRIPS);
        trips.max().unwrap_or_default()
    }

    /// Returns the rival attempt with which this one has split the votes: together they have a
    /// majority, this one alone does not, and some nodes have yet to vote.
    fn rival(&self) -> Option<&Held> {
        let states = self.attempt.node_states();
        let refusals = states.iter().filter_map(|state| match state.vote() {
            Some(Vote::Refused { held, .. }) => Some(held),
            _ => None,
        });
        let rival = refusals.clone().next()?;
        let granted = self.voters.ids().filter(|id| self.attempt.holds(*id)).count();
        let needed = self.voters.quorum().needed();
        if granted >= needed || granted + refusals.count() < needed || self.lacks_voters() {
            return None;
        }
        states.iter().any(|state| state.vote().is_none()).then_some(rival)
    }

    /// Whether an ineligible node has refused, and no majority of eligible nodes has voted. Such a
    /// refusal does not show that the lock is held, since an ineligible node also sets the key for
    /// a rival attempt that then fails.
    fn lacks_voters(&self) -> bool {
        let mut nodes = self.requests.iter().zip(self.attempt.node_states());
        let has_ineligible_refuser = nodes.any(|(node, state)| {
            node.ineligible.is_some() && matches!(state.vote(), Some(Vote::Refused { .. }))
        });
        let has_voted = |state: &NodeState| !matches!(state.vote(), None | Some(Vote::Unknown));
        has_ineligible_refuser && !self.has_eligible_majority(has_voted)
    }

    /// Whether a majority of eligible nodes may have voted once all have answered.
    fn may_get_voters(&self) -> bool {
        self.has_eligible_majority(|state| !matches!(state.vote(), Some(Vote::Unknown)))
    }

    fn has_eligible_majority(&self, is_one: impl Fn(&NodeState) -> bool) -> bool {
        let nodes = self.requests.iter().zip(self.attempt.node_states());
        let eligible = nodes.filter(|(node, state)| node.ineligible.is_none() && is_one(state));
        eligible.count() >= self.voters.quorum().needed()
    }

    /// The nodes that have not answered yet, and were not known to be unreachable.
    fn open(&self) -> impl Iterator<Item = &NodeRequest> {
        let is_open = |node: &&NodeRequest| !node.answered && node.last_error.is_none();
        self.requests.iter().filter(is_open).filter(|node| node.unreachable.is_none())
    }

    /// Returns the attempt's result when so many nodes have refused that no majority is possible.
    fn held(&self, held: Held) -> AttemptResult {
        let found = |node_state: &NodeState| match node_state.vote() {
            Some(Vote::Refused { held, .. }) if self.request.kind.refuses(held) => {
                Some(held.holder.clone())
            }
            _ => None,
        };
        let mut found = self.attempt.node_states().iter().filter_map(found);
        let quorum = self.voters.quorum();
        // Report "not a lock" only if so many nodes have such a value that no majority is possible
        // without them.
        match found.nth(quorum.nodes() - quorum.needed()) {
            Some(found) => AttemptResult::NotALock(found),
            None if self.lacks_voters() => self.unknown(),
            None => AttemptResult::Held(held),
        }
    }

    /// The result if the outcome is unknown, with the failure of each node.
    fn unknown(&self) -> AttemptResult {
        let needed = self.voters.quorum().needed();
        let is_over = clock::now() >= self.attempt.sent() + self.limit.span;
        let mut granted = 0;
        let mut failed = Vec::new();
        let mut refused = Vec::new();
        for (id, (request, node_state)) in
            self.voters.ids().zip(self.requests.iter().zip(self.attempt.node_states()))
        {
            granted += usize::from(self.attempt.holds(id));
            let last_error = request.last_error.as_ref().or(request.unreachable.as_ref()).cloned();
            match node_state.vote() {
                Some(Vote::Refused { held, .. }) => {
                    refused.push(held.clone());
                    if self.lacks_voters() {
                        failed.extend(request.ineligible.clone());
                    }
                }
                Some(Vote::Granted(_)) => failed.extend(last_error),
                Some(Vote::Unknown) | None => failed.push(last_error.unwrap_or_else(|| {
                    if is_over {
                        let late = self.voters.error(id, NodeErrorKind::TimedOut);
                        self.limit.explain(late.maybe_applied())
                    } else {
                        self.voters.outpaced(id)
                    }
                })),
            }
        }
        // Count the nodes whose answers were not awaited as possible votes when deciding whether
        // this is contention.
        let open = if is_over { 0 } else { self.open().count() };
        let is_contended = granted < needed && granted + refused.len() + open >= needed;
        let held = if is_contended { refused.into_iter().next() } else { None };
        AttemptResult::Indeterminate(NoQuorum::new(granted, needed, failed), held)
    }

    /// Records whether the node is eligible to vote, and returns its answer. Once ineligible, a
    /// node stays so for the rest of the attempt, since a later answer may concern a key that it
    /// set while ineligible.
    fn record_eligibility<A>(
        &mut self,
        id: NodeId,
        checked: Result<Checked<A>, NodeError>,
    ) -> Result<A, NodeError> {
        if let Some(node) = self.requests.get_mut(id.0)
            && node.ineligible.is_none()
        {
            let by_marker = checked.as_ref().ok().and_then(|checked| checked.ineligible.clone());
            node.ineligible =
                by_marker.or_else(|| self.voters.judge(id, self.request.max_ttl).err());
        }
        checked.map(|checked| checked.answer)
    }

    fn handle_vote(&mut self, id: NodeId, checked: Result<Checked<Ballot>, NodeError>) {
        let now = clock::now();
        let ballot = self.record_eligibility(id, checked);
        // `More` means that the node has only removed old entries from its queue, and has not
        // voted. Ask again while the time limit allows.
        if matches!(ballot, Ok(Ballot { answer: Ok(AcquireAnswer::More), counter: Some(_) }))
            && now < self.attempt.sent() + self.limit.span
        {
            return self.send(id, self.vote.clone(), NodeResponse::Vote);
        }
        let (mut vote, mut error) = match ballot {
            Ok(ballot) => self.read_ballot(id, ballot),
            Err(error) => (Vote::Unknown, Some(error)),
        };
        let Some(node) = self.requests.get_mut(id.0) else { return };
        if let (Vote::Granted(fencing_token), Some(ineligible)) = (&vote, &node.ineligible) {
            // An ineligible node may have forgotten an earlier grant, so count its vote as unknown.
            // Remember its grant, to undo it or add it to the lease later.
            node.granted_while_ineligible = Some(*fencing_token);
            node.last_error = Some(ineligible.clone());
            vote = Vote::Unknown;
            error = None;
        }
        node.answered = true;
        node.unreachable = None;
        self.attempt.handle_vote(now, id, vote);
        if let Some(error) = error {
            node.failed(self.limit.explain(error));
        }
    }

    /// Converts a node's answer into its vote, and the node's error if there is one.
    fn read_ballot(&self, id: NodeId, ballot: Ballot) -> (Vote, Option<NodeError>) {
        let Ballot { answer, counter } = ballot;
        let error = counter.and_then(|it| self.voters.counter_error(id, it.last, it.wall_us));
        let last_fencing_token = counter.and_then(|counter| counter.last);
        let failure = match answer {
            Ok(AcquireAnswer::Granted { fencing_token, .. }) => {
                return (Vote::Granted(fencing_token), error);
            }
            Ok(AcquireAnswer::Held(held) | AcquireAnswer::Queued { held, .. }) => {
                return (Vote::Refused { held, last_fencing_token }, error);
            }
            Ok(AcquireAnswer::More) => ops::still_cleaning(&**self.voters.get(id)),
            // `Free` is a protocol error here, since only a request to resume can get that answer.
            Ok(AcquireAnswer::Free) => {
                self.voters.error(id, NodeErrorKind::Protocol).maybe_applied()
            }
            Err(fault) => self.voters.of_fault(id, fault, &self.request.key),
        };
        (Vote::Unknown, Some(failure))
    }

    fn handle_confirmation(
        &mut self,
        id: NodeId,
        checked: Result<Checked<Confirmation>, NodeError>,
    ) {
        let answer = self.record_eligibility(id, checked);
        let error = match &answer {
            // Report a fault as this node's error, except `Ahead`. That means that the fencing
            // token to confirm is too far ahead, which is the fault of the node that granted it.
            Ok(Confirmation::Faulty(fault)) if *fault != FenceFault::Ahead => {
                Some(self.voters.of_fault(id, *fault, &self.request.key))
            }
            Ok(_) => None,
            Err(error) => Some(error.clone()),
        };
        let Some(node) = self.requests.get_mut(id.0) else { return };
        let counted = if node.ineligible.is_none() { answer.ok() } else { None };
        self.attempt.handle_confirmed(clock::now(), id, counted);
        if let Some(error) = error {
            node.failed(self.limit.explain(error));
        }
    }

    /// Stops waiting for the nodes that were unreachable before the attempt, and that `is_one`
    /// selects.
    fn skip_unreachable(&mut self, is_one: impl Fn(NodeId) -> bool) {
        for (id, node) in (0..).map(NodeId).zip(&mut self.requests) {
            if let Some(error) = node.unreachable.take_if(|_| is_one(id)) {
                node.last_error = Some(error);
                self.attempt.handle_vote(clock::now(), id, Vote::Unknown);
            }
        }
    }

    /// Returns the next node that needs an undo of the failed attempt, because it may have the key
    /// or may still receive the request.
    pub(super) fn poll_undo(&mut self) -> Option<(NodeId, PendingCleanup)> {
        while let Some(id) = self.attempt.poll_undo() {
            let node = self.requests.get(id.0)?;
            if node.granted_while_ineligible.is_some() {
                return Some((id, PendingCleanup::default()));
            }
            let last_error = if node.answered { node.last_error.as_ref() } else { None };
            let ambiguous = last_error.is_some_and(NodeError::may_be_applied);
            // Skip a node that has not granted, and whose error shows that the request had no
            // effect.
            if last_error.is_none() || ambiguous || self.attempt.holds(id) {
                return Some((id, PendingCleanup { ambiguous, ..PendingCleanup::default() }));
            }
        }
        None
    }

    /// What is known about the new lease on each node.
    pub(super) fn placement(&self) -> Vec<NodeHold> {
        let now = clock::now();
        let placement = self.requests.iter().enumerate().map(|(index, node)| {
            if self.attempt.holds(NodeId(index)) {
                return NodeHold::granted(PendingCleanup::default(), now);
            }
            let mut hold = NodeHold::asked();
            if node.answered && node.granted_while_ineligible.is_none() {
                let last_error = node.last_error.as_ref();
                hold.is_unsure = last_error.is_some_and(NodeError::may_be_applied);
                hold.is_awaited = false;
                hold.cleanup.ambiguous = hold.is_unsure;
            }
            hold
        });
        placement.collect()
    }

    /// After a successful attempt, passes the remaining nodes' answers to the new lease as they
    /// arrive. Grants of ineligible nodes are added to the lease too, since the majority shows that
    /// nobody else has the lock.
    pub(super) fn follow(self, protocol: &Rc<QuorumProtocol>, id: LeaseId) {
        let until = self.attempt.sent() + self.limit.span;
        let Self { mut responses, sender, requests, attempt, .. } = self;
        drop(sender);
        for (id_of_node, node) in (0..).map(NodeId).zip(requests) {
            if let Some(fencing_token) = node.granted_while_ineligible {
                protocol.handle_late_grant(id, id_of_node, fencing_token, true);
            } else if let Some(fencing_token) = attempt.fencing_token(id_of_node) {
                protocol.raise_counter(id, id_of_node, fencing_token);
            }
        }
        let protocol = Rc::clone(protocol);
        self.calls.spawn(async move {
            while let Some(response) = responses.recv().await {
                if let NodeResponse::Vote(node, checked) = response {
                    let ballot = checked.map(|checked| checked.answer);
                    // Check the time limit by the clock. If this process was frozen meanwhile, the
                    // other nodes' keys may have expired, so a late grant must not count at once.
                    let is_in_time = clock::now() <= until;
                    protocol.handle_late_ballot(id, node, ballot, is_in_time);
                }
            }
        });
    }
}

/// The shortest wait for the remaining votes after a split vote. The votes of healthy nodes in one
/// data centre arrive within this time of each other.
const MIN_GRACE: Duration = Duration::from_millis(2);
