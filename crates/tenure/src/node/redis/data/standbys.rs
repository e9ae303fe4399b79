//! Early reads that wait at the server for their lock's hand-over.
//!
//! A standby waits behind `XREAD BLOCK`, so `INFO` counts it among `blocked_clients`.

use std::{
    cell::{Cell, RefCell},
    collections::VecDeque,
    time::Duration,
};

use bytes::BytesMut;
use tenure_core::{FencingToken, LockKey, Timestamp, wire};

use super::attempt::QueuedAttempt;
use crate::{clock, node::redis::resp};

/// The stream to which a finish adds the fencing token of its hand-over, and the last one that
/// does not concern the waiter.
#[derive(Debug)]
pub(super) struct Bell {
    key: Vec<u8>,
    after: FencingToken,
}

impl Bell {
    /// How long a read waits for the bell. After longer work, a saved round trip does not matter.
    pub(super) const MAX_WAIT: Duration = Duration::from_millis(100);

    pub(super) fn new(lock: &LockKey, after: FencingToken) -> Self {
        Self { key: wire::bell_key(lock), after }
    }

    /// Appends the command that blocks its connection until the bell rings.
    pub(super) fn write_wait(&self, out: &mut BytesMut) {
        let (mut millis, mut after) = (itoa::Buffer::new(), itoa::Buffer::new());
        let millis = millis.format(Self::MAX_WAIT.as_millis()).as_bytes();
        let after = after.format(self.after.get()).as_bytes();
        resp::encode(out, &[b"XREAD", b"BLOCK", millis, b"STREAMS", &self.key, after]);
    }
}

/// An early read, and the bell that it waits for.
pub(super) struct Standby {
    pub(super) bell: Bell,
    pub(super) read: QueuedAttempt,
    /// Whether the server has refused `XREAD` as such.
    pub(super) is_refused: bool,
}

/// The standbys of a pool.
#[derive(Default)]
pub(super) struct Standbys {
    /// Those that have no connection yet.
    queue: RefCell<VecDeque<Standby>>,
    /// The number of those that block a connection.
    blocking: Cell<usize>,
    /// Until when none is accepted, after a refusal.
    pause_end: Cell<Timestamp>,
}

impl Standbys {
    pub(super) fn push(&self, standby: Standby) {
        self.queue.borrow_mut().push_back(standby);
    }

    pub(super) fn are_paused(&self) -> bool {
        clock::now() < self.pause_end.get()
    }

    /// The number of those that wait for a connection. Forgets those that are no longer wanted.
    pub(super) fn queued(&self) -> usize {
        let mut queue = self.queue.borrow_mut();
        queue.retain(|Standby { read, .. }| {
            !read.caller.is_closed() && clock::now() < read.attempt.send_by
        });
        queue.len()
    }

    /// Whether one waits, and may have one of `open_count` connections. One connection always stays
    /// free of standbys, since the finish that rings their bell may need it.
    pub(super) fn may_begin(&self, open_count: usize) -> bool {
        self.blocking.get() + 1 < open_count && self.queued() > 0
    }

    /// Takes the next one, which counts as blocking until [`Self::end`].
    pub(super) fn begin(&self, open_count: usize) -> Option<Standby> {
        if !self.may_begin(open_count) {
            return None;
        }
        self.blocking.update(|count| count + 1);
        self.queue.borrow_mut().pop_front()
    }

    pub(super) fn end(&self, standby: &Standby) {
        self.blocking.update(|count| count - 1);
        if standby.is_refused {
            self.pause_end.set(clock::now() + REFUSED_PAUSE);
        }
    }

    pub(super) fn clear_queue(&self) {
        self.queue.take();
    }
}

/// How long no read stands by after the server has refused `XREAD`, as in the Go client. Each denial
/// raises counters on which operators may alert.
const REFUSED_PAUSE: Duration = Duration::from_secs(60);
