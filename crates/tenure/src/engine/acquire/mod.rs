//! The loop of an acquisition: attempts, until one succeeds or the wait ends.
//!
//! The protocol's `Acquisition` makes each attempt and decides what follows, and core's `Waiting`
//! says when. It also undoes an attempt that is dropped, or whose result is unknown, by a release
//! *behind* the attempt's own request.

mod acquisition;
mod decision;
mod distance;

use std::{iter, rc::Rc};

use tenure_core::Timestamp;

pub(super) use self::{
    acquisition::{Acquiring, Acquisition, token_for},
    decision::{Decision, Progress, Retry, must_ask_again},
};
use crate::{
    clock,
    engine::{
        command::{AcquireReply, Acquired},
        count::Counted,
        inbox::Permit,
        limits::{LAST_TRY, Limit, LimitRule, MAX_LIMIT},
        request::{AcquireRequest, ONE_ATTEMPT},
    },
    error::{AcquireError, NoQuorum},
    event,
};

/// Starts an acquisition for a caller.
pub(super) fn begin<P: Acquiring>(
    protocol: &Rc<P>,
    mut request: Box<AcquireRequest>,
    reply: AcquireReply,
    permit: Permit,
) {
    request.policy = protocol.adapt(request.policy);
    let acquiring = protocol.context().acquiring.begin();
    let call = acquire(Rc::clone(protocol), request, reply, permit, acquiring);
    protocol.context().calls.spawn(call);
}

/// Acquires for a caller. Undoes everything if the caller stops waiting.
pub(super) async fn acquire<P: Acquiring>(
    protocol: Rc<P>,
    request: Box<AcquireRequest>,
    mut reply: AcquireReply,
    permit: Permit,
    _acquiring: Counted,
) {
    drop(permit);
    if reply.is_closed() {
        return;
    }
    let result = tokio::select! {
        biased;
        result = until_settled(&protocol, &request) => result,
        () = reply.closed() => return,
        () = protocol.context().closing.notified() => return,
    };
    // If the caller is gone, this drops the holding, which releases the lock.
    drop(reply.send(result));
}

/// Attempts, decides and pauses, until the lock is held or the wait is over.
pub(super) async fn until_settled<P: Acquiring>(
    protocol: &Rc<P>,
    request: &AcquireRequest,
) -> Result<Acquired, AcquireError> {
    let contact = &protocol.context().contact;
    let mut progress = Progress::begin(request, contact);
    if protocol.is_backlogged(&request.key) {
        // Boxed, since it is rare, and waiters must be small.
        Box::pin(await_room(&**protocol, request, &progress)).await;
    }
    let mut acquisition = protocol.begin(request)?;
    loop {
        let retry = match acquisition.attempt(&mut progress).await {
            Decision::Hold(fencing_token) => {
                contact.record_answer();
                // Boxed, since it is rare, and waiters must be small.
                let is_usable = !distance::may_be_too_far(&**protocol, request)
                    || Box::pin(is_near(&**protocol, request, &progress, acquisition.sent()))
                        .await?;
                if is_usable {
                    let waited = clock::now().since(progress.began);
                    event::acquired(&request.key, &request.class, fencing_token, waited);
                    let lease = acquisition.hold(fencing_token);
                    return acquisition::holding(protocol.context(), lease).map(Acquired::Yes);
                }
                Retry::ANEW
            }
            Decision::Retry(retry) => retry,
            Decision::GiveUp(held) => {
                // Not for single tries, which are frequent, since this examines every lease.
                let is_own = request.wait != ONE_ATTEMPT && protocol.holds(&request.key);
                let waited = clock::now().since(progress.began);
                return Ok(Acquired::Held { held, waited, is_own });
            }
            Decision::Free => {
                contact.record_answer();
                return Ok(Acquired::Free);
            }
            Decision::NotALock(found) => {
                contact.record_answer();
                return Ok(Acquired::NotALock(found));
            }
            Decision::Fail(error) => return Err(error),
        };
        if retry.starts_over {
            acquisition.start_over()?;
        }
        if let Some(until) = retry.pause_until {
            acquisition.pause(&mut progress.waiting, until).await;
        }
        if retry.connects_first {
            let limit = progress.waiting.deadline().since(clock::now()).clamp(LAST_TRY, MAX_LIMIT);
            Box::pin(protocol.probe(&request.key, limit)).await;
        }
    }
}

/// Waits until the nodes have answered enough undos, for as long as an attempt could take. If they
/// have not, the attempt fails without a request.
async fn await_room(protocol: &impl Acquiring, request: &AcquireRequest, progress: &Progress<'_>) {
    let context = protocol.context();
    let round_trip = iter::once(protocol.round_trip(&request.key));
    let limit = Limit::of(request, &progress.waiting, LimitRule::Command, round_trip);
    let end = clock::now() + limit.span;
    while protocol.is_backlogged(&request.key) && clock::now() < end {
        context.timers.timeout_at(end, context.releases.backlog.shrunk()).await;
    }
}

/// Whether a grant that was asked for at `sent` can be renewed in time. If not, another attempt may
/// help; otherwise this returns an error.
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
