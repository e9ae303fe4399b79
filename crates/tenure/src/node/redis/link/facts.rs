//! What a link has learned about its server: the optional features, found out by trying them, and
//! how well the connections have worked.

use std::{mem, rc::Rc, time::Duration};

use tenure_core::Timestamp;

use crate::{
    error::{NodeError, NodeErrorKind},
    event::{self, NodeWarning},
    node::{
        ServerInstance,
        instance::ServerInfo,
        redis::{handshake::Opening, socket::History},
    },
    report::Level,
};

/// The state of one feature.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::node::redis) enum Feature {
    #[default]
    Assumed,
    Verified,
    /// The server does not know it, a proxy drops it, or the user lacks the permission.
    Unavailable,
}

/// The form in which a script is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// By `EVAL`.
    Text,
    /// By `EVALSHA`.
    Sha1,
}

impl Form {
    pub(super) fn command(self) -> &'static str {
        match self {
            Self::Text => "eval",
            Self::Sha1 => "evalsha",
        }
    }
}

#[derive(Debug, Default)]
pub(in crate::node::redis) struct ServerFacts {
    /// Waiters are notified of their turn.
    notifications: Feature,
    /// Changes of keys by other clients are reported.
    tracking: Feature,
    /// The server refuses scripts that send messages. A new connection changes nothing.
    refuses_messages: bool,
    eviction_policy: Option<String>,
    /// The lowest level that was logged.
    logged: Option<Level>,
    /// The server has refused the script of a batch itself, and not one of its keys.
    refuses_batches: bool,
    /// A form that the user may not use or that the server does not know, with the server's error.
    refused_form: Option<(Form, String)>,
    /// How the next connection starts.
    opening: Opening,
    /// The smoothed round-trip time.
    round_trip: Duration,
    /// Why the last attempt to connect failed; `None` after a success.
    last_error: Option<NodeError>,
    /// The server instance of the last connection.
    instance: Option<Rc<ServerInstance>>,
    /// When a connection was last found dead although the server answered.
    last_silence: Option<Timestamp>,
}

impl ServerFacts {
    /// Resets all features for a new connection.
    pub(super) fn reset(&mut self) {
        self.notifications = Feature::Assumed;
        self.tracking = Feature::Assumed;
        self.refuses_batches = false;
        self.refused_form = None;
    }

    pub(in crate::node::redis) fn notifications(&self) -> Feature {
        self.notifications
    }

    pub(in crate::node::redis) fn tracking(&self) -> Feature {
        self.tracking
    }

    pub(super) fn refuses_messages(&self) -> bool {
        self.refuses_messages
    }

    /// Records that the server refuses scripts that send messages. Returns whether that is new.
    pub(super) fn lose_messages(&mut self) -> bool {
        !mem::replace(&mut self.refuses_messages, true)
    }

    pub(in crate::node::redis) fn eviction_policy(&self) -> Option<String> {
        self.eviction_policy.clone()
    }

    /// Records what a new connection has read, and logs a policy that is new.
    pub(super) fn set_eviction_policy(&mut self, node: &str, policy: Option<String>) {
        let before = mem::replace(&mut self.eviction_policy, policy.clone());
        if let Some(policy) = policy.filter(|policy| before.as_ref() != Some(policy)) {
            let words = format!("its maxmemory-policy is {policy}; set it to noeviction");
            event::node_warning(node, NodeWarning::Evicts, &words);
        }
    }

    pub(super) fn set_notifications(&mut self, node: &str, feature: Feature) {
        self.notifications = feature;
        self.settle(node);
    }

    pub(super) fn set_tracking(&mut self, node: &str, feature: Feature) {
        self.tracking = feature;
        self.settle(node);
    }

    /// The server's level, if every feature was tried.
    pub(in crate::node::redis) fn known_level(&self) -> Option<Level> {
        self.are_known().then(|| self.assumed_level())
    }

    fn are_known(&self) -> bool {
        self.notifications != Feature::Assumed && self.tracking != Feature::Assumed
    }

    fn assumed_level(&self) -> Level {
        match (self.notifications, self.tracking) {
            (Feature::Unavailable, _) => Level::C,
            (_, Feature::Unavailable) => Level::B,
            _ => Level::A,
        }
    }

    /// Logs a level below A once, and again if it falls further.
    fn settle(&mut self, node: &str) {
        let level = self.assumed_level();
        if level != Level::A && self.logged < Some(level) {
            self.logged = Some(level);
            event::level(node, level);
        }
    }

    pub(super) fn refuses_batches(&self) -> bool {
        self.refuses_batches
    }

    pub(super) fn refuse_batches(&mut self) {
        self.refuses_batches = true;
    }

    pub(super) fn refused_form(&self) -> Option<Form> {
        self.refused_form.as_ref().map(|(form, _)| *form)
    }

    /// Whether the server accepts the text of a script.
    pub(super) fn can_load_scripts(&self) -> bool {
        !matches!(self.refused_form, Some((Form::Text, _)))
    }

    pub(super) fn refuse_form(&mut self, form: Form, words: String) {
        self.refused_form = Some((form, words));
    }

    /// Returns the server's error for the refused form, and lets the next request try it again.
    pub(super) fn take_refused_form(&mut self) -> Option<String> {
        self.refused_form.take().map(|(_, words)| words)
    }

    pub(super) fn opening(&self) -> Opening {
        self.opening
    }

    pub(super) fn set_opening(&mut self, opening: Opening) {
        self.opening = opening;
    }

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_is_known_once_everything_was_tried() {
        let mut features = ServerFacts::default();
        features.set_tracking("n", Feature::Unavailable);
        assert!(!features.are_known());
        assert_eq!(features.assumed_level(), Level::B);
        features.set_notifications("n", Feature::Verified);
        assert_eq!(features.known_level(), Some(Level::B));
        features.set_notifications("n", Feature::Unavailable);
        assert_eq!(features.known_level(), Some(Level::C));
        features.reset();
        assert!(!features.are_known());
    }
}
