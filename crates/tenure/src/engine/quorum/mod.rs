//! The protocol of a quorum: several nodes, a majority of which must agree.
//!
//! There is no queue, since each node would have its own order. A release notifies a few waiters,
//! which try again after a random delay; the others poll. A lease is held while a majority of all
//! nodes has had its key without a gap (`placement`), and a node that has lost the key gets it back
//! (`repair`). A node that may have forgotten a grant has no vote (`voters`).

mod acquire;
mod attempt_result;
mod check_times;
mod inspect;
mod majority;
mod node_request;
mod open_release;
mod other_libraries;
mod placement;
mod records;
mod refusers;
mod release;
mod release_subscription;
mod renew;
mod repair;
mod report;
mod resume;
mod round;
#[cfg(test)]
mod tests;
mod voters;

use std::{rc::Rc, sync::Arc};

use tenure_core::Ttl;

use self::{
    check_times::CheckTimes, other_libraries::SharedLocks, placement::Placement, voters::Voters,
};
pub(super) use self::{inspect::merge_inspections, report::prepare_voter};
use super::{
    context::EngineContext,
    due_times::DueTimes,
    flow::Flow,
    lease::{LeaseDetails, LeaseId, Leases, RenewalPace},
    protocol::Protocol,
    request::AcquireRequest,
};
use crate::{
    address::Address,
    error::ConfigError,
    node::{InUse, Node},
    runtime::task,
};

pub(super) struct QuorumProtocol {
    context: EngineContext,
    voters: Rc<Voters>,
    leases: Leases<QuorumLease>,
    /// When each lease is next checked, so that its key can be set again on nodes that lack it.
    checks: DueTimes<LeaseId>,
    pace: RenewalPace,
    shared_locks: SharedLocks,
    flow: Rc<Flow>,
}

/// What is known about a lease at a quorum.
#[derive(Debug)]
struct QuorumLease {
    placement: Placement,
    /// Whether to set the key again on nodes that have lost it.
    repairs: bool,
    /// The longest TTL that any client uses for the lock.
    max_ttl: Ttl,
    checks: CheckTimes,
    /// Keeps each node connected.
    _in_use: Box<[InUse]>,
}

impl LeaseDetails for QuorumLease {}

impl Protocol for QuorumProtocol {
    const NODES_VOTE: bool = true;

    fn start(context: EngineContext, nodes: &[(Rc<dyn Node>, &Address)]) -> Option<Rc<Self>> {
        let (first, others) = nodes.split_first()?;
        let voters = Voters::new(first, others);
        let names = nodes.iter().map(|(node, _)| Arc::clone(node.name()));
        let flow = Flow::new(names, voters.quorum().needed());
        let quorum = Rc::new(Self {
            voters,
            leases: Leases::new(&context.inbox.status),
            checks: DueTimes::new(),
            pace: RenewalPace::default(),
            shared_locks: SharedLocks::default(),
            flow,
            context,
        });
        for node in quorum.voters.ids() {
            let follower = Rc::downgrade(&quorum);
            quorum.voters.get(node).on_move(Box::new(move |is_affected| {
                if let Some(quorum) = follower.upgrade() {
                    quorum.handle_new_connection(node, is_affected);
                }
            }));
        }
        task::spawn(Rc::clone(&quorum).check_leases());
        task::spawn(Rc::clone(&quorum).renew_leases());
        Some(quorum)
    }
}

/// Refuses the requests that a quorum cannot serve.
pub(super) fn check(request: &AcquireRequest) -> Result<(), ConfigError> {
    if let Some(least) = request.min_hold
        && least > request.max_ttl.get()
    {
        let bound = "with several servers, it must be at most the lock's max_ttl";
        return Err(ConfigError::setting("min_hold", format!("{least:?}"), bound));
    }
    if request.share.is_some() {
        return Err(ConfigError::setting(
            "the number of servers",
            "more than one",
            "permits and readers need one server, Sentinel or Cluster: majorities cannot count \
             permits, and without a queue readers could starve a writer",
        ));
    }
    Ok(())
}
