//! Whether work is running under a lease, so that closing the client must not release it.

use std::{
    sync::{
        OnceLock,
        atomic::{AtomicU32, Ordering},
    },
    thread::{self, ThreadId},
};

/// Counts the blocks of work under one lease. It locks no mutex, since a forked child may end a
/// block.
#[derive(Debug, Default)]
pub(crate) struct WorkCount {
    /// The number of blocks, plus [`CLOSED`]. Both share one atomic, so either the close sees a
    /// block, or that block sees the close.
    state: AtomicU32,
    /// The thread that the first block occupies, unless that block is async.
    thread: OnceLock<ThreadId>,
}

impl WorkCount {
    /// Counts a block. Returns false if the client is closing, and may have released the lease.
    pub(crate) fn begin(&self) -> bool {
        self.state.fetch_add(1, Ordering::AcqRel) < CLOSED
    }

    pub(crate) fn end(&self) {
        self.state.fetch_sub(1, Ordering::AcqRel);
    }

    /// Notes that the work runs on the current thread.
    pub(crate) fn occupy_thread(&self) {
        self.thread.get_or_init(|| thread::current().id());
    }

    /// Whether the work runs on this thread, and so cannot end while that thread waits.
    pub(in crate::engine) fn blocks(&self, thread: ThreadId) -> bool {
        self.thread.get() == Some(&thread)
    }

    /// Notes that the client is closing, and returns whether a block is running.
    pub(in crate::engine) fn close(&self) -> bool {
        self.state.fetch_or(CLOSED, Ordering::AcqRel) & !CLOSED > 0
    }
}

/// The bit of `WorkCount::state` that says that the client is closing.
const CLOSED: u32 = 1 << 31;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn either_the_close_sees_a_block_or_the_block_sees_the_close() {
        let early = WorkCount::default();
        assert!(early.begin() && early.begin());
        early.end();
        assert!(early.close());

        let late = WorkCount::default();
        assert!(late.begin());
        late.end();
        assert!(!late.close());
        assert!(!late.begin());
    }
}
