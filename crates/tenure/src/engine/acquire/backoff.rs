//! Delays a caller's first attempt while its local queue is backing off from a slow server.

use std::time::Duration;

use tenure_core::Timestamp;

use super::{acquisition::Acquiring, caller::Caller};
use crate::{clock, engine::limits::LAST_TRY, node::Backlog, platform::random};

impl<P: Acquiring> Caller<'_, P> {
    pub(super) fn backlog(&self) -> Backlog {
        self.protocol.backlog(&self.request.key)
    }

    /// Returns when the backoff lets this caller make its first attempt, or `None` if it need not
    /// back off. A patient caller (one that can wait long) never backs off: it costs the server
    /// little, and must keep its position in the order of arrival.
    pub(super) fn next_start(&self) -> Option<Timestamp> {
        let (queue, member) = self.membership.get()?;
        let mut overload = queue.gate.overload();
        if member.is_patient || !overload.may_back_off() {
            return None;
        }
        overload.next_start(clock::now(), self.backlog(), self.request.wait_limit())
    }

    pub(super) fn must_back_off(&self) -> bool {
        let has_started = self.membership.get().is_some_and(|(_, it)| it.has_started.get());
        !has_started && self.next_start().is_some_and(|start| clock::now() < start)
    }

    /// Waits until the first attempt may be made. Returns `false` if the caller's time is up first.
    pub(super) async fn back_off(&self, deadline: Timestamp) -> bool {
        let timers = &self.protocol.context().timers;
        if timers.timeout_at(deadline, self.until_start()).await.is_some() {
            return true;
        }
        // The deadline has passed. Unless the server is known to be slow, wait a little longer:
        // after a brief stall, its next answer ends the backoff, and the caller can still make a
        // last try.
        let (queue, _) = self.join();
        let may_be_stall = !queue.gate.overload().is_server_slow(clock::now());
        may_be_stall
            && timers.within_limit(clock::now() + LAST_TRY, self.until_start()).await.is_some()
    }

    async fn until_start(&self) {
        let mut step = FIRST_STEP;
        while let Some(start) = self.next_start()
            && clock::now() < start
        {
            self.protocol.measure_backlog(&self.request.key);
            self.protocol.context().timers.sleep_until(start.min(clock::now() + step)).await;
            step = (2 * step).min(MAX_STEP);
        }
    }

    pub(super) fn record_start(&self) {
        let (queue, member) = self.join();
        if !member.has_started.replace(true) && !member.is_patient {
            let mut overload = queue.gate.overload();
            let backlog = if overload.may_back_off() { self.backlog() } else { Backlog::default() };
            overload.record_start(clock::now(), backlog, self.request.wait_limit());
        }
    }

    /// Records for the backoff that this caller has failed. A caller that has sent nothing is not
    /// counted, since it has cost the server nothing.
    pub(super) fn record_failure(&self) {
        let (queue, member) = self.join();
        if member.has_started.get() {
            queue.gate.overload().record_failure(self.began(), random::jitter());
            // `next_start` is called for its side effect: it records whether the server is slow. If
            // so, the backoff state outlives the local queue, and applies to the next call.
            self.next_start();
        }
    }
}

/// The first interval at which a caller rechecks its backoff: a few round trips to a nearby server.
const FIRST_STEP: Duration = Duration::from_millis(5);

const MAX_STEP: Duration = Duration::from_millis(100);
