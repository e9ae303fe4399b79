//! Waits for signals and wake-ups with a single self-pipe.

use std::{
    collections::VecDeque,
    future::Future,
    io::{self, Write},
    os::{fd::AsFd as _, unix::net::UnixStream},
    pin::{Pin, pin},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
};

use signal_hook::{
    consts::{SIGCHLD, SIGHUP, SIGINT, SIGTERM, SIGUSR1, SIGUSR2},
    flag::register_conditional_shutdown,
    iterator::{backend::SignalDelivery, exfiltrator::SignalOnly},
};

use crate::{
    exit,
    system::{ENDING, Moment, SystemTimer, is_ignored, receive},
};

/// If tenure is PID 1, as in a container, makes terminating signals end the process until
/// [`Events::watch`] is called. Handlers are needed for that, since the kernel discards the signals
/// that PID 1 does not handle.
pub(crate) fn end_by_signals() {
    if std::process::id() != 1 {
        return;
    }
    for signal in ending() {
        let code = exit::of_signal(signal).into();
        // Fails only for a signal that the system does not have.
        _ = register_conditional_shutdown(signal, code, &ARE_UNWATCHED);
    }
}

/// True until [`Events`] takes over the handling of signals.
static ARE_UNWATCHED: AtomicBool = AtomicBool::new(true);

/// An event for the main thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// A future that was polled should be polled again.
    Woken,
    /// The process received this signal.
    Signal(i32),
}

/// Signals and wake-ups, in no particular order.
///
/// Blocking calls could not be interrupted by a signal. So the main thread polls futures, and
/// sleeps on a timer and on one socket to which signal handlers and wakers write.
#[derive(Debug)]
pub(crate) struct Events {
    delivery: SignalDelivery<UnixStream, SignalOnly>,
    came: VecDeque<i32>,
    self_pipe: Arc<SelfPipe>,
    waker: Waker,
    timer: SystemTimer,
    was_told_to_end: bool,
    /// The signals that do not end a wait.
    reloads: &'static [i32],
}

impl Events {
    /// Receives signals from now on, instead of their default action.
    ///
    /// # Errors
    ///
    /// An error of the operating system.
    pub(crate) fn watch() -> io::Result<Self> {
        let (reader, writer) = UnixStream::pair()?;
        writer.set_nonblocking(true)?;
        let self_pipe =
            Arc::new(SelfPipe { woken: AtomicBool::new(false), socket: writer.try_clone()? });
        // SIGCHLD is handled even if it was ignored, since the kernel would then discard the
        // command's exit status.
        let wanted: Vec<i32> = ending().chain([SIGCHLD]).collect();
        receive(&wanted);
        let delivery = SignalDelivery::with_pipe(reader, writer, SignalOnly, wanted)?;
        ARE_UNWATCHED.store(false, Ordering::Relaxed);
        let waker = Waker::from(Arc::clone(&self_pipe));
        let timer = SystemTimer::new()?;
        Ok(Self {
            delivery,
            came: VecDeque::new(),
            self_pipe,
            waker,
            timer,
            was_told_to_end: false,
            reloads: &[],
        })
    }

    /// Also receives this signal from now on, unless the process was started with it ignored.
    ///
    /// # Errors
    ///
    /// An error of the operating system.
    pub(crate) fn watch_also(&self, signal: i32) -> io::Result<()> {
        if is_ignored(signal) {
            return Ok(());
        }
        receive(&[signal]);
        self.delivery.handle().add_signal(signal)
    }

    /// Waits for the next event; `None` if there is none until `until`.
    pub(crate) fn next(&mut self, until: Option<Moment>) -> Option<Event> {
        loop {
            self.came.extend(self.delivery.pending());
            if let Some(signal) = self.came.pop_front() {
                self.was_told_to_end |= matches!(signal, SIGTERM | SIGINT);
                return Some(Event::Signal(signal));
            }
            if self.self_pipe.woken.swap(false, Ordering::AcqRel) {
                return Some(Event::Woken);
            }
            if until.is_some_and(|until| until <= Moment::now()) {
                return None;
            }
            self.timer.wait(self.delivery.get_read().as_fd(), until);
        }
    }

    /// Whether SIGTERM or SIGINT has been received. Other signals are not recorded here, since they
    /// may be meant for the command alone, as SIGHUP often is.
    pub(crate) const fn was_told_to_end(&self) -> bool {
        self.was_told_to_end
    }

    /// Makes waits ignore the signals that reload a service or rotate its logs. SIGHUP is among
    /// them only without a terminal, since at a terminal it means that the user has left.
    pub(crate) const fn survive_reloads(&mut self, has_terminal: bool) {
        self.reloads = if has_terminal { &[SIGUSR1, SIGUSR2] } else { &[SIGHUP, SIGUSR1, SIGUSR2] };
    }

    /// Whether a wait goes on after this signal.
    pub(crate) fn survives(&self, signal: i32) -> bool {
        self.reloads.contains(&signal)
    }

    /// A waker that causes [`Event::Woken`], for any thread.
    pub(crate) fn waker(&self) -> Waker {
        self.waker.clone()
    }

    /// Polls a future. If it is not ready, an [`Event::Woken`] follows when it may be.
    pub(crate) fn poll<F: Future>(&self, future: Pin<&mut F>) -> Option<F::Output> {
        match future.poll(&mut Context::from_waker(&self.waker)) {
            Poll::Ready(output) => Some(output),
            Poll::Pending => None,
        }
    }

    /// Blocks until a future is ready. Signals in the meantime are ignored.
    pub(crate) fn block_on<F: Future>(&mut self, future: F) -> F::Output {
        let mut future = pin!(future);
        loop {
            if let Some(output) = self.poll(future.as_mut()) {
                return output;
            }
            _ = self.next(None);
        }
    }
}

/// Returns the signals that end a wait for the lock, or are forwarded to a running command. Signals
/// that were ignored when tenure started are left out. So are the real-time signals, whose handlers
/// would take 0.1 ms to install at each start.
fn ending() -> impl Iterator<Item = i32> {
    ENDING.iter().copied().filter(|signal| !is_ignored(*signal))
}

#[derive(Debug)]
struct SelfPipe {
    woken: AtomicBool,
    socket: UnixStream,
}

impl Wake for SelfPipe {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.woken.swap(true, Ordering::AcqRel) {
            // If the socket is full, the reader will wake up anyway.
            _ = (&self.socket).write(&[0]);
        }
    }
}
