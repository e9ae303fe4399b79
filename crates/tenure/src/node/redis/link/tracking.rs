//! Key tracking: the server reports when another client changes a key.
//!
//! It uses `CLIENT TRACKING` in opt-in mode, and one `EXISTS` after each batch of renewals.

use std::{collections::BTreeSet, iter, mem};

use tenure_core::{LockKey, script::Answer, topology::Redirection};

use super::{Expected, LinkEvent, NO_VALUE, Notice, OpenLink, facts::Feature};
use crate::{
    error::{NodeError, Remedy},
    node::redis::{
        fault,
        resp::{self, Incoming},
    },
};

/// The key tracking of one connection.
#[derive(Debug, Default)]
pub(super) struct Tracking {
    /// Whether the server was asked to enable it.
    is_enabled: bool,
    /// The server has refused a command, so it may not track all watched keys.
    is_incomplete: bool,
    /// Keys that the server was not asked to track yet.
    wanted: BTreeSet<LockKey>,
}

impl Tracking {
    pub(super) fn add(&mut self, key: LockKey) {
        self.wanted.insert(key);
    }
}

/// A command that the server must answer.
pub(super) enum TrackingCommand {
    /// Enables tracking.
    Enable,
    /// Has the server track what the next command reads.
    TrackNext,
    /// Reads the value of a key.
    Read(LockKey),
    /// Counts keys that were just renewed.
    Count(Vec<LockKey>),
}

impl OpenLink<'_> {
    /// Tracks the wanted keys until they change. Changes over this connection are not reported.
    pub(super) fn track_keys(&mut self) {
        for key in mem::take(&mut self.session.tracking.wanted) {
            if !self.is_reading(&key) && self.track_next() {
                // A foreign value may have 512 MiB, so only its beginning is read.
                resp::encode(&mut self.session.out, &[b"GETRANGE", key.as_bytes(), b"0", b"255"]);
                self.expect_tracking(TrackingCommand::Read(key));
            }
        }
    }

    /// Whether a read of this key is pending. Its answer will be newer than any message already
    /// received.
    fn is_reading(&self, key: &LockKey) -> bool {
        self.session.in_flight.iter().any(|expected| {
            matches!(expected, Expected::Tracking(TrackingCommand::Read(read)) if read == key)
        })
    }

    /// Continues to track keys that this connection has just renewed, since a server stops when a
    /// key changes. One command is enough for all: they very likely still have the values that the
    /// renewal found.
    pub(super) fn track_renewed(&mut self, keys: Vec<LockKey>) {
        if keys.is_empty() || !self.track_next() {
            return;
        }
        let names = keys.iter().map(LockKey::as_bytes);
        let command: Vec<_> = iter::once(&b"EXISTS"[..]).chain(names).collect();
        resp::encode(&mut self.session.out, &command);
        self.expect_tracking(TrackingCommand::Count(keys));
    }

    /// Has the server track what the next command reads. Returns whether it can.
    ///
    /// No other keys are tracked. If scripts tracked theirs, each change of a queue would be
    /// reported.
    fn track_next(&mut self) -> bool {
        if !self.link.facts.tracking().is_usable() {
            return false;
        }
        self.enable_tracking();
        resp::encode(&mut self.session.out, &[b"CLIENT", b"CACHING", b"YES"]);
        self.expect_tracking(TrackingCommand::TrackNext);
        true
    }

    /// Enables tracking, once. This alone tracks no key.
    pub(super) fn enable_tracking(&mut self) {
        if self.session.tracking.is_enabled || !self.session.greeting.has_resp3() {
            return;
        }
        self.session.tracking.is_enabled = true;
        resp::encode(&mut self.session.out, &[b"CLIENT", b"TRACKING", b"ON", b"OPTIN", b"NOLOOP"]);
        self.expect_tracking(TrackingCommand::Enable);
    }

    /// Enables tracking again after a refusal. If that succeeds, all watched keys are read again.
    pub(super) fn retry_tracking(&mut self) {
        if self.session.tracking.is_incomplete {
            self.session.tracking.is_enabled = false;
            self.enable_tracking();
        }
    }

    fn expect_tracking(&mut self, command: TrackingCommand) {
        self.session.in_flight.push(Expected::Tracking(command));
    }

    /// Handles a push message, if it reports changed keys.
    pub(super) fn handle_invalidation(&mut self, fields: &[Answer]) {
        match changed(fields) {
            Some(Changed::Keys(keys)) => {
                keys.into_iter().for_each(|key| self.link.notify(Notice::KeyChanged(key.into())));
            }
            Some(Changed::Everything) => self.link.notify(Notice::TrackingReset),
            None => {}
        }
    }

    /// Handles the answer to one of the commands that track keys.
    pub(super) fn handle_tracking(
        &mut self,
        command: TrackingCommand,
        incoming: Incoming,
    ) -> Result<(), NodeError> {
        let is_ok = matches!(&incoming, Incoming::Reply(Answer::Bytes(word)) if word == b"OK");
        if let Incoming::Error(words) = &incoming
            && !fault::is_of_slot(words)
        {
            self.session.tracking.is_incomplete = true;
            self.link.facts.record_error(self.now, &self.link.server.refusal(words));
        }
        match (command, incoming) {
            (TrackingCommand::Enable, Incoming::Error(_)) => self.give_up_tracking(),
            (TrackingCommand::Read(key), Incoming::Error(words)) if fault::is_of_slot(&words) => {
                self.link.emit(LinkEvent::TopologyInDoubt);
                self.link.notify(Notice::KeyMoving(key));
                let server = &self.link.server;
                let redirection = Redirection::read(&words, server.address.host());
                if redirection.is_some_and(|it| self.is_outdated_by(&it)) {
                    return Err(server.refusal(&words).remedied_by(Remedy::Reconnect));
                }
            }
            (_, Incoming::Error(_)) => {}
            (TrackingCommand::Enable | TrackingCommand::TrackNext, _) if !is_ok => {
                return Err(self.protocol_error("a reply of another kind than OK"));
            }
            (TrackingCommand::Enable, _) => {
                self.set_tracking(Feature::Verified);
                if mem::take(&mut self.session.tracking.is_incomplete) {
                    self.link.notify(Notice::TrackingReset);
                }
            }
            (TrackingCommand::TrackNext, _) => {}
            (TrackingCommand::Read(key), Incoming::Reply(Answer::Bytes(value)))
                if !value.is_empty() =>
            {
                self.link.notify(Notice::KeyRead(key, Some(value)));
            }
            // If the key does not exist, the value is empty, or nil at Kvrocks.
            (TrackingCommand::Read(key), Incoming::Reply(Answer::Bytes(_) | Answer::Other)) => {
                self.link.notify(Notice::KeyRead(key, None));
            }
            (TrackingCommand::Read(_), _) => return Err(self.protocol_error(NO_VALUE)),
            (TrackingCommand::Count(keys), Incoming::Reply(Answer::Int(count))) => {
                if usize::try_from(count) != Ok(keys.len()) {
                    self.session.tracking.wanted.extend(keys);
                }
            }
            (TrackingCommand::Count(_), _) => {
                return Err(self.protocol_error("a reply of another kind than a count"));
            }
        }
        Ok(())
    }

    /// Records that the server does not report changed keys. Holders and waiters then poll.
    pub(super) fn give_up_tracking(&mut self) {
        if !self.link.facts.tracking().is_usable() {
            return;
        }
        self.set_tracking(Feature::Unavailable);
        self.link.notify(Notice::TrackingRefused);
    }

    fn set_tracking(&mut self, feature: Feature) {
        self.link.facts.set_tracking(&self.link.server.name, feature);
        self.link.notify(Notice::StatusChanged);
    }
}

/// The changed keys in a message.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Changed<'a> {
    Keys(Vec<&'a [u8]>),
    Everything,
}

/// Parses a message; `None` for other kinds.
pub(super) fn changed(fields: &[Answer]) -> Option<Changed<'_>> {
    match fields {
        [Answer::Bytes(kind), what] if kind == b"invalidate" => Some(match what {
            Answer::Array(keys) => Changed::Keys(keys.iter().filter_map(bytes).collect()),
            // The whole database was flushed.
            _ => Changed::Everything,
        }),
        _ => None,
    }
}

/// The string of an answer.
fn bytes(answer: &Answer) -> Option<&[u8]> {
    match answer {
        Answer::Bytes(bytes) => Some(bytes),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalidation_names_keys_or_means_all() {
        let text = |text: &str| Answer::Bytes(text.into());
        let keys = [text("invalidate"), Answer::Array(vec![text("a"), text("b")])];
        assert_eq!(changed(&keys), Some(Changed::Keys(vec![b"a", b"b"])));
        assert_eq!(changed(&[text("invalidate"), Answer::Other]), Some(Changed::Everything));
        assert_eq!(changed(&[text("message"), text("c"), text("g a@")]), None);
        assert_eq!(changed(&[]), None);
    }
}
