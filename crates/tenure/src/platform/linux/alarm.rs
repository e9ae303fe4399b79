//! An alarm on the lease clock.

use std::{io, os::fd::OwnedFd};

use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
    timerfd_settime,
};
use tenure_core::Timestamp;
use tokio::io::unix::AsyncFd;

/// A timerfd on the boot-time clock, which fires on time even after a suspend.
pub(crate) struct SystemAlarm(AsyncFd<OwnedFd>);

impl SystemAlarm {
    pub(crate) fn new() -> io::Result<Self> {
        let flags = TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC;
        let fd = timerfd_create(TimerfdClockId::Boottime, flags)?;
        #[expect(unsafe_code, reason = "the runtime's safe constructor is deprecated as unsound")]
        // SAFETY: an `OwnedFd` is open, keeps its number, and is owned by the `AsyncFd` alone.
        let fd = unsafe { AsyncFd::register(fd) }?;
        Ok(Self(fd))
    }

    pub(crate) fn set(&self, at: Timestamp) -> io::Result<()> {
        let nanos = at.as_nanos();
        let value = Timespec {
            tv_sec: i64::try_from(nanos / 1_000_000_000).unwrap_or(i64::MAX),
            // Use at least 1 ns, since zero in both fields would disarm the timer.
            tv_nsec: i64::try_from(nanos % 1_000_000_000).unwrap_or(0).max(1),
        };
        let once = Timespec { tv_sec: 0, tv_nsec: 0 };
        let spec = Itimerspec { it_interval: once, it_value: value };
        timerfd_settime(self.0.get_ref(), TimerfdTimerFlags::ABSTIME, &spec)?;
        Ok(())
    }

    pub(crate) async fn rings(&self) -> io::Result<()> {
        loop {
            let mut ready = self.0.readable().await?;
            let read = ready.try_io(|fd| Ok(rustix::io::read(fd.get_ref(), &mut [0; 8])?));
            match read {
                Ok(result) => return result.map(|_| ()),
                Err(_would_block) => {}
            }
        }
    }
}
