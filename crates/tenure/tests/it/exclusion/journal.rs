//! Each process records what it believes while it runs.

use std::{
    fs::{File, OpenOptions},
    io::Write as _,
    path::Path,
    time::Duration,
};

use tenure::LockGuard;

use super::now;

/// The file that all processes write. Each line is one write, so lines never mix.
pub(crate) struct Journal {
    file: File,
    /// The index of the process.
    place: String,
}

impl Journal {
    pub(crate) fn open(log: &Path, place: &str) -> Self {
        let file = OpenOptions::new().create(true).append(true).open(log).unwrap();
        Self { file, place: place.to_owned() }
    }

    /// Adds a line.
    pub(crate) fn note(&self, line: &str) {
        (&self.file).write_all(format!("{line}\n").as_bytes()).unwrap();
    }

    /// When the process was stopped, and when it continued.
    pub(crate) fn stopped(&self, place: usize, from: u64, to: u64) {
        self.note(&format!("stopped {place} {from} {to}"));
    }

    /// The caller gave up before it got the lock.
    pub(crate) fn given_up(&self) {
        self.note("given-up");
    }

    /// The caller waited for the maximum time.
    pub(crate) fn lost(&self, lock: &str, called: u64, why: &dyn std::error::Error) {
        let waited_ms = (now() - called) / 1_000_000;
        self.note(&format!("lost {lock} {} after {waited_ms} ms: {why}", self.place));
    }

    /// The caller holds the lock, and began to wait at that time.
    pub(crate) fn held(&self, lock: &str, called: u64, guard: &LockGuard) -> Belief<'_> {
        let name = format!("{lock} {}", guard.fencing_token());
        let from = now();
        let until = valid_until(guard).unwrap_or(0);
        self.note(&format!("held {name} {} {called} {from} {until}", self.place));
        Belief { journal: self, name, until }
    }
}

/// One hold. Its process believes in it until the loss is reported.
pub(crate) struct Belief<'a> {
    journal: &'a Journal,
    /// The lock and the number.
    name: String,
    until: u64,
}

impl Belief<'_> {
    /// Checks whether the lease is valid, and records until when.
    pub(crate) fn check(&mut self, guard: &LockGuard) -> Option<Duration> {
        let left = guard.valid_for()?;
        // Two readings of one deadline differ by the time between two readings of the clock.
        let until = valid_until(guard)?;
        if until > self.until + 1_000_000 {
            self.until = until;
            self.journal.note(&format!("valid {} {until}", self.name));
        }
        Some(left)
    }

    /// The hold is over: the caller is about to release it, or has lost it.
    pub(crate) fn end(self) {
        self.journal.note(&format!("ended {} {}", self.name, now()));
    }
}

/// The expiry of a lease without further renewals, or slightly earlier.
fn valid_until(guard: &LockGuard) -> Option<u64> {
    let at = now();
    let left = guard.valid_for()?;
    Some(at + u64::try_from(left.as_nanos()).unwrap_or(u64::MAX / 2))
}
