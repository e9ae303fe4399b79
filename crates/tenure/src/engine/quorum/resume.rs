//! Resumes a lease of several nodes.

use std::rc::Rc;

use tenure_core::{Confirmation, FencingToken, NodeId, Token};

use super::{
    attempt_result::AttemptResult,
    majority::MajorityCount,
    placement::NodeHold,
    voters::{Voters, each},
};
use crate::{
    clock,
    engine::{
        lease::{KeyState, Verdict},
        limits::Limit,
        ops::{self, AcquireAnswer},
        request::AcquireRequest,
    },
    error::{NoQuorum, NodeError},
    node::Residue,
};

/// Resumes a lease by its token. Asks every node and waits for all answers, since the fencing token
/// depends on them.
///
/// As for an attempt, the fencing token is one that a majority has while the lease holds the lock
/// there, so no other lease ever has it. It is the largest one reported, and the other nodes are
/// asked to raise theirs. Every majority includes a node that knows the lease's earlier fencing
/// token, so it never falls.
///
/// Also returns what is known about the lease on each node.
pub(super) async fn resume(
    voters: &Rc<Voters>,
    request: &AcquireRequest,
    token: &Token,
    limit: Limit,
) -> (AttemptResult, Vec<NodeHold>) {
    let quorum = voters.quorum();
    let op = ops::Acquire(request.op(token.clone(), None));
    let call = |id| voters.ask_checked(id, op.clone(), request.max_ttl, limit.span);
    let answers = each(voters.ids().map(call)).await;
    let now = clock::now();
    let mut majority = MajorityCount::new(quorum);
    let mut counters = Vec::new();
    let mut failed = Vec::new();
    let mut holds = Vec::new();
    let mut others = None;
    for (id, answer) in voters.ids().zip(answers) {
        let mut hold = NodeHold::default().resumed();
        // A grant proves nothing if the node may have forgotten other leases.
        let answer = answer.and_then(|checked| match (checked.answer, checked.ineligible) {
            (AcquireAnswer::Granted { .. }, Some(ineligible)) => Err(ineligible),
            (answer, _) => Ok(answer),
        });
        let state = match answer {
            Ok(AcquireAnswer::Granted { fencing_token, .. }) => {
                counters.push((id, fencing_token));
                hold = NodeHold::granted(Residue::default(), now).resumed();
                KeyState::Ours
            }
            Ok(AcquireAnswer::Free) => KeyState::Gone,
            Ok(AcquireAnswer::Held(held) | AcquireAnswer::Queued { held, .. }) => {
                let holder = held.holder.clone();
                others = others.or(Some(held));
                KeyState::Other(holder)
            }
            Ok(AcquireAnswer::More) => {
                KeyState::Indeterminate(ops::still_cleaning(&**voters.get(id)))
            }
            Err(error) => KeyState::Indeterminate(limit.explain(error)),
        };
        if let KeyState::Indeterminate(error) = &state {
            failed.push(error.clone());
            hold = NodeHold::unanswered();
        }
        majority.add(state);
        holds.push(hold);
    }
    let granted = counters.len();
    let needed = quorum.needed();
    let result = match (majority.verdict(), others) {
        (Some(Verdict::Ours), _) => {
            let fencing_token = agreed(voters, request, token, counters, &mut failed, limit).await;
            fencing_token.map(AttemptResult::Acquired)
        }
        (Some(Verdict::Indeterminate(_)) | None, _) => None,
        (Some(Verdict::Other(_)), Some(held)) => Some(AttemptResult::Held(held)),
        (Some(_), _) => Some(AttemptResult::Free),
    };
    let unknown = || AttemptResult::Indeterminate(NoQuorum::new(granted, needed, failed), None);
    (result.unwrap_or_else(unknown), holds)
}

/// Makes a majority of the nodes that have the key agree on the largest of their fencing tokens.
async fn agreed(
    voters: &Rc<Voters>,
    request: &AcquireRequest,
    token: &Token,
    mut counters: Vec<(NodeId, FencingToken)>,
    failed: &mut Vec<NodeError>,
    limit: Limit,
) -> Option<FencingToken> {
    // Further rounds are for counters that were raised in the meantime.
    for _ in 0..=2 {
        let of_all = counters.iter().map(|(_, fencing_token)| *fencing_token);
        let fencing_token = tenure_core::agreeable(of_all, voters.quorum().needed())?;
        let (agreed, behind): (Vec<_>, Vec<_>) =
            counters.into_iter().partition(|(_, its)| *its == fencing_token);
        if agreed.len() >= voters.quorum().needed() {
            return Some(fencing_token);
        }
        let op = request.confirmation(token.clone(), fencing_token);
        let call = |id| voters.ask_checked(id, op.clone(), request.max_ttl, limit.span);
        let answers = each(behind.iter().map(|(id, _)| call(*id))).await;
        counters = agreed;
        for ((id, _), answer) in behind.into_iter().zip(answers) {
            let answer =
                answer.and_then(|checked| checked.ineligible.map_or(Ok(checked.answer), Err));
            match answer {
                Ok(Confirmation::Ours(fencing_token)) => {
                    counters.push((id, fencing_token));
                }
                // The node has lost the key, or refused the fencing token.
                Ok(_) => {}
                Err(error) => failed.push(limit.explain(error)),
            }
        }
    }
    None
}
