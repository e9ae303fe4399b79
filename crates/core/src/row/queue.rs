//! The queue of one lock, in plain Rust.

use std::{collections::BTreeSet, time::Duration};

use super::{NodeTime, Row, Stored, StoredValue};
use crate::{
    Channel, Entry, FencingToken, LockKey, Next, Notification, Policy, Release, Released, Reply,
    Ticket, Timeouts, Token, Ttl, Waiter, WaiterInfo,
    overload::CROWD_TIMEOUTS,
    queue::{
        FAR_WATCH_CANDIDATES, NEAR_WATCH_CANDIDATES, OTHERS, PROVISIONAL_TTL, QUEUE_EXTRA_MS,
        TOMBSTONE_MS, TOMBSTONES,
    },
};

/// Entries and tombstones, sorted by score and then by member, as on a server.
pub(super) type Members = BTreeSet<(u64, Vec<u8>)>;

/// Who got a lock that was free or being released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Served {
    /// The caller is first in the queue.
    Me,
    Nobody,
    Waiter,
    /// The lock stays free for clients of other libraries for this many milliseconds.
    Others(u64),
    /// Many dead waiters were removed, and there are more.
    More,
}

impl Served {
    /// The result as reported to a caller that does not wait.
    pub(super) const fn next(self) -> Next {
        match self {
            Self::Me | Self::Nobody => Next::Nobody,
            Self::Waiter => Next::Waiter,
            Self::Others(_) => Next::Others,
            Self::More => Next::More,
        }
    }
}

/// The arguments of a release that concern the queue: the entries to remove, whether to leave a
/// tombstone, and the timeouts to report.
#[derive(Clone, Copy, Debug)]
pub(super) struct Leaver<'a> {
    pub(super) token: &'a Token,
    pub(super) entries: &'a [Entry],
    pub(super) leaves_tombstone: bool,
    pub(super) timeouts: Option<Timeouts>,
}

/// What one op works with: the limit of entries to examine, its caller's settings, the channels
/// with subscribers, and the notifications sent so far.
pub(super) struct Outbox<'a> {
    pub(super) most: usize,
    pub(super) policy: Policy,
    pub(super) present: &'a dyn Fn(&Channel) -> bool,
    pub(super) sent: Vec<Notification>,
}

impl Outbox<'_> {
    /// Sends a message if its channel has a subscriber. Returns whether it was sent.
    pub(super) fn notify(&mut self, notification: Notification) -> bool {
        let received = (self.present)(notification.to());
        self.sent.extend(received.then_some(notification));
        received
    }

    /// Tells a waiter to poll after `grant_ttl_ms`, when the grant to the channel `granted` ends.
    /// Such a waiter is called a successor watch. Returns whether the message was sent.
    pub(super) fn notify_watch(
        &mut self,
        token: &str,
        to: Channel,
        granted: &Channel,
        grant_ttl_ms: u64,
    ) -> bool {
        let token = token.into();
        let granted = granted.clone();
        self.notify(Notification::SuccessorWatch { to, token, grant_ttl_ms, granted })
    }

    /// If the lock was released and not handed over, publishes that on the lock's channel, where
    /// the waiters of a quorum listen.
    pub(super) fn notify_all(&mut self, key: &LockKey, reply: &Reply) {
        if let Reply::Released(Released { release: Release::Released(_), next }) = reply
            && *next != Next::Waiter
        {
            _ = self.notify(Notification::Free { to: Channel::of_lock(key) });
        }
    }
}

/// The parts of a waiter's member in the queue's sorted set. `parse` returns `None` for a member of
/// any other form, such as one that another program wrote.
pub(super) struct Parsed<'a> {
    pub(super) token: &'a str,
    pub(super) channel: Channel,
    pub(super) grant_ttl: Ttl,
}

pub(super) fn parse(member: &[u8]) -> Option<Parsed<'_>> {
    let text = std::str::from_utf8(member).ok()?;
    let mut words = text.split(' ');
    let token = words.next()?;
    let channel = words.next()?;
    let grant_ttl = words.next()?;
    let graphic = |word: &str| !word.is_empty() && word.bytes().all(|b| b.is_ascii_graphic());
    let number = grant_ttl.bytes().all(|b| b.is_ascii_digit()) && !grant_ttl.starts_with('0');
    let ours = graphic(token) && graphic(channel) && number && words.next().is_none();
    if !ours || grant_ttl.len() >= 16 {
        return None;
    }
    let grant_ttl = Ttl::from_millis(grant_ttl.parse().ok()?)?;
    Some(Parsed { token, channel: Channel::named(channel), grant_ttl })
}

/// The TTL of an entry in milliseconds, but at most [`PROVISIONAL_TTL`].
pub(super) fn provisional_ms(grant_ttl: Ttl) -> u64 {
    u64::try_from(grant_ttl.get().min(PROVISIONAL_TTL).as_millis()).unwrap_or(u64::MAX)
}

impl Row {
    /// Whether an entry with this score is too old to be granted its full TTL, since its client may
    /// have died. It then gets a short provisional grant. `lib/entries.lua` has the reasons.
    fn is_outdated(&self, at: NodeTime, score: u64, grant_ttl: Ttl) -> bool {
        let age = Duration::from_micros(at.wall_us.saturating_sub(score));
        let is_drawn = score.is_multiple_of(1_000) && self.has_draws();
        let limit = if is_drawn { grant_ttl.get() } else { grant_ttl.get() / 2 };
        grant_ttl.get() > PROVISIONAL_TTL && age > limit
    }

    /// Whether the queue's key holds something other than a queue.
    pub(super) fn queue_is_foreign(&self) -> bool {
        let value = self.queue.as_ref().map(|stored| &stored.value);
        value.is_some_and(|value| !matches!(value, StoredValue::Sorted(_)))
    }

    /// Whether the token has a tombstone, so that this is a late command of a dead connection.
    pub(super) fn is_cancelled(&self, token: &Token) -> bool {
        self.score(&tombstone(token.as_str())).is_some()
    }

    /// Joins the queue, or returns the ticket that the waiter already has.
    pub(super) fn join(&mut self, at: NodeTime, token: &Token, waiter_info: &WaiterInfo) -> Ticket {
        let member = waiter_info.entry.member(token);
        let previous = waiter_info.previous.as_ref().map(|entry| entry.member(token));
        let old = self.score(&member);
        let moved = previous.filter(|previous| *previous != member);
        let moved = moved.and_then(|previous| self.remove(&previous));
        let known = [old, moved, waiter_info.ticket.map(Ticket::get)].into_iter().flatten().min();
        let score = known.unwrap_or_else(|| self.new_ticket(at, token, waiter_info.backdate_us()));
        // Cap the score: another program may have written one so high that the entry would look
        // like a tombstone.
        let ticket = Ticket::new(score).unwrap_or(Ticket::LAST);
        // A repeated request shows that the waiter still runs, so remove the mark of any pending
        // liveness check. Do so even if the waiter sent no ticket because it missed a reply.
        let mark = question_mark(&member, ticket.get());
        self.add(ticket.get(), member);
        if old.is_some() || waiter_info.ticket.is_some() {
            self.remove(&mark);
        }
        ticket
    }

    /// The number of entries before the waiter's own, if it has one.
    pub(super) fn position(&self, token: &Token, entry: &Entry) -> Option<u64> {
        self.rank(&entry.member(token))
    }

    /// The number of waiters before this one, if it is in the queue. The entry of other libraries
    /// is not counted, since they do not wait.
    pub(super) fn waiters_before(&self, token: &Token, entry: &Entry) -> Option<u64> {
        let position = self.position(token, entry)?;
        let others = self.rank(OTHERS.as_bytes()).filter(|others| *others < position);
        Some(position - u64::from(others.is_some()))
    }

    fn rank(&self, member: &[u8]) -> Option<u64> {
        let before = self.members().iter().position(|(_, other)| other == member);
        before.map(|before| u64::try_from(before).unwrap_or(u64::MAX))
    }

    /// Keeps the queue's key alive beyond the lock's.
    pub(super) fn keep_queue(&mut self, at: NodeTime, lock_left_ms: u64) {
        if let Some(queue) = &mut self.queue {
            queue.ends_ms = Some(at.ttl_ms + lock_left_ms + QUEUE_EXTRA_MS);
        }
    }

    /// Whether an earlier release of this token released the lock.
    pub(super) fn was_released(&self, token: &Token) -> bool {
        self.score(&released(token)).is_some()
    }

    /// Writes a tombstone, after which nothing is granted to this token and it cannot join the
    /// queue. If the token `held` the lock, a second queue member records that, so that a repeated
    /// release can report it.
    fn leave_tombstone(&mut self, at: NodeTime, token: &Token, held: bool) {
        if self.queue_is_foreign() {
            return;
        }
        let now_ms = at.wall_us / 1_000;
        // As in the script, add the new tombstone before removing old ones, so that the queue never
        // becomes empty and loses its TTL.
        self.add(TOMBSTONES + now_ms, tombstone(token.as_str()));
        self.remove_old_tombstones(at);
        if held {
            self.add(TOMBSTONES + now_ms, released(token));
        }
        if let Some(queue) = &mut self.queue {
            queue.ends_ms = queue.ends_ms.max(Some(at.ttl_ms + QUEUE_EXTRA_MS));
        }
    }

    pub(super) fn remove_old_tombstones(&mut self, at: NodeTime) {
        let old = TOMBSTONES + (at.wall_us / 1_000).saturating_sub(TOMBSTONE_MS);
        self.change_members(|members| {
            members.retain(|(score, _)| *score < TOMBSTONES || *score > old);
        });
    }

    /// Removes the caller's entries from the queue, and counts the timeouts that it reports.
    pub(super) fn leave(&mut self, at: NodeTime, leaver: Leaver<'_>, is_holder: bool) {
        let Leaver { token, entries, leaves_tombstone, timeouts } = leaver;
        if leaves_tombstone {
            self.leave_tombstone(at, token, is_holder);
        }
        for entry in entries {
            self.remove(&entry.member(token));
        }
        if let Some(timeouts) = timeouts {
            self.count_timeouts(at, timeouts, is_holder);
        } else if is_holder && !entries.is_empty() {
            self.record_finished_hold();
        }
        if timeouts.is_some_and(|timeouts| timeouts.count >= CROWD_TIMEOUTS) {
            // Keep the overload even if nobody waits, since the reporting client has many callers
            // and the next is about to join. Recording the overload may have created the queue's
            // key, so give that key a TTL if it has none.
            let has_no_ttl = self.queue.as_ref().is_some_and(|queue| queue.ends_ms.is_none());
            if has_no_ttl && !self.queue_is_foreign() {
                self.keep_queue(at, 0);
            }
        } else if !entries.is_empty() || timeouts.is_some() {
            self.forget_others();
            self.forget_overload();
        }
    }

    /// Hands a lock that is free or being released to the next live waiter.
    ///
    /// Dead entries are removed as they are found. A waiter that is removed by mistake rejoins with
    /// its ticket. `own` is the channel of the caller's connection, if it has waited.
    pub(super) fn serve(
        &mut self,
        at: NodeTime,
        me: Option<&Token>,
        own: Option<&Channel>,
        proposal: Option<FencingToken>,
        outbox: &mut Outbox<'_>,
    ) -> Served {
        for _ in 0..outbox.most {
            let Some((score, member)) = self.pop_first() else {
                return Served::Nobody;
            };
            if score >= TOMBSTONES {
                // Only tombstones are left, so nobody waits. Drop an old one. Put a recent one back
                // and restore the queue's TTL, which is lost if the pop emptied the queue.
                if score - TOMBSTONES + TOMBSTONE_MS > at.wall_us / 1_000 {
                    self.add(score, member);
                    self.keep_queue(at, 0);
                    return Served::Nobody;
                }
                continue;
            }
            if member == OTHERS.as_bytes() {
                match self.turn_of_others(at, score, me, outbox) {
                    Some(left_ms) => return Served::Others(left_ms),
                    None => continue,
                }
            }
            let Some(Parsed { token, channel, grant_ttl }) = parse(&member) else { continue };
            if me.is_some_and(|me| me.as_str() == token) {
                return Served::Me;
            }
            let Ok(fencing_token) = self.next_fencing_token(at, proposal) else {
                self.add(score, member);
                self.keep_queue(at, 0);
                return Served::Nobody;
            };
            let (ttl_ms, announced) = if self.is_outdated(at, score, grant_ttl) {
                (provisional_ms(grant_ttl), None)
            } else {
                (grant_ttl.as_millis(), Some(fencing_token))
            };
            let to = channel.clone();
            if outbox.notify(Notification::Grant {
                to,
                token: token.into(),
                fencing_token: announced,
            }) {
                self.set(at, token.as_bytes(), ttl_ms, outbox.policy.retention, fencing_token);
                self.watch_hand_over(me, own, &channel, ttl_ms, outbox);
                self.plan_first_turn(at, outbox.policy.other_libraries);
                return Served::Waiter;
            }
        }
        Served::More
    }

    /// Removes all waiters of the channel `suspect`, whose process seems frozen: it has let a grant
    /// expire or missed a liveness check. Each is told to ask again, so if the process does run,
    /// they rejoin at their old positions with their tickets.
    pub(super) fn remove_suspect(
        &mut self,
        suspect: Option<&Channel>,
        me: Option<&Token>,
        outbox: &mut Outbox<'_>,
    ) {
        let Some(suspect) = suspect.filter(|it| it.is_of_client()) else { return };
        let no_suspect = Channel::no_suspect();
        let members: Vec<_> = self.members().iter().take(FAR_WATCH_CANDIDATES).cloned().collect();
        for member in &members {
            if let Some(Parsed { token, channel, .. }) = parse(&member.1)
                && channel == *suspect
                && me.is_none_or(|me| me.as_str() != token)
            {
                self.change_members(|members| members.remove(member));
                outbox.notify_watch(token, channel, &no_suspect, 1);
            }
        }
    }

    /// After a hand-over, tells a waiter of another connection to poll when the grant ends, in case
    /// the new holder is frozen. That waiter may be frozen too. So a waiting caller, which is known
    /// to run, is also told, unless the lock went to its own connection.
    pub(super) fn watch_hand_over(
        &mut self,
        me: Option<&Token>,
        own: Option<&Channel>,
        granted: &Channel,
        grant_ttl_ms: u64,
        outbox: &mut Outbox<'_>,
    ) {
        let is_within_client = own == Some(granted);
        let most = if is_within_client { NEAR_WATCH_CANDIDATES } else { FAR_WATCH_CANDIDATES };
        let named = self.find_successor_watch(most, me, granted, grant_ttl_ms, outbox);
        if let (Some(me), Some(own)) = (me, own)
            && !is_within_client
            && named.as_deref() != Some(me.as_str())
        {
            outbox.notify_watch(me.as_str(), own.clone(), granted, grant_ttl_ms);
        }
    }

    /// Tells the next live waiter to poll after `after_ms`. This is for a period in which the lock
    /// is handed to no waiter. Returns whether there is such a waiter.
    pub(super) fn name_successor_watch(
        &mut self,
        me: Option<&Token>,
        after_ms: u64,
        outbox: &mut Outbox<'_>,
    ) -> bool {
        let nobody = Channel::nobody();
        self.find_successor_watch(FAR_WATCH_CANDIDATES, me, &nobody, after_ms, outbox).is_some()
    }

    /// Tells one waiter to poll when the grant to the channel `granted` ends, and returns its
    /// token. Waiters of that channel are skipped. It chooses the first live waiter among the first
    /// `most` entries, or else the last waiter. Even the caller gets the message if it is chosen,
    /// since it must learn which channel may be frozen.
    pub(super) fn find_successor_watch(
        &mut self,
        most: usize,
        me: Option<&Token>,
        granted: &Channel,
        grant_ttl_ms: u64,
        outbox: &mut Outbox<'_>,
    ) -> Option<String> {
        // Search for the channel as a substring, like the script, which does not parse the members
        // that it skips.
        let word = format!(" {granted} ");
        let is_skipped = |member: &[u8]| {
            member == OTHERS.as_bytes()
                || member.windows(word.len()).any(|it| it == word.as_bytes())
        };
        let mut name = |member: &[u8]| {
            let Parsed { token, channel, .. } = parse(member)?;
            let is_heard = outbox.notify_watch(token, channel, granted, grant_ttl_ms);
            // The caller may have no subscriber, but it is sending this request, so it is alive.
            let is_me = me.is_some_and(|me| me.as_str() == token);
            (is_heard || is_me).then(|| token.to_owned())
        };
        let mut examined = 0;
        let mut dead = Vec::new();
        let mut named = None;
        for entry in self.entries().take(most) {
            examined += 1;
            if is_skipped(&entry.1) {
                continue;
            }
            named = name(&entry.1);
            if named.is_some() {
                break;
            }
            dead.push(entry.clone());
        }
        for entry in dead {
            self.change_members(|members| members.remove(&entry));
        }
        if named.is_some() || examined < most {
            return named;
        }
        let (_, last) = self.entries().rfind(|(_, member)| member != OTHERS.as_bytes())?;
        if is_skipped(last) { None } else { name(last) }
    }

    /// The member of the first waiter.
    pub(super) fn first_entry(&self) -> Option<Vec<u8>> {
        self.entries()
            .map(|(_, member)| member)
            .find(|member| *member != OTHERS.as_bytes())
            .cloned()
    }

    /// The members before the tombstones, in order.
    pub(super) fn entries(&self) -> impl DoubleEndedIterator<Item = &(u64, Vec<u8>)> {
        self.members().range(..(TOMBSTONES, Vec::new()))
    }

    /// Removes the waiters whose channel has no subscriber. Use it only on a copy of a row, or on a
    /// node where a lost subscriber means that the client has ended and cannot return.
    pub fn forget_absent(&mut self, present: &dyn Fn(&Channel) -> bool) {
        let is_there = |member: &[u8]| parse(member).is_none_or(|entry| present(&entry.channel));
        if !self.queue_is_foreign() && self.queue.is_some() {
            self.change_members(|members| {
                members.retain(|(score, member)| *score >= TOMBSTONES || is_there(member));
            });
        }
    }

    /// The waiters, in order.
    pub(super) fn waiters(&self) -> Vec<Waiter> {
        let entries = self.entries().filter(|(_, member)| member != OTHERS.as_bytes());
        let has_draws = self.has_draws();
        let waiter = |(score, member): &(u64, Vec<u8>)| {
            let ticket = Ticket::new(*score).unwrap_or(Ticket::LAST);
            Waiter::of_member(member, ticket, has_draws && score.is_multiple_of(1_000))
        };
        entries.map(waiter).collect()
    }

    pub(super) fn members(&self) -> &Members {
        const NONE: &Members = &Members::new();
        match self.queue.as_ref().map(|stored| &stored.value) {
            Some(StoredValue::Sorted(members)) => members,
            _ => NONE,
        }
    }

    /// Applies `change` to the queue's members. As on a server, an emptied sorted set is deleted,
    /// and a new one has no TTL yet.
    fn change_members<T>(&mut self, change: impl FnOnce(&mut Members) -> T) -> T {
        let empty = || Stored { value: StoredValue::Sorted(Members::new()), ends_ms: None };
        let mut stored = self.queue.take().unwrap_or_else(empty);
        let StoredValue::Sorted(members) = &mut stored.value else {
            // Another program's value stays as it is.
            self.queue = Some(stored);
            return change(&mut Members::new());
        };
        let result = change(members);
        let is_empty = members.is_empty();
        self.queue = (!is_empty).then_some(stored);
        result
    }

    pub(super) fn score(&self, member: &[u8]) -> Option<u64> {
        self.members().iter().find(|(_, other)| other == member).map(|(score, _)| *score)
    }

    pub(super) fn add(&mut self, score: u64, member: Vec<u8>) {
        self.change_members(|members| {
            members.retain(|(_, other)| *other != member);
            members.insert((score, member));
        });
    }

    pub(super) fn remove(&mut self, member: &[u8]) -> Option<u64> {
        let score = self.score(member)?;
        self.change_members(|members| members.remove(&(score, member.to_vec())));
        Some(score)
    }

    fn pop_first(&mut self) -> Option<(u64, Vec<u8>)> {
        self.change_members(BTreeSet::pop_first)
    }
}

pub(super) fn tombstone(token: &str) -> Vec<u8> {
    [b"!", token.as_bytes()].concat()
}

/// Returns the queue member that records a liveness check of the waiter with this entry. The check
/// counts only while the waiter's score equals `score`, and the waiter's answer removes it.
pub(super) fn question_mark(entry: &[u8], score: u64) -> Vec<u8> {
    [b"!", entry, b" ", score.to_string().as_bytes()].concat()
}

/// Returns the queue member, beside the tombstone, which records that the released token held the
/// lock.
fn released(token: &Token) -> Vec<u8> {
    [b"!", token.as_bytes(), b" released"].concat()
}
