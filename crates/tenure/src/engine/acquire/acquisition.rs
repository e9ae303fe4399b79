//! What the two protocols have in common: that of one primary, and that of a quorum.

use tenure_core::{FencingToken, LeaseState, Timestamp, Token, Waiting, wire};

use super::{
    attempt_result::AttemptResult,
    decision::{Pause, Standing},
};
use crate::{
    clock,
    engine::{
        command::Holding,
        lease::{LeaseId, NodeHold, Placement},
        parts::Parts,
        request::{AcquireRequest, How},
    },
    error::{AcquireError, ConfigError},
    platform::random,
};

/// One acquisition: its attempts, until it holds the lock or gives up.
///
/// Dropping it sends a release behind every request of it, so no key and no place in a queue remain
/// on any node.
pub(super) trait Acquisition<'a>: Sized {
    fn begin(parts: &'a Parts, request: &'a AcquireRequest) -> Result<Self, AcquireError>;

    /// Undoes the attempts so far, and continues with a new token.
    fn start_over(&mut self) -> Result<(), AcquireError>;

    async fn attempt(&mut self, waiting: &mut Waiting) -> AttemptResult;

    /// When the last attempt was sent.
    fn sent(&self) -> Timestamp;

    /// How the last attempt has left the token.
    fn standing(&self) -> Standing;

    /// Sleeps until it is time for the next attempt.
    async fn pause(&mut self, waiting: &mut Waiting, pause: Pause);

    /// Turns the grant of the last attempt into a lease.
    fn hold(self, number: FencingToken) -> Result<Holding, AcquireError>;
}

/// The token for the next attempts.
pub(super) fn token_for(request: &AcquireRequest) -> Result<Token, AcquireError> {
    if let How::Resume(token) = &request.how {
        return Ok(token.clone());
    }
    let random = random::token().map_err(|error| AcquireError::Config {
        key: Some(request.key.clone()),
        error: ConfigError::no_randomness(&error),
    })?;
    let token = wire::token(random, &request.label);
    Ok(match request.share {
        Some(share) => wire::share_token(&token, share),
        None => token,
    })
}

/// A grant that becomes a lease.
pub(super) struct Grant {
    pub(super) lease: LeaseState,
    pub(super) token: Token,
    pub(super) number: FencingToken,
    /// The slots of a share.
    pub(super) slots: Box<[u32]>,
    /// What is known about it on each node.
    pub(super) holds: Vec<NodeHold>,
}

impl Grant {
    /// Adds the lease to the table, and calls `added` with its id.
    pub(super) fn hold(
        self,
        parts: &Parts,
        request: &AcquireRequest,
        added: impl FnOnce(LeaseId),
    ) -> Result<Holding, AcquireError> {
        let Self { lease, token, number, slots, holds } = self;
        let placement = Placement::new(holds, clock::now());
        let (id, cell) = parts.leases.insert(lease, request, token, number, slots, placement);
        added(id);
        let stopped = || AcquireError::EngineStopped { key: request.key.clone() };
        let inbox = parts.inbox.upgrade().ok_or_else(stopped)?;
        Ok(Holding::new(id, cell, inbox))
    }
}
