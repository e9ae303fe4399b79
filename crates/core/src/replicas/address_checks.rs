//! When a client at a single address checks where that address leads.
//!
//! A replica that was given up may be promoted, and the address may move to it at any later time.
//! If the former primary keeps running, only a new connection shows that. So the client opens one
//! now and then. The interval grows with time, since a failover is likeliest soon after the replica
//! has failed, and the replica may never return.

use std::time::Duration;

use crate::Timestamp;

/// The schedule of the checks. It has none until a replica is given up.
#[derive(Clone, Copy, Debug, Default)]
pub struct AddressChecks {
    given_up_at: Timestamp,
    next: Option<Timestamp>,
}

impl AddressChecks {
    /// Begins the schedule anew, since a replica was given up.
    pub fn restart(&mut self, now: Timestamp) {
        self.given_up_at = now;
        self.next = Some(now + SHORTEST_PAUSE);
    }

    /// Returns whether a check is due, and if so, plans the one after it.
    pub fn take_due(&mut self, now: Timestamp) -> bool {
        let is_due = self.next.is_some_and(|next| now >= next);
        if is_due {
            let pause = now.since(self.given_up_at) / 10;
            self.next = Some(now + pause.clamp(SHORTEST_PAUSE, LONGEST_PAUSE));
        }
        is_due
    }
}

/// A check goes with a look, and looks are a second apart. So each of the first looks has one.
const SHORTEST_PAUSE: Duration = Duration::from_millis(500);

const LONGEST_PAUSE: Duration = Duration::from_secs(10);
