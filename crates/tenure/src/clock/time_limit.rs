//! Time limits for the answers of servers.
//!
//! A timer that fires late shows that this process was paused or busy. The answer may then be
//! waiting in a socket, or the request may only just have been sent. So the limit is extended
//! before a timeout is reported. Leases never use these timers.

use std::{
    pin::Pin,
    rc::Rc,
    task::{Context, Poll, ready},
    time::Duration,
};

use tenure_core::Timestamp;

use super::{Sleep, Timers, now};

/// A timer for a server's answer, which is extended if it fires late. See [`Timers::time_limit`].
#[derive(Debug)]
pub(crate) struct TimeLimit {
    sleep: Sleep,
    extensions: u8,
}

impl Timers {
    /// Returns a future that resolves at `end`. If this process was paused or busy at that time,
    /// the future resolves a little after the process runs again.
    pub(crate) fn time_limit(self: &Rc<Self>, end: Timestamp) -> TimeLimit {
        TimeLimit { sleep: self.sleep_until(end), extensions: 0 }
    }

    /// Like [`Timers::timeout_at`], for a future that waits for a server.
    pub(crate) async fn within_limit<F: Future>(
        self: &Rc<Self>,
        end: Timestamp,
        future: F,
    ) -> Option<F::Output> {
        tokio::select! {
            biased;
            output = future => Some(output),
            () = self.time_limit(end) => None,
        }
    }
}

impl TimeLimit {
    /// Moves the limit to `end`, if that is later than its current end. Returns whether it moved.
    pub(crate) fn postpone(&mut self, end: Timestamp) -> bool {
        let is_later = end > self.sleep.end();
        if is_later {
            self.sleep.reset(end);
        }
        is_later
    }
}

impl Future for TimeLimit {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            ready!(Pin::new(&mut self.sleep).poll(cx));
            let late = now().since(self.sleep.end());
            if late < MIN_LATENESS || self.extensions == MAX_EXTENSIONS {
                return Poll::Ready(());
            }
            self.extensions += 1;
            self.sleep.reset(now() + late.min(MAX_EXTENSION));
        }
    }
}

/// How late a timer must fire for its limit to be extended. An idle host's timers are more
/// punctual.
const MIN_LATENESS: Duration = Duration::from_millis(1);

/// The longest single extension of a limit: a round trip to another continent.
const MAX_EXTENSION: Duration = Duration::from_millis(250);

/// How many times one limit may be extended. A cap is needed, since on a saturated host every timer
/// is late.
const MAX_EXTENSIONS: u8 = 4;
