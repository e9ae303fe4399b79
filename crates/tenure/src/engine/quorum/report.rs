//! Reports whether each node of a quorum would vote, and opens markers for an operator.

use std::rc::Rc;

use tenure_core::{
    FencingToken, Inspection, LockKey, MarkerMode, NodeId, Policy, Token, Ttl, wire,
};

use super::{
    QuorumProtocol,
    voters::{Checked, Voters, each_with_grace},
};
use crate::{
    address::Address,
    clock,
    engine::{
        acquire::Acquiring as _,
        limits::MAX_LIMIT,
        marker_use::MarkerUse,
        ops,
        protocol::{Answering, blank_report},
    },
    error::NodeError,
    node::Node,
    report::NodeReport,
    runtime::task,
};

/// What one node has answered, before it is judged.
struct Examination {
    id: NodeId,
    report: NodeReport,
    marker: Result<Checked<()>, NodeError>,
    /// The values at the keys of a lock, if one was named.
    lock: Option<(LockKey, Inspection)>,
}

/// Reads each node's marker and clock and, if `key` is given, the values at that lock's keys. With
/// a `trial` token, also acquires and releases that lock.
pub(super) fn examine(
    protocol: &Rc<QuorumProtocol>,
    key: Option<LockKey>,
    max_ttl: Ttl,
    trial: Option<Token>,
    awaits_all: bool,
) -> Answering<Vec<NodeReport>> {
    let voters = &protocol.voters;
    let policy = protocol.adapt(Policy::default());
    let trial = key.clone().zip(trial).map(|(key, token)| ops::Release::new(key, token, policy));
    let proposal = Some(tenure_core::proposal(None, voters.wall_us()));
    let examine = |id| {
        // A trial uses `Check`, like an acquisition: it writes a missing marker, which starts the
        // time for which the server is closed. Without a trial, only read the marker.
        let (probe, mode) = match &trial {
            Some(trial) => (ops::Probe::trial(trial, Ttl::MIN_TTL, proposal), MarkerMode::Check),
            None => (ops::Probe::CLOCK, MarkerMode::Peek),
        };
        let marker = voters.ask_with_marker(id, probe, max_ttl, mode.into(), MAX_LIMIT);
        let inspect = key.clone().map(|key| ops::Inspect::with_entries(key, false));
        let inspection = inspect.map(|inspect| voters.ask(id, inspect, MAX_LIMIT));
        let protocol = Rc::clone(protocol);
        let key = key.clone();
        let trial = trial.clone();
        async move {
            let mut marker = marker.await;
            if let Some(release) = trial {
                marker = end_trial(&protocol, id, release, marker).await;
            }
            let node = protocol.voters.get(id);
            let mut report = blank_report(node, key.as_ref(), marker.is_ok(), MAX_LIMIT).await;
            report.trouble = protocol.voters.link(id).eviction_refusal();
            let inspection = match inspection {
                Some(inspection) => inspection.await.ok(),
                None => None,
            };
            Examination { id, report, marker, lock: key.zip(inspection) }
        }
    };
    let examinations: Vec<_> = voters.ids().map(examine).collect();
    if !awaits_all {
        return judge_all(voters, max_ttl, without_stragglers(Rc::clone(protocol), examinations));
    }
    judge_all(voters, max_ttl, task::all(examinations))
}

/// Awaits the examinations. Nodes that answer much later than a majority are reported as failed,
/// without waiting for them.
async fn without_stragglers(
    protocol: Rc<QuorumProtocol>,
    examinations: Vec<impl Future<Output = Examination>>,
) -> Vec<Examination> {
    let QuorumProtocol { voters, context, .. } = &*protocol;
    let are_enough = |so_far: &[Option<Examination>]| {
        so_far.iter().flatten().filter(|it| it.marker.is_ok()).count() >= voters.quorum().needed()
    };
    let answered = each_with_grace(&context.timers, examinations, are_enough).await;
    let complete = |(id, examination)| async move {
        if let Some(examination) = examination {
            return examination;
        }
        let report = blank_report(voters.get(id), None, false, MAX_LIMIT).await;
        let error = voters.link(id).last_error().unwrap_or_else(|| voters.outpaced(id));
        Examination { id, report, marker: Err(error), lock: None }
    };
    task::all(voters.ids().zip(answered).map(complete)).await
}

pub(super) fn open_markers(
    voters: &Rc<Voters>,
    max_ttl: Ttl,
    marker_use: MarkerUse,
) -> Answering<Vec<NodeReport>> {
    let open = |id| {
        let marker = voters.ask_with_marker(id, ops::Probe::CLOCK, max_ttl, marker_use, MAX_LIMIT);
        let node = Rc::clone(voters.get(id));
        async move {
            let marker = marker.await;
            let report = blank_report(&node, None, marker.is_ok(), MAX_LIMIT).await;
            Examination { id, report, marker, lock: None }
        }
    };
    judge_all(voters, max_ttl, task::all(voters.ids().map(open).collect::<Vec<_>>()))
}

/// Opens the marker of one server that is to vote in a quorum later.
pub(in crate::engine) fn prepare_voter(
    node: &Rc<dyn Node>,
    address: &Address,
    max_ttl: Ttl,
    marker_use: MarkerUse,
) -> Answering<Vec<NodeReport>> {
    open_markers(&Voters::new(&(Rc::clone(node), address), &[]), max_ttl, marker_use)
}

/// Judges the nodes once all have answered, since two addresses may lead to one server.
fn judge_all(
    voters: &Rc<Voters>,
    max_ttl: Ttl,
    examinations: impl Future<Output = Vec<Examination>> + 'static,
) -> Answering<Vec<NodeReport>> {
    let voters = Rc::clone(voters);
    Box::pin(async move {
        let judge = |Examination { id, mut report, marker, lock }| {
            report.is_opened = marker.as_ref().is_ok_and(|marker| marker.is_opened);
            let as_voter = marker.and_then(|marker| voters.judge_checked(id, max_ttl, marker));
            let at_lock = lock.and_then(|(key, inspection)| match inspection.fault {
                Some(fault) => Some(voters.of_fault(id, fault, &key)),
                None => {
                    voters.counter_error(id, inspection.last_number, wire::wall_us(&inspection))
                }
            });
            report.trouble = as_voter.err().or(at_lock).or(report.trouble);
            report
        };
        examinations.await.into_iter().map(judge).collect()
    })
}

/// Releases the lock at one node after a trial. Returns the trial's answer, or the error of the
/// release.
async fn end_trial(
    protocol: &Rc<QuorumProtocol>,
    id: NodeId,
    release: ops::Release,
    mut answer: Result<Checked<()>, NodeError>,
) -> Result<Checked<()>, NodeError> {
    let expiry = clock::now() + Ttl::MIN;
    if answer.is_ok() {
        // With a fencing token, the release notifies waiters, so the trial tests notifications too.
        let notifying = ops::Release { fencing_token: Some(FencingToken::MIN), ..release.clone() };
        answer = protocol.voters.ask(id, notifying, MAX_LIMIT).await.and(answer);
    }
    if answer.as_ref().is_err_and(NodeError::may_be_applied) {
        protocol.undo(vec![(id, release.with_tombstone())], expiry);
    }
    answer
}
