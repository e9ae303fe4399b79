//! Shares a busy lock with other libraries.
//!
//! Their releases send no notification. If their holder acquires again at once, the lock is free
//! for only one round trip, which polls at the usual pace nearly always miss. So when a waiter sees
//! the lock pass from one foreign holder to the next, it polls fast (a *race*), with pauses that
//! start at 1 ms.
//!
//! Constant fast polling would starve the other library, which polls slowly. So a waiter races only
//! once that library has had the lock for as long as the clients of tenure had it before.

use std::{cell::RefCell, time::Duration};

use foldhash::HashMap;
use tenure_core::{Backoff, Holder, LockKey, Timestamp};

use crate::{clock, platform::random};

/// The locks at which this client has recently waited for another library.
#[derive(Debug, Default)]
pub(super) struct SharedLocks(RefCell<HashMap<LockKey, SharedLock>>);

#[derive(Debug, Default)]
struct SharedLock {
    last_seen: Timestamp,
    /// The holder at `last_seen`; `None` for a client of tenure.
    foreign_holder: Option<Holder>,
    /// How much longer the clients of tenure have had the lock than other libraries.
    lead: Duration,
    /// How much longer other libraries have had the lock than the clients of tenure. This is
    /// counted too, since winning the lock back may take long. Either `lead` or `lag` is zero.
    lag: Duration,
    /// The backoff for fast polling (a *race*), once that has begun.
    race: Option<Backoff>,
}

impl SharedLocks {
    /// Records that this client has got the lock.
    pub(super) fn record_grant(&self, key: &LockKey) {
        self.record_tenure(key);
    }

    /// Records the holder that an attempt has found. Returns an upper limit for the pause before
    /// the next attempt, if sharing the lock with another library calls for one.
    pub(super) fn record_refusal(&self, key: &LockKey, holder: &Holder) -> Option<Duration> {
        if !holder.is_foreign() {
            self.record_tenure(key);
            return None;
        }
        let now = clock::now();
        let mut locks = self.0.borrow_mut();
        if let Some(lock) = locks.get_mut(key).filter(|lock| lock.is_recent(now)) {
            return lock.record_foreign(now, holder);
        }
        // Prune old entries only when the table would grow, so that the cost for each entry is
        // constant.
        if locks.len() == locks.capacity() {
            locks.retain(|_, lock| lock.is_recent(now));
            let kept = locks.len();
            locks.reserve(kept);
        }
        let foreign_holder = Some(holder.clone());
        locks.insert(key.clone(), SharedLock { last_seen: now, foreign_holder, ..<_>::default() });
        None
    }

    fn record_tenure(&self, key: &LockKey) {
        if let Some(lock) = self.0.borrow_mut().get_mut(key) {
            lock.advance(clock::now());
            lock.foreign_holder = None;
            lock.race = None;
        }
    }
}

impl SharedLock {
    fn is_recent(&self, now: Timestamp) -> bool {
        now.since(self.last_seen) < RETENTION
    }

    /// Adds the time since the last observation to the holding time of whoever had the lock then:
    /// tenure's clients, or other libraries.
    fn advance(&mut self, now: Timestamp) {
        let elapsed = now.since(self.last_seen);
        self.last_seen = now;
        let (ours, theirs) = match self.foreign_holder {
            Some(_) => (self.lead, self.lag + elapsed),
            None => (self.lead + elapsed, self.lag),
        };
        self.lead = ours.saturating_sub(theirs).min(MAX_LEAD);
        self.lag = theirs.saturating_sub(ours).min(MAX_LEAD);
    }

    fn record_foreign(&mut self, now: Timestamp, holder: &Holder) -> Option<Duration> {
        self.advance(now);
        let previous = self.foreign_holder.replace(holder.clone());
        if !self.lead.is_zero() {
            return Some(self.lead);
        }
        if previous.is_some_and(|previous| previous != *holder) {
            self.race = Some(Backoff::new(MIN_RACE_PAUSE, MAX_RACE_PAUSE));
        }
        Some(self.race.as_mut()?.next_delay(random::jitter()))
    }
}

/// The first pause of fast polling. The pauses double from here, so a long hold costs only a few
/// further attempts.
const MIN_RACE_PAUSE: Duration = Duration::from_millis(1);

/// The longest pause of fast polling. It exceeds the usual pauses, which then apply again.
const MAX_RACE_PAUSE: Duration = Duration::from_secs(1);

/// The largest imbalance in holding time that either side makes up for, and so the longest time
/// before fast polling begins.
const MAX_LEAD: Duration = Duration::from_secs(2);

/// How long a lock's entry is kept. A lock that this client has not used for so long no longer
/// counts as contended.
const RETENTION: Duration = Duration::from_secs(10);
