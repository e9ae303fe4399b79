//! When a busy lock is left free for a moment, for clients of other libraries that poll for it.

use std::{cell::RefCell, collections::HashMap, time::Duration};

use tenure_core::{LockKey, Timestamp};

/// Decides which releases invite other libraries.
///
/// While clients queue for a lock, it is never free, so nobody notices a client that polls for it.
/// The server also keeps a pause between the invitations of all processes.
#[derive(Debug, Default)]
pub(super) struct Invitations {
    /// For each lock that was handed to a waiter: from when on a release invites them.
    busy: RefCell<HashMap<LockKey, Timestamp>>,
}

impl Invitations {
    /// Until when a release leaves this lock free, if it does at all.
    pub(super) fn next(&self, key: &LockKey, now: Timestamp) -> Option<Timestamp> {
        *self.busy.borrow_mut().get_mut(key).filter(|due| now >= **due)? = now + BETWEEN;
        Some(now + LENGTH)
    }

    /// Counts a release after which the lock was free, or not.
    pub(super) fn released(&self, key: &LockKey, was_handed_over: bool, now: Timestamp) {
        let mut busy = self.busy.borrow_mut();
        match busy.get_mut(key) {
            Some(due) if !was_handed_over => *due = (now + BUSY_FOR).max(*due),
            None if was_handed_over => {
                if busy.len() == busy.capacity() {
                    busy.retain(|_, due| now.since(*due) < FORGOTTEN_AFTER);
                }
                busy.insert(key.clone(), now + BUSY_FOR);
            }
            _ => {}
        }
    }
}

/// A lock that was never free for this long is busy.
const BUSY_FOR: Duration = Duration::from_millis(100);

/// The mean pause of redlock, which polls least often. Several short invitations would delay more
/// waits, and miss clients that all poll at the same moment.
const LENGTH: Duration = Duration::from_millis(200);

/// Invitations cost a busy queue at most one percent of its time.
const BETWEEN: Duration = Duration::from_secs(20);

const FORGOTTEN_AFTER: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(ms: u64) -> Timestamp {
        Timestamp::from_nanos(ms * 1_000_000)
    }

    /// Releases a lock at these times, and hands it over, or not. Returns when it invites other
    /// libraries.
    fn invited(releases: impl IntoIterator<Item = (u64, bool)>) -> Vec<u64> {
        let (invitations, key) = (Invitations::default(), LockKey::new("k").unwrap());
        let mut invited = Vec::new();
        for (ms, is_handed_over) in releases {
            match invitations.next(&key, at(ms)) {
                Some(_) => invited.push(ms),
                None => invitations.released(&key, is_handed_over, at(ms)),
            }
        }
        invited
    }

    #[test]
    fn a_busy_lock_invites_others_soon_and_then_rarely() {
        let always = (0..50_000).step_by(2).map(|ms| (ms, true));
        assert_eq!(invited(always), [100, 20_100, 40_100]);
    }

    #[test]
    fn a_lock_that_is_free_now_and_then_invites_nobody() {
        let now_and_then = (0..40_000).step_by(2).map(|ms| (ms, ms % 90 != 0));
        assert_eq!(invited(now_and_then), []);
    }

    #[test]
    fn locks_that_are_no_longer_busy_are_forgotten() {
        let invitations = Invitations::default();
        for n in 0..10_000 {
            let key = LockKey::new(format!("k{n}")).unwrap();
            invitations.released(&key, true, at(n * 1_000));
        }
        // A minute has 60, and the table grows in steps that depend on its random hashes.
        assert!(invitations.busy.borrow().len() < 500);
    }
}
