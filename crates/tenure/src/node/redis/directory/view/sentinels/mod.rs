//! Decides which sentinels to ask for the primary, and which to believe.
//!
//! After a manual failover, the old primary takes writes and calls itself a primary for ten
//! seconds. Only the sentinels know better, so each topology refresh asks all of them. Normally the
//! client chooses the primary anew at each answer. If requests are waiting for the refresh, it
//! collects the answers first.
//!
//! The client recognizes its group of sentinels by their ids, and not by addresses. A dead
//! sentinel's address may be reused by another group whose primary has the same name.

mod election;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tenure_core::{
    Timestamp,
    replicas::Witness,
    topology::{Health, HostPort, Opinion},
};

use self::election::{Election, Vote};
use super::{
    known_ids::KnownIds,
    limits::ROUND_TIMEOUT,
    messages::{Finding, Peers, PrimaryReport, Proof, Question, Reply, Source},
    rules::{Reason, Rules, Verdict, most_telling, wait_for_others},
    sources::Sources,
};
use crate::error::{NodeError, NodeErrorKind};

#[derive(Default)]
pub(super) struct SentinelRules {
    adopted: Option<Adopted>,
    /// The ids of the group's sentinels.
    ids: KnownIds,
    members: BTreeMap<Source, Member>,
    /// The round in progress, if requests are waiting for its result. Other rounds keep no state
    /// here.
    round: Option<Round>,
}

struct Adopted {
    opinion: Opinion,
    /// When the client adopted this primary.
    since: Timestamp,
    run_id: Option<String>,
}

/// What the sentinel at one address has said.
struct Member {
    /// The sentinel's latest report on the primary. `None` if its last question has failed, or its
    /// answer is outdated.
    report: Option<PrimaryReport>,
    peers: Peers,
    peers_at: Timestamp,
    /// Whether the sentinel belongs to the group that monitors the adopted primary.
    is_trusted: bool,
}

struct Round {
    /// When the first usable answer arrived, which starts the timeout for the other sentinels.
    first_answer: Option<Timestamp>,
    is_unanimous: bool,
    /// The sources that have answered or failed.
    heard: Vec<Source>,
    errors: BTreeMap<Source, NodeError>,
}

/// The group of sentinels whose votes decide which primary the client uses.
struct Group<'a> {
    votes: Vec<Vote<'a>>,
    /// Whether this group differs from that of the adopted primary, or no primary is adopted yet.
    is_new: bool,
}

impl SentinelRules {
    /// Builds the question that asks a sentinel for the primary. The sentinel's peers identify its
    /// group, so the question asks for them too if they are out of date, or if the sentinel is
    /// untrusted or disagrees with the adopted primary.
    fn question_for(&self, now: Timestamp, source: &Source) -> Question {
        let adopted = self.adopted.as_ref().map(|adopted| &adopted.opinion);
        let knows_peers = self.members.get(source).is_some_and(|member| {
            let dissents = member.report.as_ref().is_some_and(|it| Some(&it.opinion) != adopted);
            member.is_trusted && !dissents && now.since(member.peers_at) < PEERS_INTERVAL
        });
        Question::Primary { with_peers: !knows_peers }
    }

    fn is_known(&self, peers: &Peers, run_id: Option<&String>) -> bool {
        let Some(adopted) = &self.adopted else { return false };
        matches!(peers, Peers::Hidden)
            || peers.ids().any(|id| self.ids.contains(id))
            || (run_id.is_some() && run_id == adopted.run_id.as_ref())
    }

    /// Whether this report is superseded by the adopted primary, and was requested before the
    /// client adopted it. Such a report may predate the failover. A sentinel must repeat it when
    /// asked again before it can lead the client back to the old primary.
    fn is_outdated(&self, report: &PrimaryReport, asked_at: Option<Timestamp>) -> bool {
        self.adopted.as_ref().is_some_and(|adopted| {
            adopted.opinion.supersedes(&report.opinion) && asked_at <= Some(adopted.since)
        })
    }

    /// Adds a sentinel's peers to the sentinels that the client asks. This includes peers that it
    /// reports as down, since the reporting sentinel may be the one that is cut off.
    fn learn_peers(&mut self, now: Timestamp, peers: &Peers, sources: &mut Sources) {
        if self.adopted.is_some() {
            self.ids.learn(now, peers.ids().take(MAX_LEARNED));
        }
        for peer in peers.all() {
            let is_new = !sources.contains(&sources.at(&peer.address));
            if is_new && peer.health == Health::Up && sources.count_learned() >= MAX_LEARNED {
                let is_dead = |it: &Source| sources.has_failed(it) && !sources.is_listed(it);
                if let Some(dead) = sources.in_order().into_iter().find(is_dead) {
                    sources.forget(&dead);
                }
            }
            if !is_new || sources.count_learned() < MAX_LEARNED {
                sources.learn(now, &peer.address);
            }
        }
        sources.forget_unnamed(now);
        self.members.retain(|source, _| sources.contains(source));
    }

    fn handle_report(
        &mut self,
        now: Timestamp,
        from: &Source,
        report: PrimaryReport,
        peers: Option<Peers>,
        sources: &mut Sources,
    ) {
        let mut member = self.members.remove(from).unwrap_or_else(Member::unknown);
        let has_new_peers = peers.is_some();
        if let Some(peers) = peers {
            member.peers = peers;
            member.peers_at = now;
        }
        member.is_trusted |= self.is_known(&member.peers, report.run_id.as_ref());
        if has_new_peers {
            self.note_peers(now, from, &member, sources);
        }
        member.report = None;
        if !self.is_outdated(&report, sources.asked_at(from)) {
            member.report = Some(report);
        }
        self.members.insert(from.clone(), member);
        if let Some(round) = &mut self.round {
            round.heard.push(from.clone());
        }
    }

    /// Handles a sentinel's list of peers, for which an idle client asks periodically.
    fn handle_peers(&mut self, now: Timestamp, from: &Source, peers: Peers, sources: &mut Sources) {
        let mut member = self.members.remove(from).unwrap_or_else(Member::unknown);
        member.is_trusted |= self.is_known(&peers, None);
        member.peers = peers;
        member.peers_at = now;
        self.note_peers(now, from, &member, sources);
        if !member.is_trusted {
            sources.close(from);
        }
        self.members.insert(from.clone(), member);
    }

    fn note_peers(
        &mut self,
        now: Timestamp,
        from: &Source,
        member: &Member,
        sources: &mut Sources,
    ) {
        let is_stranger = self.adopted.is_some() && !member.is_trusted;
        sources.set_dissent(from, is_stranger);
        if is_stranger {
            return;
        }
        // Record the answering sentinel too. If it is the only one left in its group, no peer names
        // it, and it would be forgotten.
        if let Source::At(address) = from {
            sources.learn(now, address);
        }
        self.learn_peers(now, &member.peers, sources);
    }

    /// Returns the votes of the connected sentinels that are trusted, or untrusted if `are_trusted`
    /// is false.
    fn votes(&self, are_trusted: bool, sources: &Sources) -> Vec<Vote<'_>> {
        let mut votes = Vec::new();
        for (source, member) in &self.members {
            if let Some(report) = &member.report
                && member.is_trusted == are_trusted
                && sources.is_connected(source)
            {
                votes.push(Vote { source, report, peers: &member.peers });
            }
        }
        votes
    }

    fn group(&self, sources: &Sources) -> Group<'_> {
        let own = self.votes(true, sources);
        let rival = election::group_at_most_addresses(&self.votes(false, sources), sources);
        if self.adopted.is_none() || self.is_replaced(&own, &rival, sources) {
            return Group { votes: rival, is_new: true };
        }
        Group { votes: own, is_new: false }
    }

    /// Whether the `rival` group of sentinels has replaced the known group, `own`. It must answer
    /// at a majority of the user's addresses. While `own` still answers, `rival` must also
    /// outnumber it and have no sentinel at an unknown address, which would suggest an unrelated
    /// group that reuses some addresses.
    fn is_replaced(&self, own: &[Vote<'_>], rival: &[Vote<'_>], sources: &Sources) -> bool {
        let listed = election::count_listed(rival, sources);
        if listed <= sources.listed().len() / 2 {
            return false;
        }
        // Decide only once every sentinel has reported or failed. One that has merely closed its
        // connection may still belong to the known group.
        let is_heard = |source: &Source| {
            let has_report = self.members.get(source).is_some_and(|it| it.report.is_some());
            sources.has_failed(source) || (sources.is_connected(source) && has_report)
        };
        if !sources.in_order().iter().all(is_heard) {
            return false;
        }
        let mut peers = rival.iter().flat_map(|vote| vote.peers.all());
        let is_at_known_addresses = peers.all(|peer| sources.contains(&sources.at(&peer.address)));
        own.is_empty() || (listed > Election::new(own, sources).count() && is_at_known_addresses)
    }

    /// Chooses the primary by the sentinels' latest answers, and adopts it if it has changed.
    fn elect(&mut self, now: Timestamp, sources: &mut Sources) -> Verdict {
        let group = self.group(sources);
        let election = Election::new(&group.votes, sources);
        let adopted = if group.is_new { None } else { self.adopted.as_ref() };
        let Some(winner) = election.winner(adopted.map(|it| &it.opinion)) else {
            return Verdict::Unchanged;
        };
        let Source::At(sentinel) = winner.source else { return Verdict::Unchanged };
        let source: Arc<str> = sentinel.to_string().into();
        let opinion = winner.report.opinion.clone();
        if !election.has_majority() {
            // Without a majority, do not go back to an older configuration. These sentinels may
            // just be behind; only a majority shows that the group was set up anew.
            if adopted.is_some_and(|adopted| adopted.opinion.supersedes(&opinion)) {
                return Verdict::Unchanged;
            }
            if self.adopted.is_none() && election.health(&winner) == Health::Down {
                return Verdict::Failed(cut_off(&source));
            }
        }
        let run_id = winner.report.run_id.clone();
        let is_same = adopted.is_some_and(|adopted| adopted.opinion.primary == opinion.primary);
        if is_same && let Some(adopted) = &mut self.adopted {
            adopted.opinion = opinion;
            adopted.run_id = run_id;
            return Verdict::Unchanged;
        }
        self.adopt(now, Adopted { opinion: opinion.clone(), since: now, run_id }, sources);
        Verdict::Found(Finding::Primary { primary: opinion.primary, source })
    }

    fn adopt(&mut self, now: Timestamp, adopted: Adopted, sources: &Sources) {
        let group = self.group(sources);
        if group.is_new {
            let trusted: Vec<_> = group.votes.iter().map(|vote| vote.source.clone()).collect();
            self.ids = KnownIds::default();
            for (source, member) in &mut self.members {
                member.is_trusted = trusted.contains(source);
                if member.is_trusted {
                    self.ids.learn(now, member.peers.ids().take(MAX_LEARNED));
                }
            }
        }
        // Discard the reports that the new primary supersedes: their sentinels may have switched
        // since they answered.
        for member in self.members.values_mut() {
            member.report.take_if(|report| adopted.opinion.supersedes(&report.opinion));
        }
        self.adopted = Some(adopted);
    }

    fn advance_round(
        &mut self,
        now: Timestamp,
        mut round: Round,
        sources: &mut Sources,
    ) -> Option<Verdict> {
        for source in sources.in_order() {
            if !round.heard.contains(&source) {
                sources.ask_urgently(now, &source, self.question_for(now, &source));
            }
        }
        let group = self.group(sources);
        let election = Election::new(&group.votes, sources);
        let is_at_most_addresses =
            election::count_listed(&group.votes, sources) > sources.listed().len() / 2;
        round.is_unanimous = election.is_unanimous() && (is_at_most_addresses || !group.is_new);
        let is_usable = |vote| election.has_majority() || election.health(vote) != Health::Down;
        if group.votes.iter().any(is_usable) {
            round.first_answer.get_or_insert(now);
        }
        let refusal = round.refusal(sources);
        if self.adopted.is_none() && group.votes.is_empty() && refusal.is_some() {
            return refusal.map(Verdict::Failed);
        }
        if sources.is_any_pending() && round.end(sources).is_none_or(|end| now < end) {
            self.round = Some(round);
            return None;
        }
        let verdict = self.elect(now, sources);
        if self.adopted.is_none() && matches!(verdict, Verdict::Unchanged) {
            return Some(round.error(sources).map_or(verdict, Verdict::Failed));
        }
        Some(verdict)
    }
}

impl Member {
    fn unknown() -> Self {
        let peers = Peers::Listed(Vec::new());
        Self { report: None, peers, peers_at: Timestamp::default(), is_trusted: false }
    }
}

impl Round {
    fn end(&self, sources: &Sources) -> Option<Timestamp> {
        Some(self.first_answer? + wait_for_others(self.is_unanimous, sources))
    }

    fn errors_of_listed<'a>(&'a self, sources: &'a Sources) -> impl Iterator<Item = &'a NodeError> {
        sources.listed().iter().filter_map(|listed| self.errors.get(listed))
    }

    /// Returns an error if a majority of the listed sentinels reject the user's address as wrong. A
    /// single sentinel that does not know the primary's name may only be new.
    fn refusal(&self, sources: &Sources) -> Option<NodeError> {
        let refusals = || self.errors_of_listed(sources).filter(|error| error.is_bad_input());
        if refusals().count() <= sources.listed().len() / 2 {
            return None;
        }
        most_telling(refusals())
    }

    fn error(&self, sources: &Sources) -> Option<NodeError> {
        most_telling(self.errors_of_listed(sources).filter(|error| !error.is_bad_input()))
    }
}

impl Rules for SentinelRules {
    fn interval(&self) -> Duration {
        INTERVAL
    }

    fn idle_question(&self) -> Question {
        Question::Peers
    }

    fn begin_round(&mut self, now: Timestamp, reason: Reason, sources: &mut Sources) {
        if reason == Reason::Confirmation {
            self.members.values_mut().for_each(|member| member.report = None);
            self.round = Some(Round {
                first_answer: None,
                is_unanimous: false,
                heard: Vec::new(),
                errors: BTreeMap::new(),
            });
            return;
        }
        for source in sources.in_order() {
            let has_just_failed = sources.has_failed(&source)
                && sources.was_asked_within(now, &source, RECONNECT_PAUSE);
            if !has_just_failed {
                sources.ask(now, &source, self.question_for(now, &source));
            }
        }
    }

    fn is_in_round(&self) -> bool {
        self.round.is_some()
    }

    fn deadline(&self, sources: &Sources) -> Option<Timestamp> {
        self.round.as_ref()?.end(sources)
    }

    fn handle_reply(&mut self, now: Timestamp, from: &Source, reply: Reply, sources: &mut Sources) {
        // A new connection may lead to another process, so forget what is known about this address.
        // While a connection lasts, its sentinel stays trusted, even if it is reset and forgets its
        // peers.
        if let Reply::Hello | Reply::Primary { is_new_connection: true, .. } = reply {
            self.members.remove(from);
        }
        match reply {
            Reply::Primary { report, peers, .. } => {
                self.handle_report(now, from, report, peers, sources);
            }
            Reply::Peers(peers) => self.handle_peers(now, from, peers, sources),
            Reply::Hello | Reply::Slots(_) | Reply::Standing(_) => {}
        }
    }

    fn handle_failure(&mut self, from: &Source, error: NodeError) {
        self.members.remove(from);
        if let Some(round) = &mut self.round {
            round.heard.push(from.clone());
            round.errors.insert(from.clone(), error);
        }
    }

    fn handle_switch(&mut self, now: Timestamp, from: &Source, sources: &mut Sources) {
        sources.ask(now, from, self.question_for(now, from));
    }

    fn advance(&mut self, now: Timestamp, sources: &mut Sources) -> Option<Verdict> {
        if let Some(round) = self.round.take() {
            return self.advance_round(now, round, sources);
        }
        // Do nothing until a primary is adopted. The first one must come from `advance_round`,
        // which waits for more than one answer.
        self.adopted.as_ref()?;
        match self.elect(now, sources) {
            Verdict::Unchanged => None,
            verdict => Some(verdict),
        }
    }

    fn witness_of(&self, now: Timestamp, primary: &HostPort, sources: &Sources) -> Witness {
        let is_replaced = self.adopted.as_ref().is_some_and(|it| it.opinion.primary != *primary);
        let has_report = |source| self.members.get(source).is_some_and(|it| it.report.is_some());
        let is_any_awaited = sources.awaited().any(|source| {
            sources.was_asked_within(now, source, ROUND_TIMEOUT) && !has_report(source)
        });
        let votes = self.votes(true, sources);
        Election::new(&votes, sources).witness_of(now, primary, is_replaced, is_any_awaited)
    }

    /// Requires the server to show the primary's run id, but only while a majority of the sentinels
    /// report the primary as down. Until a failover, they keep naming its address, which another
    /// server may have reused. At other times the check could reject the right server, since
    /// sentinels learn late of the new run id after a restart.
    fn required_proof(&self, server: Option<&HostPort>, sources: &Sources) -> Option<Proof> {
        let votes = self.votes(true, sources);
        let election = Election::new(&votes, sources);
        let vote = votes.iter().find(|vote| {
            Some(&vote.report.opinion.primary) == server && vote.report.run_id.is_some()
        })?;
        if !election.is_down_for_majority(vote) {
            return None;
        }
        vote.report.run_id.clone().map(Proof::RunId)
    }
}

fn cut_off(sentinel: &Arc<str>) -> NodeError {
    NodeError::new(sentinel, NodeErrorKind::Down).reworded(
        Some("is a sentinel that has lost contact with its primary"),
        "it may have missed a failover; check that this host reaches most of the sentinels",
    )
}

/// How often a client in use asks each sentinel, in case its announcement was lost.
const INTERVAL: Duration = Duration::from_secs(1);

/// How often the client also asks a sentinel for its peers.
const PEERS_INTERVAL: Duration = Duration::from_secs(5);

/// The least time between two attempts to connect to a sentinel.
const RECONNECT_PAUSE: Duration = Duration::from_millis(250);

/// The most sentinels that the client discovers beyond the listed ones. No real group has so many.
const MAX_LEARNED: usize = 16;
