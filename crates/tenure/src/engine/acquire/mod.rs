//! Acquires locks: attempts, until one succeeds or the wait ends.

mod acquisition;
mod attempt_result;
mod node_request;
mod quorum_round;
mod resume;
mod vote;

use std::rc::Rc;

use tenure_core::{Held, Timestamp, Waiting};

use self::{acquisition::Acquisition, attempt_result::AttemptResult};
use crate::{
    clock,
    engine::{
        command::{AcquireReply, Acquired},
        count::Counted,
        limits::MAX_LIMIT,
        parts::Parts,
        request::{AcquireRequest, How, ONE_ATTEMPT},
        wait::ReleaseSubscription,
    },
    error::{AcquireError, NoQuorum, NodeError, NodeErrorKind},
    event, random, task,
};

impl Parts {
    /// Ends all acquisitions, which then undo themselves. Their callers get `EngineStopped`.
    pub(super) async fn end_acquisitions(&self) {
        while self.acquiring.get() > 0 {
            // Repeated, since a task that has not run yet does not listen.
            self.closing.notify_waiters();
            tokio::task::yield_now().await;
        }
    }

    /// Starts an acquisition for a caller.
    pub(super) fn begin_acquisition(
        self: &Rc<Self>,
        request: Box<AcquireRequest>,
        reply: AcquireReply,
    ) {
        let acquiring = self.acquiring.begin();
        // Boxed, since a task reserves room for its future twice, and there may be many waiters.
        task::spawn(Box::pin(Rc::clone(self).acquire(request, reply, acquiring)));
    }

    /// Acquires for a caller. Undoes everything if the caller stops waiting.
    async fn acquire(
        self: Rc<Self>,
        request: Box<AcquireRequest>,
        mut reply: AcquireReply,
        _acquiring: Counted,
    ) {
        let result = tokio::select! {
            biased;
            result = self.until_settled(&request) => result,
            () = reply.closed() => return,
            () = self.closing.notified() => return,
        };
        // If the caller is gone, this drops the holding, which releases the lock.
        drop(reply.send(result));
    }

    async fn until_settled(&self, request: &AcquireRequest) -> Result<Acquired, AcquireError> {
        let AcquireRequest { key, class, wait, .. } = request;
        let Self { nodes, timers, poller, .. } = self;
        let began = clock::now();
        let mut waiting = Waiting::new(began, *wait);
        let mut acquisition = Acquisition::begin(self, request, None)?;
        let mut subscription = None;
        let mut was_slow = false;
        let mut is_endless = false;
        // An attempt may have set the key, although its answer was lost.
        let mut may_hold = false;
        let mut granted = None;
        loop {
            if std::mem::take(&mut was_slow) {
                Box::pin(self.connect(&waiting)).await;
            }
            let result = acquisition.attempt(&mut waiting, granted.take()).await;
            let now = clock::now();
            let (random, mut parked) = (random::jitter(), None);
            if !is_endless && let Some(held) = result.endless() {
                is_endless = true;
                event::held_without_end(key, class, &held.holder);
            }
            let next = match result {
                AttemptResult::Acquired(number) => {
                    if let Some(measured) = acquisition.too_far()
                        && let Some(error) = measured.await
                    {
                        if !error.is_retryable() || clock::now() >= waiting.deadline() {
                            return Err(acquisition.decline(error));
                        }
                        acquisition = Acquisition::begin(self, request, acquisition.seen)?;
                        continue;
                    }
                    event::acquired(key, class, number, now.since(began));
                    return Ok(Acquired::Yes(acquisition.hold(number)?));
                }
                AttemptResult::Free => return Ok(Acquired::Free),
                AttemptResult::NotALock(found) => return Ok(Acquired::NotALock(found)),
                AttemptResult::Again => continue,
                AttemptResult::Indeterminate(none, _) if is_first_contact(&none) => {
                    acquisition = Acquisition::begin(self, request, acquisition.seen)?;
                    continue;
                }
                AttemptResult::Held(held) => {
                    event::contended(key, class, &held.holder);
                    let next = acquisition.next_try(&mut waiting, now, &held, random);
                    // The token is in no queue, and its keys are undone, so the next attempt needs
                    // a new one.
                    acquisition = Acquisition::begin(self, request, acquisition.seen)?;
                    let Some(next) = next else { return Ok(self.busy(request, held, began)) };
                    next
                }
                AttemptResult::Queued { held, ticket, position } => {
                    event::contended(key, class, &held.holder);
                    let is_parked = nodes.first().notifies_waiters();
                    let next = if is_parked {
                        waiting.handle_queued(now, &held, ticket, position, random)
                    } else {
                        waiting.handle_held(now, held.ttl_left, random)
                    };
                    let Some(next) = next else { return Ok(self.busy(request, held, began)) };
                    let is_parked = is_parked && !waiting.loses_races();
                    parked = is_parked.then(|| position == 0 && held.holder.is_foreign());
                    if is_parked { poller.first_poll(key, &held, next) } else { next }
                }
                AttemptResult::Indeterminate(none, held) => {
                    none.failed.iter().for_each(|error| event::indeterminate(key, class, error));
                    was_slow = held.is_none() && is_slow(&none);
                    let may_be_connecting = now < began + MAX_LIMIT && is_slow(&none);
                    let next = match held {
                        Some(held) => acquisition.next_try(&mut waiting, now, &held, random),
                        None if may_be_connecting || may_agree(&none) || is_busy_store(&none) => {
                            waiting.handle_not_yet(now, random)
                        }
                        None => waiting.handle_unknown(now, random),
                    };
                    if !acquisition.waiter.is_queued() {
                        acquisition = Acquisition::begin(self, request, acquisition.seen)?;
                    }
                    may_hold |= none.failed.iter().any(NodeError::may_be_applied)
                        && !matches!(request.how, How::Resume(_));
                    match next {
                        Some(next) if self.may_change(&none) => next,
                        _ => return Err(AcquireError::NoQuorum(none.may_hold(may_hold))),
                    }
                }
            };
            if nodes.sole().is_some() {
                granted = poller.pause(key, &acquisition.waiter, &mut waiting, next, parked).await;
            } else {
                let subscription = subscription
                    .get_or_insert_with(|| ReleaseSubscription::begin(nodes, timers, key));
                subscription.pause(&mut waiting, next).await;
            }
        }
    }

    /// The result of a wait that began at this time, and ended while the lock was held.
    fn busy(&self, request: &AcquireRequest, held: Held, began: Timestamp) -> Acquired {
        // Not for single tries, which are frequent, since this examines every lease.
        let is_own = request.wait != ONE_ATTEMPT && self.leases.holds(&request.key);
        Acquired::Held { held, waited: clock::now().since(began), is_own }
    }

    /// Opens the connections and measures the distance. An attempt on a far server with a short TTL
    /// has no time for that.
    async fn connect(&self, waiting: &Waiting) {
        self.nodes.measure(waiting.deadline().since(clock::now()).min(MAX_LIMIT)).await;
    }

    /// Whether the same attempt may succeed later without a change of settings.
    fn may_change(&self, none: &NoQuorum) -> bool {
        let quorum = self.nodes.quorum();
        let permanent = none.failed.iter().filter(|error| !error.is_retryable()).count();
        quorum.nodes() - permanent.min(quorum.nodes()) >= quorum.needed()
    }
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

/// Whether a node closed the connection on its first command, and is asked in another way now.
fn is_first_contact(none: &NoQuorum) -> bool {
    none.failed.iter().any(NodeError::is_of_first_contact)
}

/// Whether a node timed out, and so may only be slow. Each of several nodes has less time than a
/// single one, which must not end a wait without a limit.
fn is_slow(none: &NoQuorum) -> bool {
    none.failed.iter().any(|error| error.kind() == NodeErrorKind::TimedOut)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn size<A, B, C, D, F: Future>(_: impl Fn(A, B, C, D) -> F) -> usize {
        size_of::<F>()
    }

    /// Ten thousand may wait at a time; what only several nodes need is in boxes.
    #[test]
    fn an_acquisition_at_one_node_is_small() {
        let size = size(Parts::acquire);
        assert!(size <= 992, "{size} bytes");
    }
}
