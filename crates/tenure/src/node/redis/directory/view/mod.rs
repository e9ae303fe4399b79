//! The client's view of the topology. It decides which *sources* (cluster nodes or sentinels) to
//! ask where the primaries are, which to believe, and when to ask again.
//!
//! It is a state machine without I/O or a clock. Its driver passes it events and the time, and
//! carries out the [`Action`]s that it returns. A *round* is one topology refresh. This file
//! decides when a round begins; `cluster` and `sentinels` decide whom it asks and believes.
//!
//! * While the client holds a lock, waits for one or sends requests, a round begins at a fixed
//!   interval, and soon after each failure.
//! * An idle client begins no rounds. It sends one request in ten seconds, only to learn of new
//!   sources before the old ones are gone. News of a failover wakes it only in the first minute
//!   after its last request.
//! * So an idle client may miss a failover, after which the old primary still takes writes. Its
//!   next requests therefore wait for a round, for at most `MAX_HOLD`.

mod cluster;
mod known_ids;
mod limits;
mod messages;
mod rules;
mod sentinels;
mod sources;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use tenure_core::{Timestamp, replicas::Witness, topology::HostPort};

pub(super) use self::cluster::of_another_cluster;
pub(in crate::node::redis) use self::messages::Finding;
pub(super) use self::messages::{
    Action, Ask, Event, Peers, PrimaryReport, Proof, Question, Reply, Source, Standing,
};
use self::{
    cluster::ClusterRules,
    limits::{AFTERMATH, HEAD_START, IDLE_AFTER, IDLE_INTERVAL, MAX_HOLD, MIN_INTERVAL},
    rules::{Reason, Rules, Verdict},
    sentinels::SentinelRules,
    sources::Sources,
};
use crate::error::NodeError;

pub(super) struct View {
    rules: Box<dyn Rules>,
    sources: Sources,
    phase: Phase,
    last_request: Timestamp,
    /// When the last topology refresh ended. `None` lets the next one start at once.
    last_round: Option<Timestamp>,
    /// The reason to begin the next round early, if there is one.
    wanted: Option<Reason>,
    /// When requests stop waiting for a topology refresh, and are routed by `latest` anyway. `None`
    /// if requests need not wait.
    hold_until: Option<Timestamp>,
    latest: Option<Finding>,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    Active,
    Idle {
        next_question: Timestamp,
        /// Whether the last idle interval was used to open a connection, in which case the next one
        /// is used to ask about the topology.
        has_just_connected: bool,
    },
}

impl View {
    /// Creates the view of a cluster with these seeds. `name` is the user's address, as messages
    /// show it.
    pub(super) fn of_cluster(now: Timestamp, name: Arc<str>, seeds: &[HostPort]) -> Self {
        let sources = Sources::new(seeds.iter().cloned().map(Source::At).collect(), None);
        Self::new(now, Box::new(ClusterRules::new(name, now)), sources)
    }

    /// Creates the view of the cluster to which the single server in the user's address belongs.
    /// `server` is `None` for a Unix socket.
    pub(super) fn of_node(now: Timestamp, name: Arc<str>, server: Option<HostPort>) -> Self {
        let sources = Sources::new(vec![Source::Address], server);
        Self::new(now, Box::new(ClusterRules::new(name, now)), sources)
    }

    pub(super) fn of_sentinels(now: Timestamp, listed: &[HostPort]) -> Self {
        let sources = Sources::new(listed.iter().cloned().map(Source::At).collect(), None);
        Self::new(now, Box::<SentinelRules>::default(), sources)
    }

    fn new(now: Timestamp, rules: Box<dyn Rules>, sources: Sources) -> Self {
        Self {
            rules,
            sources,
            phase: Phase::Active,
            last_request: now,
            last_round: None,
            wanted: Some(Reason::Confirmation),
            hold_until: None,
            latest: None,
        }
    }

    /// Notes a request of the client. Returns whether that has woken the view, which the driver
    /// must then advance.
    pub(super) fn note_request(&mut self, now: Timestamp) -> bool {
        self.last_request = now;
        if !self.has_slept(now) {
            return false;
        }
        self.wake(now);
        true
    }

    /// Makes a topology refresh begin at once. If a topology is already known, it may be stale, so
    /// requests wait for the refresh, up to a limit.
    fn wake(&mut self, now: Timestamp) {
        self.phase = Phase::Active;
        self.last_round = None;
        self.wanted = Some(Reason::Confirmation);
        self.sources.close_pending();
        if self.latest.is_some() {
            let limit = if self.sources.have_all_failed() { HEAD_START } else { MAX_HOLD };
            self.hold_until = Some(now + limit);
        }
    }

    fn wake_in_aftermath(&mut self, now: Timestamp) {
        if now.since(self.last_request) < AFTERMATH {
            self.wake(now);
        }
    }

    const fn is_idle(&self) -> bool {
        matches!(self.phase, Phase::Idle { .. })
    }

    fn has_slept(&self, now: Timestamp) -> bool {
        match self.phase {
            Phase::Idle { .. } => true,
            Phase::Active if self.rules.is_in_round() => false,
            // If the next refresh is long overdue, the process was frozen and may have missed a
            // failover. A request can arrive before the overdue timer fires, so check the clock.
            Phase::Active => self
                .last_round
                .is_some_and(|last_round| now > last_round + self.rules.interval() + IDLE_AFTER),
        }
    }

    /// Whether requests must wait for the result of a topology refresh.
    pub(super) const fn holds_requests(&self) -> bool {
        self.hold_until.is_some()
    }

    /// Asks for an early topology refresh, because a request has failed or was redirected.
    pub(super) fn refresh(&mut self) {
        // If requests already wait for a refresh, its result will be recent enough, so no further
        // one is needed.
        if !self.holds_requests() {
            self.want_round(Reason::Failure);
        }
    }

    /// Asks for an early topology refresh, although nothing has failed.
    pub(super) fn read_again(&mut self) {
        self.want_round(Reason::Routine);
    }

    fn want_round(&mut self, reason: Reason) {
        self.wanted = self.wanted.max(Some(reason));
    }

    pub(super) fn handle(&mut self, now: Timestamp, source: &Source, event: Event) {
        match event {
            Event::Answered(reply) => {
                self.sources.record_answer(source);
                self.rules.handle_reply(now, source, reply, &mut self.sources);
            }
            Event::Failed(error) => {
                self.sources.record_failure(source);
                self.rules.handle_failure(source, error);
            }
            Event::Closed => {
                self.sources.record_closed(source);
                // A closed connection may mean that the servers are being replaced, and all could
                // be gone by the next regular refresh. So refresh now, unless this server was just
                // asked: one that hangs up after each answer would cause endless refreshes.
                if !self.sources.was_asked_within(now, source, MIN_INTERVAL) {
                    self.want_round(Reason::Routine);
                }
            }
            Event::Switched if self.is_idle() => self.wake_in_aftermath(now),
            Event::Switched => self.rules.handle_switch(now, source, &mut self.sources),
        }
    }

    /// Starts the rounds and questions that are due, and returns the actions for the driver.
    /// `is_in_use` says whether the client holds a lease or waits for one.
    pub(super) fn advance(&mut self, now: Timestamp, is_in_use: bool) -> Vec<Action> {
        if self.is_idle() && self.rules.wants_round() {
            self.wake_in_aftermath(now);
        }
        if !self.rules.is_in_round() {
            self.begin_round_if_due(now, is_in_use);
        }
        self.ask_while_idle(now);
        let report = self.judge(now);
        let mut actions = self.sources.take_actions();
        actions.extend(report.map(Action::Report));
        actions
    }

    /// When the driver must call [`Self::advance`] if no event comes first.
    pub(super) fn next_deadline(&self) -> Timestamp {
        let next = match self.phase {
            Phase::Idle { next_question, .. } => Some(next_question),
            Phase::Active if self.rules.is_in_round() => self.rules.deadline(&self.sources),
            Phase::Active => Some(self.next_round()),
        };
        next.into_iter().chain(self.hold_until).min().unwrap_or(Timestamp::MAX)
    }

    /// Returns the identity that a server must show before a link uses it. `server` is `None` for a
    /// Unix socket.
    pub(super) fn required_proof(&self, server: Option<&HostPort>) -> Option<Proof> {
        self.rules.required_proof(server, &self.sources)
    }

    /// What the sources have lately said about a primary and its replicas.
    pub(super) fn witness_of(&self, now: Timestamp, primary: &HostPort) -> Witness {
        match &self.latest {
            Some(Finding::Slots { map, .. }) if map.has_no_replica(primary) => {
                Witness::ReplicasFailed
            }
            _ => self.rules.witness_of(now, primary, &self.sources),
        }
    }

    pub(super) const fn latest(&self) -> Option<&Finding> {
        self.latest.as_ref()
    }

    fn next_round(&self) -> Timestamp {
        let Some(last_round) = self.last_round else { return Timestamp::default() };
        if self.wanted.is_some() || self.rules.wants_round() {
            return last_round + MIN_INTERVAL;
        }
        last_round + self.rules.interval()
    }

    fn begin_round_if_due(&mut self, now: Timestamp, is_in_use: bool) {
        if self.is_idle() || now < self.next_round() {
            return;
        }
        if let Some(last_round) = self.last_round
            && !is_in_use
            && now.since(self.last_request) >= IDLE_AFTER
        {
            let next_question = last_round + self.rules.interval().max(IDLE_INTERVAL);
            self.phase = Phase::Idle { next_question, has_just_connected: false };
            return;
        }
        let mut reason = self.wanted.take().unwrap_or(Reason::Routine);
        if self.latest.is_none() {
            reason = Reason::Confirmation;
        }
        self.last_round = Some(now);
        self.rules.begin_round(now, reason, &mut self.sources);
    }

    /// Sends an idle client's periodic request, if it is due. Logging in counts as a request, so
    /// one interval either opens a connection or asks a question.
    fn ask_while_idle(&mut self, now: Timestamp) {
        let Phase::Idle { next_question, has_just_connected } = self.phase else { return };
        if now < next_question {
            return;
        }
        let sources = &mut self.sources;
        let in_order = sources.in_order();
        let to_ask = in_order.iter().find(|source| sources.is_connected(source)).cloned();
        let to_connect = match to_ask {
            None => sources.youngest_first().into_iter().next(),
            Some(_) if has_just_connected => None,
            Some(_) => sources.next_to_connect(now),
        };
        if let Some(source) = &to_connect {
            sources.ask(now, source, Question::Hello);
        } else if let Some(source) = &to_ask {
            sources.ask(now, source, self.rules.idle_question());
        }
        let next_question = now + self.rules.interval().max(IDLE_INTERVAL);
        self.phase = Phase::Idle { next_question, has_just_connected: to_connect.is_some() };
    }

    /// Advances the topology refresh, and returns what to report to the node, if anything. If
    /// requests have waited and the refresh gives nothing new in time, repeats the last finding:
    /// the primary may work although the servers that were asked do not.
    fn judge(&mut self, now: Timestamp) -> Option<Result<Finding, NodeError>> {
        if self.rules.is_in_round() {
            self.last_round = Some(now);
        }
        let verdict = self.rules.advance(now, &mut self.sources);
        if verdict.is_none() && self.hold_until.is_none_or(|until| now < until) {
            return None;
        }
        let was_holding = self.hold_until.take().is_some();
        match verdict {
            Some(Verdict::Found(finding)) => {
                self.latest = Some(finding);
                // A slow answer may arrive after the client has become idle. Become active, so that
                // the requests which this finding triggers need not wait for another round.
                self.phase = Phase::Active;
                self.last_round = Some(now);
            }
            _ if was_holding => {}
            Some(Verdict::Failed(error)) => return Some(Err(error)),
            Some(Verdict::Unchanged) | None => return None,
        }
        self.latest.clone().map(Ok)
    }
}
