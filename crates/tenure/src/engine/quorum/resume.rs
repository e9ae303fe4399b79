//! Resumes a lease of several nodes.

use std::rc::Rc;

use tenure_core::{Confirmation, FencingToken, NodeId, Op, Token};

use super::{
    attempt_result::AttemptResult,
    majority::MajorityCount,
    placement::NodeHold,
    voters::{Checked, Voters, each, each_with_grace},
};
use crate::{
    clock::{self, Timers},
    engine::{
        lease::{KeyState, Verdict},
        limits::Limit,
        ops::{self, AcquireAnswer},
        request::AcquireRequest,
    },
    error::{NoQuorum, NodeError},
    node::PendingCleanup,
};

/// Resumes a lease by its lock token. Asks every node, and after a majority has answered waits
/// briefly for the rest: the caller may exit next, and a key that is not extended would expire.
///
/// The resumed lease's fencing token is the largest one reported, ignoring any that is far ahead of
/// the others. As in an attempt, a majority must store it while they have the lease's key, so that
/// no other lease can get the same one. Nodes with a smaller one are asked to raise it. It is never
/// below the lease's earlier fencing token, since every majority includes a node that knows that
/// one.
///
/// Also returns what is known about the lease on each node.
pub(super) async fn resume(
    voters: &Rc<Voters>,
    timers: &Rc<Timers>,
    request: &AcquireRequest,
    token: &Token,
    limit: Limit,
) -> (AttemptResult, Vec<NodeHold>) {
    let quorum = voters.quorum();
    let op = ops::Acquire(request.op(token.clone(), None));
    let call = |id| voters.ask_checked(id, op.clone(), request.max_ttl, limit.span);
    let answers = each_with_grace(timers, voters.ids().map(call), |so_far| {
        let answers = || so_far.iter().flatten().flatten();
        let has_key = |it: &&Checked<_>| matches!(it.answer, AcquireAnswer::Granted { .. });
        let votes = answers().filter(has_key).filter(|it| it.ineligible.is_none()).count();
        let against = answers().filter(|it| !has_key(it)).count();
        votes >= quorum.needed() || against > quorum.nodes() - quorum.needed()
    })
    .await;
    let now = clock::now();
    let mut majority = MajorityCount::new(quorum);
    let mut counters = Vec::new();
    let mut failed = Vec::new();
    let mut holds = Vec::new();
    let mut others = None;
    for (id, answer) in voters.ids().zip(answers) {
        let mut hold = NodeHold::default().resumed();
        let answer = answer.unwrap_or_else(|| Err(voters.outpaced(id)));
        // Treat a grant from an ineligible node as an error, since that node may have forgotten
        // other leases.
        let answer = answer.and_then(|checked| match (checked.answer, checked.ineligible) {
            (AcquireAnswer::Granted { .. }, Some(ineligible)) => Err(ineligible),
            (answer, _) => Ok(answer),
        });
        let state = match answer {
            Ok(AcquireAnswer::Granted { fencing_token, .. }) => {
                counters.push((id, fencing_token));
                hold = NodeHold::granted(PendingCleanup::default(), now).resumed();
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
            if request.repair
                && let Some(fencing_token) = fencing_token
            {
                let vote = ops::Restore(Op::Acquire {
                    key: request.key.clone(),
                    token: token.clone(),
                    policy: request.policy,
                    ttl: request.settings.ttl,
                    proposal: Some(fencing_token),
                    waiter_info: None,
                });
                restore_keys(voters, timers, &vote, &mut holds, limit).await;
            }
            fencing_token.map(AttemptResult::Acquired)
        }
        (Some(Verdict::Indeterminate(_)) | None, _) => None,
        (Some(Verdict::Other(_)), Some(held)) => Some(AttemptResult::Held(held)),
        (Some(_), _) => Some(AttemptResult::Free),
    };
    let unknown = || AttemptResult::Indeterminate(NoQuorum::new(granted, needed, failed), None);
    (result.unwrap_or_else(unknown), holds)
}

/// Sets the key on the nodes that lack it. This cannot be left to the background task, since the
/// caller may detach the lease at once. The new keys count toward the majority only after that task
/// has checked them.
async fn restore_keys(
    voters: &Rc<Voters>,
    timers: &Rc<Timers>,
    vote: &ops::Restore,
    holds: &mut [NodeHold],
    limit: Limit,
) {
    let vacant: Vec<_> = voters.ids().zip(holds).filter(|(_, hold)| hold.is_vacant()).collect();
    let calls = vacant.iter().map(|(id, _)| voters.ask(*id, vote.clone(), limit.span));
    let answers = each_with_grace(timers, calls, |_| true).await;
    for ((_, hold), answer) in vacant.into_iter().zip(answers) {
        *hold = NodeHold::unanswered();
        hold.cleanup.ambiguous = !matches!(answer, Some(Ok(_)));
    }
}

/// Makes a majority of the nodes that have the key agree on the largest of their fencing tokens,
/// ignoring any that is far ahead of the others.
async fn agreed(
    voters: &Rc<Voters>,
    request: &AcquireRequest,
    token: &Token,
    mut counters: Vec<(NodeId, FencingToken)>,
    failed: &mut Vec<NodeError>,
    limit: Limit,
) -> Option<FencingToken> {
    // Each pass checks for agreement, and otherwise asks the other nodes to confirm. So two passes
    // are usually enough. The third is needed only if a node's fencing token was raised in the
    // meantime.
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
