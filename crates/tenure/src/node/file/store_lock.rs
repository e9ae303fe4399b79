//! A lock on a directory, which lets only one client at a time try to lock the store's file.

use std::{
    os::fd::OwnedFd,
    path::{Path, PathBuf},
    time::Duration,
};

use rustix::{
    fs::{CWD, FlockOperation, Mode, OFlags, flock, openat},
    io::Errno,
};
use tenure_core::{Backoff, Op};

use super::{
    place::{self, Identity},
    table::Fault,
};

/// A directory next to the store, which each client locks with `flock` before a transaction.
///
/// SQLite acquires its lock in several steps, and a process that has done the first step prevents
/// all others from doing the last. With hundreds of processes on a busy host, hardly any
/// transaction would succeed. So they first compete for this lock, which takes a single step, and
/// only the winner asks SQLite for its lock. Mutual exclusion depends on SQLite's lock alone: a
/// client without the directory lock is slower, but still correct.
#[derive(Debug)]
pub(super) struct StoreLocks(PathBuf);

/// The held lock on the directory, which is released when this is dropped.
#[derive(Debug)]
pub(super) struct StoreLock(OwnedFd);

impl StoreLocks {
    /// Creates the directory if possible.
    pub(super) fn at(directory: &Path) -> Self {
        // Without the directory, only SQLite's lock is used.
        _ = place::make_private(directory);
        Self(directory.to_owned())
    }

    /// The identity of the directory.
    pub(super) fn identity(&self) -> Option<Identity> {
        place::identity(&self.0).ok()
    }

    /// Locks the directory without blocking. Returns `None` if it cannot be opened, or the file
    /// system does not support such locks.
    ///
    /// # Errors
    ///
    /// [`Fault::Busy`] while another client has the directory locked.
    pub(super) fn take(&self) -> Result<Option<StoreLock>, Fault> {
        let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let Ok(directory) = openat(CWD, &self.0, flags, Mode::empty()) else { return Ok(None) };
        match flock(&directory, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Some(StoreLock(directory))),
            Err(Errno::WOULDBLOCK) => Err(Fault::Busy),
            Err(_) => Ok(None),
        }
    }
}

impl Drop for StoreLock {
    fn drop(&mut self) {
        // Unlock explicitly. Closing the descriptor is not enough, since a process that was forked
        // in the meantime has a copy of it.
        _ = flock(&self.0, FlockOperation::Unlock);
    }
}

/// The pauses between the attempts of an op. They are short for releases and renewals, which must
/// not be delayed by clients that wait.
///
/// Clients poll, although a blocking `flock` would let the kernel wake them one by one. If one of
/// them were frozen while it waited, those behind it would stay asleep.
pub(super) fn pauses(op: &Op) -> Backoff {
    let longest = match op {
        Op::Acquire { .. } | Op::Poll(_) | Op::Inspect(_) | Op::Clock => MAX_PAUSE,
        _ => MAX_URGENT_PAUSE,
    };
    Backoff::new(FIRST_PAUSE, longest)
}

/// The first pause between two attempts. It is as long as a few transactions.
const FIRST_PAUSE: Duration = Duration::from_millis(1);

/// The longest pause for urgent ops such as releases, which shorten the queue for others.
const MAX_URGENT_PAUSE: Duration = Duration::from_millis(10);

/// The longest pause for other ops. An attempt takes some 20 µs, so five hundred clients use 5 % of
/// a core.
const MAX_PAUSE: Duration = Duration::from_millis(200);

#[cfg(test)]
mod tests {
    use tenure_testkit::TempDir;

    use super::*;

    #[test]
    fn one_client_at_a_time_has_a_turn() {
        let directory = TempDir::new();
        let one = StoreLocks::at(directory.path());
        let other = StoreLocks::at(directory.path());
        let store_lock = one.take().unwrap();
        assert!(store_lock.is_some());
        assert!(matches!(other.take(), Err(Fault::Busy)));
        // As a forked process has it.
        let copy = store_lock.as_ref().map(|store_lock| store_lock.0.try_clone().unwrap());
        drop(store_lock);
        assert!(other.take().unwrap().is_some());
        drop(copy);
    }

    #[test]
    fn without_its_directory_the_store_is_used_without_turns() {
        let directory = TempDir::new();
        let store_locks = StoreLocks::at(&directory.path().join("there is none/here"));
        assert!(store_locks.take().unwrap().is_none());
        assert!(store_locks.identity().is_none());
    }

    #[test]
    fn the_pauses_of_a_release_stay_short() {
        let longest = |op: &Op| {
            let mut pauses = pauses(op);
            (0..12).map(|_| pauses.next_delay(500)).max().unwrap()
        };
        assert_eq!(longest(&Op::Clock), MAX_PAUSE);
        assert_eq!(longest(&Op::Renew(Vec::new())), MAX_URGENT_PAUSE);
    }
}
