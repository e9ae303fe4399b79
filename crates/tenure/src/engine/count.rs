//! Counts operations in progress.

use std::rc::Rc;

use tokio::sync::Notify;

/// Counts operations in progress. Each operation holds a clone of the `Rc`, so the count is the
/// number of those clones.
#[derive(Debug, Default)]
pub(super) struct OpenCount(Rc<Notify>);

impl OpenCount {
    /// Counts an operation for as long as the returned value lives.
    pub(super) fn begin(&self) -> Counted {
        Counted(Rc::clone(&self.0))
    }

    pub(super) fn get(&self) -> usize {
        Rc::strong_count(&self.0) - 1
    }

    /// Resolves when the next operation ends.
    pub(super) async fn one_ended(&self) {
        self.0.notified().await;
    }
}

/// An operation in progress.
#[derive(Debug)]
pub(super) struct Counted(Rc<Notify>);

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.notify_waiters();
    }
}
