//! What a listing asks for, and what it gets.

use std::time::Duration;

use tenure_core::{Held, KeyPattern, LockKey, Sighting, Ttl, TtlLeft};

use crate::error::NodeErrors;

/// Which locks to list.
#[derive(Debug)]
pub(crate) struct ListRequest {
    pub(crate) pattern: KeyPattern,
    /// Whether every key that matches the pattern may be a lock. Otherwise a scan finds locks only
    /// through tenure's own keys, such as fence keys.
    pub(crate) other_libraries: bool,
    /// The keys to read, instead of searching for them.
    pub(crate) only: Option<Vec<LockKey>>,
    pub(crate) unknown_locks: bool,
    /// A free lock is listed too if its last grant was less than this long ago.
    pub(crate) granted_within: Duration,
    /// The longest TTL of any lock. For this long after losing data, a server may lack a lock that
    /// is still held.
    pub(crate) max_ttl: Ttl,
}

impl ListRequest {
    /// Whether the lock is held or blocked, has waiters, belongs to a job, or has just been granted.
    pub(super) fn wants(&self, sighting: &Sighting) -> bool {
        // Data at a key that is known to be a lock's keeps everybody from acquiring that lock.
        let is_key_of_lock = self.only.is_some() || sighting.inspection.last_number.is_some();
        // Some libraries, such as Redisson, keep a lock in a hash, which looks like ordinary data.
        // So if other libraries' locks are wanted, treat such a key as a lock if it has a TTL.
        let is_lock = |held: &Held| {
            is_key_of_lock
                || !held.is_data()
                || self.other_libraries && held.ttl_left != TtlLeft::Never
        };
        sighting.inspection.held.as_ref().is_some_and(is_lock)
            || sighting.inspection.fault.is_some()
            || !sighting.inspection.waiters.is_empty()
            || sighting.record.is_some()
            || sighting.inspection.since_last_grant().is_some_and(|age| age < self.granted_within)
    }
}

/// A lock that the search has found.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) key: LockKey,
    pub(crate) sighting: Sighting,
    /// Why it is unknown whether the lock is held. The sighting then has only the job's records.
    pub(crate) unknown: Option<NodeErrors>,
}

/// A message from the search, which runs on the engine's thread, to its `Listing`.
#[derive(Debug)]
pub(crate) enum ListMessage {
    Locks(Vec<Found>),
    /// The last message, with the reasons why locks may be missing.
    End(Option<NodeErrors>),
}
