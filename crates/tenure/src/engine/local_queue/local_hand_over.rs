//! At nodes without a queue, a client passes the lock among its own callers for a while.

use std::{cell::Cell, time::Duration};

use tenure_core::Timestamp;

use crate::clock;

/// The end of the current period in which this client retakes the lock right after each of its own
/// releases. `None` outside such a period.
#[derive(Debug, Default)]
pub(in crate::engine) struct LocalHandOver(Cell<Option<Timestamp>>);

impl LocalHandOver {
    /// Starts a period unless one is running, and returns its end. If the lease that was just
    /// granted ends before then, the next caller should try at once. Afterwards that caller
    /// competes with other clients, after the usual pause.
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

/// How long a client passes the lock among its own callers. It is several times the pause after
/// which the next client takes the lock, so that those pauses cost little.
const PERIOD: Duration = Duration::from_millis(50);
