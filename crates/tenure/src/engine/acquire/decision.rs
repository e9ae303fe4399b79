//! What an acquisition does after an attempt. Nothing here waits or sends.

use tenure_core::{FencingToken, Held, Quorum, Ticket, Timestamp, Waiting};

use super::attempt_result::AttemptResult;
use crate::{
    clock,
    engine::{
        command::Acquired,
        limits::MAX_LIMIT,
        parts::Parts,
        request::{AcquireRequest, How, ONE_ATTEMPT},
    },
    error::{AcquireError, ConfigError, NoQuorum, NodeError, NodeErrorKind, Remedy},
    event,
    platform::random,
};

/// The next step of an acquisition.
pub(super) enum Decision {
    Hold(FencingToken),
    /// Return this to the caller.
    End(Result<Acquired, AcquireError>),
    /// Make another attempt.
    Retry(Retry),
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Retry {
    /// The keys of the token must be undone, so the next attempt needs another.
    pub(super) starts_over: bool,
    pub(super) pause: Option<Pause>,
    /// Open the connections before the next attempt, which may have too little time for that.
    pub(super) connects_first: bool,
}

/// The time between two attempts.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pause {
    pub(super) until: Timestamp,
    /// `Some` if the waiter is parked in the queue: whether it is the first, behind a client of
    /// another library.
    pub(super) parked: Option<bool>,
}

/// Where a token is after an attempt that got no grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// It may be in the queue, so it must be kept.
    Queued,
    /// It has some of the votes, and so have others: possibly nobody holds the lock.
    Split,
    Outside,
}

/// What the attempts of one acquisition have shown so far.
pub(super) struct Progress {
    pub(super) began: Timestamp,
    pub(super) waiting: Waiting,
    /// A holder without a TTL was logged.
    is_endless: bool,
    /// An attempt may have set the key, although its answer was lost.
    may_hold: bool,
    /// The nodes were asked for their roles, since one of them is a replica.
    knows_roles: bool,
}

impl Progress {
    pub(super) fn begin(request: &AcquireRequest) -> Self {
        let began = clock::now();
        let waiting = Waiting::new(began, request.wait);
        Self { began, waiting, is_endless: false, may_hold: false, knows_roles: false }
    }

    pub(super) fn decide(
        &mut self,
        parts: &Parts,
        request: &AcquireRequest,
        result: AttemptResult,
        standing: Standing,
    ) -> Decision {
        if !self.is_endless
            && let Some(held) = result.endless()
        {
            self.is_endless = true;
            event::held_without_end(&request.key, &request.class, &held.holder);
        }
        let step = Step { parts, request, standing, now: clock::now(), random: random::jitter() };
        match result {
            AttemptResult::Acquired(number) => Decision::Hold(number),
            AttemptResult::Free => Decision::End(Ok(Acquired::Free)),
            AttemptResult::NotALock(found) => Decision::End(Ok(Acquired::NotALock(found))),
            AttemptResult::Again => Decision::Retry(Retry::default()),
            AttemptResult::Held(held) => self.after_refusal(&step, held),
            AttemptResult::Queued { held, ticket, position } => {
                self.in_queue(&step, held, ticket, position)
            }
            AttemptResult::Indeterminate(none, held) => self.after_failure(&step, none, held),
        }
    }

    /// Another client holds the lock, and the token is in no queue.
    fn after_refusal(&mut self, step: &Step<'_>, held: Held) -> Decision {
        event::contended(&step.request.key, &step.request.class, &held.holder);
        let Some(until) = self.next_try(step, &held) else { return self.give_up(step, held) };
        let pause = Some(Pause { until, parked: None });
        Decision::Retry(Retry { starts_over: true, pause, connects_first: false })
    }

    fn in_queue(&mut self, step: &Step<'_>, held: Held, ticket: Ticket, position: u64) -> Decision {
        let Step { parts, request, now, random, .. } = *step;
        event::contended(&request.key, &request.class, &held.holder);
        let is_notified = parts.nodes.link_of(&request.key).notifies_waiters();
        let next = if is_notified {
            self.waiting.handle_queued(now, &held, ticket, position, random)
        } else {
            self.waiting.handle_held(now, held.ttl_left, random)
        };
        let Some(next) = next else { return self.give_up(step, held) };
        let pause = if is_notified && !self.waiting.loses_races() {
            let until = parts.poller.first_poll(&request.key, &held, next);
            Pause { until, parked: Some(position == 0 && held.holder.is_foreign()) }
        } else {
            Pause { until: next, parked: None }
        };
        Decision::Retry(Retry { pause: Some(pause), ..Retry::default() })
    }

    /// It is unknown whether the lock is free. `held`: a holder that it may help to wait for.
    fn after_failure(&mut self, step: &Step<'_>, none: NoQuorum, held: Option<Held>) -> Decision {
        let Step { parts, request, now, random, standing } = *step;
        if none.failed.iter().any(|error| error.remedy() == Remedy::AskAgain) {
            return Decision::Retry(Retry { starts_over: true, ..Retry::default() });
        }
        if let Some(decision) = self.among_replicas(step, &none) {
            return decision;
        }
        for error in &none.failed {
            event::indeterminate(&request.key, &request.class, error);
        }
        let may_be_connecting = now < self.began + MAX_LIMIT && is_slow(&none);
        let next = match &held {
            Some(held) => self.next_try(step, held),
            None if may_be_connecting || may_agree(&none) || is_busy_store(&none) => {
                self.waiting.handle_not_yet(now, random)
            }
            None => self.waiting.handle_unknown(now, random),
        };
        if !matches!(request.how, How::Resume(_)) {
            self.may_hold |= none.failed.iter().any(NodeError::may_be_applied);
        }
        match next {
            Some(until) if may_change(parts.nodes.quorum(), &none) => Decision::Retry(Retry {
                starts_over: standing != Standing::Queued,
                pause: Some(Pause { until, parked: None }),
                connects_first: held.is_none() && is_slow(&none),
            }),
            _ => Decision::End(Err(AcquireError::NoQuorum(none.may_hold(self.may_hold)))),
        }
    }

    /// Ends the acquisition if the nodes are a primary with its replicas, and so no quorum. The
    /// first attempt may have failed before all of them had answered.
    fn among_replicas(&mut self, step: &Step<'_>, none: &NoQuorum) -> Option<Decision> {
        let nodes = &step.parts.nodes;
        let is_replica = |error: &NodeError| error.kind() == NodeErrorKind::ReadOnly;
        if nodes.sole().is_some() || self.waiting.was_refused() {
            return None;
        }
        let troubles = nodes.iter().filter_map(|(id, _)| nodes.link(id, None).trouble());
        let replicas = troubles.filter(is_replica).count();
        let quorum = nodes.quorum();
        if quorum.nodes() - replicas < quorum.needed() {
            let reason = format!(
                "{replicas} of the {} servers are replicas, which cannot vote; write only the \
                 primary's address, or that of its sentinels: \
                 `redis-sentinel://s1,s2,s3?master_name=NAME`",
                quorum.nodes()
            );
            let key = Some(step.request.key.clone());
            let error = AcquireError::Config { key, error: ConfigError::Address { reason } };
            return Some(Decision::End(Err(error)));
        }
        if self.knows_roles || replicas == 0 && !none.failed.iter().any(is_replica) {
            return None;
        }
        self.knows_roles = true;
        Some(Decision::Retry(Retry { starts_over: true, pause: None, connects_first: true }))
    }

    /// When to try again after a refusal; `None` to give up.
    fn next_try(&mut self, step: &Step<'_>, held: &Held) -> Option<Timestamp> {
        if step.standing == Standing::Split {
            self.waiting.handle_split(step.now, held.ttl_left, step.random)
        } else {
            self.waiting.handle_held(step.now, held.ttl_left, step.random)
        }
    }

    /// Ends a wait during which the lock was held.
    fn give_up(&self, step: &Step<'_>, held: Held) -> Decision {
        let Step { parts, request, now, .. } = *step;
        // Not for single tries, which are frequent, since this examines every lease.
        let is_own = request.wait != ONE_ATTEMPT && parts.leases.holds(&request.key);
        Decision::End(Ok(Acquired::Held { held, waited: now.since(self.began), is_own }))
    }
}

/// The circumstances of one decision.
#[derive(Clone, Copy)]
struct Step<'a> {
    parts: &'a Parts,
    request: &'a AcquireRequest,
    standing: Standing,
    now: Timestamp,
    random: u64,
}

/// Whether the same attempt may succeed later without a change of settings.
fn may_change(quorum: Quorum, none: &NoQuorum) -> bool {
    let permanent = none.failed.iter().filter(|error| !error.is_retryable()).count();
    quorum.nodes() - permanent.min(quorum.nodes()) >= quorum.needed()
}

/// Whether there may be a majority once the ineligible nodes vote. That includes nodes without an
/// answer, since the others may have decided the attempt before it arrived.
fn may_agree(none: &NoQuorum) -> bool {
    let ineligible = none.failed.iter().filter(|error| error.is_ineligible()).count();
    let late = none.failed.iter().filter(|error| error.kind() == NodeErrorKind::TimedOut).count();
    ineligible > 0 && none.granted + ineligible + late >= none.needed
}

/// Whether the only node is a store that other processes keep busy. It is on this host, so a wait
/// without a limit survives any load.
fn is_busy_store(none: &NoQuorum) -> bool {
    let is_busy = |error: &NodeError| {
        error.is_store() && matches!(error.kind(), NodeErrorKind::Busy | NodeErrorKind::TimedOut)
    };
    matches!(none.failed.as_slice(), [error] if is_busy(error))
}

/// Whether a node timed out, and so may only be slow. Each of several nodes has less time than a
/// single one, which must not end a wait without a limit.
fn is_slow(none: &NoQuorum) -> bool {
    none.failed.iter().any(|error| error.kind() == NodeErrorKind::TimedOut)
}
