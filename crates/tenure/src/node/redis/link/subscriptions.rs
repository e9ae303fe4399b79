//! Subscriptions to the channels of locks.

use std::collections::BTreeSet;

use bytes::BytesMut;
use tenure_core::{Channel, script::Answer};

use crate::node::redis::resp;

/// The channels of the locks whose releases somebody waits for, on whichever connection.
#[derive(Debug, Default)]
pub(super) struct LockChannels {
    wanted: BTreeSet<Channel>,
    /// Channels whose subscription may have to change.
    changed: Vec<Channel>,
}

impl LockChannels {
    pub(super) fn set(&mut self, channel: Channel, is_wanted: bool) {
        if is_wanted {
            self.wanted.insert(channel.clone());
        } else {
            self.wanted.remove(&channel);
        }
        self.changed.push(channel);
    }

    /// Has the next connection subscribe to all of them.
    pub(super) fn repeat(&mut self) {
        self.changed = self.wanted.iter().cloned().collect();
    }

    pub(super) fn has_changes(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Takes the changed channels, each with whether it is wanted now.
    pub(super) fn take_changes(&mut self) -> Vec<(Channel, bool)> {
        let with_state = |channel| {
            let is_wanted = self.wanted.contains(&channel);
            (channel, is_wanted)
        };
        self.changed.drain(..).map(with_state).collect()
    }
}

/// Ends the subscription to a channel that has none. This changes nothing, and the server confirms
/// it. Waiters need the permission for it anyway.
pub(super) fn check(out: &mut BytesMut) -> Channel {
    let channel = Channel::nobody();
    resp::encode(out, &[b"UNSUBSCRIBE", channel.as_bytes()]);
    channel
}

/// The lock channels that a connection has subscribed to.
///
/// If the server does not permit it, each subscription fails, and waiters poll.
#[derive(Debug, Default)]
pub(super) struct Subscriptions(BTreeSet<Channel>);

impl Subscriptions {
    /// Subscribes or unsubscribes as needed. Returns whether the server will send an answer.
    pub(super) fn set(&mut self, channel: &Channel, is_wanted: bool, out: &mut BytesMut) -> bool {
        let (command, is_new) = if is_wanted {
            (&b"SUBSCRIBE"[..], self.0.insert(channel.clone()))
        } else {
            (&b"UNSUBSCRIBE"[..], self.0.remove(channel))
        };
        if is_new {
            resp::encode(out, &[command, channel.as_bytes()]);
        }
        is_new
    }

    /// Subscribes again to all channels, after an `UNSUBSCRIBE` without arguments.
    pub(super) fn repeat(&self, out: &mut BytesMut) {
        self.0.iter().for_each(|channel| resp::encode(out, &[b"SUBSCRIBE", channel.as_bytes()]));
    }
}

/// A message about any channel.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Message<'a> {
    /// The answer to a SUBSCRIBE or UNSUBSCRIBE command.
    Settled(&'a [u8]),
    /// The answer to SSUBSCRIBE.
    ShardBegun(&'a [u8]),
    /// The answer to SUNSUBSCRIBE, or the server's notice that it has lost the channel's slot.
    ShardEnded(&'a [u8]),
    /// A message to all subscribers.
    Released(&'a [u8]),
}

/// Parses a message; `None` for other kinds.
pub(super) fn read(fields: &[Answer]) -> Option<Message<'_>> {
    match fields {
        [Answer::Bytes(kind), Answer::Bytes(channel), _] => match kind.as_slice() {
            b"subscribe" | b"unsubscribe" => Some(Message::Settled(channel)),
            b"ssubscribe" => Some(Message::ShardBegun(channel)),
            b"sunsubscribe" => Some(Message::ShardEnded(channel)),
            b"message" => Some(Message::Released(channel)),
            _ => None,
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_channel_is_subscribed_once_and_unsubscribed_once() {
        let mut subscriptions = Subscriptions::default();
        let mut out = BytesMut::new();
        let channel = Channel::named("c");
        let mut set = |is_wanted| subscriptions.set(&channel, is_wanted, &mut out);
        assert_eq!(
            [false, true, true, false, false].map(&mut set),
            [false, true, false, true, false]
        );
        let [subscribe, unsubscribe] = ["$9\r\nSUBSCRIBE", "$11\r\nUNSUBSCRIBE"];
        let sent = [subscribe, unsubscribe].map(|word| format!("*2\r\n{word}\r\n$1\r\nc\r\n"));
        assert_eq!(out, sent.concat());
    }

    #[test]
    fn only_messages_about_channels_are_read() {
        let text = |text: &str| Answer::Bytes(text.into());
        let fields = |kind| [text(kind), text("c"), Answer::Int(1)];
        for kind in ["subscribe", "unsubscribe"] {
            assert_eq!(read(&fields(kind)), Some(Message::Settled(b"c")));
        }
        assert_eq!(read(&fields("message")), Some(Message::Released(b"c")));
        for kind in ["smessage", "psubscribe"] {
            assert_eq!(read(&fields(kind)), None, "{kind}");
        }
        assert_eq!(read(&[text("unsubscribe"), Answer::Other, Answer::Int(0)]), None);
    }
}
