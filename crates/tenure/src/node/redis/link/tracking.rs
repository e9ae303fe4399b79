//! Key tracking: the server reports when another client changes a key.
//!
//! It uses `CLIENT TRACKING` in opt-in mode, and one `EXISTS` after each batch of renewals.

use std::iter;

use bytes::BytesMut;
use tenure_core::{LockKey, script::Answer};

use crate::node::redis::resp;

/// Whether key tracking is enabled on this connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Tracking {
    #[default]
    Off,
    On,
    /// The server does not support it, or the user lacks the permission.
    Refused,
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

impl Tracking {
    /// Tracks a key until it changes. Changes over this connection are not reported. Returns the
    /// commands.
    pub(super) fn track(&mut self, key: &LockKey, out: &mut BytesMut) -> Vec<TrackingCommand> {
        let Some(mut commands) = self.track_next(out) else { return Vec::new() };
        // A foreign value may have 512 MiB, so only its beginning is read.
        resp::encode(out, &[b"GETRANGE", key.as_bytes(), b"0", b"255"]);
        commands.push(TrackingCommand::Read(key.clone()));
        commands
    }

    /// Continues to track keys that this connection has just renewed, since a server stops when a
    /// key changes. One command is enough for all: they very likely still have the values that the
    /// renewal found.
    pub(super) fn track_renewed(
        &mut self,
        keys: Vec<LockKey>,
        out: &mut BytesMut,
    ) -> Vec<TrackingCommand> {
        if keys.is_empty() {
            return Vec::new();
        }
        let Some(mut commands) = self.track_next(out) else { return Vec::new() };
        let names = keys.iter().map(LockKey::as_bytes);
        resp::encode(out, &iter::once(&b"EXISTS"[..]).chain(names).collect::<Vec<_>>());
        commands.push(TrackingCommand::Count(keys));
        commands
    }

    /// Has the server track what the next command reads. Returns the commands, or `None` if
    /// it cannot.
    ///
    /// No other keys are tracked. If scripts tracked theirs, each change of a queue would be
    /// reported.
    fn track_next(&mut self, out: &mut BytesMut) -> Option<Vec<TrackingCommand>> {
        if *self == Self::Refused {
            return None;
        }
        let mut commands = Vec::with_capacity(3);
        commands.extend(self.switch_on(out));
        resp::encode(out, &[b"CLIENT", b"CACHING", b"YES"]);
        commands.push(TrackingCommand::TrackNext);
        Some(commands)
    }

    /// Enables tracking, once. This alone tracks no key.
    pub(super) fn switch_on(&mut self, out: &mut BytesMut) -> Option<TrackingCommand> {
        if *self != Self::Off {
            return None;
        }
        *self = Self::On;
        resp::encode(out, &[b"CLIENT", b"TRACKING", b"ON", b"OPTIN", b"NOLOOP"]);
        Some(TrackingCommand::Enable)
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
pub(super) fn bytes(answer: &Answer) -> Option<&[u8]> {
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
