//! Chooses among the slot maps that the nodes of a cluster have returned.

use tenure_core::topology::SlotMap;

use crate::node::redis::directory::view::{
    messages::{Source, Standing},
    sources::Sources,
};

/// The slot map that one node has returned in a topology refresh.
#[derive(Debug)]
pub(super) struct Vote {
    pub(super) source: Source,
    pub(super) map: SlotMap,
    /// Groups the votes that agree: within a round, votes of one faction give each slot the same
    /// owner.
    pub(super) faction: usize,
    pub(super) standing: Option<Standing>,
    pub(super) was_asked_for_standing: bool,
}

/// Returns the votes of the cluster that answers at the largest number of the user's seed
/// addresses. Other nodes do not count, or a large cluster would win with one reused address.
pub(super) fn cluster_at_most_seeds<'a>(votes: &[&'a Vote], sources: &Sources) -> Vec<&'a Vote> {
    let cluster_of = |vote: &Vote| -> Vec<&'a Vote> {
        votes.iter().copied().filter(|other| !other.map.is_foreign_to(&vote.map)).collect()
    };
    let rank = |vote: &&&Vote| {
        let named = vote.map.nodes().iter().filter(|node| sources.is_listed(&sources.at(node)));
        (count_seeds(&cluster_of(vote), sources), named.count())
    };
    votes.iter().rev().max_by_key(rank).map(|vote| cluster_of(vote)).unwrap_or_default()
}

pub(super) fn count_seeds(votes: &[&Vote], sources: &Sources) -> usize {
    votes.iter().filter(|vote| sources.is_listed(&vote.source)).count()
}

/// Returns the winner among the votes of one cluster: the newest epoch, then the most nodes, then
/// the map that `is_preferred`. Epochs count only if every faction has reported one.
pub(super) fn winner<'a>(
    votes: &[&'a Vote],
    sources: &Sources,
    is_preferred: impl Fn(&SlotMap) -> bool,
) -> Option<&'a Vote> {
    let faction_of = |faction| votes.iter().filter(move |vote| vote.faction == faction);
    let standing = |vote: &Vote| faction_of(vote.faction).filter_map(|it| it.standing).max();
    let are_comparable = votes.iter().all(|vote| standing(vote).is_some());
    let rank = |vote: &&Vote| {
        let standing = if are_comparable { standing(vote) } else { None };
        let nodes = count_nodes(faction_of(vote.faction).copied(), sources);
        (standing, nodes, vote.map.is_complete(), is_preferred(&vote.map))
    };
    if votes.windows(2).all(|pair| matches!(pair, [a, b] if a.faction == b.faction)) {
        return votes.first().copied();
    }
    votes.iter().copied().rev().max_by_key(rank)
}

/// Counts the nodes behind these votes. No node counts twice, although one may have answered both
/// under the user's name for it and under its own.
pub(super) fn count_nodes<'a>(votes: impl Iterator<Item = &'a Vote>, sources: &Sources) -> usize {
    let (announced, by_other_names): (Vec<_>, Vec<_>) =
        votes.partition(|vote| is_announced(vote, sources));
    announced.len().max(by_other_names.len())
}

fn is_announced(vote: &Vote, sources: &Sources) -> bool {
    vote.map.nodes().iter().any(|node| sources.at(node) == vote.source)
}
