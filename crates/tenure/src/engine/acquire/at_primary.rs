//! An acquisition at one primary or store, which has a queue and hands locks over.

use std::{rc::Rc, time::Duration};

use tenure_core::{
    FencingToken, GrantProof, LeaseState, NodeId, Op, RenewRequest, RenewalAnswer, Reply,
    Timestamp, Ttl, Vote, Waiting,
};

use super::{
    acquisition::{Acquisition, Grant, token_for},
    attempt_result::AttemptResult,
    decision::{Pause, Standing},
    vote::read_vote,
};
use crate::{
    clock,
    engine::{
        command::Holding,
        lease::NodeHold,
        limits::{self, Limit, MAX_LIMIT},
        parts::Parts,
        request::{AcquireRequest, How, ONE_ATTEMPT},
    },
    error::{AcquireError, NoQuorum, NodeError, NodeErrorKind},
    node::{PendingReply, QueueWaiter, RetryContext},
};

pub(super) struct AtPrimary<'a> {
    parts: &'a Parts,
    request: &'a AcquireRequest,
    waiter: Rc<QueueWaiter>,
    /// The node may have a key or a queue entry for this token.
    open: bool,
    /// The lease relies on a provisional grant, whose TTL counts from `sent`.
    is_provisional: bool,
    sent: Timestamp,
    /// The number of a provisional grant that has ended the last pause.
    notified: Option<FencingToken>,
    /// The slots of a granted share.
    slots: Box<[u32]>,
    /// What is known about the granted lease on the node.
    holds: Vec<NodeHold>,
}

impl<'a> Acquisition<'a> for AtPrimary<'a> {
    fn begin(parts: &'a Parts, request: &'a AcquireRequest) -> Result<Self, AcquireError> {
        let round_trip = parts.nodes.link_of(&request.key).round_trip();
        let grant_ttl = grant_ttl(request.settings.ttl, round_trip);
        Ok(Self {
            parts,
            request,
            waiter: QueueWaiter::new(token_for(request)?, grant_ttl),
            open: false,
            is_provisional: false,
            sent: Timestamp::default(),
            notified: None,
            slots: Box::default(),
            holds: Vec::new(),
        })
    }

    fn start_over(&mut self) -> Result<(), AcquireError> {
        *self = Self::begin(self.parts, self.request)?;
        Ok(())
    }

    /// Sends no request after a provisional grant, if it is safe to rely on that.
    async fn attempt(&mut self, waiting: &mut Waiting) -> AttemptResult {
        if let Some(number) = self.rely_on_grant() {
            return AttemptResult::Acquired(number);
        }
        let limit = Limit::of(&self.parts.nodes, self.request, waiting);
        self.sent = clock::now();
        // The token of a resumed lease holds the lock already, so its requests are never undone.
        self.open = !matches!(self.request.how, How::Resume(_));
        let answer = self.call(waiting, limit.span).await;
        let result = self.read(answer, waiting, limit);
        match result {
            AttemptResult::Acquired(number) if self.parts.nodes.first().needs_acknowledgement() => {
                // Boxed, since it is rare, and waiters must be small.
                Box::pin(self.acknowledge(number)).await
            }
            result => result,
        }
    }

    fn sent(&self) -> Timestamp {
        self.sent
    }

    fn standing(&self) -> Standing {
        // A token with a grant that does not count must give the lock up.
        let is_granted = !self.holds.is_empty();
        if self.waiter.is_queued() && !is_granted { Standing::Queued } else { Standing::Outside }
    }

    async fn pause(&mut self, waiting: &mut Waiting, pause: Pause) {
        let Pause { until, parked } = pause;
        let key = &self.request.key;
        self.notified = self.parts.poller.pause(key, &self.waiter, waiting, until, parked).await;
    }

    fn hold(mut self, number: FencingToken) -> Result<Holding, AcquireError> {
        self.open = false;
        let settings = self.request.settings;
        let lease = if self.is_provisional {
            let grant_ttl = self.waiter.grant_ttl();
            let end = self.sent + grant_ttl.validity();
            LeaseState::provisional(clock::now(), end, grant_ttl, settings)
        } else {
            LeaseState::new(self.sent, settings)
        };
        let token = self.waiter.token().clone();
        let holds = std::mem::take(&mut self.holds);
        let slots = std::mem::take(&mut self.slots);
        Grant { lease, token, number, slots, holds }.hold(self.parts, self.request, drop)
    }
}

impl AtPrimary<'_> {
    fn call(&self, waiting: &Waiting, limit: Duration) -> PendingReply {
        let op = self.request.op(self.waiter.token().clone(), None);
        let node = self.parts.nodes.first();
        if !matches!(op, Op::Acquire { .. }) || self.request.wait == ONE_ATTEMPT {
            return node.call(op, limit);
        }
        let suspect = if self.names_suspect(waiting) { waiting.suspect().cloned() } else { None };
        let context = RetryContext { ticket: waiting.ticket(), suspect };
        node.call_waiting(op, &self.waiter, context, limit)
    }

    /// A share may ask before the suspect's grant has ended, for example to confirm its own. The
    /// node would then skip the waiters of a client that runs.
    fn names_suspect(&self, waiting: &Waiting) -> bool {
        self.waiter.token().share().is_none() || waiting.is_suspect_due(self.sent)
    }

    /// Evaluates the answer to an attempt.
    fn read(
        &mut self,
        answer: Result<Reply, NodeError>,
        waiting: &mut Waiting,
        limit: Limit,
    ) -> AttemptResult {
        let is_share = self.waiter.token().share().is_some();
        if self.names_suspect(waiting) && !matches!(answer, Ok(Reply::More)) {
            drop(waiting.take_suspect());
        }
        let spare = if self.request.wait == ONE_ATTEMPT { MAX_LIMIT } else { Duration::ZERO };
        // `Queued` and `Free` are not votes.
        let result = match answer {
            Ok(Reply::Queued { held, .. }) if held.is_data() => {
                AttemptResult::NotALock(held.holder)
            }
            Ok(Reply::Queued { held, ticket, position, last_number }) => {
                // A share always confirms its grant, since it needs a number and its slots.
                if !is_share {
                    self.waiter.proof.set(Some(GrantProof::new(self.sent, last_number)));
                }
                return AttemptResult::Queued { held, ticket, position };
            }
            Ok(Reply::More) if clock::now() < waiting.deadline() + spare => {
                return AttemptResult::Again;
            }
            Ok(Reply::Shared { number, slots }) => {
                self.slots = slots.into();
                self.read_vote(Ok(Reply::Granted(number)), waiting.ticket().is_some(), limit)
            }
            Ok(Reply::Free) => AttemptResult::Free,
            answer => self.read_vote(answer, waiting.ticket().is_some(), limit),
        };
        let is_unsure = matches!(&result, AttemptResult::Indeterminate(none, _)
            if none.failed.iter().any(NodeError::may_be_applied));
        if is_unsure {
            self.waiter.set_ambiguous();
        }
        let is_granted = matches!(result, AttemptResult::Acquired(_));
        self.open &= is_granted || is_unsure || self.waiter.is_queued();
        result
    }

    fn read_vote(
        &mut self,
        answer: Result<Reply, NodeError>,
        has_queued: bool,
        limit: Limit,
    ) -> AttemptResult {
        let AcquireRequest { key, how, settings, min_validity, .. } = self.request;
        let nodes = &self.parts.nodes;
        let now = clock::now();
        let latest = settings.ttl.latest_grant(self.sent, min_validity.unwrap_or_default());
        let failure = match read_vote(nodes, NodeId(0), key, answer) {
            (Vote::Granted(number), _) if now < latest => {
                let hold = NodeHold::granted(self.waiter.residue_as_holder(has_queued), now);
                let is_resumed = matches!(how, How::Resume(_));
                self.holds = vec![if is_resumed { hold.resumed() } else { hold }];
                return AttemptResult::Acquired(number);
            }
            (Vote::Refused { held, .. }, _) if how.refuses(&held) => {
                return AttemptResult::NotALock(held.holder);
            }
            (Vote::Refused { held, .. }, _) => return AttemptResult::Held(held),
            // A grant that arrives too late is undone like an unknown one.
            (Vote::Granted(_), _) => {
                let late = nodes.error(NodeId(0), NodeErrorKind::TimedOut).maybe_applied();
                Some(limits::too_late(late, *min_validity))
            }
            (Vote::Unknown, error) => error,
        };
        let failed = failure.into_iter().map(|error| limit.explain(error)).collect();
        AttemptResult::Indeterminate(NoQuorum::new(0, 1, failed), None)
    }

    /// Renews a grant, which counts only once replicas have acknowledged that. A `WAIT` behind the
    /// grant itself would delay all other locks, and a hand-over is written by another client.
    async fn acknowledge(&mut self, number: FencingToken) -> AttemptResult {
        let AcquireRequest { key, settings, min_validity, .. } = self.request;
        let nodes = &self.parts.nodes;
        let ttl = settings.ttl;
        let token = self.waiter.token().clone();
        let renewal = RenewRequest { key: key.clone(), token, ttl, retention: None };
        let limit = limits::op_limit(nodes, NodeId(0), key, ttl);
        self.sent = clock::now();
        let answer = nodes.first().call(Op::Renew(vec![renewal]), limit).await;
        let latest = ttl.latest_grant(self.sent, min_validity.unwrap_or_default());
        let error = match answer {
            Ok(Reply::Renewed(answers)) if answers == [RenewalAnswer::Renewed] => {
                if clock::now() < latest {
                    return AttemptResult::Acquired(number);
                }
                limits::too_late(nodes.error(NodeId(0), NodeErrorKind::TimedOut), *min_validity)
            }
            Ok(_) => {
                let error = nodes.error(NodeId(0), NodeErrorKind::NotAcknowledged);
                error.with_source("the grant had ended before they were asked")
            }
            Err(error) => error,
        };
        AttemptResult::Indeterminate(NoQuorum::new(0, 1, vec![error]), None)
    }

    /// Takes the provisional grant that has ended the pause, if it needs no confirmation.
    fn rely_on_grant(&mut self) -> Option<FencingToken> {
        let (proof, number) = self.waiter.proof.take().zip(self.notified.take())?;
        if !self.may_rely_on(proof, number) {
            return None;
        }
        self.sent = proof.sent();
        self.is_provisional = true;
        self.holds = vec![NodeHold::granted(self.waiter.residue_as_holder(true), clock::now())];
        Some(number)
    }

    /// Whether the lease may begin with the short TTL of a provisional grant. A lease needs its own
    /// TTL at once if it is not renewed, or not in time, or if its key must outlast its holder.
    fn may_rely_on(&self, proof: GrantProof, number: FencingToken) -> bool {
        let AcquireRequest { key, settings, min_validity, min_hold, .. } = self.request;
        let grant_ttl = self.waiter.grant_ttl();
        proof.covers(clock::now(), number, grant_ttl)
            && !self.waiter.is_ambiguous()
            && settings.renewed
            && settings.max_hold.is_none_or(|longest| longest > grant_ttl.get())
            && min_validity.is_none()
            && min_hold.is_none()
            && !self.parts.nodes.first().needs_acknowledgement()
            && limits::can_be_renewed(grant_ttl, self.parts.nodes.link_of(key).round_trip())
    }
}

impl Drop for AtPrimary<'_> {
    fn drop(&mut self) {
        if self.open {
            let key = self.request.key.clone();
            let token = self.waiter.token().clone();
            let until = self.sent + self.request.settings.ttl.get();
            let policy = self.request.policy;
            self.parts.reaper.undo(NodeId(0), key, token, policy, self.waiter.residue(), until);
        }
    }
}

/// The short TTL of a provisional grant, at most the TTL that the waiter wants.
fn grant_ttl(ttl: Ttl, round_trip: Duration) -> Ttl {
    let grant_ttl = MIN_GRANT_TTL.max(round_trip.saturating_mul(10));
    Ttl::new(grant_ttl).map_or(ttl, |grant_ttl| grant_ttl.min(ttl))
}

/// Enough for ten round trips to another continent. A dead waiter that seems alive blocks the queue
/// for this long.
const MIN_GRANT_TTL: Duration = Duration::from_secs(1);
