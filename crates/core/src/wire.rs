//! Operations on the core's types that only the engine needs. The crate `tenure` does not re-export
//! them.

use std::time::Duration;

pub use crate::token::candidate_bits;
use crate::{
    FencingToken, Held, Holder, HolderLabel, Inspection, JobRecord, KeyError, LockKey, RecordName,
    Share, Source, Ticket, Token, Ttl, TtlLeft, Waiter, inspection,
};

/// The queue member that holds a place for the clients of other libraries, which do not queue
/// themselves.
pub const OTHERS: &str = crate::queue::OTHERS;

/// How long a lock is left free for the clients of other libraries.
pub const TURN_OF_OTHERS: Duration = Duration::from_millis(crate::queue::TURN_MS);

/// How long a node remembers that a lock token was released.
pub const TOMBSTONE_LIFETIME: Duration = Duration::from_millis(crate::queue::TOMBSTONE_MS);

/// The key of a lock's fencing counter, in the lock's Cluster slot if possible.
#[must_use]
pub fn fence_key(lock: &LockKey) -> Vec<u8> {
    lock.fence()
}

/// The key of a lock's wait queue, in the lock's Cluster slot if possible.
#[must_use]
pub fn queue_key(lock: &LockKey) -> Vec<u8> {
    lock.queue()
}

/// The key at which the commit with this random number leaves its outcome.
#[must_use]
pub fn receipt_key(lock: &LockKey, id: u64) -> Vec<u8> {
    lock.derived(&format!("commit.{id:016x}")).concat()
}

/// The key of a lock's bell: the stream to which an update adds the fencing token of its hand-over.
/// Its name is reserved as those of receipts are.
#[must_use]
pub fn bell_key(lock: &LockKey) -> Vec<u8> {
    lock.derived("commit.bell").concat()
}

/// Parses a fencing token as servers store it.
#[must_use]
pub fn fencing_token(digits: &[u8]) -> Option<FencingToken> {
    FencingToken::parse(digits)
}

/// The part of a key by which a cluster or a proxy chooses its server.
#[must_use]
pub fn hashed_part(key: &[u8]) -> &[u8] {
    crate::key::hash_tag(key).unwrap_or(key)
}

/// The value at the key of a lock that a group of shares holds.
pub const SHARED: &str = crate::share::SHARED;

/// The key of a lock's shares, in the lock's Cluster slot if possible.
#[must_use]
pub fn shares_key(lock: &LockKey) -> Vec<u8> {
    lock.derived(LockKey::SHARES).concat()
}

/// Returns `token` with the permits and limit of `share` as its suffix.
#[must_use]
pub fn share_token(token: &Token, share: Share) -> Token {
    token.with_share(share)
}

/// Creates a label that may exceed the usual limit. `None` if it does not fit into a token, which
/// allows 192 bytes after percent-encoding.
#[must_use]
pub fn long_label(text: &str) -> Option<HolderLabel> {
    let label = HolderLabel::of_any_length(text);
    (label.encoded().len() <= HolderLabel::MAX_ENCODED).then_some(label)
}

/// The pattern that matches the keys of a lock's job records. They are in the lock's Cluster slot
/// if possible.
#[must_use]
pub fn record_keys(lock: &LockKey) -> Vec<u8> {
    lock.records()
}

/// The key of a job record, both on a server and in a store.
#[must_use]
pub fn record_key(lock: &LockKey, name: &RecordName) -> LockKey {
    lock.record(name)
}

/// Returns the two writes that store a run's record, each as key, record and TTL: one under `name`,
/// and one as the last run.
#[must_use]
pub fn records(
    lock: &LockKey,
    name: &RecordName,
    record: &JobRecord,
    keep: Ttl,
    keep_last: Ttl,
) -> [(LockKey, JobRecord, Ttl); 2] {
    [
        (lock.record(name), record.clone(), keep),
        (lock.record(&RecordName::last()), record.without_calendar(), keep_last),
    ]
}

/// Creates the key of a row in a store, which may be that of a lock or of a job's record.
///
/// # Errors
///
/// [`KeyError`] when neither a lock nor a record can have it.
pub fn row_key(key: &[u8]) -> Result<LockKey, KeyError> {
    LockKey::of_row(key)
}

/// Returns the lock from which `key` is derived, if `key` is that of a fence, a queue, shares or
/// the record of the last run.
#[must_use]
pub fn lock_of_derived(key: &[u8]) -> Option<LockKey> {
    LockKey::of_derived(key)
}

/// The token of a new attempt, from 128 random bits.
#[must_use]
pub fn token(random: u128, label: &HolderLabel) -> Token {
    Token::new(random, label)
}

/// Reads the holder from the value at a lock's key.
#[must_use]
pub fn holder(value: &[u8]) -> Holder {
    Holder::from_value(value)
}

/// Whether a lock library may have written the value of this holder. Steals and forced releases
/// replace no other values.
#[must_use]
pub fn may_be_lock(holder: &Holder) -> bool {
    holder.may_be_lock()
}

/// Wraps a ticket from a server, in microseconds; `None` if the number cannot be one.
#[must_use]
pub const fn ticket(us: u64) -> Option<Ticket> {
    Ticket::new(us)
}

/// The value of a ticket, in microseconds since the epoch.
#[must_use]
pub const fn ticket_us(ticket: Ticket) -> u64 {
    ticket.get()
}

/// A lock that is held.
#[must_use]
pub const fn held(holder: Holder, ttl_left: TtlLeft) -> Held {
    Held { holder, ttl_left }
}

/// A waiter in the queue.
#[must_use]
pub const fn waiter(holder: Holder, ticket: Ticket) -> Waiter {
    Waiter { holder, ticket, share: None, is_drawn: false }
}

/// The inspection of a lock without a holder, fencing token, fault or queue, at this time of the
/// server's wall clock.
#[must_use]
pub const fn inspection(wall_us: u64, source: Source) -> Inspection {
    Inspection {
        held: None,
        has_leader: false,
        shares: None,
        last_number: None,
        fault: None,
        waiters: Vec::new(),
        waiting: None,
        wall_us,
        source,
    }
}

/// How long ago the lease with this fencing token began, by the server's clock; `None` if the
/// fencing token is not a time.
#[must_use]
pub fn age(fencing_token: FencingToken, wall_us: u64) -> Option<Duration> {
    inspection::age(fencing_token.get(), wall_us)
}

/// The wall clock of the server that answered, in microseconds since the epoch.
#[must_use]
pub const fn wall_us(inspection: &Inspection) -> u64 {
    inspection.wall_us
}
