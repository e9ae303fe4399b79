//! When to check a lease that some node does not count for.

use std::time::Duration;

use tenure_core::{Backoff, Timestamp, Ttl};

use crate::{clock, platform::random};

#[derive(Debug)]
pub(super) struct CheckTimes {
    /// [`Timestamp::MAX`] if no check is planned.
    pub(super) next: Timestamp,
    /// When the last check without a pause was planned.
    hurried: Option<Timestamp>,
    pauses: Backoff,
}

impl CheckTimes {
    /// The pauses grow to that between failed renewals, a twelfth of the TTL.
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

    /// Now, but not twice in a row: a server that evicts each restored key must cause no busy loop.
    pub(super) fn at_once(&mut self) -> Timestamp {
        let now = clock::now();
        if self.hurried.replace(now).is_some_and(|last| now < last + FIRST_PAUSE) {
            return self.after_pause();
        }
        now
    }

    /// The end of the shortest pause, from which the pauses grow again.
    pub(super) fn soon(&mut self) -> Timestamp {
        self.pauses.reset();
        clock::now() + FIRST_PAUSE
    }
}

/// By then a rival has undone its vote, and most locks are released and need no repair.
const FIRST_PAUSE: Duration = Duration::from_millis(25);
