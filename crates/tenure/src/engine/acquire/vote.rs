//! Reads a node's answer to an attempt, for one node and for several.

use tenure_core::{LockKey, NodeId, Reply, Vote};

use crate::{
    engine::voters::Nodes,
    error::{NodeError, NodeErrorKind},
};

/// The vote in a node's answer to an attempt, and the node's error if there is one.
pub(super) fn read_vote(
    nodes: &Nodes,
    id: NodeId,
    key: &LockKey,
    answer: Result<Reply, NodeError>,
) -> (Vote, Option<NodeError>) {
    let (reply, last_number, trouble) = match answer {
        Ok(Reply::Voted { reply, last_number, wall_us }) => {
            (*reply, last_number, nodes.number_trouble(id, last_number, wall_us))
        }
        Ok(reply) => (reply, None, None),
        Err(error) => return (Vote::Unknown, Some(error)),
    };
    let unknown = |error: NodeError| (Vote::Unknown, Some(error.maybe_applied()));
    match reply {
        Reply::Granted(number) => (Vote::Granted(number), trouble),
        Reply::Held(held) => (Vote::Refused { held, last_number }, trouble),
        Reply::Faulty(fault) => (Vote::Unknown, Some(nodes.of_fault(id, fault, key))),
        Reply::More => unknown(nodes.error(id, NodeErrorKind::TimedOut).with_source(CLEANING)),
        _ => unknown(nodes.error(id, NodeErrorKind::Protocol)),
    }
}

const CLEANING: &str = "it is still removing old entries from the lock's queue";
