//! Messages on standard error. Printing them never blocks, since the process may hold a lock.
//!
//! A thread writes them, since standard error may be a pipe that nobody reads. Tenure cannot make
//! it non-blocking, because the command shares the descriptor.

use std::{
    sync::{
        Arc, Condvar, Mutex, OnceLock, PoisonError,
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread,
    time::Duration,
};

use tenure_core::Shown;

use crate::system::{Standard, block_terminal_stops};

/// Prints a line on standard error, and returns at once. The line is dropped if nobody reads.
pub(crate) fn print_message(message: &str) {
    // A single write, so that the lines of several `tenure` processes on one terminal do not mix.
    let line = format!("tenure: {}\n", one_line(message));
    match WRITER.get_or_init(Writer::start) {
        Some(writer) => writer.push(line),
        // Without a thread, the line is written only if that does not block.
        None if Standard::Error.is_writable() => {
            block_terminal_stops();
            _ = Standard::Error.write_all(line.as_bytes());
        }
        None => {}
    }
}

/// Escapes line breaks and control characters in untrusted text, and limits its length.
pub(crate) fn one_line(text: &str) -> String {
    Shown::new(text.trim_end()).at_most(MAX_LINE).to_string()
}

/// Waits until all messages are written, but gives up if nobody reads.
pub(crate) fn flush() {
    if let Some(Some(writer)) = WRITER.get() {
        writer.flush();
    }
}

static WRITER: OnceLock<Option<Writer>> = OnceLock::new();

/// A thread that writes lines. Its writes may block: others share the descriptor, so it must not be
/// made non-blocking.
#[derive(Debug)]
struct Writer {
    lines: SyncSender<String>,
    unwritten: Arc<Unwritten>,
}

#[derive(Debug, Default)]
struct Unwritten {
    count: Mutex<usize>,
    changed: Condvar,
}

impl Writer {
    /// Starts the thread; `None` if the system cannot start one.
    fn start() -> Option<Self> {
        let (lines, receiver) = sync_channel(MAX_LINES);
        let unwritten = Arc::new(Unwritten::default());
        let shared = Arc::clone(&unwritten);
        let thread = thread::Builder::new().name("tenure-messages".into());
        thread.spawn(move || write(&receiver, &shared)).ok()?;
        Some(Self { lines, unwritten })
    }

    fn push(&self, line: String) {
        *self.unwritten.count.lock().unwrap_or_else(PoisonError::into_inner) += 1;
        if self.lines.try_send(line).is_err() {
            self.unwritten.done();
        }
    }

    fn flush(&self) {
        let mut blocked = Duration::ZERO;
        for _ in 0..MAX_SLICES {
            let count = self.unwritten.count.lock().unwrap_or_else(PoisonError::into_inner);
            let waited =
                self.unwritten.changed.wait_timeout_while(count, SLICE, |count| *count > 0);
            let is_over = waited.is_ok_and(|(_, waited)| !waited.timed_out());
            // Count only the time in which standard error is blocked. On a busy machine, the writer
            // thread may just not have run yet.
            blocked = if Standard::Error.is_writable() { Duration::ZERO } else { blocked + SLICE };
            if is_over || blocked >= FLUSH {
                return;
            }
        }
    }
}

impl Unwritten {
    fn done(&self) {
        *self.count.lock().unwrap_or_else(PoisonError::into_inner) -= 1;
        self.changed.notify_all();
    }
}

fn write(lines: &Receiver<String>, unwritten: &Unwritten) {
    block_terminal_stops();
    for line in lines {
        // Fails if standard error is closed or full.
        _ = Standard::Error.write_all(line.as_bytes());
        unwritten.done();
    }
}

/// The length at which a message is cut. It is enough for the errors of a dozen servers, since each
/// error's length is limited too.
const MAX_LINE: usize = 8_000;

/// The capacity of the queue of unwritten lines, which is more than tenure ever prints at once.
const MAX_LINES: usize = 64;

/// How long `flush` waits while standard error is blocked, such as by a pipe that nobody reads.
const FLUSH: Duration = Duration::from_millis(250);

/// How often `flush` checks whether standard error is blocked.
const SLICE: Duration = Duration::from_millis(50);

/// How many times `flush` waits for `SLICE` at most, which makes five seconds. On a machine that is
/// too busy to write within that time, the last message may be lost.
const MAX_SLICES: u32 = 100;

#[cfg(test)]
mod tests {
    use super::one_line;

    #[test]
    fn a_line_stays_a_line() {
        assert_eq!(one_line("a\nb\u{1b}[2Jc\n"), "a\\nb\\u{1b}[2Jc");
    }
}
