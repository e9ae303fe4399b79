//! Delays the release of a lease until the record of its job is written.
//!
//! A server writes a job's record only for the holder of the lock. A cancelled caller drops its
//! guard at once, so its release could overtake a record that is being retried, or that uses the
//! connection that waits for replicas. So the release waits here for the record, and later commands
//! for the lock wait for the release. Closing the client and exiting wait for the record as for a
//! release.
//!
//! The withdrawal of a start takes over from that start: it follows it on the same connection
//! without waiting for its answer, and the release then waits only for the withdrawal.

use std::cell::RefCell;

use foldhash::HashMap;
use tenure_core::LockKey;

use super::{
    command::Command,
    count::Counted,
    inbox::Permit,
    lease::LeaseId,
    release::{ReleaseInProgress, Releases},
};

#[derive(Default)]
pub(super) struct Recordings {
    by_lease: RefCell<HashMap<LeaseId, Recording>>,
    behind_release: RefCell<HashMap<LockKey, Vec<(Command, Permit)>>>,
}

struct Recording {
    /// The lock whose later commands wait for this record. `None` once they have been let through,
    /// because the record is written or takes too long.
    key: Option<LockKey>,
    release: Option<Command>,
    /// Whether the record is the withdrawal of a start.
    is_withdrawal: bool,
    _delays_close: ReleaseInProgress,
    _delays_stop: Counted,
}

impl Recordings {
    pub(super) fn begin(
        &self,
        lease: LeaseId,
        key: LockKey,
        is_withdrawal: bool,
        releases: &Releases,
    ) {
        let mut by_lease = self.by_lease.borrow_mut();
        let recording = by_lease.entry(lease).or_insert_with(|| Recording {
            key: Some(key),
            release: None,
            is_withdrawal,
            _delays_close: releases.begin(),
            _delays_stop: releases.begin_retrying(),
        });
        recording.is_withdrawal = is_withdrawal;
    }

    /// Whether a withdrawal has taken over from the lease's record in progress, and perhaps ended.
    pub(super) fn is_withdrawn(&self, lease: LeaseId) -> bool {
        self.by_lease.borrow().get(&lease).is_none_or(|recording| recording.is_withdrawal)
    }

    /// Whether a record of this lease's job is being written.
    pub(super) fn has(&self, lease: LeaseId) -> bool {
        self.by_lease.borrow().contains_key(&lease)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_lease.borrow().is_empty()
    }

    /// Returns the command if it can run now. Otherwise keeps it for later, since it must follow
    /// the record of a job.
    pub(super) fn admit(&self, command: Command, permit: Permit) -> Option<(Command, Permit)> {
        let mut behind_release = self.behind_release.borrow_mut();
        if let Command::Release { lease, .. } = &command
            && let Some(recording) = self.by_lease.borrow_mut().get_mut(lease)
        {
            if let Some(key) = &recording.key {
                behind_release.entry(key.clone()).or_default();
            }
            recording.release = Some(command);
            return None;
        }
        let Some(waiting) = command.key().and_then(|key| behind_release.get_mut(key)) else {
            return Some((command, permit));
        };
        waiting.push((command, permit));
        None
    }

    /// Returns the commands that wait for this lease's release, and delays no further ones.
    pub(super) fn take_later(&self, lease: LeaseId) -> Vec<(Command, Permit)> {
        let key = self.by_lease.borrow_mut().get_mut(&lease).and_then(|it| it.key.take());
        key.and_then(|key| self.behind_release.borrow_mut().remove(&key)).unwrap_or_default()
    }

    /// Marks the lease's record as finished, and returns the release that has waited for it, if
    /// any.
    pub(super) fn end(&self, lease: LeaseId) -> Option<Command> {
        self.by_lease.borrow_mut().remove(&lease)?.release
    }

    /// Drops the commands that wait behind a release. Their callers get `EngineStopped`.
    pub(super) fn drop_later_commands(&self) {
        self.behind_release.take();
    }
}
