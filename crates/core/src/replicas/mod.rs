//! Which replicas must confirm a write, if the user has named no number.
//!
//! A client *counts* each replica that it sees in a reply to `INFO` (a *look*), and reports a write
//! only once all counted replicas have it. It *gives up* a replica that keeps failing by its own
//! fault. So a confirmed write is lost only if a replica that was given up, or never seen, is
//! promoted.
//!
//! A client that waits for a lock has no write to confirm, so its looks can show that a replica keeps
//! failing. Otherwise each client in a queue would begin its own wait for a dead replica with its
//! grant. But only a missed write gives a replica up, since the client may have to reconnect first.
//!
//! `testing/models/src/counting.rs` searches this code for lost writes. Go has the same rule, and
//! both clients run the cases in `testing/replicas`.

mod address_checks;
mod listing;
#[cfg(test)]
mod tests;
mod witness;

use std::{fmt, mem, time::Duration};

use self::listing::{Follower, Role};
pub use self::{address_checks::AddressChecks, listing::Listing, witness::Witness};
use crate::{Shown, Timestamp};

/// What a client has learned about the replicas of one primary.
#[derive(Clone, Debug, Default, Hash)]
pub struct Replicas {
    counted: Vec<Counted>,
    /// The replicas that were given up although they were listed, and when each may count again.
    held_off: Vec<(Name, Timestamp)>,
    /// The followers that are not counted, but may answer the next `WAIT` in place of one that is.
    rivals: usize,
    /// When the latest look at a primary was sent, and the offset that it has shown.
    last_look: Option<(Timestamp, u64)>,
    /// `None` until the server has shown its role, since a proxy may hang up on `INFO`.
    next_look: Option<Timestamp>,
    has_looked: bool,
    /// Whether a replica was given up at a single address while it was gone or silent.
    has_lost_replica: bool,
    /// How often a follower had left the primary by the latest look that shows this.
    departures: Option<u64>,
    /// When a look showed that a replica has come and left unseen, until the client has followed the
    /// address. No write waits for that replica, since each client in a queue would do so in turn.
    doubted_at: Option<Timestamp>,
    /// Until when no replica is counted, because `WAIT` does not work.
    pause_ends: Timestamp,
    last_failure: Timestamp,
    slow_in_a_row: u32,
    has_warned_of_stall: bool,
    has_warned_of_wait: bool,
    has_warned_of_delay: bool,
}

#[derive(Clone, Debug, Hash)]
struct Counted {
    name: Name,
    /// When the first of the writes was sent that this replica has missed in a row.
    failing_since: Option<Timestamp>,
    /// When the first of the looks was answered that have shown it gone or silent in a row.
    unheard_since: Option<Timestamp>,
    /// Whether the looks have shown enough to give it up, so that no `WAIT` asks for it.
    is_absent: bool,
}

impl Counted {
    const fn new(name: Name) -> Self {
        Self { name, failing_since: None, unheard_since: None, is_absent: false }
    }

    /// Whether it has failed for long enough to be given up. [`Wait`] describes `connected`.
    fn is_overdue(&self, now: Timestamp, connected: Option<Timestamp>) -> bool {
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
    fn was_long_unheard(&self, at: Timestamp) -> bool {
        self.unheard_since.is_some_and(|since| at.since(since) >= PATIENCE)
    }
}

/// A replica, as its primary lists it. The default stands for one that the client has not seen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Name {
    ip: String,
    port: String,
    rank: usize,
}

/// A `WAIT` behind some writes, with its answer.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "the engine builds it")]
pub struct Wait {
    /// What [`Replicas::to_ask_for`] has returned.
    pub asked: usize,
    /// The timeout that the server was given.
    pub timeout: Duration,
    /// When the writes were sent.
    pub sent: Timestamp,
    /// When the client last followed a single address, by opening new connections. `None` if
    /// sentinels or a cluster say where the primary is.
    pub connected: Option<Timestamp>,
    /// The time to the primary and back, which is no delay of its replicas.
    pub round_trip: Duration,
    /// The server's answer; `None` for an error reply.
    pub count: Option<usize>,
}

/// Whether the writes before a [`Wait`] may be reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "each needs its own handling")]
pub enum Verdict {
    /// All counted replicas have the writes.
    Confirmed,
    /// A counted replica lags. The writes should be repeated.
    Lagging,
    /// A counted replica is gone or silent, or the server is no primary. The writes should be
    /// repeated, and on a new connection, since the address may lead to a new primary by now.
    InDoubt,
}

/// What the user must be told.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "each needs its own message")]
pub enum Warning {
    /// Writes go on without these replicas.
    GaveUp(Vec<Name>),
    /// Writes keep waiting for replicas that cannot be given up, since one may be promoted.
    Stalled,
    /// Writes go on without any replica, since `WAIT` does not work.
    NoWait,
    /// The replicas keep taking over 20 ms.
    Slow,
}

impl Replicas {
    /// How long a caller repeats a call that replicas have not confirmed. It outlasts the time
    /// until a replica is given up, so the restart of one fails no call.
    pub const REPEAT_FOR: Duration = Duration::from_secs(5);

    /// Whether each write needs a `WAIT`, and a verdict.
    #[must_use]
    pub const fn must_confirm(&self) -> bool {
        !self.counted.is_empty() || self.doubted_at.is_some()
    }

    /// The replicas that must confirm each write.
    pub fn counted(&self) -> impl ExactSizeIterator<Item = &Name> {
        self.counted.iter().map(|replica| &replica.name)
    }

    /// Whether the server has answered a look, so that an empty count means something.
    #[must_use]
    pub const fn has_looked(&self) -> bool {
        self.has_looked
    }

    /// Whether no replica is counted for now, because `WAIT` does not work.
    #[must_use]
    pub fn lacks_wait(&self, now: Timestamp) -> bool {
        now < self.pause_ends
    }

    /// Whether a replica was given up at a single address, and so may have become the primary.
    #[must_use]
    pub const fn has_lost_replica(&self) -> bool {
        self.has_lost_replica
    }

    /// Whether a due look must have all sections of `INFO`. A replica that was given up may come
    /// back and be promoted between two looks, and only the server's statistics show that.
    #[must_use]
    pub const fn watches_departures(&self) -> bool {
        self.has_lost_replica && self.counted.is_empty()
    }

    /// The number for the next `WAIT`.
    #[must_use]
    pub fn to_ask_for(&self) -> usize {
        self.counted.iter().filter(|replica| !replica.is_absent).count() + self.rivals
    }

    /// Returns whether the next request must take a look along, and if so, plans the one after it.
    pub fn take_due_look(&mut self, now: Timestamp) -> bool {
        let is_due = self.next_look.is_some_and(|due| now >= due.max(self.pause_ends));
        if is_due {
            self.next_look = Some(now + LOOK_INTERVAL);
        }
        is_due
    }

    /// Counts the new replicas in a look that was sent at `sent`, and notes those that it misses.
    pub fn record_look(
        &mut self,
        now: Timestamp,
        sent: Timestamp,
        listing: &Listing<'_>,
        witness: impl Fn() -> Witness,
    ) {
        self.has_looked = true;
        // Looks overtake each other, and an old one may list a replica that has gone since.
        if self.last_look.is_some_and(|(at, _)| sent < at) {
            return;
        }
        self.next_look = (listing.role != Role::Hidden).then(|| sent + LOOK_INTERVAL);
        if listing.role != Role::Primary || sent < self.pause_ends {
            return;
        }
        let last_look = self.last_look.replace((sent, listing.offset));
        self.held_off.retain(|(_, until)| sent < *until);
        let gap = last_look.map_or(Duration::MAX, |(at, _)| sent.since(at));
        let offset = last_look.map_or(0, |(_, offset)| offset.min(listing.offset));
        // Begin only once a replica has caught up, or each write would wait for its backlog. A
        // client that was idle for long knows no more than a new one.
        let has_caught_up = listing.replicas().any(|it| it.has_reached(offset));
        if has_caught_up || !self.counted.is_empty() || gap >= LONGEST_ELECTION {
            self.count_new(listing);
        }
        // While the client was not looking, a replica may have come, and left to be promoted.
        let counts_unseen = self.counted().any(|name| *name == Name::default());
        if gap > PATIENCE && !counts_unseen && witness().suspects_primary() {
            self.counted.push(Counted::new(Name::default()));
        }
        for replica in &mut self.counted {
            if replica.name.is_heard_in(listing) {
                replica.unheard_since = None;
            } else if replica.unheard_since.is_none() || gap > PATIENCE {
                // After a gap, nothing shows that a replica has stayed away.
                replica.unheard_since = Some(now);
            }
            replica.is_absent = replica.was_long_unheard(now)
                && witness().blames_replicas(may_be_electing(listing));
        }
        if let Some(departures) = listing.departures
            && let Some(earlier) = self.departures.replace(departures)
            && departures > earlier
            && self.watches_departures()
        {
            self.doubted_at = Some(now);
        }
    }

    fn count_new(&mut self, listing: &Listing<'_>) {
        for replica in listing.replicas().filter(|it| it.silence < LONGEST_ELECTION) {
            let is_held_off = self.held_off.iter().any(|(name, _)| name.is(replica));
            if !is_held_off && !self.counts(replica) {
                self.counted.push(Counted::new(Name::of(replica)));
            }
        }
    }

    fn counts(&self, follower: &Follower<'_>) -> bool {
        self.counted().any(|name| name.is(follower))
    }

    /// Judges a `WAIT` by the look that has followed it on its connection. The `WAIT` must follow
    /// a write, since any other succeeds without a replica.
    pub fn judge(
        &mut self,
        now: Timestamp,
        wait: Wait,
        listing: &Listing<'_>,
        witness: impl Fn() -> Witness,
    ) -> (Verdict, Option<Warning>) {
        self.record_look(now, wait.sent, listing, &witness);
        if listing.role == Role::Replica {
            return (Verdict::InDoubt, None);
        }
        if let Some(doubted_at) = self.doubted_at {
            if wait.connected.is_some_and(|connected| connected < doubted_at) {
                return (Verdict::InDoubt, None);
            }
            self.doubted_at = None;
            let verdict = if self.must_confirm() { Verdict::Lagging } else { Verdict::Confirmed };
            return (verdict, Some(Warning::GaveUp(vec![Name::default()])));
        }
        if self.counted.is_empty() {
            return (Verdict::Confirmed, None);
        }
        // A real `WAIT` reports too few only after its timeout. Some proxies always answer 0.
        let took = now.since(wait.sent);
        let is_real = |count: &usize| *count >= wait.asked || took >= wait.timeout / 2;
        let Some(count) = wait.count.filter(is_real).filter(|_| listing.role == Role::Primary)
        else {
            return (Verdict::Confirmed, self.pause(now));
        };
        let confirmers = listing.confirmers(count);
        let has_any_confirmed = self.record_confirmers(now, wait.sent, confirmers);
        let warning = if self.failing().next().is_none() {
            self.record_delay(took.saturating_sub(wait.round_trip))
        } else {
            self.give_up_overdue(now, wait.connected, listing, has_any_confirmed, witness)
        };
        let verdict = match self.failing().map(|name| name.is_heard_in(listing)).min() {
            None => Verdict::Confirmed,
            Some(true) => Verdict::Lagging,
            Some(false) => Verdict::InDoubt,
        };
        self.has_warned_of_stall &= verdict != Verdict::Confirmed;
        // Most tools acknowledge rarely, so wait for one only after it has taken a replica's place.
        let is_rival = |it: &&Follower<'_>| {
            !self.counts(it) && (!it.is_tool() || verdict != Verdict::Confirmed)
        };
        self.rivals = confirmers.iter().filter(is_rival).count();
        (verdict, warning)
    }

    /// The counted replicas that have missed the last write.
    fn failing(&self) -> impl Iterator<Item = &Name> {
        self.counted.iter().filter(|it| it.failing_since.is_some()).map(|it| &it.name)
    }

    /// Records which counted replicas have a write, and returns whether any has it.
    fn record_confirmers(
        &mut self,
        now: Timestamp,
        sent: Timestamp,
        confirmers: &[Follower<'_>],
    ) -> bool {
        // After a gap, nothing shows that a replica has kept failing.
        let continues = sent.since(self.last_failure) <= PATIENCE;
        let mut has_any_confirmed = false;
        for replica in &mut self.counted {
            if confirmers.iter().any(|it| replica.name.is(it)) {
                replica.failing_since = None;
                replica.unheard_since = None;
                replica.is_absent = false;
                has_any_confirmed = true;
            } else {
                replica.failing_since = replica.failing_since.filter(|_| continues).or(Some(sent));
                self.last_failure = now;
            }
        }
        has_any_confirmed
    }

    /// Gives up the replicas that have failed for long enough, if the fault is their own.
    fn give_up_overdue(
        &mut self,
        now: Timestamp,
        connected: Option<Timestamp>,
        listing: &Listing<'_>,
        has_any_confirmed: bool,
        witness: impl FnOnce() -> Witness,
    ) -> Option<Warning> {
        self.slow_in_a_row = 0;
        let is_overdue = |it: &Counted| it.is_overdue(now, connected);
        let may_be_electing = !has_any_confirmed && may_be_electing(listing);
        if !self.counted.iter().any(is_overdue) {
            return None;
        }
        if !witness().blames_replicas(may_be_electing) {
            let is_news = !mem::replace(&mut self.has_warned_of_stall, true);
            return is_news.then_some(Warning::Stalled);
        }
        let is_lost = |it: &Counted| is_overdue(it) && it.unheard_since.is_some();
        self.has_lost_replica |= connected.is_some() && self.counted.iter().any(is_lost);
        let overdue = self.counted.extract_if(.., |it| is_overdue(it));
        let given_up: Vec<_> = overdue.map(|it| it.name).collect();
        let listed = given_up.iter().filter(|name| listing.replicas().any(|it| name.is(it)));
        self.held_off.extend(listed.map(|name| (name.clone(), now + PAUSE)));
        Some(Warning::GaveUp(given_up))
    }

    fn pause(&mut self, now: Timestamp) -> Option<Warning> {
        self.counted.clear();
        self.rivals = 0;
        self.pause_ends = now + PAUSE;
        (!mem::replace(&mut self.has_warned_of_wait, true)).then_some(Warning::NoWait)
    }

    fn record_delay(&mut self, delay: Duration) -> Option<Warning> {
        self.slow_in_a_row = if delay > SLOW { self.slow_in_a_row.saturating_add(1) } else { 0 };
        let is_news = self.slow_in_a_row >= SLOW_IN_A_ROW && !self.has_warned_of_delay;
        self.has_warned_of_delay |= is_news;
        is_news.then_some(Warning::Slow)
    }
}

/// Whether replicas are connected but all silent, so that they may have lost sight of the primary.
fn may_be_electing(listing: &Listing<'_>) -> bool {
    !listing.replicas().any(Follower::is_heard)
        && listing.replicas().any(|it| it.silence < LONGEST_ELECTION)
}

impl Name {
    fn of(follower: &Follower<'_>) -> Self {
        Self { ip: follower.ip.to_owned(), port: follower.port.to_owned(), rank: follower.rank }
    }

    fn is(&self, follower: &Follower<'_>) -> bool {
        self.ip == follower.ip && self.port == follower.port && self.rank == follower.rank
    }

    fn is_heard_in(&self, listing: &Listing<'_>) -> bool {
        listing.replicas().any(|it| self.is(it) && it.is_heard())
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::default() {
            return f.write_str("one that left unseen, perhaps to be promoted");
        }
        write!(f, "{}:{}", Shown::new(&self.ip), Shown::new(&self.port))
    }
}

/// The least time between two looks that follow no `WAIT`. A replica acknowledges as often.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a replica may fail before it is given up. It outlasts the second that clients need to
/// learn of a manual failover, and a lease with the default TTL survives it.
const PATIENCE: Duration = Duration::from_secs(3);

/// How long a silent replica may still be promoted. It outlasts the default detection of Sentinel
/// (30 s) and of a cluster (15 s), with the election that follows.
const LONGEST_ELECTION: Duration = Duration::from_secs(40);

/// How long the client leaves alone a listed replica that it has given up, or a `WAIT` that does
/// not work. Each new try may stall all writes again.
const PAUSE: Duration = Duration::from_secs(60);

/// The delay from which a confirmation is slow. Replicas in one region take a few milliseconds.
const SLOW: Duration = Duration::from_millis(20);

/// How many slow confirmations in a row show a slow replica, and not a busy moment.
const SLOW_IN_A_ROW: u32 = 20;
