//! The records of jobs at a quorum: the combined answers to reads and writes.

use std::rc::Rc;

use tenure_core::{JobRecord, NodeId, Quorum, Recorded, Ttl};

use super::{
    majority::MajorityCount,
    voters::{Answers, Voters, each_until},
};
use crate::{
    clock,
    engine::{
        command::RecordRead,
        lease::{KeyState, Verdict},
        limits::MAX_LIMIT,
        ops::{self, StoredRecord},
        protocol::Answering,
    },
    error::{NodeError, NodeErrors},
};

/// One node's answer to a read.
#[derive(Clone, Debug)]
struct NodeRecord {
    record: Option<JobRecord>,
    wall_us: u64,
    /// Whether the node has lost no data during the time that the caller asked about.
    is_witness: bool,
    /// Set if the node has no record, and may have evicted it.
    evicted: Option<NodeError>,
}

type NodeAnswer = Result<NodeRecord, NodeError>;

/// Reads a job's record from all nodes. `since` is how far back a newer record may have been
/// written. If it is given, this waits until the answers rule out such a record, or all nodes have
/// answered or failed.
pub(super) fn read(
    voters: &Rc<Voters>,
    read: &ops::ReadRecord,
    since: Option<Ttl>,
) -> Answering<Result<RecordRead, NodeErrors>> {
    let calls: Vec<_> = voters.ids().map(|id| read_at(voters, id, read, since)).collect();
    let voters = Rc::clone(voters);
    Box::pin(async move {
        let quorum = voters.quorum();
        let are_enough = |answers: Vec<_>| {
            has_read_enough(quorum, &answers)
                && newest(quorum, &answers).is_some_and(|read| read.evicted.is_none())
        };
        let answers = each_until(calls, are_enough).await;
        newest(quorum, &answers).ok_or_else(|| voters.errors_of(answers))
    })
}

fn read_at(
    voters: &Rc<Voters>,
    id: NodeId,
    read: &ops::ReadRecord,
    since: Option<Ttl>,
) -> Answering<NodeAnswer> {
    let stored = voters.ask(id, read.clone(), MAX_LIMIT);
    // Check the marker after the read, in case the node loses its data in between.
    let remembers = since.map(|span| voters.remembers(id, span, MAX_LIMIT));
    let link = voters.link(id);
    Box::pin(async move {
        let StoredRecord { record, wall_us } = stored.await?;
        let evicted = if record.is_none() { link.evicted_record() } else { None };
        let is_witness = match remembers {
            Some(remembers) => remembers.await,
            None => true,
        };
        Ok(NodeRecord { record, wall_us, is_witness, evicted })
    })
}

fn has_read_enough(quorum: Quorum, answers: &[NodeAnswer]) -> bool {
    let answered = answers.iter().flatten();
    let witnesses = answered.clone().filter(|answer| answer.is_witness);
    quorum.has_read_enough(answered.count(), witnesses.count())
}

fn failures(answers: &[NodeAnswer]) -> Option<NodeErrors> {
    NodeErrors::of(answers.iter().filter_map(|answer| answer.as_ref().err().cloned()))
}

/// Returns the errors of the nodes that may have evicted the record, and of those that failed.
/// Returns `None` if no node may have, or if every majority includes one of the other nodes.
fn evicted(quorum: Quorum, answers: &[NodeAnswer]) -> Option<NodeErrors> {
    let intact = answers.iter().flatten().filter(|answer| answer.evicted.is_none()).count();
    if intact == answers.iter().flatten().count() || quorum.meets_every_majority(intact) {
        return None;
    }
    NodeErrors::of(answers.iter().filter_map(|answer| match answer {
        Ok(answer) => answer.evicted.clone(),
        Err(error) => Some(error.clone()),
    }))
}

/// Returns the newest record among the answers of a majority, and the median of their clocks.
///
/// Half of a majority's clocks may be wrong, and then so is their median. So if the clocks
/// disagree, this returns `None` until all nodes have answered or failed. Of two middle values it
/// takes the earlier, since a job that begins too early would run again in its own period.
fn newest(quorum: Quorum, answers: &[NodeAnswer]) -> Option<RecordRead> {
    let answered = || answers.iter().flatten();
    let mut clocks: Vec<_> = answered().map(|answer| answer.wall_us).collect();
    if clocks.len() < quorum.needed() {
        return None;
    }
    clocks.sort_unstable();
    let apart_us = clocks.last()? - clocks.first()?;
    if answers.len() < quorum.nodes() && apart_us > MAX_APART_US {
        return None;
    }
    let records = answered().filter_map(|answer| answer.record.as_ref());
    let record = records.reduce(|newest, one| if one.is_newer_than(newest) { one } else { newest });
    Some(RecordRead {
        record: record.cloned(),
        wall_us: *clocks.get((clocks.len() - 1) / 2)?,
        answered: clock::now(),
        is_missing_somewhere: answered().any(|answer| answer.record.as_ref() != record),
        doubt: if has_read_enough(quorum, answers) { None } else { failures(answers) },
        evicted: evicted(quorum, answers),
    })
}

/// How far the nodes' clocks may differ and still count as agreeing. It is more than synchronised
/// clocks differ, and no more than the shortest period of a job.
const MAX_APART_US: u64 = 1_000_000;

/// What became of a record on a majority of the nodes, if these answers make it certain.
pub(super) fn merge_writes(quorum: Quorum, answers: &Answers<Recorded>) -> Option<Recorded> {
    let mut majority = MajorityCount::new(quorum);
    for answer in answers {
        majority.add(match answer.clone() {
            Ok(Recorded::Written) => KeyState::Ours,
            Ok(Recorded::Other(holder)) => KeyState::Other(holder),
            Ok(_) => KeyState::Gone,
            Err(error) => KeyState::Indeterminate(error),
        });
    }
    match majority.verdict()? {
        Verdict::Ours => Some(Recorded::Written),
        Verdict::Gone | Verdict::AlreadyReleased => Some(Recorded::Gone),
        Verdict::Other(holder) => Some(Recorded::Other(holder)),
        Verdict::Indeterminate(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use tenure_core::{FencingToken, HolderLabel};

    use super::*;
    use crate::error::NodeErrorKind;

    fn record(fencing_token: u64) -> JobRecord {
        let fencing_token = FencingToken::new(fencing_token).unwrap();
        JobRecord::started(fencing_token, 7, 1, HolderLabel::default())
    }

    fn answer(record: Option<JobRecord>, wall_us: u64) -> NodeAnswer {
        Ok(NodeRecord { record, wall_us, is_witness: true, evicted: None })
    }

    fn down() -> NodeAnswer {
        Err(NodeError::new(&"a".into(), NodeErrorKind::Down))
    }

    #[test]
    fn the_newest_record_of_a_majority_counts() {
        let quorum = Quorum::new(3).unwrap();
        assert!(newest(quorum, &[answer(Some(record(1)), 5)]).is_none());
        let three = [answer(None, 9), answer(Some(record(2)), 5), answer(Some(record(1)), 6)];
        let read = newest(quorum, &three).unwrap();
        assert_eq!((read.record, read.wall_us), (Some(record(2)), 6));
        assert!(read.is_missing_somewhere && read.doubt.is_none());
    }

    #[test]
    fn a_node_that_lost_data_does_not_make_up_for_one_that_failed() {
        let quorum = Quorum::new(3).unwrap();
        let forgetful =
            || Ok(NodeRecord { record: None, wall_us: 5, is_witness: false, evicted: None });
        let is_sure = |answers: &[NodeAnswer]| newest(quorum, answers).unwrap().doubt.is_none();
        assert!(is_sure(&[answer(None, 5), answer(None, 5), down()]));
        assert!(!is_sure(&[answer(None, 5), forgetful(), down()]));
        assert!(is_sure(&[forgetful(), forgetful(), forgetful()]));
    }

    #[test]
    fn the_median_clock_of_all_nodes_counts_if_the_first_ones_disagree() {
        let quorum = Quorum::new(3).unwrap();
        let hour = 3_600_000_000;
        let answer = |wall_us| answer(None, wall_us);
        let clock = |answers: &[NodeAnswer]| newest(quorum, answers).map(|read| read.wall_us);
        assert_eq!(clock(&[answer(8), answer(9)]), Some(8));
        assert_eq!(clock(&[answer(9), answer(hour)]), None, "the third clock decides");
        assert_eq!(clock(&[answer(9), answer(hour), answer(8)]), Some(9));
        assert_eq!(clock(&[answer(hour), answer(9), down()]), Some(9), "the earlier one");
    }
}
