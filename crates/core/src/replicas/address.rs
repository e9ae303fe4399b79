//! When a client at a single address must follow that address again.
//!
//! A replica that has left may be promoted, and the address may move to it at any later time. If the
//! former primary keeps running, only a new connection shows that. So the client reconnects after
//! each departure, and then *checks* the address with a new connection now and then. The interval
//! grows with time, since a failover is likeliest soon after the departure, and the replica may
//! never return.
//!
//! A replica may also come and leave between two looks. Only the server's statistics show that, so
//! the client *counts the departures*. Neither mechanism replaces the other: a check runs beside the
//! request, too late for an idle client's first commit, and the count shows nothing if the replica
//! never returns.
//!
//! A replica that comes and leaves unseen, or leaves after it was given up, stalls running clients
//! for 3 s. Within a minute of the last such departure, they only reconnect. If the address has
//! moved and the former primary keeps its connections, the processes in its queue leave it one by
//! one, about a TTL apart.

use std::time::Duration;

use super::{LONGEST_SWITCH, LOOK_INTERVAL, Listing, PATIENCE};
use crate::Timestamp;

/// What a client has learned about the servers behind a single address.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Address {
    /// When a replica was last found gone.
    left_at: Timestamp,
    /// `None` until then.
    next_check: Option<Timestamp>,
    /// When a look last showed a primary.
    looked_at: Option<Timestamp>,
    has_backlog: bool,
    /// How often a replica had left the primary at the last count.
    departures: Option<i64>,
    next_count: Timestamp,
    /// The history of a primary whose successor the client has met, and until when it is refused.
    replaced: Option<(String, Timestamp)>,
}

impl Address {
    /// Notes what any look at a primary shows.
    pub(crate) fn record_look(&mut self, now: Timestamp, listing: &Listing<'_>) {
        self.looked_at = Some(now);
        self.has_backlog = listing.has_backlog;
        if let Some(former_id) = listing.former_id {
            let (id, until) = self.replaced.get_or_insert_default();
            former_id.clone_into(id);
            *until = now + LONGEST_SWITCH;
        }
        // Such a server has never had a follower.
        if listing.offset == 0 && !listing.has_backlog {
            self.departures = Some(0);
        }
    }

    /// Whether a look shows a primary whose successor the client has met.
    pub(crate) fn is_replaced(&self, now: Timestamp, listing: &Listing<'_>) -> bool {
        self.replaced.as_ref().is_some_and(|(id, until)| id == listing.id && now < *until)
    }

    /// Returns whether the departures must be counted now, and if so, plans the next count. After
    /// the first, none is needed while replicas confirm, or if a recent look has shown no backlog.
    pub(crate) fn take_due_count(&mut self, now: Timestamp, do_replicas_confirm: bool) -> bool {
        let Some(looked_at) = self.looked_at else { return false };
        let may_have_had_follower = self.has_backlog || now.since(looked_at) > PATIENCE;
        let is_needed = self.departures.is_none() || may_have_had_follower && !do_replicas_confirm;
        let is_due = is_needed && now >= self.next_count;
        if is_due {
            self.next_count = now + LOOK_INTERVAL;
        }
        is_due
    }

    /// Returns whether a replica has left since the last count. `statistics` is the reply to
    /// `INFO commandstats` that came with the listing.
    pub(crate) fn record_count(
        &mut self,
        now: Timestamp,
        listing: &Listing<'_>,
        statistics: &str,
    ) -> bool {
        let departures = listing.departures(statistics);
        let earlier = self.departures.replace(departures);
        let has_left = earlier.is_some_and(|earlier| departures > earlier);
        // Nothing dates the departures before the first count, so the address may be about to move.
        if has_left || earlier.is_none() && departures > 0 && self.has_backlog {
            self.record_departure(now);
        }
        has_left
    }

    /// Forgets the count, since the address leads to another server.
    pub(crate) fn forget_count(&mut self) {
        self.departures = None;
        self.next_count = Timestamp::default();
    }

    /// Begins the checks anew.
    pub(crate) fn record_departure(&mut self, now: Timestamp) {
        self.left_at = now;
        self.next_check = Some(now + SHORTEST_PAUSE);
    }

    /// Whether the checks have begun.
    pub(crate) const fn is_checked(&self) -> bool {
        self.next_check.is_some()
    }

    /// Returns whether a check is due, and if so, plans the one after it.
    pub(crate) fn take_due_check(&mut self, now: Timestamp) -> bool {
        let is_due = self.next_check.is_some_and(|next| now >= next);
        if is_due {
            let pause = now.since(self.left_at) / 10;
            self.next_check = Some(now + pause.clamp(SHORTEST_PAUSE, LONGEST_PAUSE));
        }
        is_due
    }
}

/// A check goes with a look, and looks are at most a second apart. So each of the first seconds has
/// one.
const SHORTEST_PAUSE: Duration = Duration::from_millis(500);
const _: () = assert!(SHORTEST_PAUSE.as_millis() < LOOK_INTERVAL.as_millis());

const LONGEST_PAUSE: Duration = Duration::from_secs(10);
const _: () = assert!(LONGEST_PAUSE.as_millis() >= SHORTEST_PAUSE.as_millis());
