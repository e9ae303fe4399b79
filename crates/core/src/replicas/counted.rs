//! One replica that must confirm each write.

use std::{fmt, time::Duration};

use super::{
    LONGEST_SWITCH, PATIENCE,
    listing::{Follower, Listing, UNNAMED},
};
use crate::{Shown, Timestamp};

/// A replica, as its primary lists it. The default stands for one that the client has not seen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Name {
    ip: String,
    port: String,
    rank: usize,
}

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Counted {
    pub(super) name: Name,
    /// When the first of the writes was sent that this replica has missed in a row.
    pub(super) failing_since: Option<Timestamp>,
    /// When the first of the looks was answered that have shown it gone or silent in a row.
    pub(super) unheard_since: Option<Timestamp>,
    /// Whether the looks have shown enough to give it up, so that no `WAIT` asks for it.
    pub(super) is_absent: bool,
    /// Whether it may still load its copy, or lag, and so must answer the next `WAIT` at once.
    pub(super) is_on_trial: bool,
    /// Whether it has followed the server that the client now reaches, and not only an earlier one.
    pub(super) was_heard_here: bool,
}

impl Counted {
    pub(super) fn new(name: Name, is_on_trial: bool) -> Self {
        Self { name, is_on_trial, ..Self::default() }
    }

    /// Notes whether a look shows this replica. `has_gap` says that the look before it is over 3 s
    /// older.
    pub(super) fn record_look(&mut self, now: Timestamp, listing: &Listing<'_>, has_gap: bool) {
        let listed = self.name.find_in(listing);
        // One that has left may have been promoted, so it must not be excused after one `WAIT`.
        self.is_on_trial &= listed.is_some();
        if listed.is_some_and(Follower::is_heard) {
            // Its first acknowledgement ends the trial of a replica that was loading.
            self.is_on_trial &= self.unheard_since.take().is_none();
            self.was_heard_here = !listing.id.is_empty();
            return;
        }
        // After a gap, nothing shows that a replica has stayed away. But one that has missed a write
        // keeps its time, or calls that are all short and far apart would never give it up.
        if self.unheard_since.is_none() || has_gap && self.failing_since.is_none() {
            self.unheard_since = Some(now);
        }
    }

    pub(super) const fn record_confirmation(&mut self) {
        self.failing_since = None;
        self.unheard_since = None;
        self.is_absent = false;
        self.is_on_trial = false;
    }

    /// Whether it has failed for long enough to be given up. [`Wait`](super::Wait) describes
    /// `connected`.
    pub(super) fn is_overdue(&self, now: Timestamp, connected: Option<Timestamp>) -> bool {
        let Some(failing_since) = self.failing_since else { return false };
        // A replica that is not heard may have been promoted, so the client must first follow the
        // address. Looks count only up to then, since they may come from the former primary.
        let followed = connected.unwrap_or(now);
        if self.unheard_since.is_some() && followed < failing_since {
            return false;
        }
        now.since(failing_since) >= PATIENCE || self.was_long_unheard(followed)
    }

    /// Whether the looks had missed it for long enough by this time.
    pub(super) fn was_long_unheard(&self, at: Timestamp) -> bool {
        self.unheard_for(at).is_some_and(|span| span >= PATIENCE)
    }

    /// Whether it has left this server so lately that a failover may still be under way.
    pub(super) fn has_just_left(&self, now: Timestamp) -> bool {
        self.was_heard_here && self.unheard_for(now).is_some_and(|span| span < LONGEST_SWITCH)
    }

    fn unheard_for(&self, at: Timestamp) -> Option<Duration> {
        self.unheard_since.map(|since| at.since(since))
    }
}

impl Name {
    pub(super) fn of(follower: &Follower<'_>) -> Self {
        Self { ip: follower.ip.to_owned(), port: follower.port.to_owned(), rank: follower.rank }
    }

    /// Whether this is an address from `INFO`, and no placeholder.
    pub(super) fn is_address(&self) -> bool {
        *self != Self::default() && self.ip != UNNAMED
    }

    pub(super) fn is(&self, follower: &Follower<'_>) -> bool {
        self.ip == follower.ip && self.port == follower.port && self.rank == follower.rank
    }

    pub(super) fn find_in<'a, 'b>(&self, listing: &'a Listing<'b>) -> Option<&'a Follower<'b>> {
        listing.replicas().find(|follower| self.is(follower))
    }

    pub(crate) fn is_heard_in(&self, listing: &Listing<'_>) -> bool {
        self.find_in(listing).is_some_and(Follower::is_heard)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::default() {
            return f.write_str("one that left unseen, perhaps to be promoted");
        }
        if self.ip == UNNAMED {
            return f.write_str("one that only INFO could name");
        }
        write!(f, "{}:{}", Shown::new(&self.ip), Shown::new(&self.port))
    }
}
