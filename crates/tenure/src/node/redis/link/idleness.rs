//! Recognises a connection that has died while it was idle.
//!
//! A NAT or a load balancer may drop an idle connection, especially that of a frozen process. The
//! client finds out only when its next request fails, and that failure does not mean that the
//! server is unhealthy.

use std::{mem, time::Duration};

use tenure_core::Timestamp;

#[derive(Debug, Default)]
pub(super) struct Idleness {
    last_write: Timestamp,
    /// Whether the server has sent anything since `last_write`.
    is_answered: bool,
    is_in_doubt: bool,
}

impl Idleness {
    pub(super) fn record_write(&mut self, now: Timestamp) {
        let pause = now.since(mem::replace(&mut self.last_write, now));
        self.is_in_doubt |= mem::take(&mut self.is_answered) && pause >= MIN_PAUSE;
    }

    pub(super) fn record_message(&mut self) {
        self.is_answered = true;
        self.is_in_doubt = false;
    }

    /// Whether the connection was idle before its latest writes, and nothing has been received
    /// since.
    pub(super) fn is_in_doubt(&self) -> bool {
        self.is_in_doubt
    }
}

/// The shortest pause between two writes that counts as idle. No NAT drops a connection sooner, so
/// an earlier failure is attributed to the server.
const MIN_PAUSE: Duration = Duration::from_secs(1);
