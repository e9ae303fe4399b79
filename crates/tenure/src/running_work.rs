//! Marks the time during which work runs under a lease.

use std::sync::Arc;

use tenure_core::LossReason;

use crate::engine::LeaseCell;

/// Work under a lease. While this value lives, closing the client only reports the loss of that
/// lease, and leaves the release to its holder.
#[must_use = "if unused, closing the client releases the lock under the work"]
#[derive(Debug)]
pub struct RunningWork(Arc<LeaseCell>);

impl RunningWork {
    pub(crate) fn begin(cell: &Arc<LeaseCell>) -> Self {
        if !cell.work().begin() {
            // The close has found no work, and may be releasing the lease right now. The work must
            // see the loss at its first check.
            cell.lose(LossReason::EngineStopped);
        }
        Self(Arc::clone(cell))
    }

    /// Notes that the work occupies the current thread, so a close on that thread does not wait for
    /// it.
    pub fn on_this_thread(self) -> Self {
        self.0.work().occupy_thread();
        self
    }
}

impl Drop for RunningWork {
    fn drop(&mut self) {
        self.0.work().end();
    }
}
