//! The loop of an acquisition: attempts, until one succeeds or the wait ends.
//!
//! The protocol's `Acquisition` makes each attempt and decides what follows, and core's `Waiting`
//! says when the next attempt is due. If an attempt is dropped or its result is unknown, the
//! `Acquisition` undoes it by sending a release *after* the attempt's own request.

use std::{iter, rc::Rc};

use tenure_core::Timestamp;

use super::{
    acquisition::{self, Acquiring, Acquisition},
    caller::Caller,
    decision::{Decision, Progress, Retry},
    distance,
};
use crate::{
    clock,
    engine::{
        command::Acquired,
        flow::{Priority, Reservation},
        limits::{LAST_TRY, Limit, LimitRule, MAX_LIMIT},
        request::{AcquireRequest, ONE_ATTEMPT},
    },
    error::{AcquireError, NoQuorum, NodeError, NodeErrorKind},
    event,
};

/// Attempts, decides and pauses, until the lock is held or the wait is over.
pub(in crate::engine) async fn until_settled<P: Acquiring>(
    protocol: &Rc<P>,
    caller: &Caller<'_, P>,
) -> Result<Acquired, AcquireError> {
    let request = caller.request;
    let contact = &protocol.context().contact;
    let mut progress = Progress::begin(request, protocol.context(), caller.began());
    if let Some(result) = caller.pass_gate(&mut progress).await {
        return result;
    }
    let mut acquisition = protocol.begin(request)?;
    loop {
        let decision = 'attempt: {
            let priority =
                if caller.is_urgent() { Priority::Urgent } else { acquisition.priority() };
            let mut reservation = protocol.flow(&request.key).reserve(priority);
            // Too many unanswered undos hold back only a new attempt, which may add another undo. A
            // waiter that is already queued at the server adds none by asking again.
            let is_new = acquisition.priority() == Priority::Normal;
            if !reservation.has_entered() || is_new && reservation.flow().has_too_many_undos() {
                caller.handle_delay(&mut progress);
                // Boxed, since this wait is rare, and each waiter's future must stay small.
                let room = await_room(&**protocol, request, &progress, &mut reservation, is_new);
                if let Err(errors) = Box::pin(room).await {
                    break 'attempt without_attempt(caller, &mut progress, errors);
                }
                if is_new && caller.give_way() {
                    break 'attempt Decision::Retry(Retry::default());
                }
                // The deadline may have passed during the wait for room. Pass the local queue's
                // gate again, since under overload it may end the call without a last attempt.
                if let Some(result) = caller.pass_gate(&mut progress).await {
                    return result;
                }
            }
            let decision = acquisition.attempt(&mut progress).await;
            // Let flow control measure the server's speed by this answer. Skip urgent attempts,
            // since they may have sent no request.
            if priority != Priority::Urgent && !progress.has_failed() {
                reservation.record_answer(acquisition.sent());
            }
            decision
        };
        let retry = match progress.limit_outage(decision) {
            Decision::Hold(fencing_token) => {
                contact.record_answer();
                // Boxed, since the measurement is rare, and each waiter's future must stay small.
                let is_usable = !distance::may_be_too_far(&**protocol, request)
                    || Box::pin(is_near(&**protocol, request, &progress, acquisition.sent()))
                        .await?;
                if is_usable {
                    let waited = clock::now().since(caller.began());
                    event::acquired(&request.key, &request.class, fencing_token, waited);
                    let lease = acquisition.hold(fencing_token);
                    return acquisition::holding(protocol.context(), lease).map(Acquired::Yes);
                }
                Retry::ANEW
            }
            Decision::Retry(retry) => retry,
            Decision::Postpone(until) => {
                contact.record_answer();
                // Boxed, since this wait is rare, and each waiter's future must stay small.
                Box::pin(protocol.context().timers.sleep_until(until)).await;
                continue;
            }
            Decision::GiveUp(held) => {
                caller.handle_failure(&mut progress);
                // Find out whether this client itself holds the lock. A call that does not wait
                // skips this check, since such calls are frequent and it examines every lease.
                let is_own = request.wait != ONE_ATTEMPT && protocol.holds(&request.key);
                let waited = clock::now().since(progress.began);
                let is_at_call_limit = protocol.is_at_call_limit(&request.key);
                return Ok(Acquired::Held { held, waited, is_own, is_at_call_limit });
            }
            Decision::Free => {
                contact.record_answer();
                return Ok(Acquired::Free);
            }
            Decision::NotALock(found) => {
                contact.record_answer();
                return Ok(Acquired::NotALock(found));
            }
            Decision::Fail(error) => {
                caller.handle_failure(&mut progress);
                return Err(error);
            }
        };
        caller.handle_delay(&mut progress);
        if retry.starts_over {
            acquisition.start_over()?;
            caller.give_way();
        }
        if let Some(until) = retry.pause_until {
            tokio::select! {
                biased;
                () = acquisition.pause(&mut progress.waiting, until) => {}
                () = caller.hurried() => {}
            }
        }
        // Pass the local queue's gate before the next attempt. A waiter that was notified of a
        // hand-over (`Urgent`) skips the gate, so that it takes its grant even at its deadline.
        if acquisition.priority() != Priority::Urgent
            && let Some(result) = caller.pass_gate(&mut progress).await
        {
            return result;
        }
        if retry.connects_first {
            // End the probe by the deadline, since it may have to wait behind a late reply.
            let limit = progress.waiting.deadline().since(clock::now()).min(MAX_LIMIT);
            Box::pin(protocol.probe(&request.key, limit)).await;
        }
    }
}

/// Waits until flow control has room for the attempt. An attempt that `is_new` may need an undo, so
/// it also waits until the nodes have answered enough undos; if they do not, it fails without a
/// request.
async fn await_room(
    protocol: &impl Acquiring,
    request: &AcquireRequest,
    progress: &Progress<'_>,
    reservation: &mut Reservation,
    is_new: bool,
) -> Result<(), Vec<NodeError>> {
    let context = protocol.context();
    let round_trip = iter::once(protocol.round_trip(&request.key));
    let limit = Limit::of(request, &progress.waiting, LimitRule::Command, round_trip);
    let began = clock::now();
    // A call that does not wait for the lock usually has no deadline here: it waits for room as
    // long as the server keeps answering.
    let deadline = request.answer_by(&progress.waiting).unwrap_or(Timestamp::MAX);
    let deadline = deadline.max(began + LAST_TRY);
    let silent_at = |reservation: &Reservation| reservation.last_answer().max(began) + limit.span;
    loop {
        let end = silent_at(reservation).min(deadline);
        if context.timers.within_limit(end, reservation.enter(&context.timers)).await.is_some() {
            break;
        }
        if clock::now() >= silent_at(reservation) {
            let error = NodeError::new(protocol.name(), NodeErrorKind::TimedOut);
            return Err(vec![limit.explain(error)]);
        }
        if clock::now() >= deadline {
            let answers = reservation.last_answer() + LAST_TRY > deadline;
            let kind = if answers { NodeErrorKind::Overloaded } else { NodeErrorKind::TimedOut };
            return Err(vec![NodeError::new(protocol.name(), kind)]);
        }
    }
    let end = deadline.min(clock::now() + limit.span);
    let flow = reservation.flow();
    while is_new && flow.has_too_many_undos() {
        if clock::now() >= end {
            return Err(flow.refusals());
        }
        context.timers.timeout_at(end, flow.undo_ended()).await;
    }
    Ok(())
}

/// Decides whether to retry, give up or fail when flow control had no room for an attempt.
fn without_attempt(
    caller: &Caller<'_, impl Acquiring>,
    progress: &mut Progress<'_>,
    errors: Vec<NodeError>,
) -> Decision {
    if errors.iter().all(|error| error.kind() == NodeErrorKind::Overloaded)
        && let Some(evidence) = caller.evidence()
        && let Ok(held) = &evidence.outcome
    {
        return Decision::GiveUp(held.clone());
    }
    let failure = NoQuorum::new(0, caller.protocol.quorum().needed(), errors);
    progress.record_unknown(&failure);
    match progress.retry_after(&failure, false) {
        Some(_) => Decision::Retry(Retry::default()),
        None => progress.fail(failure),
    }
}

/// Returns whether the nodes are near enough to renew in time a grant that was requested at `sent`.
/// Returns `false` if another attempt may help, and an error if the acquisition must fail.
async fn is_near(
    protocol: &impl Acquiring,
    request: &AcquireRequest,
    progress: &Progress<'_>,
    sent: Timestamp,
) -> Result<bool, AcquireError> {
    let Err(error) = distance::measure(protocol, request, sent).await else { return Ok(true) };
    if error.is_retryable() && clock::now() < progress.waiting.deadline() {
        return Ok(false);
    }
    let needed = protocol.quorum().needed();
    Err(AcquireError::NoQuorum(NoQuorum::new(needed, needed, vec![error])))
}
