//! Which replicas must confirm a write, if the user has named no number.
//!
//! A client *counts* each replica from when a reply to `INFO` (a *look*) shows it online, and reports
//! a write only once all counted replicas have it. It *gives up* a replica that keeps failing by its
//! own fault, and counts it again when it answers. So a confirmed write is lost only if a replica that
//! was given up, or never seen, is promoted. `address.rs` limits that loss at a single address.
//!
//! A replica that may still load its copy, or that has lagged, is *on trial*: it gets one short
//! `WAIT`, and is *excused* without a warning if it misses that.
//!
//! A client that waits for a lock has no write to confirm, so its looks can show that a replica keeps
//! failing. Otherwise each client in a queue would begin its own wait for a dead replica with its
//! grant. But only a missed write gives a replica up, since the client may have to reconnect first.
//!
//! A process never waits for a replica that had left before its first call, unless the sentinels
//! suspect a failover. Nothing dates such a departure, so each short-lived process would stall.
//!
//! Each client learns by itself, so an idle one stalls at its next call. A replica's restart stalls
//! calls for 3 to 6 s, and a freeze stalls a lock's queue for up to 10 s. A failover behind a
//! single address takes 3 s longer, until the promoted replica is given up. These cases also cost
//! time, but lose no write:
//!
//! * A replica that still loads its copy costs each process 0.25 s, once.
//! * A replica that acknowledges, but always lags by seconds, costs 3 s once, and then 0.25 s every
//!   5 s. A client keeps failing if all its calls have deadlines below 3 s, and are over 3 s apart.
//! * If one of several replicas is frozen, each process that starts within 40 s of the freeze
//!   stalls for 3 s. Every `tenure run` is such a process.
//! * Outside Sentinel, several replicas that have all left count for 15 s, or until one connects
//!   again. Stopping them one at a time avoids that stall, except in a client that has written
//!   nothing in between, not even a renewal.
//! * Outside Sentinel, replicas that are all connected but silent count for 40 s, or until a
//!   cluster declares them failed.
//! * A sentinel that hangs while a replica is missing costs a new or idle client up to 0.4 s.
//! * A client that may not run `INFO` waits for migration tools too. When a replica dies, such
//!   clients in a lock's queue stall for 3 s each, one after the other.
//!
//! [`Primary`](crate::primary::Primary) gives this rule its replies.

mod address;
mod counted;
mod invariants;
mod listing;
mod witness;

use std::{mem, time::Duration};

pub(crate) use self::{
    address::Address,
    listing::{Listing, MOST_UNNAMED, Role},
};
use self::{counted::Counted, listing::Follower};
pub use self::{counted::Name, witness::Witness};
use crate::Timestamp;

/// What a client has learned about the replicas of one primary.
#[derive(Clone, Debug, Default, Hash)]
pub struct Replicas {
    counted: Vec<Counted>,
    /// The replicas that were given up although they are listed.
    excused: Vec<Excuse>,
    /// The followers that are not counted, but may answer the next `WAIT` in place of one that is.
    rivals: usize,
    /// When the latest look at a primary was sent.
    looked_at: Option<Timestamp>,
    /// The `master_replid` that this look has shown.
    history: String,
    /// `None` until the server has shown its role, since a proxy may hang up on `INFO`.
    next_look: Option<Timestamp>,
    has_looked: bool,
    /// From when a replica that has left unseen counts again.
    next_unseen: Timestamp,
    /// Whether a replica may connect and be promoted at any moment, so that each write needs a look.
    expects_replica: bool,
    /// Whether a replica is missing, and a sentinel that may be promoting it has yet to answer.
    awaits_sentinel: bool,
    /// When the first of the `WAIT`s was answered that have not worked in a row.
    refused_at: Option<Timestamp>,
    /// Until when no replica is counted, because `WAIT` does not work.
    pause_ends: Timestamp,
    last_failure: Timestamp,
    slow_in_a_row: u32,
    has_warned_of_stall: bool,
    has_warned_of_wait: bool,
    has_warned_of_delay: bool,
}

#[derive(Clone, Debug, Hash)]
struct Excuse {
    name: Name,
    /// When a replica that was heard, but has lagged, gets a trial. Any other counts again as soon
    /// as it is heard.
    trial_at: Option<Timestamp>,
}

/// A `WAIT` behind some writes, with its answer.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "the engine builds it")]
pub struct Wait {
    /// The number of replicas that it has asked for.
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
    /// Writes go on without a replica, since the server does not show which writes it has.
    Uncountable,
    /// The replicas keep taking over 20 ms.
    Slow,
}

impl Replicas {
    /// How long a caller repeats a call that replicas have not confirmed. It outlasts the time
    /// until a replica is given up, so the restart of one fails no call.
    pub const REPEAT_FOR: Duration = Duration::from_secs(5);

    /// Whether each write needs a `WAIT`, and a verdict.
    pub(crate) const fn must_confirm(&self) -> bool {
        self.counts_any() || self.expects_replica || self.awaits_sentinel
    }

    pub(crate) const fn counts_any(&self) -> bool {
        !self.counted.is_empty()
    }

    /// Whether a `WAIT` would reveal that the primary was replaced. One for a replica on trial does
    /// not, since that is just excused.
    pub(crate) fn would_reveal_failover(&self) -> bool {
        self.counted.iter().any(|replica| !replica.is_on_trial)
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

    /// The number for the next `WAIT`.
    pub(crate) fn to_ask_for(&self) -> usize {
        self.counted.iter().filter(|replica| !replica.is_absent).count() + self.rivals
    }

    /// The timeout of the next `WAIT`, which may take up to `timeout`.
    pub(crate) fn limit(&self, timeout: Duration) -> Duration {
        if self.counted.iter().any(|it| it.is_on_trial) { timeout.min(TRIAL) } else { timeout }
    }

    /// Whether looks are of use now.
    pub(crate) fn takes_looks(&self, now: Timestamp) -> bool {
        self.next_look.is_some() && !self.lacks_wait(now)
    }

    /// Returns whether the next request must take a look along, and if so, plans the one after it.
    pub(crate) fn take_due_look(&mut self, now: Timestamp) -> bool {
        let is_due = self.takes_looks(now) && self.next_look <= Some(now);
        if is_due {
            self.next_look = Some(now + LOOK_INTERVAL);
        }
        is_due
    }

    /// Counts the new replicas in a look that was sent at `sent`, and notes those that it misses.
    pub(crate) fn record_look(
        &mut self,
        now: Timestamp,
        sent: Timestamp,
        listing: &Listing<'_>,
        witness: impl Fn() -> Witness,
    ) {
        self.has_looked = true;
        // Looks overtake each other, and an old one may list a replica that has gone since.
        if self.looked_at > Some(sent) {
            return;
        }
        self.next_look = (listing.role != Role::Hidden).then(|| sent + LOOK_INTERVAL);
        if listing.role != Role::Primary || self.lacks_wait(sent) {
            return;
        }
        let has_gap = self.looked_at.replace(sent).is_none_or(|at| sent.since(at) > PATIENCE);
        if self.history != listing.id {
            listing.id.clone_into(&mut self.history);
            self.counted.iter_mut().for_each(|replica| replica.was_heard_here = false);
        }
        self.expects_replica |= listing.connected > 0 || listing.former_id.is_some();
        self.expects_replica &= listing.has_backlog;
        self.end_excuses(now, listing);
        self.count_new(listing);
        if has_gap || self.awaits_sentinel {
            self.heed_sentinels(witness(), listing);
        }
        self.counted.iter_mut().for_each(|replica| replica.record_look(now, listing, has_gap));
        let is_any_overdue = self.counted.iter().any(|replica| replica.was_long_unheard(now));
        let are_at_fault =
            is_any_overdue && witness().blames_replicas(self.may_be_electing(now, listing));
        for replica in &mut self.counted {
            replica.is_absent = are_at_fault && replica.was_long_unheard(now);
        }
    }

    /// Ends the excuse of each replica that has left, is heard again, or is due for a trial.
    fn end_excuses(&mut self, now: Timestamp, listing: &Listing<'_>) {
        self.excused.retain(|excuse| excuse.name.find_in(listing).is_some());
        let is_over = |it: &mut Excuse| it.name.is_heard_in(listing) && it.trial_at <= Some(now);
        let ended = self.excused.extract_if(.., is_over);
        self.counted.extend(ended.map(|it| Counted::new(it.name, it.trial_at.is_some())));
    }

    fn count_new(&mut self, listing: &Listing<'_>) {
        for replica in listing.replicas().filter(|it| it.silence < LONGEST_ELECTION) {
            let is_excused = self.excused.iter().any(|excuse| excuse.name.is(replica));
            if !is_excused && !self.counts(replica) {
                self.counted.push(Counted::new(Name::of(replica), !replica.has_loaded()));
            }
        }
    }

    /// Forgets all replicas, and counts those of this listing.
    pub(crate) fn count_only(&mut self, listing: &Listing<'_>) {
        self.forget_all();
        self.count_new(listing);
    }

    /// While the client was not looking, a replica may have come, and left to be promoted.
    fn heed_sentinels(&mut self, witness: Witness, listing: &Listing<'_>) {
        self.awaits_sentinel = witness.is_incomplete(listing.connected);
        let counts_unseen = self.counted().any(|name| *name == Name::default());
        if witness.suspects_primary() && !counts_unseen {
            self.counted.push(Counted::default());
        }
    }

    /// Counts a replica that has come and left between two looks, and returns whether it has done
    /// so. One that cannot load its copy leaves every few seconds, and stalls writes only the first
    /// time.
    pub(crate) fn count_unseen(&mut self, now: Timestamp) -> bool {
        let next_unseen = mem::replace(&mut self.next_unseen, now + PAUSE);
        let is_news = now >= next_unseen && !self.lacks_wait(now);
        if is_news {
            self.counted.push(Counted { unheard_since: Some(now), ..Counted::default() });
        }
        is_news
    }

    fn counts(&self, follower: &Follower<'_>) -> bool {
        self.counted().any(|name| name.is(follower))
    }

    /// Judges a `WAIT` by the look that has followed it on its connection.
    pub(crate) fn judge(
        &mut self,
        now: Timestamp,
        wait: Wait,
        listing: &Listing<'_>,
        witness: impl Fn() -> Witness,
    ) -> (Verdict, Option<Warning>) {
        let before = cfg!(debug_assertions).then(|| self.counted.clone());
        let (verdict, warning) = self.apply_wait(now, wait, listing, witness);
        if let Some(before) = before {
            self.check_verdict(wait, listing, verdict);
            self.check_given_up(now, wait, &before, warning.as_ref());
        }
        (verdict, warning)
    }

    fn apply_wait(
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
        if self.awaits_sentinel && listing.role == Role::Primary {
            return (Verdict::Lagging, None);
        }
        if !self.counts_any() {
            if self.must_confirm() && (wait.count.is_none() || listing.role == Role::Hidden) {
                self.pause(now);
            }
            return (Verdict::Confirmed, None);
        }
        let Some(count) = wait.real_count(now).filter(|_| listing.role == Role::Primary) else {
            return self.judge_refusal(now, wait.sent);
        };
        self.refused_at = None;
        let confirmers = listing.confirmers(count);
        let has_any_confirmed = self.record_confirmers(now, wait.sent, confirmers);
        if count < wait.asked {
            self.excuse(now, listing, |replica| replica.is_on_trial);
        }
        let warning = if self.failing().next().is_none() {
            self.record_delay(now.since(wait.sent).saturating_sub(wait.round_trip))
        } else {
            self.give_up_overdue(now, wait.connected, listing, has_any_confirmed, witness)
        };
        let only_lags = |it: &Counted| it.is_on_trial || it.name.is_heard_in(listing);
        let verdict = match self.failing().map(only_lags).min() {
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

    /// Judges a `WAIT` that has not worked. A proxy also fails the open ones when its primary dies,
    /// so only that of a later write shows that none works.
    fn judge_refusal(&mut self, now: Timestamp, sent: Timestamp) -> (Verdict, Option<Warning>) {
        let Some(refused_at) = self.refused_at.filter(|at| sent <= *at + Self::REPEAT_FOR) else {
            self.refused_at = Some(now);
            return (Verdict::Lagging, None);
        };
        if sent < refused_at {
            return (Verdict::Lagging, None);
        }
        self.pause(now);
        let is_news = !mem::replace(&mut self.has_warned_of_wait, true);
        (Verdict::Confirmed, is_news.then_some(Warning::NoWait))
    }

    /// The counted replicas that have missed the last write.
    fn failing(&self) -> impl Iterator<Item = &Counted> {
        self.counted.iter().filter(|replica| replica.failing_since.is_some())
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
                replica.record_confirmation();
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
        let is_overdue = |replica: &Counted| replica.is_overdue(now, connected);
        if !self.counted.iter().any(is_overdue) {
            return None;
        }
        let may_be_electing = !has_any_confirmed && self.may_be_electing(now, listing);
        if !witness().blames_replicas(may_be_electing) {
            let is_news = !mem::replace(&mut self.has_warned_of_stall, true);
            return is_news.then_some(Warning::Stalled);
        }
        Some(Warning::GaveUp(self.excuse(now, listing, is_overdue)))
    }

    /// Stops counting some replicas, and returns their names.
    fn excuse(
        &mut self,
        now: Timestamp,
        listing: &Listing<'_>,
        is_chosen: impl Fn(&Counted) -> bool,
    ) -> Vec<Name> {
        let chosen = self.counted.extract_if(.., |replica| is_chosen(replica));
        let names: Vec<_> = chosen.map(|replica| replica.name).collect();
        for name in &names {
            if let Some(follower) = name.find_in(listing) {
                let trial_at = follower.is_heard().then(|| now + TRIAL_INTERVAL);
                self.excused.push(Excuse { name: name.clone(), trial_at });
            }
        }
        names
    }

    /// Whether the replicas may be choosing another primary, or have done so. They are then all
    /// silent, or have all just left: restarts take one at a time, but a failover takes all.
    fn may_be_electing(&self, now: Timestamp, listing: &Listing<'_>) -> bool {
        let may_stand = |it: &Follower<'_>| it.has_loaded() && it.silence < LONGEST_ELECTION;
        let is_any_heard = listing.replicas().any(Follower::is_heard);
        let are_silent = !is_any_heard && listing.replicas().any(may_stand);
        let just_left = self.counted.iter().filter(|replica| replica.has_just_left(now)).count();
        are_silent || just_left >= 2 && listing.connected == 0
    }

    fn pause(&mut self, now: Timestamp) {
        self.forget_all();
        self.pause_ends = now + PAUSE;
    }

    fn forget_all(&mut self) {
        self.counted.clear();
        self.excused.clear();
        self.rivals = 0;
        self.expects_replica = false;
        self.awaits_sentinel = false;
    }

    fn record_delay(&mut self, delay: Duration) -> Option<Warning> {
        self.slow_in_a_row = if delay > SLOW { self.slow_in_a_row.saturating_add(1) } else { 0 };
        let is_news = self.slow_in_a_row >= SLOW_IN_A_ROW && !self.has_warned_of_delay;
        self.has_warned_of_delay |= is_news;
        is_news.then_some(Warning::Slow)
    }
}

impl Wait {
    /// The number of replicas that have the writes; `None` if this `WAIT` has not worked.
    fn real_count(self, now: Timestamp) -> Option<usize> {
        // Kvrocks refuses to wait for no replica.
        let count = self.count.or_else(|| (self.asked == 0).then_some(0))?;
        // A real `WAIT` reports too few only after its timeout. Some proxies always answer 0.
        (count >= self.asked || now.since(self.sent) >= self.timeout / 2).then_some(count)
    }
}

/// The least time between two looks that follow no `WAIT`. A replica acknowledges as often.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a replica may fail before it is given up. It outlasts the second that clients need to
/// learn of a manual failover, and a lease with the default TTL survives it.
const PATIENCE: Duration = Duration::from_secs(3);

// Calls are repeated until a replica is given up, and the usual time between looks is no gap.
const _: () = assert!(PATIENCE.as_millis() < Replicas::REPEAT_FOR.as_millis());
const _: () = assert!(PATIENCE.as_millis() > LOOK_INTERVAL.as_millis());

/// How long a silent replica may still be promoted. It outlasts the default detection of Sentinel
/// (30 s) and of a cluster (15 s), with the election that follows.
const LONGEST_ELECTION: Duration = Duration::from_secs(40);

/// How long a former primary may keep its role after a manual failover. Sentinel needs 11 s.
const LONGEST_SWITCH: Duration = Duration::from_secs(15);

/// The longest `WAIT` for a replica that is on trial.
const TRIAL: Duration = Duration::from_millis(250);

/// The time between two trials of a replica that lags.
const TRIAL_INTERVAL: Duration = Duration::from_secs(5);

/// How long the client leaves alone a command that does not work, since each new try may stall all
/// writes or fill the server's log. It is also the default `repl-timeout`, after which the server
/// drops a frozen replica.
pub(crate) const PAUSE: Duration = Duration::from_secs(60);

/// The delay from which a confirmation is slow. Replicas in one region take a few milliseconds.
const SLOW: Duration = Duration::from_millis(20);

/// How many slow confirmations in a row show a slow replica, and not a busy moment.
const SLOW_IN_A_ROW: u32 = 20;
