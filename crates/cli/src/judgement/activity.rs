//! Signs of how much a lock is in demand. A snapshot of its holder and its queue does not show
//! that.

use std::time::Duration;

use tenure::{Inspection, list::ListedLock};

/// The signs of demand that were observed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Activity {
    /// Whether many callers run out of time; `None` if the queue was not read, or there is none.
    pub(crate) overloaded: Option<bool>,
    /// Whether successive samples have each found a new grant.
    pub(crate) is_changing_hands: bool,
}

impl Activity {
    /// Returns the activity that a single sample shows. That cannot reveal a lock changing hands.
    pub(crate) fn of_listed(listed: &ListedLock) -> Self {
        let overloaded = listed.inspection.waiting.map(|_| listed.is_overloaded);
        Self { overloaded, is_changing_hands: false }
    }

    pub(crate) fn is_overloaded(self) -> bool {
        self.overloaded == Some(true)
    }
}

/// The delay after which `status` and `list` read a lock again, to see whether it is changing
/// hands. They do so only if its last grant is more recent than this.
pub(crate) const SECOND_LOOK: Duration = Duration::from_millis(100);

/// Whether the last grant of the lock is younger than this time.
pub(crate) fn was_granted_within(lock: &Inspection, time: Duration) -> bool {
    lock.since_last_grant().is_some_and(|age| age < time)
}

/// Whether the lock was granted between two samples.
pub(crate) fn was_granted_between(earlier: &Inspection, later: &Inspection) -> bool {
    later.last_number > earlier.last_number
}
