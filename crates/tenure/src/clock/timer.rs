//! Timers on the lease clock.

use std::{
    cell::{Cell, RefCell},
    future::Future,
    io,
    pin::Pin,
    rc::Rc,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use tenure_core::Timestamp;

use super::{Agenda, Pulse, now};

/// The engine's timers. A single alarm is set for the earliest of them.
///
/// tokio's own timers stop during suspend. The alarm is only set again for a timer that is earlier
/// than the current setting. Dropping a timer does not change it, so it sometimes fires for
/// nothing. In return, a request that is answered within its time limit costs no system call here.
pub(crate) struct Timers {
    alarm: Alarm,
    armed: Cell<Timestamp>,
    pulse: Arc<Pulse>,
    sleepers: RefCell<Agenda<u64, Waker>>,
    next_id: Cell<u64>,
}

impl Timers {
    /// Creates the timers. Must be called inside the engine's runtime.
    pub(crate) fn new(pulse: &Arc<Pulse>) -> io::Result<Rc<Self>> {
        Ok(Rc::new(Self {
            alarm: Alarm::new()?,
            armed: Cell::new(Timestamp::MAX),
            pulse: Arc::clone(pulse),
            sleepers: RefCell::new(Agenda::new()),
            next_id: Cell::new(0),
        }))
    }

    /// Sleeps until `at`; forever if that is [`Timestamp::MAX`].
    pub(crate) fn sleep_until(self: &Rc<Self>, at: Timestamp) -> Sleep {
        let id = self.next_id.get();
        self.next_id.set(id + 1);
        Sleep { timers: Rc::clone(self), at, id, queued: false }
    }

    /// Returns when this thread's last pause ended. A pause is a time in which a timer was due, but
    /// the thread did not run.
    pub(crate) fn resumed(&self) -> Timestamp {
        self.pulse.last_pause(now()).map(|pause| pause.to).unwrap_or_default()
    }

    /// Awaits a future until `end`; `None` if it is not ready by then.
    pub(crate) async fn timeout_at<F: Future>(
        self: &Rc<Self>,
        end: Timestamp,
        future: F,
    ) -> Option<F::Output> {
        tokio::select! {
            biased;
            output = future => Some(output),
            () = self.sleep_until(end) => None,
        }
    }

    /// Wakes the sleepers, for as long as the engine runs.
    ///
    /// # Errors
    ///
    /// If the alarm cannot be read or set. This ends the engine.
    pub(crate) async fn run(&self) -> io::Result<()> {
        loop {
            self.alarm.rings().await?;
            self.armed.set(Timestamp::MAX);
            let now = now();
            self.pulse.beat(now);
            while let Some(waker) = self.take_due(now) {
                waker.wake();
            }
            let next = self.sleepers.borrow_mut().first();
            self.arm(next)?;
        }
    }

    fn take_due(&self, now: Timestamp) -> Option<Waker> {
        self.sleepers.borrow_mut().pop_until(now).map(|(_, _, waker)| waker)
    }

    fn arm(&self, at: Timestamp) -> io::Result<()> {
        if at < self.armed.get() {
            self.armed.set(at);
            self.pulse.plan(at);
            self.alarm.set(at)?;
        }
        Ok(())
    }
}

impl std::fmt::Debug for Timers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Timers").field("armed", &self.armed.get()).finish_non_exhaustive()
    }
}

/// A future that resolves at a given time. See [`Timers::sleep_until`].
#[derive(Debug)]
pub(crate) struct Sleep {
    timers: Rc<Timers>,
    at: Timestamp,
    id: u64,
    queued: bool,
}

impl Sleep {
    pub(super) const fn end(&self) -> Timestamp {
        self.at
    }

    pub(super) fn reset(&mut self, end: Timestamp) {
        *self = self.timers.sleep_until(end);
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let at = self.at;
        if at == Timestamp::MAX {
            return Poll::Pending;
        }
        if now() >= at {
            return Poll::Ready(());
        }
        self.timers.sleepers.borrow_mut().insert(at, self.id, cx.waker().clone());
        self.queued = true;
        match self.timers.arm(at) {
            Ok(()) => Poll::Pending,
            // The alarm could not be set, so the sleeper might never wake up. End the sleep early
            // instead.
            Err(_) => Poll::Ready(()),
        }
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        if self.queued {
            self.timers.sleepers.borrow_mut().remove(self.at, self.id);
        }
    }
}

#[cfg(not(feature = "simulation"))]
use crate::platform::SystemAlarm as Alarm;
#[cfg(feature = "simulation")]
use simulated::Alarm;

/// The system's alarm, or that of a simulated host.
#[cfg(feature = "simulation")]
mod simulated {
    use std::{future::poll_fn, io, rc::Rc};

    use tenure_core::Timestamp;

    use crate::platform::{
        self,
        host::{self, Host},
    };

    pub(super) enum Alarm {
        System(platform::SystemAlarm),
        Simulated(Rc<dyn Host>),
    }

    impl Alarm {
        pub(super) fn new() -> io::Result<Self> {
            match host::current() {
                Some(host) => Ok(Self::Simulated(host)),
                None => platform::SystemAlarm::new().map(Self::System),
            }
        }

        pub(super) fn set(&self, at: Timestamp) -> io::Result<()> {
            match self {
                Self::System(alarm) => alarm.set(at),
                Self::Simulated(host) => {
                    host.set_alarm(at);
                    Ok(())
                }
            }
        }

        pub(super) async fn rings(&self) -> io::Result<()> {
            match self {
                Self::System(alarm) => alarm.rings().await,
                Self::Simulated(host) => {
                    poll_fn(|cx| host.poll_alarm(cx)).await;
                    Ok(())
                }
            }
        }
    }
}
