//! One acquisition with one token.

use std::{pin::Pin, rc::Rc, time::Duration};

use tenure_core::{
    FencingToken, GrantProof, Held, LeaseState, NodeId, Op, Reply, Timestamp, Ttl, Vote, Waiting,
    wire,
};

use super::{attempt_result::AttemptResult, quorum_round::QuorumRound, vote::read_vote};
use crate::{
    clock,
    engine::{
        command::Holding,
        lease::{NodeHold, Placement},
        limits::{self, Limit, MAX_LIMIT},
        parts::Parts,
        request::{AcquireRequest, How, ONE_ATTEMPT},
    },
    error::{AcquireError, ConfigError, NoQuorum, NodeError, NodeErrorKind},
    node::{PendingReply, QueueWaiter, RetryContext},
    random,
};

/// One acquisition with one token: its attempts, until it holds the lock or gives up.
///
/// Dropping it sends a release behind every request of it, so no key and no place in a queue remain
/// on any node.
pub(super) struct Acquisition<'a> {
    pub(super) parts: &'a Parts,
    pub(super) request: &'a AcquireRequest,
    pub(super) waiter: Rc<QueueWaiter>,
    /// A node may have a key or a queue entry for this token.
    open: bool,
    /// The lease relies on a provisional grant, whose TTL counts from `sent`.
    is_provisional: bool,
    pub(super) sent: Timestamp,
    /// The largest number that any of several nodes reported.
    pub(super) seen: Option<FencingToken>,
    /// The votes of several nodes. Boxed, since most acquisitions use one node.
    round: Option<Box<QuorumRound<'a>>>,
    /// What is known about the granted lease on each node.
    pub(super) holds: Vec<NodeHold>,
}

impl<'a> Acquisition<'a> {
    pub(super) fn begin(
        parts: &'a Parts,
        request: &'a AcquireRequest,
        seen: Option<FencingToken>,
    ) -> Result<Self, AcquireError> {
        let token = match &request.how {
            How::Resume(token) => token.clone(),
            How::Try | How::Steal { .. } => {
                let random = random::token().map_err(|error| AcquireError::Config {
                    key: Some(request.key.clone()),
                    error: ConfigError::no_randomness(&error),
                })?;
                wire::token(random, &request.label)
            }
        };
        let grant_ttl = grant_ttl(request.settings.ttl, parts.nodes.first().round_trip());
        let waiter = QueueWaiter::new(token, grant_ttl);
        let (open, is_provisional, sent) = (false, false, Timestamp::default());
        let (round, holds) = (None, Vec::new());
        Ok(Self { parts, request, waiter, open, is_provisional, sent, seen, round, holds })
    }

    /// One attempt, or none after a provisional grant with this number, if it is safe to rely on
    /// that.
    pub(super) async fn attempt(
        &mut self,
        waiting: &mut Waiting,
        granted: Option<FencingToken>,
    ) -> AttemptResult {
        if let Some((proof, number)) = self.waiter.proof.take().zip(granted)
            && self.may_rely_on(proof, number)
        {
            (self.sent, self.is_provisional) = (proof.sent(), true);
            let hold = NodeHold::granted(self.waiter.residue_as_holder(true), clock::now());
            self.holds = vec![hold];
            return AttemptResult::Acquired(number);
        }
        let limit = Limit::of(&self.parts.nodes, self.request, waiting);
        match (self.parts.nodes.sole(), &self.request.how) {
            (Some(_), _) => self.attempt_on_one(waiting, limit).await,
            // Boxed, since this future is large and rare, and waiters must be small.
            (None, How::Resume(_)) => Box::pin(self.resume(limit)).await,
            (None, How::Try | How::Steal { .. }) => self.vote(waiting, limit).await,
        }
    }

    /// Runs one round of votes of several nodes.
    async fn vote(&mut self, waiting: &mut Waiting, limit: Limit) -> AttemptResult {
        let Self { parts, request, .. } = *self;
        let Parts { nodes, timers, .. } = parts;
        let token = self.waiter.token().clone();
        let proposal = tenure_core::proposal(self.seen, nodes.wall_us());
        self.open = true;
        let round = QuorumRound::begin(nodes, request, token, proposal, limit);
        let round = self.round.insert(Box::new(round));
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

    /// Runs an attempt on the only node.
    async fn attempt_on_one(&mut self, waiting: &mut Waiting, limit: Limit) -> AttemptResult {
        let AcquireRequest { key, how, settings, min_validity, wait, .. } = self.request;
        let spare = if *wait == ONE_ATTEMPT { MAX_LIMIT } else { Duration::ZERO };
        let patience = waiting.deadline() + spare;
        let is_resumed = matches!(how, How::Resume(_));
        self.sent = clock::now();
        // The token of a resumed lease holds the lock already, so its requests are never undone.
        self.open = !is_resumed;
        let answer = self.call(waiting, limit.span).await;
        if !matches!(answer, Ok(Reply::More)) {
            drop(waiting.take_suspect());
        }
        let (now, nodes) = (clock::now(), &self.parts.nodes);
        let latest = settings.ttl.latest_grant(self.sent, min_validity.unwrap_or_default());
        let late = || nodes.error(NodeId(0), NodeErrorKind::TimedOut).maybe_applied();
        let failed = |error: Option<NodeError>| {
            let failed = error.into_iter().map(|error| limit.explain(error)).collect();
            AttemptResult::Indeterminate(NoQuorum::new(0, 1, failed), None)
        };
        // `Queued` and `Free` are not votes.
        let result = match answer {
            Ok(Reply::Queued { held, .. }) if held.is_data() => {
                AttemptResult::NotALock(held.holder)
            }
            Ok(Reply::Queued { held, ticket, position, last_number }) => {
                self.waiter.proof.set(Some(GrantProof::new(self.sent, last_number)));
                return AttemptResult::Queued { held, ticket, position };
            }
            Ok(Reply::More) if now < patience => return AttemptResult::Again,
            Ok(Reply::Free) => AttemptResult::Free,
            answer => match read_vote(nodes, NodeId(0), key, answer) {
                (Vote::Granted(number), _) if now < latest => {
                    let residue = self.waiter.residue_as_holder(waiting.ticket().is_some());
                    let hold = NodeHold::granted(residue, now);
                    self.holds = vec![if is_resumed { hold.resumed() } else { hold }];
                    AttemptResult::Acquired(number)
                }
                // A grant that arrives too late is undone like an unknown one.
                (Vote::Granted(_), _) => failed(Some(limits::too_late(late(), *min_validity))),
                (Vote::Refused { held, .. }, _) if how.refuses(&held) => {
                    AttemptResult::NotALock(held.holder)
                }
                (Vote::Refused { held, .. }, _) => AttemptResult::Held(held),
                (Vote::Unknown, error) => failed(error),
            },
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

    /// Whether the lease may begin with the short TTL of a provisional grant. A lease needs its own
    /// TTL at once if it is not renewed, or not in time, or if its key must outlast its holder.
    fn may_rely_on(&self, proof: GrantProof, number: FencingToken) -> bool {
        let AcquireRequest { settings, min_validity, min_hold, .. } = self.request;
        proof.covers(clock::now(), number, self.waiter.grant_ttl())
            && !self.waiter.is_ambiguous()
            && settings.renewed
            && settings.max_hold.is_none_or(|longest| longest > self.waiter.grant_ttl().get())
            && min_validity.is_none()
            && min_hold.is_none()
            && limits::can_be_renewed(
                self.waiter.grant_ttl(),
                self.parts.nodes.first().round_trip(),
            )
    }

    /// Measures the distance to the nodes if renewals might not arrive in time. The future returns
    /// an error if they would not, or if the lease has expired meanwhile. `None` if nothing needs
    /// measuring; a resumed lease has been renewed before. Boxed, since it is rare.
    pub(super) fn too_far(
        &self,
    ) -> Option<Pin<Box<impl Future<Output = Option<NodeError>> + use<'a>>>> {
        let AcquireRequest { settings, how, .. } = self.request;
        let (nodes, ttl) = (&self.parts.nodes, settings.ttl);
        let is_kept = settings.renewed && !matches!(how, How::Resume(_));
        if !is_kept || limits::can_be_renewed(ttl, limits::round_trip(nodes)) {
            return None;
        }
        let expiry = self.sent + ttl.validity();
        Some(Box::pin(async move {
            let mut least = Duration::MAX;
            // A single slow answer does not prove a long distance.
            for _ in 0..MEASUREMENTS {
                least = least.min(nodes.measure(ttl.get()).await);
                if limits::can_be_renewed(ttl, least) {
                    // This process may have been stopped in the meantime.
                    let late = || nodes.error(NodeId(0), NodeErrorKind::TimedOut);
                    return (clock::now() >= expiry).then(late);
                }
            }
            Some(limits::too_far(nodes, ttl, least))
        }))
    }

    /// Releases the granted lock, which could not be renewed in time.
    pub(super) fn decline(self, error: NodeError) -> AcquireError {
        let needed = self.parts.nodes.quorum().needed();
        AcquireError::NoQuorum(NoQuorum::new(needed, needed, vec![error]))
    }

    /// When to try again after a refusal, with or without a split vote.
    pub(super) fn next_try(
        &self,
        waiting: &mut Waiting,
        now: Timestamp,
        held: &Held,
        random: u64,
    ) -> Option<Timestamp> {
        // If the votes of several nodes were split, possibly nobody holds the lock.
        if self.round.as_ref().is_some_and(|round| round.attempt.is_split()) {
            waiting.handle_split(now, held.ttl_left, random)
        } else {
            waiting.handle_held(now, held.ttl_left, random)
        }
    }

    fn call(&self, waiting: &Waiting, limit: Duration) -> PendingReply {
        let op = self.request.op(self.waiter.token().clone(), None);
        let node = self.parts.nodes.first();
        if !matches!(op, Op::Acquire { .. }) || self.request.wait == ONE_ATTEMPT {
            return node.call(op, limit);
        }
        let context =
            RetryContext { ticket: waiting.ticket(), suspect: waiting.suspect().cloned() };
        node.call_waiting(op, &self.waiter, context, limit)
    }

    /// Adds the granted lease to the table.
    pub(super) fn hold(mut self, number: FencingToken) -> Result<Holding, AcquireError> {
        self.open = false;
        let Parts { leases, renewals, inbox, .. } = self.parts;
        let token = self.waiter.token().clone();
        let placement = Placement::new(std::mem::take(&mut self.holds), clock::now());
        let (settings, grant_ttl) = (self.request.settings, self.waiter.grant_ttl());
        let lease = if self.is_provisional {
            let end = self.sent + grant_ttl.validity();
            LeaseState::provisional(clock::now(), end, grant_ttl, settings)
        } else {
            LeaseState::new(self.sent, settings)
        };
        let (id, cell) = leases.insert(lease, self.request, token, number, placement);
        if let Some(round) = self.round.take() {
            round.follow(renewals, id);
        }
        let stopped = || AcquireError::EngineStopped { key: self.request.key.clone() };
        let inbox = inbox.upgrade().ok_or_else(stopped)?;
        Ok(Holding::new(id, cell, inbox))
    }
}

impl Drop for Acquisition<'_> {
    fn drop(&mut self) {
        if !self.open {
            return;
        }
        let until = self.sent + self.request.settings.ttl.get();
        let undo = |node, residue| {
            let (key, token) = (self.request.key.clone(), self.waiter.token().clone());
            self.parts.reaper.undo(node, key, token, residue, until);
        };
        let Some(round) = &mut self.round else { return undo(NodeId(0), self.waiter.residue()) };
        while let Some((node, residue)) = round.poll_undo() {
            undo(node, residue);
        }
    }
}

/// The short TTL of a provisional grant, at most the TTL that the waiter wants.
fn grant_ttl(ttl: Ttl, round_trip: Duration) -> Ttl {
    let grant_ttl = MIN_GRANT_TTL.max(round_trip.saturating_mul(10));
    Ttl::new(grant_ttl).map_or(ttl, |grant_ttl| grant_ttl.min(ttl))
}

/// A server that stalls, or a busy host, can make one or two measurements slow.
const MEASUREMENTS: u32 = 3;

/// Enough for ten round trips to another continent. A dead waiter that seems alive blocks the queue
/// for this long.
const MIN_GRANT_TTL: Duration = Duration::from_secs(1);
