//! How often the callers of one local queue ask a slow server.
//!
//! A caller that times out costs the server two scripts. If many clients time out, the server's
//! delay exceeds their timeouts, and every grant comes too late. So after a failed call, new
//! acquisitions are spaced by an interval that grows with the server's delay. This keeps the delay
//! short even with hundreds of clients.
//!
//! A slower network route also delays answers, and backing off does not help with that. So a caller
//! backs off only if the delay leaves it little time for a hand-over. It does not back off if the
//! delay stays constant, or if the lock is free.

use std::time::Duration;

use tenure_core::Timestamp;

use super::{Overload, WaitLimit};
use crate::node::Backlog;

/// The backoff from a slow server: the part of [`Overload`] that spaces out new acquisitions.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Backoff {
    /// Whether an acquisition has sent attempts and ended without the lock, and none has got the
    /// lock since.
    has_failed: bool,
    /// The server's latest delay that both persisted and was too long for a caller's timeout. It is
    /// remembered until `slow_until`.
    slow_delay: Duration,
    pub(super) slow_until: Timestamp,
    /// The mean time between the starts of two acquisitions. It doubles with each start, so that a
    /// single timeout at a mildly slow server costs little.
    interval: Duration,
    last_start: Timestamp,
    /// A random factor for the interval, in percent, so that clients do not all return together.
    jitter: u32,
}

impl Backoff {
    pub(super) fn record_grant(&mut self) {
        self.has_failed = false;
        self.interval /= 2;
    }
}

impl Overload {
    /// Whether a backoff is possible at all. If not, [`Overload::next_start`] returns `None` for
    /// any backlog.
    pub(in crate::engine) const fn may_back_off(&self) -> bool {
        self.backoff.has_failed
    }

    /// Whether the server has recently shown a lasting delay, and not just a single stall.
    pub(in crate::engine) fn is_server_slow(&self, now: Timestamp) -> bool {
        now < self.backoff.slow_until
    }

    /// Records that an acquisition that began at `began` has sent attempts, and ended without the
    /// lock.
    pub(in crate::engine) fn record_failure(&mut self, began: Timestamp, random: u64) {
        self.backoff.has_failed = true;
        self.backoff.last_start = self.backoff.last_start.max(began);
        self.backoff.jitter = 50 + u32::try_from(random % 100).unwrap_or_default();
    }

    /// Records that a caller with this wait limit makes its first attempt. During a backoff, this
    /// doubles the interval.
    pub(in crate::engine) fn record_start(
        &mut self,
        now: Timestamp,
        backlog: Backlog,
        limit: WaitLimit,
    ) {
        if let Some(interval) = self.interval(now, backlog, limit) {
            self.backoff.interval = 2 * interval;
        }
        self.backoff.last_start = now;
    }

    /// When a caller with this limit may make its first attempt; `None` if it need not back off.
    pub(in crate::engine) fn next_start(
        &mut self,
        now: Timestamp,
        backlog: Backlog,
        limit: WaitLimit,
    ) -> Option<Timestamp> {
        let interval = self.interval(now, backlog, limit)?;
        Some(self.backoff.last_start + interval * self.backoff.jitter / 100)
    }

    /// Updates the state from the server's backlog, and returns the mean time between the starts of
    /// two acquisitions. Returns `None` if a caller with this wait limit need not back off.
    fn interval(&mut self, now: Timestamp, backlog: Backlog, limit: WaitLimit) -> Option<Duration> {
        let timeout = match limit {
            WaitLimit::Short(timeout) => timeout,
            WaitLimit::Long | WaitLimit::Sure => self.timeout_wait,
        };
        // A delay is harmful if the round trips of a hand-over would take most of the caller's
        // wait.
        let is_harmful = |delay| delay > Backlog::LONG_DELAY.max(timeout / 4);
        let Backlog { delay, is_lasting, is_steady, free_at, .. } = backlog;
        let backoff = &mut self.backoff;
        if !backoff.has_failed {
            return None;
        }
        if is_steady {
            backoff.slow_until = Timestamp::default();
        }
        let is_slow = now < backoff.slow_until;
        if !is_slow && (is_steady || !backlog.is_long()) {
            backoff.interval = Duration::ZERO;
            return None;
        }
        // Remember only a lasting delay, so that the backoff after a single stall ends with the
        // stall.
        if is_harmful(delay) && (is_slow || is_lasting) {
            backoff.slow_delay = delay;
            backoff.slow_until = now + MEMORY;
        }
        let is_concerned = is_harmful(delay) || is_slow && is_harmful(backoff.slow_delay);
        // A free lock ends the backoff only if an attempt can be answered in time. Attempts that
        // come too late would just keep the server saturated.
        let can_succeed = free_at.is_some_and(|at| at > backoff.last_start) && delay < timeout;
        if !is_concerned || can_succeed || delay < MIN_DELAY {
            return None;
        }
        backoff.interval = backoff.interval.max(MIN_FACTOR * delay);
        Some(backoff.interval.min(MAX_FACTOR * delay).min(MAX_INTERVAL))
    }
}

/// How long a server counts as slow after a harmful delay. The backoff itself shortens the delay,
/// and must not end at once because of that.
const MEMORY: Duration = Duration::from_secs(15);

/// The delay below which a server counts as recovered.
const MIN_DELAY: Duration = Duration::from_millis(2);

const MIN_FACTOR: u32 = 8;

/// The longest interval, as a multiple of the server's delay. With half this value, 500 clients get
/// the lock a quarter less often.
const MAX_FACTOR: u32 = 128;

/// The longest interval, whatever the delay. With half this value, 500 clients swamp a server that
/// takes 20 ms for a script.
const MAX_INTERVAL: Duration = Duration::from_secs(60);
