//! What the loop of an acquisition needs from a protocol.

use std::{rc::Rc, sync::Arc, time::Duration};

use tenure_core::{
    FencingToken, LockKey, Policy, Quorum, Timestamp, Token, Waiting, overload::patient_bits, wire,
};

use super::decision::{Decision, Progress};
use crate::{
    engine::{
        command::{Acquired, Holding},
        context::EngineContext,
        flow::{Flow, Priority},
        lease::{LeaseId, Leased},
        local_queue::ServedWait,
        request::{AcquireKind, AcquireRequest},
    },
    error::{AcquireError, ConfigError},
    node::Backlog,
    platform::random,
};

/// The part of a protocol that acquires.
pub(in crate::engine) trait Acquiring: 'static {
    type Acquisition<'a>: Acquisition;

    fn context(&self) -> &EngineContext;

    /// Prepares an acquisition. Sends nothing.
    fn begin<'a>(
        self: &'a Rc<Self>,
        request: &'a AcquireRequest,
    ) -> Result<Self::Acquisition<'a>, AcquireError>;

    /// The settings of a lock as these nodes need them.
    fn adapt(&self, policy: Policy) -> Policy;

    /// Releases a lease that no caller has received.
    fn give_back(self: &Rc<Self>, lease: LeaseId);

    /// Keeps a wait with its lease, whose end counts for the local queue.
    fn record_wait(&self, lease: LeaseId, wait: ServedWait);

    /// Whether this client holds the lock. Examines every lease.
    fn holds(&self, key: &LockKey) -> bool;

    /// The flow control that the attempts at this lock pass.
    fn flow(&self, key: &LockKey) -> Rc<Flow>;

    /// Whether the nodes queue the waiters for this lock.
    fn has_queue(&self, key: &LockKey) -> bool;

    fn quorum(&self) -> Quorum;

    /// The name in errors that concern the nodes as a whole.
    fn name(&self) -> &Arc<str>;

    /// The known round trip within which enough nodes answer about this lock.
    fn round_trip(&self, key: &LockKey) -> Duration;

    /// The backlog within which enough nodes answer about this lock.
    fn backlog(&self, key: &LockKey) -> Backlog;

    /// Has that backlog measured again now and then, while no attempt does so.
    fn measure_backlog(&self, key: &LockKey);

    /// Sends a request that changes nothing, and waits until enough nodes have answered it, or for
    /// `limit`. That opens the connections.
    async fn probe(&self, key: &LockKey, limit: Duration);
}

/// One acquisition: its attempts, until it holds the lock or gives up.
///
/// Dropping it sends a release behind every request of it, so no key and no place in a queue remain
/// on any node.
pub(in crate::engine) trait Acquisition {
    /// Makes one attempt, and decides what follows.
    async fn attempt(&mut self, progress: &mut Progress<'_>) -> Decision;

    /// The priority of the next attempt.
    fn priority(&self) -> Priority {
        Priority::Normal
    }

    /// When the last attempt was sent.
    fn sent(&self) -> Timestamp;

    /// Undoes the attempts so far, and continues with a new token.
    fn start_over(&mut self) -> Result<(), AcquireError>;

    /// Sleeps until the next attempt is due, or until a notification makes it worthwhile.
    async fn pause(&mut self, waiting: &mut Waiting, until: Timestamp);

    /// Turns the grant of the last attempt into a lease.
    fn hold(self, fencing_token: FencingToken) -> Leased;
}

/// The token for the next attempts.
pub(in crate::engine) fn token_for(request: &AcquireRequest) -> Result<Token, AcquireError> {
    if let AcquireKind::Resume(token) = &request.kind {
        return Ok(token.clone());
    }
    let mut random = random::token().map_err(|error| AcquireError::Config {
        key: Some(request.key.clone()),
        error: ConfigError::no_randomness(&error),
    })?;
    if request.ranking.is_patient {
        random = patient_bits(random);
    }
    if request.ranking.is_candidate {
        random = wire::candidate_bits(random);
    }
    let token = wire::token(random, &request.label);
    Ok(match request.share {
        Some(share) => wire::share_token(&token, share),
        None => token,
    })
}

/// Disposes of a result whose caller is gone. A dropped lease would send its release through the
/// inbox, behind that caller's next call.
pub(in crate::engine) fn discard(
    protocol: &Rc<impl Acquiring>,
    unwanted: Result<Acquired, AcquireError>,
) {
    if let Ok(Acquired::Yes(mut holding)) = unwanted {
        protocol.give_back(holding.disarm());
    }
}

/// Wraps a new lease for its guard.
pub(super) fn holding(context: &EngineContext, lease: Leased) -> Result<Holding, AcquireError> {
    let (id, cell) = lease;
    match context.inbox.upgrade() {
        Some(inbox) => Ok(Holding::new(id, cell, inbox)),
        None => Err(AcquireError::EngineStopped { key: cell.key().clone() }),
    }
}
