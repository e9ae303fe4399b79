//! When timeouts end a connection.
//!
//! Ending a connection fails all its requests, and a timeout may only mean that one caller had a
//! short time limit. So the connection stays open while a caller with a longer limit still waits on
//! it. It also stays open while its requests may just be in a slow server's backlog, since a new
//! connection would be no faster. `connection/silence.rs` replaces a dead connection sooner, if the
//! server answers a new one.

use std::time::Duration;

use super::{OpenLink, in_flight::InFlight};

/// The timeouts of one connection since its last reply.
#[derive(Debug, Default)]
pub(super) struct TimeOuts {
    in_a_row: u32,
    are_too_many: bool,
    /// Whether the server's host accepts another connection, if that was tried.
    pub(super) host_accepts: Option<bool>,
}

impl TimeOuts {
    pub(super) fn record_reply(&mut self) {
        *self = Self::default();
    }

    /// Records that a request with this time limit has got no answer.
    pub(super) fn record_time_out(&mut self, limit: Duration, in_flight: &InFlight) {
        self.in_a_row += 1;
        self.are_too_many |= self.in_a_row >= MAX_IN_A_ROW
            && !in_flight.requests().any(|request| request.has_caller() && request.limit > limit);
    }

    pub(super) const fn are_too_many(&self) -> bool {
        self.are_too_many
    }
}

impl OpenLink<'_> {
    pub(super) fn has_timed_out(&self) -> bool {
        self.session.time_outs.are_too_many && !self.may_wait_in_backlog()
    }

    /// Whether the unanswered requests may merely be waiting in a slow server's backlog. Never true
    /// in a quorum, which must know that a server hangs in order to go on without it.
    fn may_wait_in_backlog(&self) -> bool {
        let is_plausible =
            self.session.time_outs.host_accepts.unwrap_or_else(|| self.was_last_answer_late());
        is_plausible && self.silence() < MAX_SILENCE && !self.link.purpose.is_vote
    }
}

/// The number of timeouts in a row that can end a connection. A single one may be caused by a slow
/// script.
const MAX_IN_A_ROW: u32 = 2;

/// The longest silence that is still attributed to a slow server's backlog. After that, timeouts
/// end the connection, which bounds the requests that pile up at a hung server.
const MAX_SILENCE: Duration = Duration::from_secs(30);
