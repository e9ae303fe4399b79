//! Writes output that must not be dropped, although the write may block. A thread writes it, so
//! that tenure still obeys signals and time limits.

use std::{
    io,
    sync::mpsc::{Receiver, TryRecvError, channel},
    task::Waker,
    thread,
};

use crate::{
    events::{Event, Events},
    exit,
    failure::Failure,
    system::{Moment, Standard},
};

/// The result of writing.
#[derive(Debug)]
pub(crate) enum Output {
    /// Everything was written.
    Written,
    /// Writing failed.
    Failed(io::Error),
    /// A signal arrived first.
    Signal(i32),
}

/// Prints a line on standard output. Gives up after a signal, or at `until`.
pub(crate) fn print(line: String, events: &mut Events, until: Moment) -> Output {
    let written = start(move || Standard::Output.write_all(line.as_bytes()), Some(events.waker()));
    loop {
        match written.try_recv() {
            Ok(Ok(())) => return Output::Written,
            Ok(Err(error)) => return Output::Failed(error),
            Err(TryRecvError::Disconnected) => return Output::Failed(no_thread()),
            Err(TryRecvError::Empty) => {}
        }
        match events.next(Some(until)) {
            Some(Event::Signal(signal)) if signal != signal_hook::consts::SIGCHLD => {
                return Output::Signal(signal);
            }
            Some(_) => {}
            None => return Output::Failed(io::ErrorKind::TimedOut.into()),
        }
    }
}

/// Prints text on standard output.
///
/// # Errors
///
/// A [`Failure`] if it cannot be written. It is not an error if the reader has closed the pipe, as
/// `head` does.
pub(crate) fn show(text: &str) -> Result<(), Failure> {
    match Standard::Output.write_all(text.as_bytes()) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        Err(error) => Err(not_shown(&error)),
    }
}

/// The failure if standard output cannot be written.
pub(crate) fn not_shown(error: &io::Error) -> Failure {
    let code = exit::of_system(error, exit::NOT_WRITTEN);
    Failure::new(code, format!("cannot write to standard output: {error}"))
}

/// Runs `write` on a new thread. Its result is sent through the returned channel, and then the
/// waker is woken.
pub(crate) fn start(
    write: impl FnOnce() -> io::Result<()> + Send + 'static,
    waker: Option<Waker>,
) -> Receiver<io::Result<()>> {
    let (sender, receiver) = channel();
    let thread = thread::Builder::new().name("tenure-output".into());
    // If the thread cannot start, the receiver finds the channel closed.
    _ = thread.spawn(move || {
        // Fails if the receiver is gone.
        _ = sender.send(write());
        if let Some(waker) = waker {
            waker.wake();
        }
    });
    receiver
}

/// The error if the system cannot start a thread.
pub(crate) fn no_thread() -> io::Error {
    io::Error::from_raw_os_error(libc::EAGAIN)
}
