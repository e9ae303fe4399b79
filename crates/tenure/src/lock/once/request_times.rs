//! When a job's loop has waited for the servers.
//!
//! A stall that causes no error, such as the wait for a restarting replica, can outlast a short
//! period. These times tell it from a long run or a pause.

use std::{
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tenure_core::Timestamp;

use crate::clock;

/// The latest waits of one loop. A clone shares them, so that a run can add that for its result.
#[derive(Clone, Debug, Default)]
pub(super) struct RequestTimes(Arc<Mutex<Waits>>);

/// Enough waits for a whole round of a loop: a read, the try, the result and the next read.
type Waits = [Range<Timestamp>; 4];

impl RequestTimes {
    /// Begins a wait, which ends when the result is dropped.
    pub(super) fn begin(&self) -> RequestTimer {
        RequestTimer { times: self.clone(), began: clock::now() }
    }

    /// Whether the waits have taken over half of this `span`, which ends now.
    pub(super) fn fill_most_of(&self, span: Duration) -> bool {
        let start = clock::now().before(span);
        let waited: Duration =
            self.waits().iter().map(|wait| wait.end.since(wait.start.max(start))).sum();
        waited > span / 2
    }

    fn waits(&self) -> MutexGuard<'_, Waits> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A wait for the servers that has not ended yet.
#[must_use = "the wait ends when this is dropped"]
pub(super) struct RequestTimer {
    times: RequestTimes,
    began: Timestamp,
}

impl Drop for RequestTimer {
    fn drop(&mut self) {
        let mut waits = self.times.waits();
        waits.rotate_right(1);
        let [latest, ..] = &mut *waits;
        *latest = self.began..clock::now();
    }
}
