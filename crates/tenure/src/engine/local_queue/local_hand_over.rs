//! At nodes without a queue, a client passes the lock among its own callers for a while.

use std::{cell::Cell, time::Duration};

use tenure_core::Timestamp;

use crate::clock;

/// The end of the current period in which this client retakes the lock right after each of its own
/// releases. `None` outside such a period.
#[derive(Debug, Default)]
pub(in crate::engine) struct LocalHandOver(Cell<Option<Timestamp>>);

impl LocalHandOver {
    /// Starts a period of local hand-overs unless one is running, and returns its end. If the lease
    /// that was just granted ends within the period, the next local caller should try at once.
    /// Otherwise it pauses as usual, and competes with other clients.
    pub(in crate::engine) fn begin_or_continue(&self) -> Timestamp {
        let end = self.0.get().unwrap_or_else(|| clock::now() + PERIOD);
        self.0.set(Some(end));
        end
    }

    /// Ends the period that lasts until `end`. Does nothing if another period has begun.
    pub(in crate::engine) fn end(&self, end: Timestamp) {
        if self.0.get() == Some(end) {
            self.0.set(None);
        }
    }
}

/// How long a client passes the lock among its own callers. After each period, the lock is unused
/// until some client polls. The period is several times that gap, so little time is lost.
const PERIOD: Duration = Duration::from_millis(50);
