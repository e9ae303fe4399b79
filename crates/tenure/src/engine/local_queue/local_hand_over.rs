//! At nodes without a queue, a client passes the lock among its own callers for a while.

use std::{cell::Cell, time::Duration};

use tenure_core::Timestamp;

use crate::clock;

/// Until when this client takes the lock again at once.
#[derive(Debug, Default)]
pub(in crate::engine) struct LocalHandOver(Cell<Option<Timestamp>>);

impl LocalHandOver {
    /// If the lease that was just granted ends before the returned time, the next caller should try
    /// at once. Later it competes with other clients, by the usual pause.
    pub(in crate::engine) fn begin_or_continue(&self) -> Timestamp {
        let end = self.0.get().unwrap_or_else(|| clock::now() + PERIOD);
        self.0.set(Some(end));
        end
    }

    /// Ends the period that had this end, unless another one has begun.
    pub(in crate::engine) fn end(&self, end: Timestamp) {
        if self.0.get() == Some(end) {
            self.0.set(None);
        }
    }
}

/// Several times the pause after which the next client takes the lock, so that pauses cost little.
const PERIOD: Duration = Duration::from_millis(50);
