//! An acquisition at several nodes, which vote and have no queue.
//!
//! Each attempt is a `QuorumRound` with a new token. A queue cannot work here, since each node
//! would have a different order. A release writes the lease's fencing token to every node, so their
//! counters are equal again and the next attempt takes one round trip.

use tenure_core::{FencingToken, LeaseState, Timestamp, Token, Waiting};

use super::{
    acquisition::{Acquisition, Grant, token_for},
    attempt_result::AttemptResult,
    decision::{Pause, Standing},
    quorum_round::QuorumRound,
    resume::resume,
};
use crate::{
    clock,
    engine::{
        command::Holding,
        lease::NodeHold,
        limits::Limit,
        parts::Parts,
        request::{AcquireRequest, How},
        wait::ReleaseSubscription,
    },
    error::AcquireError,
};

pub(super) struct AtQuorum<'a> {
    parts: &'a Parts,
    request: &'a AcquireRequest,
    token: Token,
    sent: Timestamp,
    /// The largest number that any node reported.
    seen: Option<FencingToken>,
    /// The votes on this token.
    round: Option<QuorumRound<'a>>,
    /// What is known about the granted lease on each node.
    holds: Vec<NodeHold>,
    /// Begins with the first pause.
    subscription: Option<ReleaseSubscription>,
}

impl<'a> Acquisition<'a> for AtQuorum<'a> {
    fn begin(parts: &'a Parts, request: &'a AcquireRequest) -> Result<Self, AcquireError> {
        Ok(Self {
            parts,
            request,
            token: token_for(request)?,
            sent: Timestamp::default(),
            seen: None,
            round: None,
            holds: Vec::new(),
            subscription: None,
        })
    }

    fn start_over(&mut self) -> Result<(), AcquireError> {
        let token = token_for(self.request)?;
        self.undo();
        self.token = token;
        Ok(())
    }

    async fn attempt(&mut self, waiting: &mut Waiting) -> AttemptResult {
        let Parts { nodes, timers, .. } = self.parts;
        let limit = Limit::of(nodes, self.request, waiting);
        if matches!(self.request.how, How::Resume(_)) {
            self.sent = clock::now();
            let (result, holds) = resume(nodes, self.request, &self.token, limit).await;
            self.holds = holds;
            return result;
        }
        let proposal = tenure_core::proposal(self.seen, nodes.wall_us());
        let round = QuorumRound::begin(nodes, self.request, self.token.clone(), proposal, limit);
        let round = self.round.insert(round);
        self.sent = round.attempt.sent();
        let result = round.settle(timers).await;
        self.seen = self.seen.max(round.attempt.seen());
        match &result {
            AttemptResult::Acquired(_) => self.holds = round.placement(),
            AttemptResult::Held(_) | AttemptResult::Indeterminate(_, Some(_)) => {
                waiting.handle_round(clock::now().since(self.sent));
            }
            _ => {}
        }
        result
    }

    fn sent(&self) -> Timestamp {
        self.sent
    }

    fn standing(&self) -> Standing {
        let is_split = self.round.as_ref().is_some_and(|round| round.attempt.is_split());
        if is_split { Standing::Split } else { Standing::Outside }
    }

    async fn pause(&mut self, waiting: &mut Waiting, pause: Pause) {
        let Parts { nodes, timers, .. } = self.parts;
        let subscribe = || ReleaseSubscription::begin(nodes, timers, &self.request.key);
        self.subscription.get_or_insert_with(subscribe).pause(waiting, pause.until).await;
    }

    fn hold(mut self, number: FencingToken) -> Result<Holding, AcquireError> {
        let lease = LeaseState::new(self.sent, self.request.settings);
        let holds = std::mem::take(&mut self.holds);
        let grant =
            Grant { lease, token: self.token.clone(), number, slots: Box::default(), holds };
        let round = self.round.take();
        grant.hold(self.parts, self.request, |id| {
            if let Some(round) = round {
                round.follow(&self.parts.renewals, id);
            }
        })
    }
}

impl AtQuorum<'_> {
    /// Releases the token on each node that may have granted it.
    fn undo(&mut self) {
        let Some(mut round) = self.round.take() else { return };
        let until = self.sent + self.request.settings.ttl.get();
        while let Some((node, residue)) = round.poll_undo() {
            let key = self.request.key.clone();
            self.parts.reaper.undo(
                node,
                key,
                self.token.clone(),
                self.request.policy,
                residue,
                until,
            );
        }
    }
}

impl Drop for AtQuorum<'_> {
    fn drop(&mut self) {
        self.undo();
    }
}
