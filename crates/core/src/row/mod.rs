//! What each op does to the keys of one lock, in plain Rust.

mod fencing_tokens;
mod glance;
mod group;
mod invariants;
mod others;
mod overload;
mod question;
mod queue;
mod record;
mod release;
mod shares;

use std::{collections::BTreeSet, time::Duration};

pub use self::glance::{Glance, GlanceError, Sighting};
use self::{
    others::{held_by_others, is_of_others},
    queue::{Leaver, Outbox, Served},
};
use crate::{
    Channel, Confirm, Eligibility, FenceFault, FencingToken, ForceRelease, Held, Holder,
    Inspection, Notification, Op, OtherLibraries, Policy, Poll, PollAnswer, RenewRequest,
    RenewalAnswer, Reply, Retention, Source, Ticket, Token, Ttl, TtlLeft, WaiterInfo, WriteRecord,
    queue::MAX_SERVED, token::is_of_candidate,
};

/// The time of a node's two clocks during one op.
///
/// On a server both are the wall clock. An embedded store measures TTLs with a clock that cannot be
/// set, and takes fencing tokens from the wall clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a node has these two clocks")]
pub struct NodeTime {
    /// The clock for TTLs, in milliseconds.
    pub ttl_ms: u64,
    /// The wall clock, in microseconds since the epoch.
    pub wall_us: u64,
}

/// A value at a key, with its expiry.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a value and its end")]
pub struct Stored {
    /// The value.
    pub value: StoredValue,
    /// When it expires, by the TTL clock. Like on a server, it still exists at that very
    /// millisecond.
    pub ends_ms: Option<u64>,
}

/// A value at a key.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "what scripts distinguish")]
pub enum StoredValue {
    /// A string.
    Bytes(Vec<u8>),
    /// A sorted set with whole scores: a queue.
    Sorted(BTreeSet<(u64, Vec<u8>)>),
    /// Anything else, by the name of its type.
    OtherType(String),
}

/// The state of one lock on one node: its key, its fence key, its queue, and its shares.
///
/// This is the reference implementation. Tests check that the scripts answer exactly as it does,
/// and the embedded store runs it. Each key may hold any kind of value, since other programs write
/// there too.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a lock has these four keys")]
pub struct Row {
    /// The lock's key.
    pub lock: Option<Stored>,
    /// The fence key.
    pub fence: Option<Stored>,
    /// The queue's key.
    pub queue: Option<Stored>,
    /// The key of the shares. It is ignored unless the lock's key says that a group holds the lock.
    pub shares: Option<Stored>,
}

impl Row {
    /// Removes what has expired, as a server does before each command.
    pub fn expire(&mut self, at: NodeTime) {
        let alive = |stored: &mut Stored| stored.ends_ms.is_none_or(|ends| at.ttl_ms <= ends);
        self.lock.take_if(|stored| !alive(stored));
        self.fence.take_if(|stored| !alive(stored));
        self.queue.take_if(|stored| !alive(stored));
        self.shares.take_if(|stored| !alive(stored));
    }

    /// Whether nothing is stored.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.lock.is_none() && self.fence.is_none() && self.queue.is_none() && self.shares.is_none()
    }

    /// Carries out one op on this lock. The caller has chosen the row by the op's key.
    ///
    /// `present` says which channels have subscribers. The caller must deliver the returned
    /// notifications.
    pub fn apply(
        &mut self,
        at: NodeTime,
        present: &dyn Fn(&Channel) -> bool,
        op: &Op,
    ) -> (Reply, Vec<Notification>) {
        self.apply_within(MAX_SERVED, at, present, op)
    }

    /// Like [`Row::apply`], but examines at most `most` entries of the queue. With a small limit, a
    /// model checker needs only a few waiters to reach [`Reply::More`] and
    /// [`Next::More`](crate::Next::More).
    pub fn apply_within(
        &mut self,
        most: usize,
        at: NodeTime,
        present: &dyn Fn(&Channel) -> bool,
        op: &Op,
    ) -> (Reply, Vec<Notification>) {
        self.expire(at);
        let before = cfg!(debug_assertions).then(|| self.snapshot(at, op));
        let (reply, sent) = self.carry_out(most, at, present, op);
        if let Some(before) = before {
            self.check_op(at, &before, op, &reply, &sent);
        }
        (reply, sent)
    }

    fn carry_out(
        &mut self,
        most: usize,
        at: NodeTime,
        present: &dyn Fn(&Channel) -> bool,
        op: &Op,
    ) -> (Reply, Vec<Notification>) {
        let policy = op.policy();
        let Policy { retention, .. } = policy;
        let mut outbox = Outbox { most, policy, present, sent: Vec::new() };
        if let Some(reply) = self.apply_to_share(at, op, &mut outbox) {
            return (reply, outbox.sent);
        }
        let reply = match op {
            Op::Acquire { token, ttl, proposal, waiter_info, .. } => {
                let reply =
                    self.acquire(at, token, *ttl, *proposal, waiter_info.as_ref(), &mut outbox);
                match proposal {
                    Some(_) => self.voted(at, reply),
                    None => reply,
                }
            }
            Op::Confirm(Confirm { token, ttl, fencing_token, .. }) => {
                let answer = self.confirm(at, token, *ttl, retention, *fencing_token);
                Reply::Confirmed { answer, wall_us: at.wall_us }
            }
            Op::Clock => Reply::Clock { wall_us: at.wall_us },
            Op::ReadRecord(_) => self.read_record(at),
            // Only check that the token holds the lock. The caller writes the records, which have
            // rows of their own.
            Op::WriteRecord(WriteRecord { token, .. }) => {
                Reply::Recorded(self.may_record(at, token))
            }
            Op::TouchReceipt(_) => Reply::Touched { has_receipt: false },
            // A row has no marker, so run the inner op and always report it as eligible.
            Op::Checked { op, .. } => {
                let (reply, notifications) = self.apply_within(most, at, present, op);
                let reply = Box::new(reply);
                return (
                    Reply::Checked { eligibility: Eligibility::Eligible, reply },
                    notifications,
                );
            }
            Op::Resume { token, ttl, .. } => self.resume(at, token, *ttl, retention),
            Op::Steal { token, ttl, any, .. } => self.steal(at, token, *ttl, retention, *any),
            Op::Release {
                key,
                token,
                entries,
                leave_tombstone,
                cool_down,
                fencing_token,
                timeouts,
                ..
            } => {
                let leaver = Leaver {
                    token,
                    entries,
                    leaves_tombstone: *leave_tombstone,
                    timeouts: *timeouts,
                };
                let reply =
                    self.release_token(at, leaver, cool_down.as_ref(), *fencing_token, &mut outbox);
                if policy.has_long_ttl {
                    self.shorten_fence(at, cool_down.as_ref(), retention);
                }
                if fencing_token.is_some() {
                    outbox.notify_all(key, &reply);
                }
                reply
            }
            Op::ForceRelease(ForceRelease { key, token, any, .. }) => {
                let reply = self.force_release(at, token, *any, &mut outbox);
                outbox.notify_all(key, &reply);
                reply
            }
            Op::Inspect(inspect) => Reply::Inspected(self.inspect(at, inspect.max_listed)),
            Op::Renew(leases) => {
                Reply::Renewed(leases.iter().map(|lease| self.renew(at, lease)).collect())
            }
            Op::Poll(polls) => {
                Reply::Polled(polls.iter().map(|poll| self.poll(at, poll)).collect())
            }
        };
        (reply, outbox.sent)
    }

    /// Carries out an op that concerns a share. Returns `None` if the op must be handled as for an
    /// exclusive lease.
    fn apply_to_share(&mut self, at: NodeTime, op: &Op, outbox: &mut Outbox<'_>) -> Option<Reply> {
        match op {
            _ if !op.is_of_share() => None,
            Op::Acquire { token, ttl, waiter_info, .. } => {
                Some(self.acquire_share(at, token, *ttl, waiter_info.as_ref(), outbox))
            }
            Op::Resume { token, ttl, .. } => Some(self.resume_share(at, token, *ttl, outbox)),
            Op::Renew(leases) => Some(Reply::Renewed(self.renew_shares(at, leases, outbox))),
            Op::Release { token, entries, leave_tombstone, timeouts, .. } => {
                let leaver = Leaver {
                    token,
                    entries,
                    leaves_tombstone: *leave_tombstone,
                    timeouts: *timeouts,
                };
                let reply = self.release_share(at, leaver, outbox)?;
                if outbox.policy.has_long_ttl {
                    self.shorten_fence(at, None, outbox.policy.retention);
                }
                Some(reply)
            }
            _ => None,
        }
    }

    /// Carries out the part of an [`Op::Renew`] that concerns this lock. A renewal of shares may
    /// admit waiters, so the caller must deliver the notifications that are added to `sent`.
    pub fn renew_all(
        &mut self,
        at: NodeTime,
        present: &dyn Fn(&Channel) -> bool,
        leases: &[RenewRequest],
        sent: &mut Vec<Notification>,
    ) -> Vec<RenewalAnswer> {
        if leases.iter().all(|lease| lease.token.share().is_none()) {
            return leases.iter().map(|lease| self.renew(at, lease)).collect();
        }
        self.expire(at);
        let mut outbox =
            Outbox { most: MAX_SERVED, policy: Policy::default(), present, sent: Vec::new() };
        let answers = self.renew_shares(at, leases, &mut outbox);
        sent.append(&mut outbox.sent);
        answers
    }

    /// Raises the TTL if the token holds the whole lock. Never lowers it, never creates a key.
    pub fn renew(&mut self, at: NodeTime, lease: &RenewRequest) -> RenewalAnswer {
        self.expire(at);
        match &self.lock {
            None => RenewalAnswer::Gone,
            Some(stored) if holds(stored, &lease.token) => {
                self.raise(at, lease.ttl.as_millis(), lease.retention);
                RenewalAnswer::Renewed
            }
            Some(stored) => RenewalAnswer::Other(holder(stored)),
        }
    }

    /// Checks whether the waiter should acquire now. If not, extends the life of its queue beyond
    /// that of the lock.
    pub fn poll(&mut self, at: NodeTime, poll: &Poll) -> PollAnswer {
        self.expire(at);
        // If the key holds a type other than a string, tell the waiter to acquire: that request
        // will report the problem.
        let other = self.lock.as_ref().filter(|stored| is_string(stored));
        let other = other.filter(|stored| !holds(stored, &poll.token));
        let Some(held) = other.map(|stored| held(stored, at)) else { return PollAnswer::Go };
        let Some(position) = self.waiters_before(&poll.token, &poll.entry) else {
            return PollAnswer::Go;
        };
        self.keep_queue(at, left(self.lock.as_ref(), at));
        PollAnswer::Waits { held, position }
    }

    fn acquire(
        &mut self,
        at: NodeTime,
        token: &Token,
        ttl: Ttl,
        proposal: Option<FencingToken>,
        waiter_info: Option<&WaiterInfo>,
        outbox: &mut Outbox<'_>,
    ) -> Reply {
        let retention = outbox.policy.retention;
        if self.lock.as_ref().is_some_and(|stored| holds(stored, token)) {
            return self.keep(at, token, ttl, retention, proposal);
        }
        if let Some(refusal) = self.given_up(token) {
            return refusal;
        }
        let free = self.lock.is_none();
        if free && let Err(fault) = self.next_fencing_token(at, proposal) {
            return Reply::Faulty(fault);
        }
        let queued = self.queue.is_some();
        // A value of another type is no lock, so nobody queues for it.
        let may_wait = self.lock.as_ref().map_or(queued, is_string);
        let waiting = if may_wait { waiter_info } else { None };
        let joined = waiting.map(|waiter_info| (self.join(at, token, waiter_info), waiter_info));
        let suspect = waiter_info.and_then(|waiter_info| waiter_info.suspect.as_ref());
        let own = waiting.map(|waiter_info| &waiter_info.entry.channel);
        let mut turn = None;
        if free {
            self.remove_suspect(suspect, Some(token), outbox);
            match self.serve(at, Some(token), own, proposal, outbox) {
                Served::Me | Served::Nobody => {
                    return self.grant(at, token, ttl.as_millis(), retention, proposal);
                }
                Served::More => {
                    if joined.is_some() {
                        self.keep_queue(at, 0);
                    }
                    return Reply::More;
                }
                Served::Waiter => {}
                Served::Others(left_ms) => turn = Some(left_ms),
            }
        }
        let held_now = || self.lock.as_ref().map(|stored| held(stored, at));
        let Some(held) = turn.map(held_by_others).or_else(held_now) else { return Reply::More };
        self.refuse(at, token, held, joined, outbox.policy)
    }

    /// Answers a caller that does not get the lock, and that may have joined the queue.
    fn refuse(
        &mut self,
        at: NodeTime,
        token: &Token,
        held: Held,
        joined: Option<(Ticket, &WaiterInfo)>,
        Policy { other_libraries, .. }: Policy,
    ) -> Reply {
        let Some((ticket, waiter_info)) = joined else { return Reply::Held(held) };
        let is_foreign = self.lock.as_ref().is_some_and(is_of_others);
        if is_foreign && other_libraries != OtherLibraries::Absent {
            self.plan_turn_of_others(at, waiter_info.ticket.is_some());
        }
        let left = held.ttl_left.get().unwrap_or_default();
        self.keep_queue(at, u64::try_from(left.as_millis()).unwrap_or(u64::MAX));
        // Match the script: it leaves the placeholder for other libraries out of the position only
        // if no tenure client holds the lock.
        let position = if is_foreign || self.lock.is_none() {
            self.waiters_before(token, &waiter_info.entry)
        } else {
            self.position(token, &waiter_info.entry)
        };
        let position = position.unwrap_or_default();
        let last_fencing_token = self.last_fencing_token().ok().flatten();
        Reply::Queued { held, ticket, position, last_fencing_token, spread: self.spread(at) }
    }

    /// Answers a request from the token that already holds the lock, and raises the lock's TTL.
    /// Such a request confirms a hand-over, repeats an attempt, or resumes a lease.
    fn keep(
        &mut self,
        at: NodeTime,
        token: &Token,
        ttl: Ttl,
        retention: Retention,
        proposal: Option<FencingToken>,
    ) -> Reply {
        match self.last_fencing_token() {
            Ok(Some(fencing_token)) => {
                self.raise(at, ttl.as_millis(), Some(retention));
                Reply::Granted(fencing_token)
            }
            // Somebody deleted the counter while the lock was held, so the lease needs a new
            // fencing token.
            Ok(None) => {
                let ttl_ms = left(self.lock.as_ref(), at).max(ttl.as_millis());
                self.grant(at, token, ttl_ms, retention, proposal)
            }
            Err(fault) => Reply::Faulty(fault),
        }
    }

    /// Raises the TTL if the token holds the lock. Never lowers it, never creates a key.
    fn resume(&mut self, at: NodeTime, token: &Token, ttl: Ttl, retention: Retention) -> Reply {
        match &self.lock {
            None => Reply::Free,
            Some(stored) if holds(stored, token) => self.keep(at, token, ttl, retention, None),
            Some(stored) => Reply::Held(held(stored, at)),
        }
    }

    /// Takes the lock from any holder.
    fn steal(
        &mut self,
        at: NodeTime,
        token: &Token,
        ttl: Ttl,
        retention: Retention,
        any: bool,
    ) -> Reply {
        if let Some(refusal) = self.given_up(token) {
            return refusal;
        }
        match self.lock.as_ref().filter(|stored| !any && !holder(stored).may_be_lock()) {
            Some(stored) => Reply::Held(held(stored, at)),
            None => self.grant(at, token, ttl.as_millis(), retention, None),
        }
    }

    /// Returns a refusal if the token has a tombstone, which means that this command arrived after
    /// its release. Also refuses if the queue's key holds another type: tombstones are kept there,
    /// so a late command could not be recognized.
    fn given_up(&self, token: &Token) -> Option<Reply> {
        if self.queue_is_foreign() {
            return Some(Reply::Faulty(FenceFault::Queue));
        }
        self.is_cancelled(token).then_some(Reply::Cancelled)
    }

    fn inspect(&self, at: NodeTime, max_listed: usize) -> Inspection {
        let mut waiters = self.waiters();
        let waiting = Some(u64::try_from(waiters.len()).unwrap_or(u64::MAX));
        waiters.truncate(max_listed);
        let queue = self.queue_is_foreign().then_some(FenceFault::Queue);
        let value = self.lock.as_ref().map(|stored| &stored.value);
        Inspection {
            held: self.lock.as_ref().map(|stored| held(stored, at)),
            has_leader: matches!(value, Some(StoredValue::Bytes(value)) if is_of_candidate(value)),
            shares: self.is_shared().then(|| self.inspect_shares(at, max_listed)),
            last_number: self.last_fencing_token().ok().flatten(),
            fault: queue.or_else(|| self.next_fencing_token(at, None).err()),
            waiters,
            waiting,
            wall_us: at.wall_us,
            source: Source::Primary,
        }
    }
}

fn holds(stored: &Stored, token: &Token) -> bool {
    matches!(&stored.value, StoredValue::Bytes(bytes) if bytes == token.as_bytes())
}

const fn is_string(stored: &Stored) -> bool {
    matches!(stored.value, StoredValue::Bytes(_))
}

fn holder(stored: &Stored) -> Holder {
    match &stored.value {
        StoredValue::Bytes(bytes) => Holder::from_value(bytes),
        StoredValue::Sorted(_) => Holder::ForeignType("zset".into()),
        StoredValue::OtherType(name) => Holder::ForeignType(name.as_str().into()),
    }
}

fn held(stored: &Stored, at: NodeTime) -> Held {
    let ttl_left = match stored.ends_ms {
        Some(ends) => TtlLeft::Ends(Duration::from_millis(ends.saturating_sub(at.ttl_ms))),
        None => TtlLeft::Never,
    };
    Held { holder: holder(stored), ttl_left }
}

/// Returns the key's remaining TTL in milliseconds. A key that is missing or never expires gives 0,
/// so that any new TTL counts as longer.
fn left(stored: Option<&Stored>, at: NodeTime) -> u64 {
    stored.and_then(|stored| stored.ends_ms).map_or(0, |ends| ends.saturating_sub(at.ttl_ms))
}

/// Gives the key a TTL of at least `ttl_ms` from now.
fn raise(stored: Option<&mut Stored>, at: NodeTime, ttl_ms: u64) {
    if let Some(stored) = stored {
        stored.ends_ms = Some(stored.ends_ms.unwrap_or(0).max(at.ttl_ms + ttl_ms));
    }
}
