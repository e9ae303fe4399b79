//! Decides when to search for a frozen process (one stopped by a signal) that keeps the store
//! locked.
//!
//! The search reads `/proc/locks`, and Linux suspends all file locking on the host during each
//! read. Hundreds of waiters that search again and again would delay their own store, and every
//! other program, by seconds. So a client searches only while nobody writes to the store, and at
//! growing intervals.

use std::time::{Duration, SystemTime};

use tenure_core::Timestamp;

/// A time in which this client has found a database busy, and nobody has written to it.
#[derive(Debug, Default)]
pub(super) struct Stall {
    /// When the stall began, and the database's modification time at that moment.
    start: Option<(Timestamp, Option<SystemTime>)>,
    /// How long the stall had lasted at the last search.
    searched_after: Duration,
}

impl Stall {
    /// Records that the database is busy, and returns whether to search for a frozen process now.
    /// `limit` is the op's time limit: the first search comes early enough for the op's error to
    /// name that process.
    pub(super) fn calls_for_search(
        &mut self,
        now: Timestamp,
        modified: Option<SystemTime>,
        limit: Duration,
    ) -> bool {
        let began = match self.start {
            Some((began, then)) if then == modified => began,
            _ => {
                *self = Self { start: Some((now, modified)), searched_after: Duration::ZERO };
                return false;
            }
        };
        let length = now.since(began);
        let first = (limit / 4).clamp(MIN_FIRST_SEARCH, MAX_FIRST_SEARCH);
        if length < first.max(GROWTH * self.searched_after) {
            return false;
        }
        self.searched_after = length;
        true
    }
}

/// The longest stall before the first search. A transaction takes some 100 µs, but a busy host may
/// preempt it for far longer.
const MAX_FIRST_SEARCH: Duration = Duration::from_millis(300);

/// The shortest stall before the first search. The delay is normally a quarter of the op's
/// remaining time, but an op that has waited behind others may have none left.
const MIN_FIRST_SEARCH: Duration = Duration::from_millis(50);

/// The factor by which a stall must grow between two searches. It is small enough for two searches
/// within the usual time limit, since one search may miss a lock while `/proc/locks` changes.
const GROWTH: u32 = 3;

#[cfg(test)]
mod tests {
    use super::*;

    /// The times of the searches in a minute, in milliseconds, if the file is written so often.
    fn searches(limit_ms: u64, write_every_ms: u64) -> Vec<u64> {
        let mut stall = Stall::default();
        let is_due = |ms: &u64| {
            let now = Timestamp::from_nanos(ms * 1_000_000);
            let modified = SystemTime::UNIX_EPOCH + Duration::from_secs(ms / write_every_ms);
            stall.calls_for_search(now, Some(modified), Duration::from_millis(limit_ms))
        };
        (0..60_000).step_by(10).filter(is_due).collect()
    }

    #[test]
    fn a_store_that_others_write_to_is_not_searched() {
        assert_eq!(searches(2_000, 200), [0; 0]);
    }

    #[test]
    fn a_stall_is_searched_within_the_time_limit_and_then_ever_more_rarely() {
        assert_eq!(searches(2_000, u64::MAX), [300, 900, 2_700, 8_100, 24_300]);
        assert_eq!(searches(400, u64::MAX)[..2], [100, 300]);
        assert_eq!(searches(0, u64::MAX)[..2], [50, 150]);
    }

    #[test]
    fn a_write_begins_a_new_stall() {
        assert_eq!(searches(2_000, 2_000)[..4], [300, 900, 2_300, 2_900]);
    }
}
