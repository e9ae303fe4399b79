//! One round of votes for one acquisition.
//!
//! A round is decided when no further reply can change it. It needs a majority of nodes with
//! *equal* fencing tokens, even if another node has a larger one. That node is left out of the
//! majority and is not waited for, so one counter that is ahead costs no extra round trip.

mod node_state;
#[cfg(test)]
mod random;
#[cfg(test)]
mod tests;
mod vote;

use std::{hash::Hash, time::Duration};

use self::node_state::Refuser;
pub use self::{
    node_state::NodeState,
    vote::{Outcome, Vote},
};
use crate::{Confirmation, FencingToken, NodeId, Quorum, Timestamp, Ttl, agreeable};

/// One round of votes, followed by agreement on a fencing token. Each attempt has its own lock
/// token, which no later attempt reuses.
///
/// # The fencing token
///
/// Each node takes a grant's fencing token from its own counter. The counters may differ, for
/// example after an attempt that reached only some nodes. The attempt has a fencing token once a
/// majority of nodes *had exactly that last fencing token while this attempt held the lock there*.
/// If a majority grants the same fencing token, that is already true. Otherwise the attempt sends
/// *confirmations*: it asks the nodes that still hold our key to raise their last fencing token to
/// a common value. That value is the largest granted one that is not [far ahead](agreeable) of the
/// others. This costs one more round trip. After two such rounds the attempt fails.
///
/// This is sufficient whatever clocks do. The majorities of two attempts share a node. On that node
/// one attempt held the lock before the other, last fencing tokens never fall, and each grant
/// raises them. So the later grant is above the fencing token of the earlier attempt, and the
/// fencing token of the later attempt is at least its own grant on that node. Two simpler rules are
/// not sufficient: to require only equal fencing tokens, and to write the largest fencing token
/// also to nodes where another client holds the lock. `testing/models` has the counter-examples.
///
/// # What the caller must do
///
/// * Call [`Attempt::new`] before queueing the first request: validity counts from then.
/// * Ask each node that [`Attempt::poll_ask`] returns, once. Pass its answer to
///   [`Attempt::handle_vote`], or [`Vote::Unknown`] if it did not answer in time.
/// * After each answer, ask each node that [`Attempt::poll_confirm`] returns for a confirmation,
///   behind the first request on the same connection. Pass the answer, or `None`, to
///   [`Attempt::handle_confirmed`].
/// * Call [`Attempt::handle_time`] at the time that [`Attempt::poll_timer`] returns.
/// * Stop once [`Attempt::outcome`] returns an outcome. Unless the lock was acquired, send a
///   release to each node that [`Attempt::poll_undo`] returns, behind the requests on the same
///   connection. Repeat the release until the node answers or the TTL is over.
///
/// Votes may still be passed in after the outcome, and do not change it. But a node that granted
/// late [holds](Attempt::holds) the key, so the lease must include it.
#[derive(Clone, Debug)]
pub struct Attempt {
    quorum: Quorum,
    sent: Timestamp,
    /// The time from which a grant is too late, since less than `min_validity` would be left.
    latest: Timestamp,
    asked: usize,
    undone: usize,
    nodes: Vec<NodeState>,
    /// The largest fencing token that any node reported.
    seen: Option<FencingToken>,
    /// Until this time the attempt waits for a majority to grant equal fencing tokens. After it,
    /// the attempt asks the nodes to confirm a common one.
    grace: Option<Timestamp>,
    /// The fencing token that nodes are asked to confirm.
    confirming: Option<FencingToken>,
    rounds: u8,
    outcome: Option<Outcome>,
}

/// How often an attempt may ask the nodes to agree on a fencing token. A second round is needed if
/// replies are lost, or if a node whose grant never arrived turns out to have a larger fencing
/// token.
const MAX_ROUNDS: u8 = 2;

impl Attempt {
    /// Starts a round; `now` must be before the first request is queued. A lock with less than
    /// `min_validity` left once the answers are in counts as not acquired.
    #[must_use]
    pub fn new(now: Timestamp, quorum: Quorum, ttl: Ttl, min_validity: Duration) -> Self {
        Self {
            quorum,
            sent: now,
            latest: ttl.latest_grant(now, min_validity),
            asked: 0,
            undone: 0,
            nodes: vec![NodeState::default(); quorum.nodes()],
            seen: None,
            grace: None,
            confirming: None,
            rounds: 0,
            outcome: None,
        }
    }

    /// The next node to ask; `None` once all have been asked.
    #[must_use]
    pub fn poll_ask(&mut self) -> Option<NodeId> {
        let node = (self.asked < self.quorum.nodes()).then_some(NodeId(self.asked));
        self.asked += usize::from(node.is_some());
        node
    }

    /// Records a node's vote at `now`. A vote is final, unless it was unknown.
    pub fn handle_vote(&mut self, now: Timestamp, node: NodeId, vote: Vote) {
        if let Vote::Granted(fencing_token)
        | Vote::Refused { last_fencing_token: Some(fencing_token), .. } = vote
        {
            self.seen = self.seen.max(Some(fencing_token));
        }
        if let Some(state) = self.nodes.get_mut(node.0) {
            state.record_vote(vote);
            self.settle(now);
        }
    }

    /// The next node to ask for a confirmation, with the fencing token to confirm; `None` if there
    /// is none at the moment.
    #[must_use]
    pub fn poll_confirm(&mut self) -> Option<(NodeId, FencingToken)> {
        if self.outcome.is_some() {
            return None;
        }
        let fencing_token = self.confirming?;
        let (index, node) = self.nodes.iter_mut().enumerate().find(|(_, node)| node.to_confirm)?;
        node.to_confirm = false;
        node.unanswered += 1;
        Some((NodeId(index), fencing_token))
    }

    /// Records a node's answer to a confirmation at `now`. `answer` is `None` if the node did not
    /// answer in time, or sent another kind of reply.
    pub fn handle_confirmed(&mut self, now: Timestamp, node: NodeId, answer: Option<Confirmation>) {
        if let Some(Confirmation::Ours(fencing_token)) = answer {
            self.seen = self.seen.max(Some(fencing_token));
        }
        if let Some(state) = self.nodes.get_mut(node.0) {
            state.confirmed(answer);
            self.settle(now);
        }
    }

    /// When to call [`Attempt::handle_time`] if nothing happens before; `None` once there is an
    /// outcome.
    ///
    /// If a majority has granted different fencing tokens, the timer limits the wait for further
    /// grants that could make a majority equal. That wait is as long as the attempt had taken until
    /// then, since asking for confirmations would take about as long.
    #[must_use]
    pub fn poll_timer(&self) -> Option<Timestamp> {
        let grace = if self.rounds == 0 { self.grace } else { None };
        self.outcome.is_none().then(|| grace.unwrap_or(self.latest).min(self.latest))
    }

    /// Updates the attempt as time passes.
    pub fn handle_time(&mut self, now: Timestamp) {
        self.settle(now);
    }

    /// The outcome, as soon as no further vote can change it.
    #[must_use]
    pub fn outcome(&self) -> Option<Outcome> {
        self.outcome.clone()
    }

    /// The largest fencing token that any node reported. The next attempt proposes a larger one. A
    /// release may write this value to the nodes, so that their counters agree at the next grant.
    #[must_use]
    pub const fn seen(&self) -> Option<FencingToken> {
        self.seen
    }

    /// Returns the fencing token that a node reported while this attempt held the lock there, if
    /// any.
    #[must_use]
    pub fn fencing_token(&self, node: NodeId) -> Option<FencingToken> {
        self.nodes.get(node.0).and_then(NodeState::fencing_token)
    }

    /// Whether a node is known to have our key.
    #[must_use]
    pub fn holds(&self, node: NodeId) -> bool {
        self.fencing_token(node).is_some()
    }

    /// The next node that needs a release after a failed attempt: it granted, its vote is unknown,
    /// or it has not answered. A node that refused does not have our key.
    #[must_use]
    pub fn poll_undo(&mut self) -> Option<NodeId> {
        while self.undone < self.asked {
            let node = NodeId(self.undone);
            self.undone += 1;
            let vote = self.nodes.get(node.0).and_then(|node| node.vote.as_ref());
            if !matches!(vote, Some(Vote::Refused { .. })) {
                return Some(node);
            }
        }
        None
    }

    /// Whether the votes are split so far: some nodes refused, and no holder has a majority. In
    /// that case the lock may have no holder, so there is no lease to wait out.
    ///
    /// Holders are told apart by label and fencing token, since several may share a label, for
    /// example within one process.
    #[must_use]
    pub fn is_split(&self) -> bool {
        let holders = || self.nodes.iter().filter_map(NodeState::refuser);
        let one = |of: &Refuser<'_>| holders().filter(|other| of.may_be(other)).count();
        let most = holders().map(|holder| one(&holder)).max().unwrap_or(0);
        let granted = self.count(|node| node.fencing_token().is_some());
        most < self.quorum.needed() && most > 0 && (most < holders().count() || granted > 0)
    }

    /// When the attempt began; validity counts from here.
    #[must_use]
    pub const fn sent(&self) -> Timestamp {
        self.sent
    }

    /// What is known about each node, in order.
    #[must_use]
    pub fn node_states(&self) -> &[NodeState] {
        &self.nodes
    }

    /// Returns the attempt's progress towards an outcome, so that model checkers can compare
    /// attempts. It excludes [`Attempt::seen`] and the states of the nodes.
    #[must_use]
    pub fn progress(&self) -> impl Hash + Eq + '_ {
        let Self { grace, confirming, rounds, outcome, .. } = self;
        (grace, confirming, rounds, outcome)
    }

    fn settle(&mut self, now: Timestamp) {
        if self.outcome.is_some() {
            return;
        }
        let needed = self.quorum.needed();
        let granted = self.count(|node| node.fencing_token().is_some());
        if let Some(fencing_token) = self.agreed() {
            let is_late = now >= self.latest;
            self.outcome =
                Some(if is_late { Outcome::TooLate } else { Outcome::Acquired(fencing_token) });
        } else if now >= self.latest {
            self.outcome = Some(match granted >= needed {
                true => Outcome::TooLate,
                false => self.failed(granted),
            });
        } else if granted >= needed {
            self.agree(now, granted);
        } else {
            self.give_up_if_certain(granted);
        }
        self.check_decision(now);
    }

    /// Checks, in debug builds, that the votes justify the outcome, or the lack of one.
    fn check_decision(&self, now: Timestamp) {
        let nodes = self.quorum.nodes();
        debug_assert!(self.rounds <= MAX_ROUNDS, "the rounds of confirmations are bounded");
        match self.outcome {
            None => debug_assert!(now < self.latest, "an attempt ends when a grant is too late"),
            Some(Outcome::Acquired(fencing_token)) => {
                debug_assert!(2 * self.having(fencing_token) > nodes, "two grants share a node");
                debug_assert!(now < self.latest, "a grant leaves the minimum validity");
                debug_assert!(self.seen >= Some(fencing_token), "the next proposal is larger");
            }
            Some(Outcome::Held(_)) => debug_assert!(
                2 * self.count(|node| node.refusal().is_some()) >= nodes,
                "only refusals that rule out a majority show a held lock"
            ),
            Some(Outcome::Unknown { .. } | Outcome::TooLate) => {}
        }
    }

    /// The fencing token that a majority had while this attempt held the lock there.
    fn agreed(&self) -> Option<FencingToken> {
        let fencing_tokens = self.nodes.iter().filter_map(NodeState::fencing_token);
        fencing_tokens
            .filter(|&fencing_token| self.having(fencing_token) >= self.quorum.needed())
            .max()
    }

    /// Handles a majority of grants whose fencing tokens differ: keeps waiting, starts a round of
    /// confirmations, or fails the attempt.
    fn agree(&mut self, now: Timestamp, granted: usize) {
        let needed = self.quorum.needed();
        let may_confirm = |node: &NodeState, fencing_token| {
            node.fencing_token().is_none_or(|known| known < fencing_token) && node.may_confirm()
        };
        let goes_on = match self.confirming {
            None => {
                let equal = self.nodes.iter().filter_map(NodeState::fencing_token);
                let equal =
                    equal.map(|fencing_token| self.having(fencing_token)).max().unwrap_or(0);
                let is_possible = equal + self.count(NodeState::is_open) >= needed;
                let grace = *self.grace.get_or_insert_with(|| now + now.since(self.sent));
                is_possible && now < grace
            }
            Some(fencing_token) => {
                self.having(fencing_token) + self.count(|node| may_confirm(node, fencing_token))
                    >= needed
            }
        };
        if goes_on {
            return;
        }
        if self.rounds == MAX_ROUNDS {
            self.outcome = Some(self.failed(granted));
            return;
        }
        let fencing_tokens = self.nodes.iter().filter_map(NodeState::fencing_token);
        let Some(fencing_token) = agreeable(fencing_tokens, needed) else { return };
        self.rounds += 1;
        self.confirming = Some(fencing_token);
        for node in &mut self.nodes {
            node.to_confirm = node.can_be_asked(fencing_token);
        }
        // Evaluate the new round at once: if too few nodes can be asked, it has already failed.
        self.agree(now, granted);
    }

    /// Handles a round without a majority of grants. The attempt fails only once no vote can change
    /// the kind of failure: contention or a missing quorum.
    fn give_up_if_certain(&mut self, granted: usize) {
        let open = self.count(|node| {
            node.fencing_token().is_none()
                && node.refusal().is_none()
                && (node.is_open() || node.may_confirm())
        });
        let refused = self.count(|node| node.refusal().is_some());
        let blocking = self.blocking();
        let is_certain = refused >= blocking || refused + open < blocking;
        if granted + open < self.quorum.needed() && is_certain {
            self.outcome = Some(self.failed(granted));
        }
    }

    fn failed(&self, granted: usize) -> Outcome {
        let refusals = || self.nodes.iter().filter_map(NodeState::refusal);
        let spare = self.quorum.nodes() - self.quorum.needed();
        match node_state::last_to_end(refusals(), spare) {
            Some(held) => Outcome::Held(held.clone()),
            None => Outcome::Unknown { granted, needed: self.quorum.needed() },
        }
    }

    /// The number of refusals that rules out a majority.
    const fn blocking(&self) -> usize {
        self.quorum.nodes() - self.quorum.needed() + 1
    }

    fn having(&self, fencing_token: FencingToken) -> usize {
        self.count(|node| node.fencing_token() == Some(fencing_token))
    }

    fn count(&self, is: impl Fn(&NodeState) -> bool) -> usize {
        self.nodes.iter().filter(|node| is(node)).count()
    }
}
