//! Decides which nodes to ask for a cluster's slot map, and which to believe.
//!
//! A node that is cut off keeps its old map, and a former primary takes writes until it notices. So
//! each topology refresh (a *round*) asks three nodes. If they disagree, it asks more nodes, and
//! asks each for its epoch.
//!
//! The client recognizes its cluster by node ids, and not by addresses. A dead node's address may
//! be reused by another cluster, which would grant locks that are already held in this one.

mod election;

use std::{sync::Arc, time::Duration};

use tenure_core::{
    Timestamp,
    topology::{HostPort, SlotMap},
};

use self::election::Vote;
use super::{
    known_ids::KnownIds,
    limits::{HEAD_START, PANEL, ROUND_TIMEOUT},
    messages::{Finding, Proof, Question, Reply, Source},
    rules::{Reason, Rules, Verdict, most_telling, wait_for_others},
    sources::Sources,
};
use crate::error::{NodeError, NodeErrorKind};

pub(super) struct ClusterRules {
    /// The user's address, as messages show it.
    name: Arc<str>,
    adopted: Option<SlotMap>,
    ids: KnownIds,
    /// When a node of this cluster last gave a map.
    last_contact: Timestamp,
    /// Why the last round found no map.
    last_error: Option<NodeError>,
    /// When a request last failed without a new slot map to explain the failure. A failover may be
    /// under way.
    unexplained_failure: Option<Timestamp>,
    /// Whether a node has returned a map that differs from the adopted one, after the topology
    /// refresh had ended. This triggers another refresh.
    has_late_dissent: bool,
    /// Whether a node has refused to show its epoch. `CLUSTER INFO` is optional, and asking again
    /// would only fill the server's `ACL LOG`.
    is_standing_hidden: bool,
    round: Option<Round>,
}

struct Round {
    reason: Reason,
    began: Timestamp,
    /// How many nodes this refresh wants a slot map from. More nodes are asked until that many have
    /// answered or are about to.
    size: usize,
    /// When to ask one more node; `None` once two have answered, or there is none left.
    next_widening: Option<Timestamp>,
    /// Whether the nodes disagree. The refresh then ignores `size`, and asks every node that
    /// `may_ask` allows.
    is_disputed: bool,
    /// When the first map of the client's own cluster arrived. `None` until then, and while the
    /// answers suggest that the cluster was replaced.
    first_answer: Option<Timestamp>,
    asked: Vec<Source>,
    votes: Vec<Vote>,
    errors: Vec<NodeError>,
}

/// The slot maps from one topology refresh, split into those of the client's own cluster and those
/// of another.
struct Tally<'a> {
    own: Vec<&'a Vote>,
    /// The slot maps from a cluster other than the client's own. If several such clusters have
    /// answered, this is the one at the most of the addresses that the user has listed.
    rival: Vec<&'a Vote>,
}

impl ClusterRules {
    pub(super) fn new(name: Arc<str>, now: Timestamp) -> Self {
        Self {
            name,
            adopted: None,
            ids: KnownIds::default(),
            last_contact: now,
            last_error: None,
            unexplained_failure: None,
            has_late_dissent: false,
            is_standing_hidden: false,
            round: None,
        }
    }

    fn is_foreign(&self, map: &SlotMap) -> bool {
        self.ids.excludes(map.node_ids())
    }

    fn is_adopted(&self, map: &SlotMap) -> bool {
        self.adopted.as_ref().is_some_and(|adopted| is_same_routing(adopted, map))
    }

    fn handle_map(&mut self, now: Timestamp, from: &Source, map: SlotMap, sources: &mut Sources) {
        let is_foreign = self.is_foreign(&map);
        if !is_foreign {
            self.last_contact = now;
            map.nodes().iter().for_each(|node| sources.learn(now, node));
        }
        if let Some(round) = &mut self.round {
            return round.add_vote(from, map);
        }
        if is_foreign {
            sources.set_dissent(from, true);
            return sources.close(from);
        }
        // This map arrived outside a refresh, so do not adopt it: a single node may be stale. If it
        // newly differs from the adopted map, request another refresh.
        if self.adopted.is_some() {
            let dissents = !self.is_adopted(&map);
            self.has_late_dissent |= dissents && !sources.dissents(from);
            self.ids.learn(now, map.node_ids());
            sources.set_dissent(from, dissents);
        }
        sources.forget_unnamed(now);
        sources.close_surplus();
    }

    fn tally<'a>(&self, round: &'a Round, sources: &Sources) -> Tally<'a> {
        let (foreign, mut own): (Vec<_>, Vec<_>) =
            round.votes.iter().partition(|vote| self.is_foreign(&vote.map));
        if self.ids.is_empty() {
            own = election::cluster_at_most_seeds(&own, sources);
        }
        Tally { own, rival: election::cluster_at_most_seeds(&foreign, sources) }
    }

    /// Whether the answers so far show that a new cluster has replaced the known one at the user's
    /// seed addresses.
    fn is_replaced(&self, now: Timestamp, round: &Round, sources: &Sources) -> bool {
        let tally = self.tally(round, sources);
        let seeds = election::count_seeds(&tally.rival, sources);
        if seeds > sources.listed().len() / 2 {
            return seeds > tally.own.len();
        }
        // Another cluster answers at no more than half of the seeds, so accept it only if the known
        // nodes are gone. Nodes that fail quickly, by refusing connections, are gone. Silent ones
        // may only be out of reach, so give them `GIVE_UP_AFTER`.
        let are_gone =
            now.since(round.began) < ROUND_TIMEOUT || now.since(self.last_contact) > GIVE_UP_AFTER;
        seeds > 0 && tally.own.is_empty() && are_gone
    }

    fn ask_more(&self, now: Timestamp, round: &mut Round, sources: &mut Sources) {
        let own = self.tally(round, sources).own;
        let answers = own.len();
        let nodes = election::count_nodes(own.into_iter(), sources);
        if round.next_widening.is_some_and(|at| now >= at) {
            round.size += 1;
        }
        let answering = round.asked.iter().filter(|source| sources.is_pending(source)).count();
        let mut missing = round.size.saturating_sub(answers + answering);
        let mut candidates = sources.in_order();
        // Ask the user's address first, since the addresses that the nodes announce may be
        // unreachable.
        candidates.sort_by_key(|source| *source != Source::Address);
        let mut is_any_left = false;
        for source in candidates {
            if !round.may_ask(&source, sources) {
                continue;
            }
            if missing == 0 && !round.is_disputed {
                is_any_left = true;
                break;
            }
            missing = missing.saturating_sub(1);
            match round.reason {
                Reason::Routine => sources.ask(now, &source, Question::Slots),
                _ => sources.ask_urgently(now, &source, Question::Slots),
            }
            round.asked.push(source);
        }
        if nodes >= 2 || !is_any_left {
            round.next_widening = None;
        } else if round.next_widening.is_none_or(|at| now >= at) {
            round.next_widening = Some(now + HEAD_START);
        }
    }

    fn ask_for_standings(&self, now: Timestamp, round: &mut Round, sources: &mut Sources) {
        if self.is_standing_hidden || round.votes.iter().all(|vote| vote.faction == 0) {
            return;
        }
        for vote in &mut round.votes {
            if !vote.was_asked_for_standing && !self.is_foreign(&vote.map) {
                vote.was_asked_for_standing = true;
                sources.ask(now, &vote.source, Question::Standing);
            }
        }
    }

    fn conclude(&mut self, now: Timestamp, round: &Round, sources: &mut Sources) -> Verdict {
        let tally = self.tally(round, sources);
        let votes = if self.is_replaced(now, round, sources) { tally.rival } else { tally.own };
        // In a tie, prefer the adopted map. If a failed request caused this refresh, prefer a
        // different map instead.
        let has_failed = round.reason == Reason::Failure;
        if has_failed {
            self.unexplained_failure = Some(now);
        }
        self.unexplained_failure.take_if(|failed_at| now.since(*failed_at) > FAILOVER_TIME);
        let is_preferred = |map: &SlotMap| self.is_adopted(map) != has_failed;
        let Some(winner) = election::winner(&votes, sources, is_preferred) else {
            let error = self.error_of(round);
            self.last_error = Some(error.clone());
            round.votes.iter().for_each(|vote| sources.set_dissent(&vote.source, true));
            return Verdict::Failed(error);
        };
        let mut supporters = Vec::new();
        self.ids = KnownIds::default();
        for vote in votes.iter().filter(|vote| vote.faction == winner.faction) {
            supporters.push(&vote.source);
            self.ids.learn(now, vote.map.node_ids());
            vote.map.nodes().iter().for_each(|node| sources.learn(now, node));
        }
        for vote in &round.votes {
            sources.set_dissent(&vote.source, !supporters.contains(&&vote.source));
        }
        sources.forget_named_before(now);
        if !self.is_adopted(&winner.map) {
            self.unexplained_failure = None;
        }
        self.adopted = Some(winner.map.clone());
        self.last_contact = now;
        self.last_error = None;
        // Choose which agreeing node to report as the map's source. Prefer the user's address,
        // since requests keep going there while it is the source. Avoid it after a failure: a node
        // that is cut off may have the right map, but refuses every request.
        let source =
            supporters.into_iter().min_by_key(|it| (**it == Source::Address) == has_failed);
        let source = source.unwrap_or(&winner.source);
        Verdict::Found(Finding::Slots {
            map: winner.map.clone(),
            source: self.name_of(source),
            is_from_address: *source == Source::Address,
        })
    }

    fn error_of(&self, round: &Round) -> NodeError {
        let strangers = round.votes.iter().map(|it| of_another_cluster(&self.name_of(&it.source)));
        let strangers: Vec<_> = strangers.collect();
        most_telling(strangers.iter().chain(&round.errors))
            .unwrap_or_else(|| NodeError::new(&self.name, NodeErrorKind::Down))
    }

    fn name_of(&self, source: &Source) -> Arc<str> {
        match source {
            Source::Address => Arc::clone(&self.name),
            Source::At(node) => node.to_string().into(),
        }
    }
}

impl Round {
    fn add_vote(&mut self, from: &Source, map: SlotMap) {
        self.note_asked(from);
        let agreeing = self
            .votes
            .iter()
            .find(|vote| is_same_routing(&vote.map, &map) && !vote.map.is_foreign_to(&map));
        let faction = agreeing.map_or(self.votes.len(), |vote| vote.faction);
        self.is_disputed |= faction != 0;
        let source = from.clone();
        self.votes.push(Vote {
            source,
            map,
            faction,
            standing: None,
            was_asked_for_standing: false,
        });
    }

    /// Adds a node to those asked in this refresh. The node may be answering a question from an
    /// earlier refresh, and that answer is used too.
    fn note_asked(&mut self, source: &Source) {
        if !self.asked.contains(source) {
            self.asked.push(source.clone());
        }
    }

    /// Whether this round may still ask `source`. The limit on asked nodes does not apply to seeds,
    /// since all other nodes may have been replaced.
    fn may_ask(&self, source: &Source, sources: &Sources) -> bool {
        if self.asked.contains(source) || sources.is_pending(source) {
            return false;
        }
        let learned = self.asked.iter().filter(|asked| !sources.is_listed(asked));
        sources.is_listed(source) || learned.count() < MAX_LEARNED_ASKED
    }

    /// When to stop waiting for the nodes that have not answered.
    fn end(&self, sources: &Sources) -> Option<Timestamp> {
        let nodes = election::count_nodes(self.votes.iter(), sources);
        let is_agreed = nodes >= 2 && !self.is_disputed && !self.lacks_seeds(sources);
        Some(self.first_answer? + wait_for_others(is_agreed, sources))
    }

    /// Whether fewer than two of the user's seed addresses have answered, while another seed's
    /// answer is awaited. Agreement means little then: it may all come from one seed that belongs
    /// to another cluster, and the nodes that this seed named.
    fn lacks_seeds(&self, sources: &Sources) -> bool {
        let answered = self.votes.iter().filter(|vote| sources.is_listed(&vote.source));
        answered.count() < 2 && sources.awaited().any(|source| sources.is_listed(source))
    }
}

impl Rules for ClusterRules {
    fn interval(&self) -> Duration {
        match &self.last_error {
            Some(error) if !error.is_retryable() => REFUSED_INTERVAL,
            Some(_) if self.adopted.is_none() => RETRY_INTERVAL,
            _ if self.unexplained_failure.is_some() => RETRY_INTERVAL,
            _ => INTERVAL,
        }
    }

    fn idle_question(&self) -> Question {
        Question::Slots
    }

    fn begin_round(&mut self, now: Timestamp, reason: Reason, _sources: &mut Sources) {
        self.round = Some(Round {
            reason,
            began: now,
            // After a failure, ask one more node, since the usual ones may all be cut off together.
            size: if reason == Reason::Failure { PANEL + 1 } else { PANEL },
            next_widening: None,
            is_disputed: std::mem::take(&mut self.has_late_dissent),
            first_answer: None,
            asked: Vec::new(),
            votes: Vec::new(),
            errors: Vec::new(),
        });
    }

    fn is_in_round(&self) -> bool {
        self.round.is_some()
    }

    fn deadline(&self, sources: &Sources) -> Option<Timestamp> {
        let round = self.round.as_ref()?;
        round.end(sources).into_iter().chain(round.next_widening).min()
    }

    fn wants_round(&self) -> bool {
        self.has_late_dissent
    }

    fn handle_reply(&mut self, now: Timestamp, from: &Source, reply: Reply, sources: &mut Sources) {
        match reply {
            Reply::Slots(map) => self.handle_map(now, from, map, sources),
            Reply::Standing(standing) => {
                self.is_standing_hidden |= standing.is_none();
                let mut votes = self.round.iter_mut().flat_map(|round| &mut round.votes);
                if let Some(vote) = votes.find(|vote| vote.source == *from) {
                    vote.standing = standing;
                }
            }
            Reply::Hello | Reply::Primary { .. } | Reply::Peers(_) => {}
        }
    }

    fn handle_failure(&mut self, from: &Source, error: NodeError) {
        if let Some(round) = &mut self.round {
            round.note_asked(from);
            round.errors.push(error);
        }
    }

    fn advance(&mut self, now: Timestamp, sources: &mut Sources) -> Option<Verdict> {
        let mut round = self.round.take()?;
        round.is_disputed |= round.votes.iter().any(|vote| self.is_foreign(&vote.map));
        self.ask_more(now, &mut round, sources);
        self.ask_for_standings(now, &mut round, sources);
        // `first_answer` starts the timeout for slower nodes. Leave it unset while the known
        // cluster seems gone or replaced, since only the answers of all nodes can confirm that.
        if self.tally(&round, sources).own.is_empty() || self.is_replaced(now, &round, sources) {
            round.first_answer = None;
        } else {
            round.first_answer.get_or_insert(now);
        }
        if sources.is_any_pending() && round.end(sources).is_none_or(|end| now < end) {
            self.round = Some(round);
            return None;
        }
        let verdict = self.conclude(now, &round, sources);
        sources.close_surplus();
        Some(verdict)
    }

    /// Once a map is adopted, a server must show a known node id in its own slot map before it is
    /// used. This holds even for an address from a fresh map, since the cluster lists a dead node's
    /// address until it notices the death.
    fn required_proof(&self, _server: Option<&HostPort>, _sources: &Sources) -> Option<Proof> {
        self.adopted.as_ref()?;
        Some(Proof::NodeOf { ids: self.ids.clone(), is_cluster_alive: self.last_error.is_none() })
    }
}

fn is_same_routing(map: &SlotMap, other: &SlotMap) -> bool {
    // Most maps are equal, and that is the cheaper check.
    map == other || map.has_same_owners(other)
}

pub(in crate::node::redis::directory) fn of_another_cluster(node: &Arc<str>) -> NodeError {
    NodeError::new(node, NodeErrorKind::Down).reworded(
        Some("now belongs to another cluster"),
        "try again once the cluster has replaced the node that had this address",
    )
}

/// The time between routine refreshes of the slot map. A rolling replacement takes longer than this
/// for each node, so the client learns of new nodes before all old ones are gone.
const INTERVAL: Duration = Duration::from_secs(10);

/// The time between refreshes after a permanent error, such as a missing permission.
const REFUSED_INTERVAL: Duration = Duration::from_secs(600);

/// The time between refreshes until there is a first map, and after a failure that no new map has
/// explained. Requests to a hung primary fail seconds apart, so refreshing only at each failure
/// would find the new primary too late for a holder.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// How long a cluster with the default settings may take to notice that a primary is dead.
const FAILOVER_TIME: Duration = Duration::from_secs(30);

/// How long all known nodes may be silent before the client accepts another cluster at a seed
/// address. It is longer than a cluster with the default settings takes to replace nodes that are
/// cut off.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);
const _: () = assert!(GIVE_UP_AFTER.as_millis() > FAILOVER_TIME.as_millis());

/// The most discovered nodes, not counting seeds, that one round asks. If they do not answer, the
/// next round asks others.
const MAX_LEARNED_ASKED: usize = 8;
