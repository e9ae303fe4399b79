//! The records of jobs: requests to write them, and the nodes' combined answers.

use std::{rc::Rc, time::Duration};

use tenure_core::{JobRecord, Op, Quorum, Recorded, Reply};

use super::{
    limits::MAX_LIMIT,
    parts::Parts,
    voters::{Answers, KeyState, MajorityCount, QuorumResult, errors_of},
};
use crate::{
    clock,
    error::{NodeError, NodeErrors},
};

impl Parts {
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

/// Returns the newest record that a majority of the nodes reports, and the median of their clocks.
/// Since a record is written to a majority, one of these nodes has it.
///
/// Half of a majority's clocks may be wrong, and the median with them. So if the clocks disagree,
/// all nodes must answer or fail. Of two medians the earlier one counts: a job that begins too
/// early would run again in its own period.
pub(super) fn newest(quorum: Quorum, answers: Answers) -> Result<Reply, Option<NodeErrors>> {
    let are_all = answers.len() == quorum.nodes();
    let (mut newest, mut clocks) = (None::<JobRecord>, Vec::new());
    for answer in &answers {
        let Ok(Reply::Record { record, wall_us }) = answer else { continue };
        clocks.push(*wall_us);
        let is_newer = |one: &JobRecord| newest.as_ref().is_none_or(|it| one.is_newer_than(it));
        newest = record.clone().filter(is_newer).or(newest);
    }
    if clocks.len() < quorum.needed() {
        return Err(errors_of(answers));
    }
    clocks.sort_unstable();
    let apart_us = clocks.last().zip(clocks.first()).map_or(0, |(last, first)| last - first);
    if !are_all && apart_us > MAX_APART_US {
        return Err(None);
    }
    let wall_us = clocks.get((clocks.len() - 1) / 2).copied().unwrap_or_default();
    Ok(Reply::Record { record: newest, wall_us })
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
    use crate::error::NodeErrorKind;

    fn record(number: u64) -> JobRecord {
        let number = FencingToken::new(number).unwrap();
        JobRecord::started(number, 7, 1, HolderLabel::default())
    }

    #[test]
    fn the_newest_record_of_a_majority_counts() {
        let quorum = Quorum::new(3).unwrap();
        let answer = |record, wall_us| Ok(Reply::Record { record, wall_us });
        assert!(newest(quorum, vec![answer(Some(record(1)), 5)]).is_err());
        let three = vec![answer(None, 9), answer(Some(record(2)), 5), answer(Some(record(1)), 6)];
        let expected = Reply::Record { record: Some(record(2)), wall_us: 6 };
        assert_eq!(newest(quorum, three).unwrap(), expected);
    }

    #[test]
    fn the_median_clock_of_all_nodes_counts_if_the_first_ones_disagree() {
        let quorum = Quorum::new(3).unwrap();
        let hour = 3_600_000_000;
        let answer = |wall_us| Ok(Reply::Record { record: None, wall_us });
        let clock = |answers: &[Result<Reply, NodeError>]| match newest(quorum, answers.to_vec()) {
            Ok(Reply::Record { wall_us, .. }) => Some(wall_us),
            _ => None,
        };
        assert_eq!(clock(&[answer(8), answer(9)]), Some(8));
        assert_eq!(clock(&[answer(9), answer(hour)]), None, "the third clock decides");
        assert_eq!(clock(&[answer(9), answer(hour), answer(8)]), Some(9));
        let down = Err(NodeError::new(&"a".into(), NodeErrorKind::Down));
        assert_eq!(clock(&[answer(hour), answer(9), down]), Some(9), "the earlier one");
    }
}
