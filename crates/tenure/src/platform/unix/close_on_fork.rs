//! Closes the engine's sockets in a forked child.
//!
//! A waiter counts as alive while its connection is open. If a child kept a copy of the socket, the
//! waiters of a killed parent would each block the queue for the TTL of a hand-over. Only some
//! systems have the flag `FD_CLOFORK`, so a `pthread_atfork` handler closes the sockets instead.

use std::{
    os::fd::{AsRawFd, RawFd},
    sync::{
        Once,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
};

/// A bitmap of the sockets to close in a forked child. It has a bit for each descriptor below 2^20,
/// Linux's default ceiling on open files. It uses atomics, since a child could inherit a mutex in
/// its locked state. Pages that are never written take no memory.
static MARKS: [AtomicU64; WORDS] = [const { AtomicU64::new(0) }; WORDS];

/// How many leading words of `MARKS` may contain a mark.
static USED: AtomicUsize = AtomicUsize::new(0);

const WORDS: usize = (1 << 20) / 64;

/// Marks a socket to be closed in forked children. This value must be dropped before the socket is
/// closed.
///
/// Only the engine's thread may own the socket. A child lacks that thread, so nothing there closes
/// the descriptor a second time.
#[derive(Debug)]
pub(crate) struct CloseOnFork(usize);

impl CloseOnFork {
    pub(crate) fn mark(socket: &impl AsRawFd) -> Option<Self> {
        static HANDLER: Once = Once::new();
        HANDLER.call_once(|| {
            #[expect(unsafe_code, reason = "no safe crate registers a handler of `fork`")]
            // SAFETY: the handler is async-signal-safe, and does not unwind. If the C library
            // refuses it, children keep the sockets.
            unsafe {
                libc::pthread_atfork(None, None, Some(close_marked));
            }
        });
        let number = usize::try_from(socket.as_raw_fd()).ok()?;
        let word = MARKS.get(number / 64)?;
        USED.fetch_max(number / 64 + 1, Ordering::SeqCst);
        word.fetch_or(1 << (number % 64), Ordering::SeqCst);
        Some(Self(number))
    }
}

impl Drop for CloseOnFork {
    fn drop(&mut self) {
        if let Some(word) = MARKS.get(self.0 / 64) {
            word.fetch_and(!(1 << (self.0 % 64)), Ordering::SeqCst);
        }
    }
}

/// Closes all marked sockets. Runs in the child, before `fork` returns there.
extern "C" fn close_marked() {
    let used = MARKS.iter().take(USED.load(Ordering::SeqCst));
    for (first, word) in (0..).step_by(64).zip(used) {
        let marks = word.swap(0, Ordering::SeqCst);
        for bit in (0..64).filter(|bit| marks & (1 << bit) != 0) {
            let socket: RawFd = first + bit;
            #[expect(unsafe_code, reason = "the socket's owner does not exist in this process")]
            // SAFETY: only the parent's engine uses this descriptor. Closing a copy sends nothing.
            unsafe {
                libc::close(socket);
            }
        }
    }
}
