//! Writes pending releases before the program exits, even if the client is kept in a `static`.
//!
//! Normally, dropping the last handle flushes the releases, but a `static` is never dropped. So
//! this module registers a flush that the C library calls when `main` returns, or on
//! [`std::process::exit`]. On Windows, `exit` bypasses the C library, so the keys of pending
//! releases expire by their TTL.

use std::{
    mem,
    sync::{Mutex, Once, PoisonError, TryLockError},
    thread,
    time::{Duration, Instant},
};

use tokio::sync::oneshot::{self, error::TryRecvError};

use super::{
    command::Command,
    inbox::{Inbox, WeakInbox},
};

/// The engines of this process.
static ENGINES: Mutex<Vec<WeakInbox<Command>>> = Mutex::new(Vec::new());

/// Registers an engine to be flushed at exit.
pub(super) fn register(inbox: &Inbox<Command>) {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        #[expect(unsafe_code, reason = "no safe crate registers an exit handler")]
        // SAFETY: the function may be called at any time, on any thread, and does not unwind. If
        // the C library refuses to register it, nothing is flushed at exit.
        unsafe {
            libc::atexit(flush);
        }
    });
    let mut engines = ENGINES.lock().unwrap_or_else(PoisonError::into_inner);
    engines.retain(|engine| engine.status.is_alive());
    engines.push(inbox.downgrade());
}

/// Waits until all releases are written, with the same time limit as when an engine's last handle
/// is dropped.
///
/// This function must use no thread-local value with a destructor, since at exit such values may
/// already be destroyed.
extern "C" fn flush() {
    let end = Instant::now() + EXIT_FLUSH + EXIT_GRACE;
    let mut flushed = Vec::new();
    for engine in engines(end) {
        if engine.status.is_alive()
            && engine.status.has_open_releases()
            && let Some(inbox) = engine.upgrade()
        {
            let (reply, done) = oneshot::channel();
            inbox.send(Command::Flush { reply });
            flushed.push(done);
            // `inbox` may have become the last handle, and dropping it would stop the engine now.
            mem::forget(inbox);
        }
    }
    for mut done in flushed {
        while done.try_recv() == Err(TryRecvError::Empty) && Instant::now() < end {
            thread::sleep(FLUSH_POLL);
        }
    }
}

/// Takes the registered engines. Returns none if the list is still locked at `end`, which can
/// happen in a forked child.
fn engines(end: Instant) -> Vec<WeakInbox<Command>> {
    loop {
        match ENGINES.try_lock() {
            Ok(mut engines) => return mem::take(&mut engines),
            Err(TryLockError::Poisoned(engines)) => return mem::take(&mut engines.into_inner()),
            Err(TryLockError::WouldBlock) if Instant::now() < end => thread::sleep(FLUSH_POLL),
            Err(TryLockError::WouldBlock) => return Vec::new(),
        }
    }
}

/// How long the engine goes on writing queued releases, when its last handle is dropped or the
/// program exits. The waiting thread allows `EXIT_GRACE` more.
pub(super) const EXIT_FLUSH: Duration = Duration::from_millis(250);

/// How much longer than `EXIT_FLUSH` to wait for the engine. The engine ends the flush by itself,
/// so this matters only if its thread gets no CPU time.
pub(super) const EXIT_GRACE: Duration = Duration::from_millis(50);

/// How often a flush checks whether it is done.
pub(super) const FLUSH_POLL: Duration = Duration::from_micros(200);
