//! Keeps the engine's thread awake for a moment while it expects an event.
//!
//! Waking a thread takes about as long as a round trip to a nearby server. So after a request the
//! thread polls for the reply, and after a reply it polls for the caller's next command. Each poll
//! yields the processor, so that the server or the caller can run on it. Timers and all sockets are
//! served as usual. If the events keep coming too late for this to help, the thread polls less
//! often.

use std::{
    cell::RefCell,
    future::poll_fn,
    task::{Poll, Waker},
    thread,
    time::Duration,
};

use tenure_core::Timestamp;

use crate::clock;

thread_local! {
    /// This thread's state of busy polling. `None` on all threads but those of engines.
    static BUSY_POLL: RefCell<Option<BusyPoll>> = const { RefCell::new(None) };
}

struct BusyPoll {
    /// The waker of the runtime's main future. Waking it makes the runtime poll its sockets without
    /// sleeping.
    runtime: Waker,
    reply: PollWindow,
    command: PollWindow,
}

/// Enables busy polling while the work runs. The runtime must block on this future.
pub(crate) async fn during(work: impl Future<Output = ()>) {
    let runtime = poll_fn(|cx| Poll::Ready(cx.waker().clone())).await;
    let [reply, command] = [FOR_REPLY, FOR_COMMAND].map(PollWindow::new);
    BUSY_POLL.set(Some(BusyPoll { runtime, reply, command }));
    work.await;
    // Drop the waker, which would keep the runtime's descriptors open.
    BUSY_POLL.set(None);
}

/// Records that a request was written to a server.
pub(crate) fn request_written() {
    update(|poll, now| poll.reply.open(now));
}

/// Records that a server has sent something.
pub(crate) fn reply_read() {
    update(|poll, now| {
        poll.reply.close(now);
        poll.command.open(now);
    });
}

/// Records that a caller has sent a command.
pub(crate) fn command_received() {
    // Read the clock only if the thread was polling for a command. During a burst, most commands
    // arrive when it was not, so this saves a clock read for each.
    BUSY_POLL.with_borrow_mut(|poll| {
        if let Some(poll) = poll
            && poll.command.end.is_some()
        {
            poll.command.close(clock::now());
        }
    });
}

/// Called when the runtime is idle. Keeps it from sleeping if an event is expected.
pub(crate) fn before_sleep() {
    update(|poll, now| {
        if poll.reply.is_open(now) || poll.command.is_open(now) {
            // Wake the runtime before yielding the processor. A caller that runs meanwhile can then
            // send its command without a system call to wake it.
            poll.runtime.wake_by_ref();
            thread::yield_now();
        }
    });
}

fn update(change: impl FnOnce(&mut BusyPoll, Timestamp)) {
    BUSY_POLL.with_borrow_mut(|poll| poll.as_mut().map(|poll| change(poll, clock::now())));
}

/// The time in which the thread polls for one kind of event.
///
/// A window that ends without its event is a *miss*, after which some windows are skipped. The
/// number skipped doubles with each miss, and halves whenever the event comes in time (a *hit*). So
/// a brief slowdown changes little.
struct PollWindow {
    length: Duration,
    end: Option<Timestamp>,
    /// The number of windows that remain to be skipped.
    to_skip: u32,
    /// The number of windows to skip after the next miss.
    backoff: u32,
}

impl PollWindow {
    const fn new(length: Duration) -> Self {
        Self { length, end: None, to_skip: 0, backoff: 1 }
    }

    /// Begins a window, unless one is open or this one is skipped.
    fn open(&mut self, now: Timestamp) {
        if !self.is_open(now) {
            self.end = (self.to_skip == 0).then(|| now + self.length);
            self.to_skip = self.to_skip.saturating_sub(1);
        }
    }

    /// Records that the awaited event has come. If a window is open, ends it and counts a hit.
    fn close(&mut self, now: Timestamp) {
        if self.is_open(now) {
            (self.end, self.backoff) = (None, self.backoff.div_ceil(2));
        }
    }

    /// Whether to poll. Counts a window that has ended as a miss.
    fn is_open(&mut self, now: Timestamp) -> bool {
        if self.end.take_if(|end| *end <= now).is_some() {
            (self.to_skip, self.backoff) = (self.backoff, (2 * self.backoff).min(MAX_BACKOFF));
        }
        self.end.is_some()
    }
}

/// How long to poll for a reply: two round trips on one host, each of which takes 20 to 50 µs.
const FOR_REPLY: Duration = Duration::from_micros(100);

/// How long to poll for a caller's next command, which is enough to wake the caller. Twice as long
/// was no faster: see `docs/contributing/decisions.md`.
const FOR_COMMAND: Duration = Duration::from_micros(50);

/// The most windows that are skipped after a miss. At this limit, misses cost less than 1 µs per
/// request.
const MAX_BACKOFF: u32 = 256;

#[cfg(test)]
mod tests {
    use super::*;

    /// Expects an event every millisecond, which arrives after these microseconds. Returns the
    /// indices of those that the thread polled for.
    fn polled(delays: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let mut window = PollWindow::new(FOR_REPLY);
        let expect = |(index, delay): (u64, u64)| {
            let now = Timestamp::from_nanos(index * 1_000_000);
            window.open(now);
            let is_open = window.is_open(now);
            window.close(now + Duration::from_micros(delay));
            is_open.then_some(index)
        };
        (0..).zip(delays).filter_map(expect).collect()
    }

    #[test]
    fn a_distant_server_is_rarely_polled() {
        assert_eq!(polled([100; 800]), [0, 2, 5, 10, 19, 36, 69, 134, 263, 520, 777]);
    }

    #[test]
    fn a_single_late_reply_skips_one_window() {
        assert_eq!(polled([99, 500, 99, 99, 500, 99, 99, 99]), [0, 1, 3, 4, 6, 7]);
    }
}
