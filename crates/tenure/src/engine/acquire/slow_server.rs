//! A caller at a slow server: it keeps the [pace](crate::engine::pace) of its local queue.

use std::{rc::Rc, time::Duration};

use tenure_core::Timestamp;

use super::acquisition::Acquiring;
use crate::{
    clock,
    engine::{
        limits::{MAX_LIMIT, whole_ms},
        local_queue::{LocalQueue, Member, Observation},
        request::AcquireRequest,
    },
    error::{NoQuorum, NodeError, NodeErrorKind},
    node::Backlog,
    platform::random,
};

pub(super) struct PacedCaller<'a, P> {
    pub(super) protocol: &'a P,
    pub(super) request: &'a AcquireRequest,
    pub(super) queue: &'a LocalQueue,
    pub(super) member: &'a Member,
}

impl<P: Acquiring> PacedCaller<'_, P> {
    /// A patient caller costs the server little, and must keep its place in the order.
    fn is_concerned(&self) -> bool {
        !self.member.is_patient && self.queue.pace.borrow().has_missed()
    }

    fn backlog(&self) -> Backlog {
        self.protocol.backlog(&self.request.key)
    }

    /// `None` unless the server is slow.
    fn next_start(&self) -> Option<Timestamp> {
        if !self.is_concerned() {
            return None;
        }
        let callers = self.queue.gate.callers();
        let backlog = self.backlog();
        self.queue.pace.borrow_mut().next_start(clock::now(), backlog, callers, random::jitter)
    }

    pub(super) fn must_pause(&self) -> bool {
        !self.member.has_started.get() && self.next_start().is_some_and(|it| clock::now() < it)
    }

    /// Waits until the first attempt may be made, at most until the deadline.
    pub(super) async fn pause(self, deadline: Timestamp) {
        let mut step = FIRST_STEP;
        while let Some(start) = self.next_start()
            && clock::now() < start.min(deadline)
        {
            // After a mere stall, the answer ends the pause.
            self.protocol.measure_backlog(&self.request.key);
            let next_look = start.min(deadline).min(clock::now() + step);
            self.protocol.context().timers.sleep_until(next_look).await;
            step = (2 * step).min(MAX_STEP);
        }
    }

    pub(super) fn record_start(&self) {
        if self.member.has_started.replace(true) {
            return;
        }
        let backlog = if self.is_concerned() { self.backlog() } else { Backlog::default() };
        self.queue.pace.borrow_mut().record_start(clock::now(), backlog);
    }

    /// Callers that have sent nothing have cost the server nothing.
    pub(super) fn record_miss(&self) {
        if self.member.has_started.get() {
            let began = self.request.standing.began;
            self.queue.pace.borrow_mut().record_miss(clock::now(), began, self.backlog());
        }
    }

    /// What answers the caller at its deadline without a last try, which would cost another script.
    pub(super) fn last_observation(&self) -> Option<Rc<Observation>> {
        self.next_start()?;
        let backlog = self.backlog();
        let is_evidence = |seen: &Rc<Observation>| {
            let is_recent = clock::now().since(seen.at) < MAX_LIMIT;
            seen.outcome.is_ok() && seen.at >= self.request.standing.began && is_recent
        };
        if !backlog.is_silent
            && let Some(evidence) = self.queue.gate.latest().filter(is_evidence)
        {
            return Some(evidence);
        }
        if !self.must_pause() {
            return None;
        }
        let name = self.protocol.name();
        let error = if backlog.is_silent {
            NodeError::new(name, NodeErrorKind::TimedOut)
        } else {
            let error = NodeError::new(name, NodeErrorKind::Overloaded);
            error.reworded(Some("is slow"), "wait longer, or reduce the server's load")
        };
        let error = error.with_source(format!(
            "its answers are {:?} late, so this call has sent nothing",
            whole_ms(backlog.delay)
        ));
        let failure = NoQuorum::new(0, self.protocol.quorum().needed(), vec![error]);
        Some(Observation::now(Err(failure), None))
    }
}

/// A few round trips to a server nearby.
const FIRST_STEP: Duration = Duration::from_millis(5);

const MAX_STEP: Duration = Duration::from_millis(100);
