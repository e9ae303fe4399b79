//! One key or argument of a script.

use crate::{Entry, FencingToken, LockKey, OtherLibraries, Retention, Timeouts, Token, Ttl};

/// A key or an argument of a script. It borrows from its op; only `Computed`, which batches use,
/// allocates.
#[derive(Clone, Copy)]
pub(super) enum CallWord<'a> {
    Bytes(&'a [u8]),
    Number(u64),
    /// A number with a minus sign.
    Negative(u64),
    /// A report of timeouts.
    Report(Timeouts),
    /// The key of a lock's fencing counter.
    Fence(&'a LockKey),
    /// The key of a lock's queue.
    Queue(&'a LockKey),
    /// The key of a lock's shares.
    Shares(&'a LockKey),
    /// A waiter's member of the queue.
    Member(&'a Entry, &'a Token),
    /// A waiter's member of the queue without its token: the channel and the TTL.
    EntryEnd(&'a Entry),
    /// An argument that is computed only when it is written, so that counting the arguments does
    /// not repeat the work.
    Computed(&'a dyn Fn() -> String),
}

impl CallWord<'_> {
    /// Calls `write` with slices that together are the word.
    pub(super) fn with_slices(self, write: impl FnOnce(&[&[u8]])) {
        let mut digits = itoa::Buffer::new();
        match self {
            Self::Bytes(bytes) => write(&[bytes]),
            Self::Number(number) => write(&[digits.format(number).as_bytes()]),
            Self::Negative(number) => write(&[b"-", digits.format(number).as_bytes()]),
            Self::Report(timeouts) => {
                let mut wait = itoa::Buffer::new();
                let wait_ms = wait.format(timeouts.wait_ms());
                write(&[b"!", digits.format(timeouts.count).as_bytes(), b" ", wait_ms.as_bytes()]);
            }
            Self::Fence(key) => write(&key.derived(LockKey::FENCE)),
            Self::Queue(key) => write(&key.derived(LockKey::QUEUE)),
            Self::Shares(key) => write(&key.derived(LockKey::SHARES)),
            Self::Member(entry, token) => write(&entry.slices(token.as_bytes(), &mut digits)),
            Self::EntryEnd(entry) => write(&entry.slices(b"", &mut digits)),
            Self::Computed(compute) => write(&[compute().as_bytes()]),
        }
    }
}

impl<'a> From<&'a LockKey> for CallWord<'a> {
    fn from(key: &'a LockKey) -> Self {
        Self::Bytes(key.as_bytes())
    }
}

impl<'a> From<&'a Token> for CallWord<'a> {
    fn from(token: &'a Token) -> Self {
        Self::Bytes(token.as_bytes())
    }
}

impl From<&Ttl> for CallWord<'_> {
    fn from(ttl: &Ttl) -> Self {
        Self::Number(ttl.as_millis())
    }
}

impl From<&FencingToken> for CallWord<'_> {
    fn from(fencing_token: &FencingToken) -> Self {
        Self::Number(fencing_token.get())
    }
}

impl From<Retention> for CallWord<'_> {
    fn from(retention: Retention) -> Self {
        Self::Number(retention.as_millis())
    }
}

impl From<OtherLibraries> for CallWord<'_> {
    fn from(others: OtherLibraries) -> Self {
        Self::Bytes(match others {
            OtherLibraries::Unknown => b"",
            OtherLibraries::Present => b"yes",
            OtherLibraries::Absent => b"no",
        })
    }
}

impl From<&bool> for CallWord<'_> {
    fn from(flag: &bool) -> Self {
        Self::Number(u64::from(*flag))
    }
}

/// Scripts get an empty string for a missing value.
impl<T: Into<Self>> From<Option<T>> for CallWord<'_> {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Bytes(b""), Into::into)
    }
}
