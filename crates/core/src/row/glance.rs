//! Reads a lock's state from a server with plain commands instead of a script.
//!
//! Plain commands write nothing, need no permission for scripts, and cost a server a fraction of
//! what `inspect.lua` does. But they are not atomic: if the lock changes hands between two of them,
//! the holder may appear with the TTL or the fencing token of the next holder. The replies are put
//! into a [`Row`], whose code then interprets them as it would in a store.

use std::collections::BTreeSet;

use super::{
    NodeTime, Row, Stored, StoredValue,
    group::{ENDS, LIMITS, end_score, permits_of},
    queue::{Members, parse},
};
use crate::{
    Channel, Holder, Inspection, JobRecord, LockKey, RecordName, Reply, Shares, Source,
    StoredRecord,
    queue::{DRAWS, OTHERS, OVERLOAD, TOMBSTONES},
    script::Answer,
    share::SHARED,
    wire,
};

/// What a listing shows of a lock.
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sighting {
    /// The state of the lock.
    pub inspection: Inspection,
    /// The record of the last run of its job.
    pub record: Option<JobRecord>,
    /// The record of the job's last run on a cron schedule, which includes that schedule.
    pub scheduled: Option<JobRecord>,
    /// The record of the job's latest retirement.
    pub retirement: Option<JobRecord>,
    /// Whether the lock's queue is marked as overloaded.
    pub is_overloaded: bool,
}

impl Sighting {
    /// Combines the state of a lock and the record of its job.
    #[must_use]
    pub const fn new(inspection: Inspection, record: Option<JobRecord>) -> Self {
        Self { inspection, record, scheduled: None, retirement: None, is_overloaded: false }
    }

    /// Builds the listing from two rows: that of the lock, and that of its job's last run.
    #[must_use]
    pub fn of_rows(at: NodeTime, mut lock: Row, last_run: Row) -> Self {
        lock.expire(at);
        let is_overloaded = lock.is_overloaded(at);
        Self {
            is_overloaded,
            ..Self::new(lock.inspect(at, Inspection::MAX_WAITERS), record_in(last_run, at))
        }
    }

    /// Adds the record of the last run on a cron schedule, which it reads from `row`.
    #[must_use]
    pub fn with_scheduled(self, at: NodeTime, row: Row) -> Self {
        Self { scheduled: record_in(row, at), ..self }
    }

    /// Adds the record of the latest retirement, which it reads from `row`.
    #[must_use]
    pub fn with_retirement(self, at: NodeTime, row: Row) -> Self {
        Self { retirement: record_in(row, at), ..self }
    }
}

fn record_in(mut row: Row, at: NodeTime) -> Option<JobRecord> {
    match row.read_record(at) {
        Reply::Record(StoredRecord { record, .. }) => record,
        _ => None,
    }
}

/// One read-only command about a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Question {
    Value,
    Ttl,
    Fence,
    HasQueueOrRecord,
    Type,
    Record,
    ScheduledRecord,
    Retirement,
    Waiters,
    Waiting,
    TurnOfOthers,
    /// Whether the queue has the member `DRAWS`, which says that tickets of whole milliseconds
    /// include a head start.
    Draws,
    /// When the lock's overload ends, if it has one.
    Overload,
    /// Whether a waiter's connection is alive, as `lib/messages.lua` decides it.
    Subscribers(Channel),
    ShardSubscribers(Channel),
    LiveShares,
    ShareCount,
    EndedCount,
    Slots,
    /// One page of the shares that have not ended, from this offset on, to add up their permits.
    Permits(u64),
}

impl Question {
    const fn is_about_channel(&self) -> bool {
        matches!(self, Self::Subscribers(_) | Self::ShardSubscribers(_))
    }
}

/// A state machine that reads one lock with plain commands. Most locks need one round trip, and
/// most others two. More are needed only for a lock with waiters, a job with named periods, or a
/// group that has both expired shares and shares of several permits.
#[derive(Debug)]
pub struct Glance {
    key: LockKey,
    /// The commands to send in the next round.
    open: Vec<Question>,
    value: Option<StoredValue>,
    /// The remaining TTL of the lock's key, as `PTTL` returns it.
    ttl_ms: i64,
    fence: Option<StoredValue>,
    record: Option<StoredValue>,
    scheduled: Option<StoredValue>,
    retirement: Option<StoredValue>,
    /// The first entries of the queue.
    queue: Option<StoredValue>,
    /// The number of entries in the queue, including the one that stands for other libraries.
    entries: u64,
    has_turn_of_others: bool,
    /// The score of the queue member `DRAWS`, which says that some tickets include a head start.
    draws: Option<u64>,
    /// The score of the queue member `OVERLOAD`, which records when an overload ends.
    overload: Option<u64>,
    /// The channels without a subscriber, among those of the first waiters. Their waiters count as
    /// dead.
    absent: BTreeSet<Channel>,
    /// The first shares that have not ended.
    shares: Members,
    share_count: u64,
    ended_count: u64,
    permits: u64,
}

/// Why the replies to a [`Glance`] cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a reply is an error or not")]
pub enum GlanceError {
    /// The server refused a command, with this error text.
    Refused(String),
    /// A reply is missing, or has a form that its command cannot return.
    Malformed,
}

impl Glance {
    /// Starts to read a lock. In a cluster, derived keys that would be in another slot cannot
    /// exist, so they are not read.
    #[must_use]
    pub fn new(key: LockKey, is_cluster: bool) -> Self {
        let mut open = vec![Question::Value, Question::Ttl];
        if !is_cluster || key.has_slot_mates() {
            open.extend([Question::Fence, Question::HasQueueOrRecord]);
        }
        Self {
            key,
            open,
            value: None,
            ttl_ms: NO_KEY,
            fence: None,
            record: None,
            scheduled: None,
            retirement: None,
            queue: None,
            entries: 0,
            has_turn_of_others: false,
            draws: None,
            overload: None,
            absent: BTreeSet::new(),
            shares: Members::new(),
            share_count: 0,
            ended_count: 0,
            permits: 0,
        }
    }

    /// Whether the reading is finished, so that no further round is needed.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.open.is_empty()
    }

    /// Calls `send` for each command of the next round. `wall_us` is the server's clock at the end
    /// of the round before; the first one does not use it.
    pub fn ask(&self, wall_us: u64, send: &mut dyn FnMut(&[&[u8]])) {
        for question in &self.open {
            self.command(question, server_time(wall_us), send);
        }
    }

    fn command(&self, question: &Question, at: NodeTime, send: &mut dyn FnMut(&[&[u8]])) {
        let lock = self.key.as_bytes();
        let queue = || self.key.queue();
        let shares = || wire::shares_key(&self.key);
        let record = || self.key.record(&RecordName::last());
        let from = |score: u64| score.to_string().into_bytes();
        let below = |score: u64| format!("({score}").into_bytes();
        let now = end_score(at, 0);
        let mut beginning = |key: &[u8], bytes: usize| {
            send(&[b"GETRANGE", key, b"0", itoa::Buffer::new().format(bytes - 1).as_bytes()]);
        };
        match question {
            Question::Value => beginning(lock, Holder::MAX_FOREIGN_BYTES),
            Question::Fence => beginning(&self.key.fence(), Holder::MAX_FOREIGN_BYTES),
            Question::Record => beginning(record().as_bytes(), JobRecord::MAX_BYTES + 1),
            Question::ScheduledRecord => {
                let key = self.key.record(&RecordName::cron());
                beginning(key.as_bytes(), JobRecord::MAX_BYTES + 1);
            }
            Question::Retirement => {
                let key = self.key.record(&RecordName::retirement());
                beginning(key.as_bytes(), JobRecord::MAX_BYTES + 1);
            }
            Question::Subscribers(channel) => send(&[b"PUBSUB", b"NUMSUB", channel.as_bytes()]),
            Question::ShardSubscribers(channel) => {
                send(&[b"PUBSUB", b"SHARDNUMSUB", channel.as_bytes()]);
            }
            Question::Ttl => send(&[b"PTTL", lock]),
            Question::Type => send(&[b"TYPE", lock]),
            Question::HasQueueOrRecord => send(&[b"EXISTS", &queue(), record().as_bytes()]),
            Question::Waiters => {
                // Read one extra entry, since one may be the placeholder for other libraries and
                // not a waiter.
                let most = Inspection::MAX_WAITERS + 1;
                first_members(&queue(), [b"-inf", &below(TOMBSTONES)], most, send);
            }
            Question::Waiting => send(&[b"ZCOUNT", &queue(), b"-inf", &below(TOMBSTONES)]),
            Question::TurnOfOthers => send(&[b"ZSCORE", &queue(), OTHERS.as_bytes()]),
            Question::Draws => send(&[b"ZSCORE", &queue(), DRAWS.as_bytes()]),
            Question::Overload => send(&[b"ZSCORE", &queue(), OVERLOAD.as_bytes()]),
            Question::LiveShares => {
                first_members(&shares(), [&from(now), b"+inf"], Shares::MAX_LISTED, send);
            }
            Question::ShareCount => send(&[b"ZCOUNT", &shares(), &from(now), b"+inf"]),
            Question::EndedCount => send(&[b"ZCOUNT", &shares(), &from(ENDS), &below(now)]),
            Question::Slots => send(&[b"ZCOUNT", &shares(), b"0", &below(LIMITS)]),
            Question::Permits(rank) => {
                let page = [from(*rank), from(PAGE)];
                send(&[
                    b"ZRANGEBYSCORE",
                    &shares(),
                    &from(now),
                    b"+inf",
                    b"LIMIT",
                    &page[0],
                    &page[1],
                ]);
            }
        }
    }

    /// Takes the replies to this round: one for each command, even after an error.
    ///
    /// # Errors
    ///
    /// [`GlanceError`] for the first reply that cannot be used. The glance is then complete, but
    /// says nothing about the lock.
    pub fn read(
        &mut self,
        replies: &mut dyn Iterator<Item = Result<Answer, String>>,
    ) -> Result<(), GlanceError> {
        let mut result = Ok(());
        for question in std::mem::take(&mut self.open) {
            let read = match replies.next() {
                Some(Ok(answer)) => self.take(question, answer).ok_or(GlanceError::Malformed),
                // If the server refuses to count a channel's subscribers, assume that its waiters
                // are alive.
                Some(Err(_)) if question.is_about_channel() => Ok(()),
                Some(Err(error_text)) if error_text.starts_with("WRONGTYPE") => {
                    self.take_other_type(&question);
                    Ok(())
                }
                Some(Err(error_text)) => Err(GlanceError::Refused(error_text)),
                None => Err(GlanceError::Malformed),
            };
            result = result.and(read);
        }
        if result.is_err() {
            self.open.clear();
        }
        result
    }

    fn take(&mut self, question: Question, answer: Answer) -> Option<()> {
        use Question as Q;
        match (question, answer) {
            (Q::Value, Answer::Bytes(value)) => {
                if value == SHARED.as_bytes() {
                    self.open.extend([Q::LiveShares, Q::ShareCount, Q::EndedCount, Q::Slots]);
                }
                self.value = Some(StoredValue::Bytes(value));
            }
            // A missing key reads as the empty string, or at Kvrocks as nil.
            (Q::Fence | Q::Record | Q::ScheduledRecord | Q::Retirement, Answer::Bytes(value))
                if value.is_empty() => {}
            (
                Q::Value
                | Q::Fence
                | Q::Record
                | Q::ScheduledRecord
                | Q::Retirement
                | Q::TurnOfOthers
                | Q::Draws
                | Q::Overload,
                Answer::Other,
            ) => {}
            (Q::Fence, Answer::Bytes(value)) => self.fence = Some(StoredValue::Bytes(value)),
            (Q::Record, Answer::Bytes(value)) => self.take_record(value),
            (Q::Retirement, Answer::Bytes(value)) => {
                self.retirement = Some(StoredValue::Bytes(value));
            }
            (Q::ScheduledRecord, Answer::Bytes(value)) => {
                self.scheduled = Some(StoredValue::Bytes(value));
            }
            (Q::Ttl, Answer::Int(ms)) => self.ttl_ms = ms,
            (Q::Type, Answer::Bytes(name)) => {
                self.value = Some(StoredValue::OtherType(String::from_utf8(name).ok()?));
            }
            (Q::HasQueueOrRecord, Answer::Int(0)) => {}
            (Q::HasQueueOrRecord, Answer::Int(_)) => {
                self.open.extend([Q::Record, Q::ScheduledRecord]);
                self.open.extend([Q::Waiters, Q::Waiting, Q::TurnOfOthers, Q::Overload]);
            }
            (Q::Waiters, Answer::Array(scored)) => self.take_waiters(members(scored)?),
            (Q::Subscribers(_) | Q::ShardSubscribers(_), answer) if !is_nobody(&answer) => {}
            (Q::Subscribers(channel), _) if Channel::slot_of(channel.as_bytes()).is_some() => {
                self.open.push(Q::ShardSubscribers(channel));
            }
            (Q::Subscribers(channel) | Q::ShardSubscribers(channel), _) => {
                self.absent.insert(channel);
            }
            (Q::Waiting, Answer::Int(count)) => self.entries = count.try_into().ok()?,
            (Q::TurnOfOthers, Answer::Bytes(text)) => {
                self.has_turn_of_others = score(&text)? < TOMBSTONES;
            }
            (Q::Draws, Answer::Bytes(text)) => self.draws = Some(score(&text)?),
            (Q::Overload, Answer::Bytes(text)) => self.overload = Some(score(&text)?),
            (Q::LiveShares, Answer::Array(scored)) => self.shares = members(scored)?,
            (Q::ShareCount, Answer::Int(count)) => self.share_count = count.try_into().ok()?,
            (Q::EndedCount, Answer::Int(count)) => self.ended_count = count.try_into().ok()?,
            (Q::Slots, Answer::Int(count)) => self.take_slots(count.try_into().ok()?),
            (Q::Permits(rank), Answer::Array(tokens)) => self.take_permits(rank, &tokens)?,
            _ => return None,
        }
        Some(())
    }

    fn take_record(&mut self, value: Vec<u8>) {
        if JobRecord::read(&value).is_some_and(|record| record.may_be_retirement()) {
            self.open.push(Question::Retirement);
        }
        self.record = Some(StoredValue::Bytes(value));
    }

    /// Stores the first entries of the queue, and plans to check which of their channels have a
    /// subscriber: a waiter that has died keeps its entry until the lock is released.
    fn take_waiters(&mut self, entries: Members) {
        let parsed = entries.iter().filter_map(|(_, member)| parse(member));
        let channels: BTreeSet<_> = parsed.map(|entry| entry.channel).collect();
        self.open.extend(channels.into_iter().map(Question::Subscribers));
        if entries.iter().any(|(score, _)| score.is_multiple_of(1_000)) {
            self.open.push(Question::Draws);
        }
        self.queue = Some(StoredValue::Sorted(entries));
    }

    /// Works out the permits in use from the number of occupied slots, or plans to read the shares
    /// if that is not enough. A share that has ended keeps its slots until a script removes it.
    fn take_slots(&mut self, slots: u64) {
        if self.ended_count == 0 {
            self.permits = slots;
        } else if slots == self.share_count + self.ended_count {
            self.permits = self.share_count;
        } else {
            self.open.push(Question::Permits(0));
        }
    }

    fn take_permits(&mut self, rank: u64, tokens: &[Answer]) -> Option<()> {
        for token in tokens {
            let Answer::Bytes(token) = token else { return None };
            self.permits += permits_of(token);
        }
        let next = rank + PAGE;
        if tokens.len() as u64 == PAGE && next < self.share_count {
            self.open.push(Question::Permits(next));
        }
        Some(())
    }

    fn take_other_type(&mut self, question: &Question) {
        let other = Some(StoredValue::OtherType(String::new()));
        match question {
            Question::Value => self.open.push(Question::Type),
            Question::Fence => self.fence = other,
            Question::Waiters => self.queue = other,
            _ => {}
        }
    }

    /// The result. `wall_us` is the server's clock at the end of the last round.
    #[must_use]
    pub fn finish(self, wall_us: u64, source: Source) -> Sighting {
        let at = server_time(wall_us);
        let lasting = |value| Stored { value, ends_ms: None };
        let ends_ms = u64::try_from(self.ttl_ms).ok().map(|ms| at.ttl_ms.saturating_add(ms));
        let mut row = Row {
            lock: self.value.map(|value| Stored { value, ends_ms }),
            fence: self.fence.map(lasting),
            queue: self.queue.map(lasting),
            shares: Some(lasting(StoredValue::Sorted(self.shares))),
        };
        if self.ttl_ms == NO_KEY {
            row.lock = None;
        }
        if let Some(score) = self.draws {
            row.add(score, DRAWS.into());
        }
        if let Some(score) = self.overload {
            row.add(score, OVERLOAD.into());
        }
        let retirement = Row { lock: self.retirement.map(lasting), ..Row::default() };
        let last_run = Row { lock: self.record.map(lasting), ..Row::default() };
        let scheduled = Row { lock: self.scheduled.map(lasting), ..Row::default() };
        let entries_read = row.members().len();
        row.forget_absent(&|channel| !self.absent.contains(channel));
        let dead = (entries_read - row.members().len()) as u64;
        let mut sighting = Sighting::of_rows(at, row, last_run)
            .with_scheduled(at, scheduled)
            .with_retirement(at, retirement);
        // The row has only the first waiters and shares, so take the totals from the counts that
        // the server reported.
        let inspection = &mut sighting.inspection;
        let waiting = self.entries.saturating_sub(u64::from(self.has_turn_of_others) + dead);
        inspection.waiting = Some(waiting.max(inspection.waiters.len() as u64));
        inspection.source = source;
        if let Some(shares) = &mut inspection.shares {
            shares.count = shares.count.max(self.share_count);
            shares.permits_in_use = self.permits;
        }
        sighting
    }
}

/// The number of shares to read with one command. A client accepts arrays of up to 1 024 elements.
const PAGE: u64 = 1_000;

/// The reply of `PTTL` for a missing key.
const NO_KEY: i64 = -2;

const fn server_time(wall_us: u64) -> NodeTime {
    NodeTime { ttl_ms: wall_us / 1_000, wall_us }
}

fn first_members(key: &[u8], [min, max]: [&[u8]; 2], most: usize, send: &mut dyn FnMut(&[&[u8]])) {
    let most = most.to_string();
    send(&[b"ZRANGEBYSCORE", key, min, max, b"WITHSCORES", b"LIMIT", b"0", most.as_bytes()]);
}

/// Whether a reply to `PUBSUB` says that its channel has no subscriber.
fn is_nobody(answer: &Answer) -> bool {
    matches!(answer, Answer::Array(fields) if matches!(fields[..], [_, Answer::Int(0)]))
}

/// Reads members with their scores, which are pairs in RESP3 and one list in RESP2.
fn members(scored: Vec<Answer>) -> Option<Members> {
    let unpack = |answer| match answer {
        Answer::Array(pair) => pair,
        single => vec![single],
    };
    let words: Vec<_> = scored.into_iter().flat_map(unpack).collect();
    let member = |pair: &[Answer]| match pair {
        [Answer::Bytes(member), Answer::Bytes(text)] => Some((score(text)?, member.clone())),
        _ => None,
    };
    words.chunks(2).map(member).collect()
}

/// Parses the score of a sorted set's member, clamped to `u64`. Servers may write a score with an
/// exponent, and other programs may have stored any number.
fn score(text: &[u8]) -> Option<u64> {
    let score: f64 = std::str::from_utf8(text).ok()?.parse().ok()?;
    Some(format!("{:.0}", score.max(0.0)).parse().unwrap_or(u64::MAX))
}
