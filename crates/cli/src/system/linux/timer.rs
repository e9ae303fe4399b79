//! Waits on a clock that does not stop while the machine is suspended.

use std::{
    io,
    os::fd::{BorrowedFd, OwnedFd},
    time::Duration,
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    time::{
        ClockId, Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, clock_gettime,
        timerfd_create, timerfd_settime,
    },
};

use crate::system::Moment;

/// The time since the start of the machine.
pub(crate) fn since_start() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Boottime)).unwrap_or_default()
}

/// A timer on the lease clock, which keeps running while the machine is suspended. The timeout of
/// `poll` does not, so with it a command would outlive its lease by the time of the suspension.
#[derive(Debug)]
pub(crate) struct SystemTimer(OwnedFd);

impl SystemTimer {
    /// Creates a timer that is not set.
    ///
    /// # Errors
    ///
    /// An error of the operating system.
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self(timerfd_create(TimerfdClockId::Boottime, TimerfdFlags::CLOEXEC)?))
    }

    /// Waits until `reader` is readable, or until the given time. May return early.
    pub(crate) fn wait(&self, reader: BorrowedFd<'_>, until: Option<Moment>) {
        // Zero would disable the timer.
        let at = until.map(|until| until.of_start().max(Duration::from_nanos(1)));
        let at = at.and_then(|at| Timespec::try_from(at).ok());
        let never = Timespec { tv_sec: 0, tv_nsec: 0 };
        let setting = Itimerspec { it_interval: never, it_value: at.unwrap_or(never) };
        // Fails only for an invalid timer or time.
        _ = timerfd_settime(&self.0, TimerfdTimerFlags::ABSTIME, &setting);
        let mut both =
            [PollFd::from_borrowed_fd(reader, PollFlags::IN), PollFd::new(&self.0, PollFlags::IN)];
        // If a signal interrupts it, the caller checks everything again.
        _ = poll(&mut both, None);
    }
}
