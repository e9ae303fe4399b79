//! An acquisition at several nodes, which vote and have no queue.
//!
//! Each attempt is a `Round` with a new lock token. A release writes the lease's fencing token to
//! every node, so that all have the same last fencing token (their *counter*). They then grant the
//! same next one, so the next attempt needs only one round trip.

use std::{rc::Rc, sync::Arc, time::Duration};

use tenure_core::{
    FencingToken, Held, LeaseState, LockKey, Policy, Quorum, Timestamp, Token, Waiting,
};

use super::{
    QuorumLease, QuorumProtocol,
    attempt_result::AttemptResult,
    check_times::CheckTimes,
    placement::{NodeHold, Placement},
    refusers::Refusers,
    release_subscription::ReleaseSubscription,
    resume::resume,
    round::Round,
    voters::each_until,
};
use crate::{
    clock,
    engine::{
        acquire::{Acquiring, Acquisition, Decision, Progress, Retry, must_ask_again, token_for},
        context::EngineContext,
        flow::Flow,
        lease::{Grant, LeaseId, Leased},
        limits::{LAST_TRY, Limit, LimitRule},
        local_queue::ServedWait,
        ops,
        protocol::Releasing as _,
        request::{AcquireRequest, ONE_ATTEMPT},
    },
    error::{AcquireError, ConfigError, NoQuorum, NodeError, NodeErrorKind},
    node::Backlog,
    platform::random,
};

impl Acquiring for QuorumProtocol {
    type Acquisition<'a> = QuorumAcquisition<'a>;

    fn context(&self) -> &EngineContext {
        &self.context
    }

    fn begin<'a>(
        self: &'a Rc<Self>,
        request: &'a AcquireRequest,
    ) -> Result<QuorumAcquisition<'a>, AcquireError> {
        Ok(QuorumAcquisition {
            protocol: self,
            request,
            token: token_for(request)?,
            sent: Timestamp::default(),
            largest_seen: None,
            round: None,
            refusers: Refusers::default(),
            holds: Vec::new(),
            subscription: None,
            knows_roles: false,
        })
    }

    fn adapt(&self, mut policy: Policy) -> Policy {
        policy.retention = policy.retention.for_votes();
        policy
    }

    fn give_back(self: &Rc<Self>, lease: LeaseId) {
        self.release(lease, None);
    }

    fn record_wait(&self, lease: LeaseId, wait: ServedWait) {
        self.leases.record_wait(lease, wait);
    }

    fn holds(&self, key: &LockKey) -> bool {
        self.leases.holds(key)
    }

    fn flow(&self, _key: &LockKey) -> Rc<Flow> {
        Rc::clone(&self.flow)
    }

    fn has_queue(&self, _key: &LockKey) -> bool {
        false
    }

    fn quorum(&self) -> Quorum {
        self.voters.quorum()
    }

    fn name(&self) -> &Arc<str> {
        self.voters.first().name()
    }

    fn round_trip(&self, _key: &LockKey) -> Duration {
        let mut trips: Vec<_> = self.voters.round_trips().collect();
        trips.sort_unstable();
        trips.get(self.quorum().needed() - 1).copied().unwrap_or_default()
    }

    fn backlog(&self, key: &LockKey) -> Backlog {
        let voters = &self.voters;
        let mut backlogs: Vec<_> = voters.ids().map(|id| voters.link(id).backlog(key)).collect();
        backlogs.sort_unstable();
        backlogs.get(self.quorum().needed() - 1).copied().unwrap_or_default()
    }

    fn measure_backlog(&self, key: &LockKey) {
        self.voters.ids().for_each(|id| self.voters.link(id).measure_backlog(key));
    }

    async fn probe(&self, key: &LockKey, limit: Duration) {
        let voters = &self.voters;
        let ask = |id| voters.ask(id, ops::Probe::toward(key, &**voters.get(id)), limit);
        let needed = self.quorum().needed();
        let are_enough = |answers: Vec<Result<(), _>>| answers.iter().flatten().count() >= needed;
        drop(each_until(voters.ids().map(ask), are_enough).await);
    }
}

pub(in crate::engine) struct QuorumAcquisition<'a> {
    protocol: &'a Rc<QuorumProtocol>,
    request: &'a AcquireRequest,
    token: Token,
    sent: Timestamp,
    /// The largest fencing token that any node reported.
    largest_seen: Option<FencingToken>,
    /// The current attempt, with the nodes' votes on `token`.
    round: Option<Round<'a>>,
    refusers: Refusers,
    /// What is known about the granted lease on each node.
    holds: Vec<NodeHold>,
    /// The subscription to notifications of releases. It begins with the first pause.
    subscription: Option<ReleaseSubscription>,
    /// Whether the nodes were already probed for their roles, which happens once one turns out to
    /// be a replica.
    knows_roles: bool,
}

impl Acquisition for QuorumAcquisition<'_> {
    async fn attempt(&mut self, progress: &mut Progress<'_>) -> Decision {
        let result = if self.request.is_resumption() {
            self.resume(&progress.waiting).await
        } else {
            self.vote(&mut progress.waiting).await
        };
        match result {
            AttemptResult::Acquired(fencing_token) => Decision::Hold(fencing_token),
            AttemptResult::Free => Decision::Free,
            AttemptResult::NotALock(found) => Decision::NotALock(found),
            AttemptResult::Held(held) => {
                progress.record_holder(&held, None);
                match self.next_try(&held, progress) {
                    Some(next) => Decision::Retry(Retry::anew_at(next)),
                    None => Decision::GiveUp(held),
                }
            }
            AttemptResult::Indeterminate(failure, held) => {
                self.after_failure(failure, held, progress)
            }
        }
    }

    fn sent(&self) -> Timestamp {
        self.sent
    }

    fn start_over(&mut self) -> Result<(), AcquireError> {
        let token = token_for(self.request)?;
        self.undo();
        self.token = token;
        Ok(())
    }

    async fn pause(&mut self, waiting: &mut Waiting, until: Timestamp) {
        let QuorumProtocol { voters, context, .. } = &**self.protocol;
        let subscribe = || ReleaseSubscription::begin(voters, &context.timers, &self.request.key);
        self.subscription.get_or_insert_with(subscribe).pause(waiting, until).await;
    }

    fn hold(mut self, fencing_token: FencingToken) -> Leased {
        let AcquireRequest { settings, repair, max_ttl, .. } = *self.request;
        let lease = LeaseState::new(self.sent, settings);
        let token = self.token.clone();
        let grant =
            Grant { lease, token, fencing_token, slots: Box::default(), is_unconfirmed: false };
        let placement = Placement::new(std::mem::take(&mut self.holds), clock::now());
        let voters = &self.protocol.voters;
        let details = QuorumLease {
            placement,
            repairs: repair,
            max_ttl,
            checks: CheckTimes::new(settings.ttl),
            _in_use: voters.ids().map(|id| voters.get(id).in_use()).collect(),
        };
        self.protocol.shared_locks.record_grant(&self.request.key);
        let leased = self.protocol.leases.insert(self.request, grant, details);
        if let Some(round) = self.round.take() {
            round.follow(self.protocol, leased.0);
        }
        for node in voters.ids() {
            self.protocol.plan_check(leased.0, node, CheckTimes::after_pause);
        }
        leased
    }
}

impl QuorumAcquisition<'_> {
    async fn vote(&mut self, waiting: &mut Waiting) -> AttemptResult {
        let QuorumProtocol { voters, context, .. } = &**self.protocol;
        let limit = Limit::of(self.request, waiting, LimitRule::Vote, voters.round_trips());
        let proposal = tenure_core::proposal(self.largest_seen, voters.wall_us());
        let round = Round::begin(self.protocol, self.request, self.token.clone(), proposal, limit);
        let round = self.round.insert(round);
        self.sent = round.attempt.sent();
        // A key that refuses this attempt may belong to a rival attempt, which will soon undo it.
        // Assume so only for keys seen for less than `max_age`, so that most of the wait remains
        // for the vote of a slow node.
        let max_age = match waiting.left(self.sent) {
            _ if self.request.wait == ONE_ATTEMPT => LAST_TRY / 4,
            Some(left) => left.saturating_sub(LAST_TRY) / 4,
            None => Duration::MAX,
        };
        let result = round.settle(&context.timers, &mut self.refusers, max_age).await;
        self.largest_seen = self.largest_seen.max(round.attempt.seen());
        match &result {
            AttemptResult::Acquired(_) => self.holds = round.placement(),
            AttemptResult::Held(_) | AttemptResult::Indeterminate(_, Some(_)) => {
                waiting.handle_round(clock::now().since(self.sent));
            }
            _ => {}
        }
        result
    }

    async fn resume(&mut self, waiting: &Waiting) -> AttemptResult {
        let QuorumProtocol { voters, context, .. } = &**self.protocol;
        let limit = Limit::of(self.request, waiting, LimitRule::Command, voters.round_trips());
        self.sent = clock::now();
        let (result, holds) =
            resume(voters, &context.timers, self.request, &self.token, limit).await;
        self.holds = holds;
        result
    }

    /// When to try again after a refusal; `None` to give up.
    fn next_try(&mut self, held: &Held, progress: &mut Progress<'_>) -> Option<Timestamp> {
        // The votes are split between this attempt and its rivals, so possibly nobody holds the
        // lock. Retry by the rule for split votes, instead of waiting for a holder.
        if let Some(round) = &self.round
            && round.attempt.is_split()
            && !self.refusers.are_lasting(&round.attempt)
        {
            return progress.waiting.handle_split(clock::now(), held.ttl_left, random::jitter());
        }
        let next = progress.next_poll(held)?;
        let longest = self.protocol.shared_locks.record_refusal(&self.request.key, &held.holder);
        Some(longest.map_or(next, |pause| next.min(clock::now() + pause)))
    }

    /// Whether the attempt failed from contention and not from an outage: a majority has answered,
    /// but a rival's new key has refused it. If the refusing keys were seen before, it counts as an
    /// outage, since the failed nodes could have outvoted them.
    fn has_lost_to_rival(&mut self, failure: &NoQuorum) -> bool {
        let Some(round) = &self.round else { return false };
        let is_new = self.refusers.record(&round.attempt).is_zero();
        let quorum = self.protocol.quorum();
        is_new && failure.failed.len() + quorum.needed() <= quorum.nodes()
    }

    /// Decides what follows when it is unknown whether the lock is free. `held` is the holder that
    /// some nodes named, if its release could give this caller a majority.
    fn after_failure(
        &mut self,
        failure: NoQuorum,
        held: Option<Held>,
        progress: &mut Progress<'_>,
    ) -> Decision {
        if must_ask_again(&failure) || progress.may_repeat(&failure) {
            return Decision::Retry(Retry::ANEW);
        }
        if !progress.waiting.was_refused()
            && let Some(decision) = self.among_replicas(&failure)
        {
            return decision;
        }
        progress.record_failure(self.protocol.quorum(), &failure);
        let retry = match held {
            Some(held) => {
                let is_contention = self.has_lost_to_rival(&failure);
                let next = self.next_try(&held, progress);
                if next.is_none() && is_contention {
                    progress.record_holder(&held, None);
                    return Decision::GiveUp(held);
                }
                next.map(Retry::anew_at)
            }
            None => progress.retry_after(&failure, may_agree(&failure)),
        };
        match retry {
            Some(retry) if may_change(self.protocol.quorum(), &failure) => Decision::Retry(retry),
            _ => progress.fail(failure),
        }
    }

    /// Detects addresses that are a primary and its replicas, and not a quorum. Fails the
    /// acquisition if the replicas leave no majority. If fewer replicas are known, retries once,
    /// since the attempt may have failed before all nodes had answered.
    fn among_replicas(&mut self, failure: &NoQuorum) -> Option<Decision> {
        let voters = &self.protocol.voters;
        let is_replica = |error: &NodeError| error.kind() == NodeErrorKind::ReadOnly;
        let last_errors = voters.ids().filter_map(|id| voters.link(id).last_error());
        let replicas = last_errors.filter(is_replica).count();
        let quorum = voters.quorum();
        if quorum.nodes() - replicas < quorum.needed() {
            let reason = format!(
                "{replicas} of the {} servers are replicas, which grant no locks; write only the \
                 primary's address, or that of its sentinels: \
                 `redis-sentinel://s1,s2,s3?master_name=NAME`",
                quorum.nodes()
            );
            let key = Some(self.request.key.clone());
            let error = ConfigError::Address { reason };
            return Some(Decision::Fail(AcquireError::Config { key, error }));
        }
        if self.knows_roles || replicas == 0 && !failure.failed.iter().any(is_replica) {
            return None;
        }
        self.knows_roles = true;
        Some(Decision::Retry(Retry { connects_first: true, ..Retry::ANEW }))
    }

    /// Releases the token on each node that may have granted it.
    fn undo(&mut self) {
        let Some(mut round) = self.round.take() else { return };
        let AcquireRequest { key, policy, settings, .. } = self.request;
        let mut undos = Vec::new();
        while let Some((node, cleanup)) = round.poll_undo() {
            let mut release = ops::Release::new(key.clone(), self.token.clone(), *policy);
            release.cleanup = cleanup;
            undos.push((node, release));
        }
        self.protocol.undo(undos, self.sent + settings.ttl.get());
    }
}

impl Drop for QuorumAcquisition<'_> {
    fn drop(&mut self) {
        self.undo();
    }
}

/// Whether the same attempt may succeed later without a change of settings.
fn may_change(quorum: Quorum, failure: &NoQuorum) -> bool {
    let permanent = failure.failed.iter().filter(|error| !error.is_retryable()).count();
    quorum.nodes().saturating_sub(permanent) >= quorum.needed()
}

/// Whether a later attempt may get a majority once the ineligible nodes can vote again. Nodes that
/// have not answered are assumed to grant, since the others may have decided the attempt before
/// their answers arrived.
fn may_agree(failure: &NoQuorum) -> bool {
    let errors = || failure.failed.iter();
    let ineligible = errors().filter(|error| error.is_ineligible()).count();
    let late = errors().filter(|error| error.kind() == NodeErrorKind::TimedOut).count();
    ineligible > 0 && failure.granted + ineligible + late >= failure.needed
}
