//! Acquires locks: attempts, until one succeeds or the wait ends.
//!
//! The `Acquisition` is `AtPrimary`, with a queue and provisional grants, or `AtQuorum`, with
//! rounds of votes. After each attempt, `decision.rs` says whether to try again, and core's
//! `Waiting` says when. An attempt that is dropped, or whose result is unknown, goes to the reaper,
//! which sends a release *behind* the attempt's own request.

mod acquisition;
mod at_primary;
mod at_quorum;
mod attempt_result;
mod decision;
mod distance;
mod node_request;
mod quorum_round;
mod resume;
mod vote;

use std::rc::Rc;

use self::{
    acquisition::Acquisition,
    at_primary::AtPrimary,
    at_quorum::AtQuorum,
    decision::{Decision, Progress, Retry},
};
use crate::{
    clock,
    engine::{
        command::{AcquireReply, Acquired},
        count::Counted,
        limits::{LAST_TRY, MAX_LIMIT},
        parts::Parts,
        request::AcquireRequest,
    },
    error::{AcquireError, NoQuorum},
    event,
    runtime::task,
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
        mut request: Box<AcquireRequest>,
        reply: AcquireReply,
    ) {
        request.policy = self.nodes.fit(request.policy);
        let acquiring = self.acquiring.begin();
        let parts = Rc::clone(self);
        // Boxed, since a task reserves room for its future twice, and there may be many waiters.
        if self.nodes.sole().is_some() {
            task::spawn(Box::pin(parts.acquire_at_primary(request, reply, acquiring)));
        } else {
            task::spawn(Box::pin(parts.acquire_at_quorum(request, reply, acquiring)));
        }
    }

    async fn acquire_at_primary(
        self: Rc<Self>,
        request: Box<AcquireRequest>,
        reply: AcquireReply,
        _acquiring: Counted,
    ) {
        let _in_use = self.nodes.first().in_use();
        self.acquire::<AtPrimary<'_>>(&request, reply).await;
    }

    async fn acquire_at_quorum(
        self: Rc<Self>,
        request: Box<AcquireRequest>,
        reply: AcquireReply,
        _acquiring: Counted,
    ) {
        self.acquire::<AtQuorum<'_>>(&request, reply).await;
    }

    /// Acquires for a caller. Undoes everything if the caller stops waiting.
    async fn acquire<'a, A: Acquisition<'a>>(
        &'a self,
        request: &'a AcquireRequest,
        mut reply: AcquireReply,
    ) {
        let result = tokio::select! {
            biased;
            result = self.until_settled::<A>(request) => result,
            () = reply.closed() => return,
            () = self.closing.notified() => return,
        };
        // If the caller is gone, this drops the holding, which releases the lock.
        drop(reply.send(result));
    }

    /// Attempts, decides and pauses, until the lock is held or the wait is over.
    async fn until_settled<'a, A: Acquisition<'a>>(
        &'a self,
        request: &'a AcquireRequest,
    ) -> Result<Acquired, AcquireError> {
        let mut progress = Progress::begin(request);
        let mut acquisition = A::begin(self, request)?;
        loop {
            let result = acquisition.attempt(&mut progress.waiting).await;
            let retry = match progress.decide(self, request, result, acquisition.standing()) {
                Decision::End(result) => return result,
                Decision::Retry(retry) => retry,
                Decision::Hold(number) => {
                    let obstacle = match distance::too_far(&self.nodes, request, acquisition.sent())
                    {
                        Some(measured) => measured.await,
                        None => None,
                    };
                    let Some(error) = obstacle else {
                        let waited = clock::now().since(progress.began);
                        event::acquired(&request.key, &request.class, number, waited);
                        return acquisition.hold(number).map(Acquired::Yes);
                    };
                    if !error.is_retryable() || clock::now() >= progress.waiting.deadline() {
                        let needed = self.nodes.quorum().needed();
                        let none = NoQuorum::new(needed, needed, vec![error]);
                        return Err(AcquireError::NoQuorum(none));
                    }
                    Retry { starts_over: true, ..Retry::default() }
                }
            };
            if retry.starts_over {
                acquisition.start_over()?;
            }
            if let Some(pause) = retry.pause {
                acquisition.pause(&mut progress.waiting, pause).await;
            }
            if retry.connects_first {
                let limit =
                    progress.waiting.deadline().since(clock::now()).clamp(LAST_TRY, MAX_LIMIT);
                Box::pin(self.nodes.measure(&request.key, limit)).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn size<A, B, C, D, F: Future>(_: impl Fn(A, B, C, D) -> F) -> usize {
        size_of::<F>()
    }

    /// Ten thousand may wait at a time.
    #[test]
    fn an_acquisition_at_one_node_is_small() {
        let size = size(Parts::acquire_at_primary);
        assert!(size <= 992, "{size} bytes");
    }
}
