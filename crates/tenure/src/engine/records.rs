//! The records of jobs: requests to read and write them, and the nodes' combined answers.

use std::{rc::Rc, time::Duration};

use tenure_core::{JobRecord, LockKey, NodeId, Op, Quorum, RecordName, Recorded, Reply, Ttl};

use super::{
    command::RecordRead,
    limits::MAX_LIMIT,
    parts::Parts,
    voters::{Answering, Answers, KeyState, MajorityCount, QuorumResult, each_until},
};
use crate::{
    clock,
    error::{NodeError, NodeErrorKind, NodeErrors},
};

/// One node's answer to a read.
#[derive(Clone, Debug)]
struct NodeRecord {
    record: Option<JobRecord>,
    wall_us: u64,
    /// Whether the node has lost no data during the time that the reader asked about.
    is_witness: bool,
}

type NodeAnswer = Result<NodeRecord, NodeError>;

impl Parts {
    /// Reads a record from all nodes. With `since`, the time within which it may have been written,
    /// this waits until the answers rule out a newer one, or all nodes have answered or failed. The
    /// ops are queued when this returns.
    pub(super) fn read_record(
        self: &Rc<Self>,
        key: LockKey,
        name: RecordName,
        since: Option<Ttl>,
    ) -> impl Future<Output = Result<RecordRead, NodeErrors>> + use<> {
        let op = Op::ReadRecord { key, name };
        let calls = self.nodes.iter().map(|(id, _)| self.read_at(id, &op, since)).collect();
        let quorum = self.nodes.quorum();
        let out_of_step = self.nodes.error(NodeId(0), NodeErrorKind::Protocol);
        async move {
            let are_enough = |answers: Vec<_>| {
                has_read_enough(quorum, &answers) && newest(quorum, &answers).is_some()
            };
            let answers = each_until(calls, are_enough).await;
            newest(quorum, &answers)
                .ok_or_else(|| failures(&answers).unwrap_or_else(|| out_of_step.into()))
        }
    }

    fn read_at(self: &Rc<Self>, id: NodeId, op: &Op, since: Option<Ttl>) -> Answering<NodeAnswer> {
        let read = self.ask_one(id, op, None);
        // Queued behind the read, in case the node loses its data in between.
        let remembers = since.map(|span| self.nodes.remembers(id, span, MAX_LIMIT));
        let out_of_step = self.nodes.error(id, NodeErrorKind::Protocol);
        Box::pin(async move {
            let Reply::Record { record, wall_us } = read.await? else { return Err(out_of_step) };
            let is_witness = match remembers {
                Some(remembers) => remembers.await,
                None => true,
            };
            Ok(NodeRecord { record, wall_us, is_witness })
        })
    }

    /// Writes a record. Repeats the request while a server restarts: without the record, a job that
    /// succeeded would run again.
    pub(super) async fn write_record(self: Rc<Self>, op: Op) -> Result<Reply, NodeErrors> {
        let end = clock::now() + MAX_LIMIT;
        loop {
            let answer = self.ask_all(op.clone(), None).await;
            let may_change = |errors: &NodeErrors| errors.iter().any(NodeError::is_retryable);
            if !answer.as_ref().is_err_and(may_change) || clock::now() >= end {
                return answer;
            }
            self.timers.sleep_until(clock::now() + PAUSE).await;
        }
    }
}

/// Between two requests to write a record.
const PAUSE: Duration = Duration::from_millis(50);

fn has_read_enough(quorum: Quorum, answers: &[NodeAnswer]) -> bool {
    let answered = answers.iter().flatten();
    let witnesses = answered.clone().filter(|answer| answer.is_witness);
    quorum.has_read_enough(answered.count(), witnesses.count())
}

fn failures(answers: &[NodeAnswer]) -> Option<NodeErrors> {
    NodeErrors::of(answers.iter().filter_map(|answer| answer.as_ref().err().cloned()))
}

/// Returns the newest record among the answers of a majority, and the median of their clocks.
///
/// Half of a majority's clocks may be wrong, and the median with them. So if the clocks disagree,
/// all nodes must answer or fail. Of two medians the earlier one counts: a job that begins too
/// early would run again in its own period.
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
        is_missing_somewhere: answered().any(|answer| answer.record.as_ref() != record),
        doubt: if has_read_enough(quorum, answers) { None } else { failures(answers) },
    })
}

/// More than between clocks that are synchronised, and no more than the shortest period.
const MAX_APART_US: u64 = 1_000_000;

/// Checks that a majority of the nodes has written the record.
pub(super) fn written(quorum: Quorum, answers: Answers) -> Result<Reply, Option<NodeErrors>> {
    let mut majority = MajorityCount::new(quorum);
    for answer in answers {
        majority.add(match answer {
            Ok(Reply::Recorded(Recorded::Written)) => KeyState::Ours,
            Ok(Reply::Recorded(Recorded::Other(holder))) => KeyState::Other(holder),
            Ok(_) => KeyState::Gone,
            Err(error) => KeyState::<NodeError>::Indeterminate(error),
        });
    }
    Ok(Reply::Recorded(match majority.result().ok_or(None)? {
        QuorumResult::Ours => Recorded::Written,
        QuorumResult::Gone | QuorumResult::AlreadyReleased => Recorded::Gone,
        QuorumResult::Other(holder) => Recorded::Other(holder),
        QuorumResult::Indeterminate(errors) => return Err(Some(errors)),
    }))
}

#[cfg(test)]
mod tests {
    use tenure_core::{FencingToken, HolderLabel};

    use super::*;

    fn record(number: u64) -> JobRecord {
        let number = FencingToken::new(number).unwrap();
        JobRecord::started(number, 7, 1, HolderLabel::default())
    }

    fn answer(record: Option<JobRecord>, wall_us: u64) -> NodeAnswer {
        Ok(NodeRecord { record, wall_us, is_witness: true })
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
        let forgetful = || Ok(NodeRecord { record: None, wall_us: 5, is_witness: false });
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
