//! Schedules the checks of a lease while some node lacks its key, or does not count toward its
//! majority yet. A check is a renewal that extends nothing.

use std::time::Duration;

use tenure_core::{Backoff, Timestamp, Ttl};

use crate::{clock, platform::random};

#[derive(Debug)]
pub(super) struct CheckTimes {
    /// The time of the next check; [`Timestamp::MAX`] if none is planned.
    pub(super) next: Timestamp,
    /// When `at_once` was last called.
    hurried: Option<Timestamp>,
    pauses: Backoff,
}

impl CheckTimes {
    /// Creates an empty schedule. The pauses between checks grow to a twelfth of the TTL, like
    /// those between failed renewals.
    pub(super) fn new(ttl: Ttl) -> Self {
        let longest = (ttl.get() / 12).max(FIRST_PAUSE);
        Self { next: Timestamp::MAX, hurried: None, pauses: Backoff::new(FIRST_PAUSE, longest) }
    }

    /// The time of the planned check, or else the end of the next pause.
    pub(super) fn after_pause(&mut self) -> Timestamp {
        if self.next != Timestamp::MAX {
            return self.next;
        }
        clock::now() + self.pauses.next_delay(random::jitter())
    }

    /// Returns the current time for an immediate check, unless one was requested just before. A
    /// server that evicts each restored key must not cause a busy loop.
    pub(super) fn at_once(&mut self) -> Timestamp {
        let now = clock::now();
        if self.hurried.replace(now).is_some_and(|last| now < last + FIRST_PAUSE) {
            return self.after_pause();
        }
        now
    }

    /// Resets the backoff, and returns the end of the shortest pause.
    pub(super) fn soon(&mut self) -> Timestamp {
        self.pauses.reset();
        clock::now() + FIRST_PAUSE
    }
}

/// The shortest pause before a check. By then a rival attempt has undone its keys, and most leases
/// are already released, so their missing keys need not be restored.
pub(super) const FIRST_PAUSE: Duration = Duration::from_millis(25);
