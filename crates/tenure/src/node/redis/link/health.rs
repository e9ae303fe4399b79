//! How well a link's connections have worked.

use std::{rc::Rc, time::Duration};

use tenure_core::Timestamp;

use crate::{
    error::{NodeError, NodeErrorKind},
    node::{ServerInstance, instance::ServerInfo, redis::socket::History},
};

#[derive(Debug, Default)]
pub(in crate::node::redis) struct Health {
    /// The smoothed round-trip time.
    round_trip: Duration,
    /// Why the last attempt to connect failed; `None` after a success.
    last_error: Option<NodeError>,
    /// The server instance of the last connection.
    instance: Option<Rc<ServerInstance>>,
    /// When a connection was last found dead although the server answered.
    last_silence: Option<Timestamp>,
}

impl Health {
    /// Zero before the first reply.
    pub(in crate::node::redis) fn round_trip(&self) -> Duration {
        self.round_trip
    }

    pub(in crate::node::redis) fn last_error(&self) -> Option<&NodeError> {
        self.last_error.as_ref()
    }

    pub(in crate::node::redis) fn instance(&self) -> Option<&Rc<ServerInstance>> {
        self.instance.as_ref()
    }

    pub(in crate::node::redis) fn last_silence(&self) -> Option<Timestamp> {
        self.last_silence
    }

    pub(in crate::node::redis) fn history(&self) -> History {
        let last_kind = self.last_error.as_ref().map(NodeError::kind);
        History {
            has_worked: self.instance.is_some(),
            has_denied: last_kind == Some(NodeErrorKind::Denied),
        }
    }

    /// Updates the round-trip time by an eighth of the difference, as TCP does (RFC 6298).
    pub(super) fn record_round_trip(&mut self, sample: Duration) {
        if self.round_trip.is_zero() {
            self.round_trip = sample;
        } else {
            self.round_trip = (self.round_trip * 7 + sample) / 8;
        }
    }

    /// Records that a server instance has accepted a connection.
    pub(super) fn record_instance(&mut self, info: &ServerInfo) {
        self.last_error = None;
        self.instance = Some(ServerInstance::met(info, self.instance.as_ref()));
    }

    pub(super) fn record_failure(&mut self, error: NodeError) {
        self.last_error = Some(error);
    }

    pub(super) fn record_silence(&mut self, now: Timestamp) {
        self.last_silence = Some(now);
    }
}

/// A server that refuses a connection ends it sooner than this.
pub(in crate::node::redis) const SETTLED: Duration = Duration::from_secs(1);
