//! What a link has learned about its server: the optional features, found out by trying them, and
//! how well the connections have worked.
//!
//! Permissions, memory and the server behind an address all change, so **a refusal is forgotten**
//! after [`LIFETIME`], or after [`RETRY_PAUSE`] if the error was retryable. The refused features
//! are tried again only with the link's next request, probe or heartbeat, so an idle client sends
//! nothing. A retryable error suspends a feature too, but leaves the server's level unknown.
//!
//! One fact is permanent, and is kept by the node in `Sharding`: that an address has shards.
//! Forgetting it could send a batch to a server that does not have its locks.

use std::{mem, rc::Rc, time::Duration};

use tenure_core::Timestamp;
use tenure_core::primary::ServerInfo;

use crate::{
    error::{NodeError, NodeErrorKind},
    event,
    node::{
        ServerInstance,
        redis::{
            handshake::Opening,
            socket::{CONNECT_LIMIT, History},
        },
    },
    report::Level,
};

/// The state of one feature.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::node::redis) enum Feature {
    #[default]
    Assumed,
    Verified,
    /// The server does not know the feature, a proxy drops it, or the user lacks the permission.
    Unavailable,
    /// The feature was unavailable, and is being tried again. Nobody relies on it yet.
    Retrying,
}

impl Feature {
    pub(in crate::node::redis) fn is_usable(self) -> bool {
        matches!(self, Self::Assumed | Self::Verified)
    }

    /// Whether the link has yet to find out if the feature works.
    pub(super) fn is_untested(self) -> bool {
        matches!(self, Self::Assumed | Self::Retrying)
    }
}

/// How sure the link is that a feature is missing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Evidence {
    /// The server's answer shows whether it has the feature.
    #[default]
    Conclusive,
    /// The trial has met a transient error, such as `BUSY`, which says nothing about the feature.
    Inconclusive,
}

impl Evidence {
    pub(super) fn of(error: &NodeError) -> Self {
        if error.is_retryable() { Self::Inconclusive } else { Self::Conclusive }
    }
}

/// The form in which a script is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::node::redis) enum Form {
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
    /// Whether the server can notify waiters of their turn.
    notifications: Feature,
    /// Whether the server reports changes of keys by other clients (`CLIENT TRACKING`).
    tracking: Feature,
    /// The evidence for the state of `notifications`, and for that of `tracking`.
    of_notifications: Evidence,
    of_tracking: Evidence,
    /// Whether the server refuses scripts that publish messages. A new connection does not reset
    /// this.
    refuses_messages: bool,
    /// The worst feature level that has been logged, so that each is logged only once.
    logged: Option<Level>,
    /// Whether the server has refused the batch script itself, and not just one of its keys.
    refuses_batches: bool,
    /// The script command (`EVAL` or `EVALSHA`) that the user may not run or the server does not
    /// know, with the server's error text.
    refused_form: Option<(Form, String)>,
    /// When to try again what the server has refused.
    retry_at: Option<Timestamp>,
    /// Whether any connection has used RESP3.
    had_resp3: bool,
    /// How the next connection starts.
    opening: Opening,
    /// Why the last attempt to connect failed, and when that expires; `None` after a success.
    last_error: Option<(NodeError, Timestamp)>,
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
        self.of_notifications = Evidence::Conclusive;
        self.of_tracking = Evidence::Conclusive;
        self.refuses_batches = false;
        self.refused_form = None;
    }

    /// Plans to try again what the server has just refused.
    pub(super) fn record_refusal(&mut self, now: Timestamp) {
        self.retry_by(now + LIFETIME);
    }

    /// Plans to try again what the server has refused with `error`. A retryable error says nothing
    /// about the feature, so the retry comes sooner.
    pub(super) fn record_error(&mut self, now: Timestamp, error: &NodeError) {
        self.retry_by(now + if error.is_retryable() { RETRY_PAUSE } else { LIFETIME });
    }

    fn retry_by(&mut self, time: Timestamp) {
        self.retry_at = Some(self.retry_at.map_or(time, |planned| planned.min(time)));
    }

    /// How long a heartbeat may wait without delaying the next retry.
    pub(in crate::node::redis) fn time_to_retry(&self, now: Timestamp) -> Duration {
        self.retry_at.map_or(Duration::MAX, |time| time.since(now).max(RETRY_PAUSE))
    }

    /// Forgets the server's refusals if it is time to try again, and returns whether it is.
    pub(super) fn expire(&mut self, now: Timestamp) -> bool {
        if self.retry_at.take_if(|time| *time <= now).is_none() {
            return false;
        }
        self.refuses_batches = false;
        self.refused_form = None;
        if self.refuses_messages || !self.notifications.is_usable() {
            self.notifications = Feature::Retrying;
            // Plan another retry, since this one may end without a result, for example if its slot
            // has moved.
            self.record_refusal(now);
        }
        true
    }

    pub(super) fn record_resp3(&mut self) {
        self.had_resp3 = true;
    }

    /// What a connection without RESP3 shows about the server. A connection omits `HELLO` after two
    /// hang-ups, but those were probably an outage if the server has spoken RESP3 before.
    pub(super) fn evidence_of_resp2(&self) -> Evidence {
        if self.had_resp3 && self.opening == Opening::Plain {
            return Evidence::Inconclusive;
        }
        Evidence::Conclusive
    }

    /// Whether to replace a RESP2 connection of this `age`, so that a new one can try RESP3 again.
    /// That is done only if an earlier connection to this server has used RESP3.
    pub(super) fn should_retry_resp3(&self, age: Duration) -> bool {
        self.had_resp3 && age >= LIFETIME
    }

    pub(in crate::node::redis) fn notifications(&self) -> Feature {
        self.notifications
    }

    pub(in crate::node::redis) fn tracking(&self) -> Feature {
        self.tracking
    }

    pub(in crate::node::redis) fn refuses_messages(&self) -> bool {
        self.refuses_messages
    }

    /// Records that the server refuses scripts that send messages. Returns whether that is new.
    pub(super) fn lose_messages(&mut self) -> bool {
        !mem::replace(&mut self.refuses_messages, true)
    }

    pub(super) fn regain_messages(&mut self) {
        self.refuses_messages = false;
    }

    pub(super) fn set_notifications(&mut self, node: &str, feature: Feature, evidence: Evidence) {
        self.notifications = feature;
        self.of_notifications = evidence;
        self.settle(node);
    }

    pub(super) fn set_tracking(&mut self, node: &str, feature: Feature, evidence: Evidence) {
        self.tracking = feature;
        self.of_tracking = evidence;
        self.settle(node);
    }

    /// The server's feature level, once both notifications and key tracking have been tried with
    /// a conclusive result.
    pub(in crate::node::redis) fn known_level(&self) -> Option<Level> {
        self.are_known().then(|| self.assumed_level())
    }

    fn are_known(&self) -> bool {
        self.notifications != Feature::Assumed
            && self.tracking != Feature::Assumed
            && self.is_conclusive()
    }

    fn is_conclusive(&self) -> bool {
        self.of_notifications == Evidence::Conclusive && self.of_tracking == Evidence::Conclusive
    }

    fn assumed_level(&self) -> Level {
        match (self.notifications.is_usable(), self.tracking.is_usable()) {
            (false, _) => Level::C,
            (_, false) => Level::B,
            _ => Level::A,
        }
    }

    /// Logs a feature level below A once, and again if it falls further.
    fn settle(&mut self, node: &str) {
        let level = self.assumed_level();
        if level != Level::A && self.is_conclusive() && self.logged < Some(level) {
            self.logged = Some(level);
            event::level(node, level);
        }
    }

    pub(super) fn refuses_batches(&self) -> bool {
        self.refuses_batches
    }

    pub(super) fn refuse_batches(&mut self, now: Timestamp) {
        self.record_refusal(now);
        self.refuses_batches = true;
    }

    pub(in crate::node::redis) fn refused_form(&self) -> Option<Form> {
        self.refused_form.as_ref().map(|(form, _)| *form)
    }

    /// Whether the server accepts `EVAL`, as far as the link knows.
    pub(super) fn can_load_scripts(&self) -> bool {
        !matches!(self.refused_form, Some((Form::Text, _)))
    }

    pub(super) fn refuse_form(&mut self, now: Timestamp, form: Form, error_text: String) {
        self.record_refusal(now);
        self.refused_form = Some((form, error_text));
    }

    /// `form` is `EVAL` or `EVALSHA`. If the server has refused the other of the two, returns that
    /// refusal's error text and forgets it, so that the next request tries that command again.
    pub(super) fn take_refusal_of_other(&mut self, form: Form) -> Option<String> {
        self.refused_form.take_if(|(refused, _)| *refused != form).map(|(_, error_text)| error_text)
    }

    pub(super) fn opening(&self) -> Opening {
        self.opening
    }

    pub(super) fn set_opening(&mut self, opening: Opening) {
        self.opening = opening;
    }

    pub(in crate::node::redis) fn last_error(&self, now: Timestamp) -> Option<&NodeError> {
        let (error, expiry) = self.last_error.as_ref()?;
        (now < *expiry).then_some(error)
    }

    /// Whether the last attempt to connect has failed, however long ago.
    pub(in crate::node::redis) fn has_failed(&self) -> bool {
        self.last_error.is_some()
    }

    pub(in crate::node::redis) fn instance(&self) -> Option<&Rc<ServerInstance>> {
        self.instance.as_ref()
    }

    pub(in crate::node::redis) fn last_silence(&self) -> Option<Timestamp> {
        self.last_silence
    }

    pub(in crate::node::redis) fn history(&self) -> History {
        let last_kind = self.last_error.as_ref().map(|(error, _)| error.kind());
        History {
            has_worked: self.instance.is_some(),
            has_denied: last_kind == Some(NodeErrorKind::Denied),
        }
    }

    /// Records that a server instance has accepted a connection.
    pub(super) fn record_instance(&mut self, info: &ServerInfo) {
        self.last_error = None;
        self.instance = Some(ServerInstance::met(info, self.instance.as_ref()));
    }

    pub(super) fn record_failure(&mut self, now: Timestamp, error: NodeError) {
        self.last_error = Some((error, now + LIFETIME));
    }

    pub(super) fn record_silence(&mut self, now: Timestamp) {
        self.last_silence = Some(now);
    }
}

/// How long a refusal or a connection error is remembered. An active client retries a missing
/// feature this often. It is longer than an attempt to connect, so during an outage each error is
/// replaced before it expires.
pub(in crate::node::redis) const LIFETIME: Duration = Duration::from_secs(5);

// An attempt to connect has that limit twice: to connect, and for the first answers.
const _: () = assert!(LIFETIME.as_millis() > 2 * CONNECT_LIMIT.as_millis());

/// The pause before a feature is tried again after a retryable error. It is about the polling
/// interval of a waiter without notifications.
pub(in crate::node::redis) const RETRY_PAUSE: Duration = Duration::from_millis(250);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_is_known_once_everything_was_tried() {
        let mut features = ServerFacts::default();
        features.set_tracking("n", Feature::Unavailable, Evidence::Conclusive);
        assert!(!features.are_known());
        assert_eq!(features.assumed_level(), Level::B);
        features.set_notifications("n", Feature::Verified, Evidence::Conclusive);
        assert_eq!(features.known_level(), Some(Level::B));
        features.set_notifications("n", Feature::Unavailable, Evidence::Conclusive);
        assert_eq!(features.known_level(), Some(Level::C));
        features.reset();
        assert!(!features.are_known());
    }
}
