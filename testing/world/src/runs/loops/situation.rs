//! The situations that the rules for loops are about.

/// A situation in which a rule has applied. A search that misses one proves nothing about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Situation {
    /// Work with a retry left succeeded while its result could not be written.
    ResultInOutage,
    /// The same, and the outage went on for longer than a start is repeated.
    ResultInLongOutage,
    /// The same, and the outage ended with a failover.
    ResultInFailover,
    /// The same, and the caller was blocked before the result was written.
    ResultWhileBlocked,
    /// A start was owed although the server was down or refused writes at the scheduled time.
    StartAfterOutage,
    /// A start was owed although a stranger had the lock at the scheduled time.
    StartAfterStranger,
    /// A start was owed while a caller stayed blocked that had got the lock without noticing.
    StartPastBlockedCaller,
    /// A start was owed after the holder of the lock was killed.
    StartAfterKill,
    /// A loop saw a period pass while a stranger had the lock.
    MissedForStranger,
    /// A loop saw a period pass while an earlier run had the lock.
    MissedForOverrun,
    /// A loop saw a period pass while the server was down.
    MissedInOutage,
    /// A loop saw a period pass while the server refused writes.
    MissedInRefusal,
    /// A plan without trouble stopped an instance in its work.
    QuietStop,
}

impl Situation {
    /// All of them.
    pub const ALL: [Self; 13] = [
        Self::ResultInOutage,
        Self::ResultInLongOutage,
        Self::ResultInFailover,
        Self::ResultWhileBlocked,
        Self::StartAfterOutage,
        Self::StartAfterStranger,
        Self::StartPastBlockedCaller,
        Self::StartAfterKill,
        Self::MissedForStranger,
        Self::MissedForOverrun,
        Self::MissedInOutage,
        Self::MissedInRefusal,
        Self::QuietStop,
    ];
}
