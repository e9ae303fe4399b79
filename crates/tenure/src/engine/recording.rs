//! Delays the release of a lease until the record of its job is written.
//!
//! A server writes a job's record only for the holder of the lock. A cancelled caller drops its
//! guard at once, so its release could overtake a record that is being retried, or that uses the
//! connection that waits for replicas. So the release waits here for the record, and later commands
//! for the lock wait for the release. A second record of the lease, such as the withdrawal of a
//! start, also waits for the first. Closing the client and exiting wait for the record as for a
//! release.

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
    /// The lease's own commands that wait for this record, in order: further records, and the
    /// release.
    of_lease: Vec<Command>,
    _delays_close: ReleaseInProgress,
    _delays_stop: Counted,
}

impl Recordings {
    pub(super) fn begin(&self, lease: LeaseId, key: LockKey, releases: &Releases) {
        let recording = Recording {
            key: Some(key),
            of_lease: Vec::new(),
            _delays_close: releases.begin(),
            _delays_stop: releases.begin_retrying(),
        };
        self.by_lease.borrow_mut().insert(lease, recording);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_lease.borrow().is_empty()
    }

    /// Returns the command if it can run now. Otherwise keeps it for later, since it must follow
    /// the record of a job.
    pub(super) fn admit(&self, command: Command, permit: Permit) -> Option<(Command, Permit)> {
        let mut behind_release = self.behind_release.borrow_mut();
        if let Command::Release { lease, .. } | Command::WriteRecord { lease, .. } = &command
            && let Some(recording) = self.by_lease.borrow_mut().get_mut(lease)
        {
            if let Some(key) = &recording.key {
                behind_release.entry(key.clone()).or_default();
            }
            recording.of_lease.push(command);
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

    /// Marks the lease's record as finished, and returns the lease's own commands that have waited
    /// for it.
    pub(super) fn end(&self, lease: LeaseId) -> Vec<Command> {
        let recording = self.by_lease.borrow_mut().remove(&lease);
        recording.map(|recording| recording.of_lease).unwrap_or_default()
    }

    /// Drops the commands that wait behind a release. Their callers get `EngineStopped`.
    pub(super) fn drop_later_commands(&self) {
        self.behind_release.take();
    }
}
