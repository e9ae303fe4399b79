//! When timeouts end a connection.
//!
//! Ending a connection fails all its requests, and a timeout may only show that its caller had
//! little time. So the connection stays while a caller with a longer time limit waits on it, until
//! that limit ends too. `connection/silence.rs` replaces a dead connection sooner, if the server
//! answers a new one.

use std::time::Duration;

use super::in_flight::InFlight;

/// The timeouts of one connection.
#[derive(Debug, Default)]
pub(super) struct TimeOuts {
    /// Since the last reply.
    in_a_row: u32,
    must_end: bool,
}

impl TimeOuts {
    pub(super) const fn record_reply(&mut self) {
        self.in_a_row = 0;
    }

    /// Records that a request with this time limit has got no answer.
    pub(super) fn record_time_out(&mut self, limit: Duration, in_flight: &InFlight) {
        self.in_a_row += 1;
        self.must_end |= self.in_a_row >= MAX_IN_A_ROW
            && !in_flight.requests().any(|request| request.has_caller() && request.limit > limit);
    }

    pub(super) const fn must_end_connection(&self) -> bool {
        self.must_end
    }
}

/// A single timeout may be caused by a slow script.
const MAX_IN_A_ROW: u32 = 2;
