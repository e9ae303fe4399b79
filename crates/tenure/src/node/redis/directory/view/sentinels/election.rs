//! Chooses among the primaries that sentinels name.

use std::{collections::BTreeSet, time::Duration};

use tenure_core::{
    Timestamp,
    replicas::Witness,
    topology::{Health, HostPort, Monitored, Opinion},
};

use crate::node::redis::directory::view::{
    messages::{Peers, PrimaryReport, Source},
    sources::Sources,
};

/// The latest answers of the sentinel at one address.
#[derive(Clone, Copy, Debug)]
pub(super) struct Vote<'a> {
    pub(super) source: &'a Source,
    pub(super) report: &'a PrimaryReport,
    pub(super) peers: &'a Peers,
}

impl Peers {
    pub(super) fn all(&self) -> &[Monitored] {
        match self {
            Self::Listed(peers) => peers,
            Self::Hidden => &[],
        }
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = &str> {
        self.all().iter().filter_map(|peer| peer.id.as_deref())
    }
}

impl Vote<'_> {
    fn lists(&self, source: &Source) -> bool {
        let Source::At(address) = source else { return false };
        self.peers.all().iter().any(|peer| peer.address == *address)
    }

    /// Whether both votes come from the same group of sentinels. It is not enough that one sentinel
    /// lists the other's address: sentinels never remove a dead peer, and another group may have
    /// reused its address.
    fn is_in_group_with(&self, other: &Self) -> bool {
        matches!(self.peers, Peers::Hidden)
            || matches!(other.peers, Peers::Hidden)
            || self.report.opinion.primary == other.report.opinion.primary
            || self.peers.ids().any(|id| other.peers.ids().any(|other| other == id))
            || (self.lists(other.source) && other.lists(self.source))
    }

    /// Whether both votes come from one sentinel. A sentinel lists all of its group but itself, so
    /// no other has exactly the same peers.
    fn is_same_sentinel(&self, other: &Self) -> bool {
        let ids: BTreeSet<_> = self.peers.ids().collect();
        !ids.is_empty()
            && ids == other.peers.ids().collect()
            && self.report.opinion == other.report.opinion
    }
}

/// Returns the votes of the group of sentinels that answers at the largest number of listed
/// addresses.
pub(super) fn group_at_most_addresses<'a>(votes: &[Vote<'a>], sources: &Sources) -> Vec<Vote<'a>> {
    let group_of = |vote: &Vote<'a>| -> Vec<Vote<'a>> {
        votes.iter().copied().filter(|other| vote.is_in_group_with(other)).collect()
    };
    let rank = |group: &Vec<Vote<'a>>| {
        let is_named = |listed: &&Source| group.iter().any(|vote| vote.lists(listed));
        let named = sources.listed().iter().filter(is_named).count();
        let sentinels = Election::new(group, sources).count();
        (count_listed(group, sources), named, sentinels, count_peers(group))
    };
    votes.iter().map(group_of).max_by_key(rank).unwrap_or_default()
}

pub(super) fn count_listed(votes: &[Vote<'_>], sources: &Sources) -> usize {
    votes.iter().filter(|vote| sources.is_listed(vote.source)).count()
}

/// Returns the length of the longest list of peers. A sentinel that was reset knows fewer peers
/// than the others.
fn count_peers(votes: &[Vote<'_>]) -> usize {
    votes.iter().map(|vote| vote.peers.all().len()).max().unwrap_or(0)
}

/// The answers from one group of sentinels, from which the primary is chosen. A sentinel that
/// answers at two addresses has only one vote.
pub(super) struct Election<'a> {
    votes: &'a [Vote<'a>],
    sources: &'a Sources,
    /// The number of sentinels that make a majority of the whole group, including those that do not
    /// answer.
    majority: usize,
}

impl<'a> Election<'a> {
    pub(super) fn new(votes: &'a [Vote<'a>], sources: &'a Sources) -> Self {
        let size = sources.listed().len().max(count_peers(votes) + 1);
        Self { votes, sources, majority: size / 2 + 1 }
    }

    pub(super) fn count(&self) -> usize {
        self.count_sentinels(self.votes.iter())
    }

    pub(super) fn has_majority(&self) -> bool {
        self.count() >= self.majority
    }

    /// Whether a majority has answered, and all of them agree.
    pub(super) fn is_unanimous(&self) -> bool {
        let Some(first) = self.votes.first() else { return false };
        self.has_majority() && self.supporters(first).count() == self.votes.len()
    }

    /// Returns the best health that any sentinel which agrees with `vote` reports for its primary.
    pub(super) fn health(&self, vote: &Vote<'a>) -> Health {
        self.supporters(vote).map(|it| it.report.health).max().unwrap_or(Health::Down)
    }

    /// Whether a majority calls the primary of this vote down.
    pub(super) fn is_down_for_majority(&self, vote: &Vote<'a>) -> bool {
        self.majority_reports(Health::Down, vote)
    }

    /// Returns the vote whose primary the client should use. The highest epoch wins, and within it
    /// the primary that most sentinels name.
    ///
    /// `SENTINEL MONITOR` resets the epoch, so a sentinel that was left out of a reconfiguration
    /// may have an equal or higher epoch than the others. So if the winner's primary is down, a
    /// primary that a majority reports as up wins instead.
    pub(super) fn winner(&self, adopted: Option<&Opinion>) -> Option<Vote<'a>> {
        let rank = |vote: &&Vote<'a>| {
            let opinion = &vote.report.opinion;
            let is_adopted = adopted.is_some_and(|adopted| adopted.primary == opinion.primary);
            let is_alive = self.health(vote) != Health::Down;
            let supporters = self.count_sentinels(self.supporters(vote));
            (opinion.epoch, supporters, is_alive, is_adopted, vote.report.health)
        };
        let newest = self.votes.iter().max_by_key(rank)?;
        if self.health(newest) != Health::Down {
            return Some(*newest);
        }
        let is_up_for_majority = |vote: &&Vote<'a>| self.majority_reports(Health::Up, vote);
        Some(*self.votes.iter().find(is_up_for_majority).unwrap_or(newest))
    }

    /// When these sentinels have last heard from a primary. `is_replaced` says that the client has
    /// adopted another one, and `is_any_awaited` that a further sentinel may be about to answer.
    pub(super) fn witness_of(
        &self,
        now: Timestamp,
        primary: &HostPort,
        is_replaced: bool,
        is_any_awaited: bool,
    ) -> Witness {
        let naming = self.votes.iter().filter(|vote| vote.report.opinion.primary == *primary);
        let hearings = naming.clone().filter_map(|vote| vote.report.hearing);
        // If the sentinels do not report when they last heard the primary, ignore them. A dead
        // replica would otherwise stay counted forever.
        if naming.clone().next().is_some() && hearings.clone().next().is_none() {
            return Witness::Nobody;
        }
        let half = self.sources.listed().len().div_ceil(2);
        let has_half = |span: &Duration| {
            let is_recent =
                |vote: &&Vote<'_>| vote.report.hearing.is_some_and(|it| it.age(now) <= *span);
            self.count_sentinels(naming.clone().filter(is_recent)) >= half
        };
        Witness::Sentinels {
            since_heard: hearings.clone().map(|it| it.age(now)).filter(has_half).min(),
            longest_silence: hearings.clone().map(|it| it.silence).max().unwrap_or_default(),
            is_failing_over: is_replaced || hearings.clone().any(|it| it.is_failing_over),
            known_replicas: hearings.clone().map(|it| it.replicas).max().unwrap_or(0),
            is_any_awaited,
        }
    }

    fn majority_reports(&self, health: Health, vote: &Vote<'a>) -> bool {
        let agreeing = self.supporters(vote).filter(|it| it.report.health == health);
        self.count_sentinels(agreeing) >= self.majority
    }

    /// Returns a lower bound on the number of distinct sentinels behind these votes. One sentinel
    /// may answer both at the address that it announces and under the user's name for it, and the
    /// documented permissions do not let a client ask for its id. So this builds two sets, each
    /// without such duplicates, and counts the larger.
    fn count_sentinels<'v>(&self, votes: impl Iterator<Item = &'v Vote<'v>>) -> usize {
        let votes: Vec<_> = votes.copied().collect();
        let (announced, aliases): (Vec<_>, Vec<_>) =
            votes.iter().copied().partition(|vote| self.is_announced(vote.source));
        let mut listed_and_their_peers = votes;
        listed_and_their_peers.retain(|vote| {
            self.sources.is_listed(vote.source) || aliases.iter().all(|it| it.lists(vote.source))
        });
        count_different(&announced).max(count_different(&listed_and_their_peers))
    }

    fn is_announced(&self, source: &Source) -> bool {
        !self.sources.is_listed(source) || self.votes.iter().any(|vote| vote.lists(source))
    }

    fn supporters(&self, vote: &Vote<'a>) -> impl Iterator<Item = &Vote<'a>> {
        let opinion = &vote.report.opinion;
        self.votes.iter().filter(move |other| other.report.opinion == *opinion)
    }
}

fn count_different(votes: &[Vote<'_>]) -> usize {
    let mut different: Vec<&Vote<'_>> = Vec::new();
    for vote in votes {
        if !different.iter().any(|counted| counted.is_same_sentinel(vote)) {
            different.push(vote);
        }
    }
    different.len()
}
