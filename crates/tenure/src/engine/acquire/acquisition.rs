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

    /// Adjusts a lock's policy to what this protocol's nodes need.
    fn adapt(&self, policy: Policy) -> Policy;

    /// Releases a lease that no caller has received.
    fn give_back(self: &Rc<Self>, lease: LeaseId);

    /// Stores with a lease how long its caller waited. If the work under the lease is cancelled,
    /// the release then reports that wait to the local queue as a timeout.
    fn record_wait(&self, lease: LeaseId, wait: ServedWait);

    /// Whether this client holds the lock. Examines every lease.
    fn holds(&self, key: &LockKey) -> bool;

    /// Whether guarded calls wait behind their limit at this lock's server. A quorum has none.
    fn is_at_call_limit(&self, _key: &LockKey) -> bool {
        false
    }

    /// Returns the flow control that limits the attempts at this lock's server or servers.
    fn flow(&self, key: &LockKey) -> Rc<Flow>;

    /// Whether the nodes queue the waiters for this lock.
    fn has_queue(&self, key: &LockKey) -> bool;

    fn quorum(&self) -> Quorum;

    /// The node name to use in errors that concern all nodes together.
    fn name(&self) -> &Arc<str>;

    /// Returns the measured round-trip time to this lock's server; in a quorum, to the fastest
    /// majority.
    fn round_trip(&self, key: &LockKey) -> Duration;

    /// Returns how far this lock's server is behind with its answers; in a quorum, the fastest
    /// majority.
    fn backlog(&self, key: &LockKey) -> Backlog;

    /// Keeps the measurement of the server's backlog up to date while no attempts are being sent.
    fn measure_backlog(&self, key: &LockKey);

    /// Sends a request that changes nothing, and waits until enough nodes have answered it, or for
    /// `limit`. That opens the connections.
    async fn probe(&self, key: &LockKey, limit: Duration);
}

/// One acquisition: its attempts, until it holds the lock or gives up.
///
/// Dropping an acquisition sends a release after its requests, so that no key and no queue entry
/// remain on any node.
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

/// Returns the lock token for the next attempts: the caller's own if it resumes a lease, and
/// otherwise a new random one.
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

/// Disposes of a result whose caller is gone, and releases its lease directly. Simply dropping the
/// lease would send the release through the engine's command channel, where it could arrive after
/// that caller's next call.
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
