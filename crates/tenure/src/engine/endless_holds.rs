//! Limits the warnings about keys without a TTL, which every attempt at such a key would repeat.

use std::{
    cell::{Cell, RefCell},
    time::Duration,
};

use tenure_core::{LockKey, Timestamp};

/// The keys without a TTL that an engine has logged in the current interval.
#[derive(Debug, Default)]
pub(super) struct EndlessHolds {
    logged: RefCell<Vec<LockKey>>,
    interval_ends: Cell<Timestamp>,
}

impl EndlessHolds {
    /// Whether to log this key now. If so, it counts as logged for the rest of the interval.
    pub(super) fn admit_warning(&self, now: Timestamp, key: &LockKey) -> bool {
        let mut logged = self.logged.borrow_mut();
        if now >= self.interval_ends.get() {
            logged.clear();
            self.interval_ends.set(now + INTERVAL);
        }
        if logged.len() == MAX_KEYS || logged.contains(key) {
            return false;
        }
        logged.push(key.clone());
        true
    }
}

/// How often a key is logged at most. The Go client has the same limits.
const INTERVAL: Duration = Duration::from_secs(60);

/// How many keys are logged in one interval: enough to show what they have in common.
const MAX_KEYS: usize = 16;
