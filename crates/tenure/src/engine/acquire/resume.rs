//! Resumes a lease of several nodes.

use std::rc::Rc;

use tenure_core::{Confirmation, FencingToken, NodeId, Reply, Token};

use super::attempt_result::AttemptResult;
use crate::{
    clock,
    engine::{
        lease::NodeHold,
        limits::Limit,
        request::AcquireRequest,
        voters::{KeyState, MajorityCount, Nodes, QuorumResult, each},
    },
    error::{NoQuorum, NodeError, NodeErrorKind},
    node::Residue,
};

/// Resumes a lease by its token. Asks every node and waits for all answers, since the number
/// depends on them.
///
/// As for an attempt, the number is one that a majority has while the lease holds the lock
/// there, so no other lease ever has it. It is the largest number reported, and the other nodes
/// are asked to raise theirs. Every majority includes a node that knows the lease's earlier
/// number, so it never falls.
///
/// Also returns what is known about the lease on each node.
pub(super) async fn resume(
    nodes: &Rc<Nodes>,
    request: &AcquireRequest,
    token: &Token,
    limit: Limit,
) -> (AttemptResult, Vec<NodeHold>) {
    let quorum = nodes.quorum();
    let op = request.op(token.clone(), None);
    let call = |id| nodes.call_checked(id, op.clone(), request.max_ttl, limit.span);
    let answers = each(nodes.iter().map(|(id, _)| call(id)).collect()).await;
    let now = clock::now();
    let mut majority = MajorityCount::new(quorum);
    let mut numbers = Vec::new();
    let mut failed = Vec::new();
    let mut holds = Vec::new();
    let mut others = None;
    for ((id, _), answer) in nodes.iter().zip(answers) {
        let mut hold = NodeHold::default().resumed();
        // A grant proves nothing if the node may have forgotten other leases.
        let answer = answer.and_then(|answer| match (answer.reply, answer.ineligible) {
            (Reply::Granted(_), Some(ineligible)) => Err(ineligible),
            (reply, _) => Ok(reply),
        });
        let state = match answer {
            Ok(Reply::Granted(number)) => {
                numbers.push((id, number));
                hold = NodeHold::granted(Residue::default(), now).resumed();
                KeyState::Ours
            }
            Ok(Reply::Free) => KeyState::Gone,
            Ok(Reply::Held(held)) => {
                let holder = held.holder.clone();
                others = others.or(Some(held));
                KeyState::Other(holder)
            }
            Ok(_) => KeyState::Indeterminate(nodes.error(id, NodeErrorKind::Protocol)),
            Err(error) => KeyState::Indeterminate(limit.explain(error)),
        };
        if let KeyState::Indeterminate(error) = &state {
            failed.push(error.clone());
            hold = NodeHold::unanswered();
        }
        majority.add(state);
        holds.push(hold);
    }
    let granted = numbers.len();
    let needed = quorum.needed();
    let result = match (majority.result(), others) {
        (Some(QuorumResult::Ours), _) => {
            let number = agreed(nodes, request, token, numbers, &mut failed, limit).await;
            number.map(AttemptResult::Acquired)
        }
        (Some(QuorumResult::Indeterminate(_)) | None, _) => None,
        (Some(QuorumResult::Other(_)), Some(held)) => Some(AttemptResult::Held(held)),
        (Some(_), _) => Some(AttemptResult::Free),
    };
    let unknown = || AttemptResult::Indeterminate(NoQuorum::new(granted, needed, failed), None);
    (result.unwrap_or_else(unknown), holds)
}

/// Makes a majority of the nodes that have the key agree on the largest of their numbers.
async fn agreed(
    nodes: &Rc<Nodes>,
    request: &AcquireRequest,
    token: &Token,
    mut numbers: Vec<(NodeId, FencingToken)>,
    failed: &mut Vec<NodeError>,
    limit: Limit,
) -> Option<FencingToken> {
    // Further rounds are for numbers that were raised in the meantime.
    for _ in 0..=2 {
        let of_all = numbers.iter().map(|(_, number)| *number);
        let number = tenure_core::agreeable(of_all, nodes.quorum().needed())?;
        let (agreed, behind): (Vec<_>, Vec<_>) =
            numbers.into_iter().partition(|(_, its)| *its == number);
        if agreed.len() >= nodes.quorum().needed() {
            return Some(number);
        }
        let op = request.confirmation(token.clone(), number);
        let call = |id| nodes.call_checked(id, op.clone(), request.max_ttl, limit.span);
        let answers = each(behind.iter().map(|(id, _)| call(*id)).collect()).await;
        numbers = agreed;
        for ((id, _), answer) in behind.into_iter().zip(answers) {
            let answer = answer.and_then(|answer| answer.ineligible.map_or(Ok(answer.reply), Err));
            match answer {
                Ok(Reply::Confirmed { answer: Confirmation::Ours(number), .. }) => {
                    numbers.push((id, number));
                }
                // The node has lost the key, or refused the number.
                Ok(_) => {}
                Err(error) => failed.push(limit.explain(error)),
            }
        }
    }
    None
}
