//! Tells the host language (Python or Node.js) that a call can make progress, without waiting for
//! it.

use std::{
    fmt, mem,
    sync::{Arc, Mutex},
    task::{Wake, Waker},
};

use crate::process::locked;

/// Notifies the host language by calling one of its functions, on any thread. That function must
/// not block.
pub struct Bell {
    ring: Box<dyn Fn() + Send + Sync>,
    rings_once_per_batch: bool,
    /// The IDs of the calls that were woken and that the host has not taken yet.
    woken: Mutex<Vec<u64>>,
}

impl Bell {
    /// Creates a bell that calls `ring` at every wake. Use it if a signal handler's exception can
    /// keep the host from calling [`take_woken`](Self::take_woken) after a ring. The next ring then
    /// makes up for the missed one.
    pub fn new(ring: impl Fn() + Send + Sync + 'static) -> Arc<Self> {
        Self::with(Box::new(ring), false)
    }

    /// Creates a bell that calls `ring` only for the first woken call after each
    /// [`take_woken`](Self::take_woken).
    pub fn once_per_batch(ring: impl Fn() + Send + Sync + 'static) -> Arc<Self> {
        Self::with(Box::new(ring), true)
    }

    fn with(ring: Box<dyn Fn() + Send + Sync>, rings_once_per_batch: bool) -> Arc<Self> {
        Arc::new(Self { ring, rings_once_per_batch, woken: Mutex::default() })
    }

    /// Returns a waker that rings this bell. `call` is the ID that the bell reports, which is
    /// needed if several calls share the bell.
    pub fn waker(self: &Arc<Self>, call: Option<u64>) -> Waker {
        Waker::from(Arc::new(BellPull { bell: Arc::clone(self), call }))
    }

    /// Removes and returns the IDs of the calls that have been woken.
    pub fn take_woken(&self) -> Vec<u64> {
        mem::take(&mut locked(&self.woken))
    }

    pub(crate) fn ring(&self, call: Option<u64>) {
        let mut woken = locked(&self.woken);
        let has_rung = !woken.is_empty();
        // A call that waits for several replies is woken by each, but needs only one poll.
        if woken.last() != call.as_ref() {
            woken.extend(call);
        }
        drop(woken);
        if !(has_rung && self.rings_once_per_batch) {
            (self.ring)();
        }
    }
}

impl fmt::Debug for Bell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Bell")
    }
}

struct BellPull {
    bell: Arc<Bell>,
    call: Option<u64>,
}

impl Wake for BellPull {
    fn wake(self: Arc<Self>) {
        self.bell.ring(self.call);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_that_is_woken_many_times_in_a_row_is_reported_once() {
        let bell = Bell::new(|| {});
        for call in [7, 7, 7, 8] {
            bell.ring(Some(call));
        }
        assert_eq!(bell.take_woken(), [7, 8]);
        bell.ring(Some(8));
        assert_eq!(bell.take_woken(), [8]);
    }
}
