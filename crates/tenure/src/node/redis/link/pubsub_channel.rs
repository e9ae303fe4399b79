//! The channel over which a connection is notified of its waiters' turns.
//!
//! A client that never waits pays for no channel. Once a caller is in a queue, one script verifies
//! that the server delivers messages and counts only real subscribers. If the first acquisition of
//! a connection has to wait, it does that itself. Until then, notifications are assumed to work. If
//! the check fails, waiters poll with growing, jittered pauses of up to 375 ms, and never later
//! than the end of the lease that they read.

use std::time::Duration;

use bytes::BytesMut;
use tenure_core::{Channel, LockKey, Notification, Timestamp, script::Answer};

use crate::node::redis::resp;

/// The channel of one connection, subscribed when the first waiter comes.
#[derive(Debug)]
pub(super) struct PubSubChannel {
    channel: Channel,
    is_subscribed: bool,
    is_verifying: bool,
    /// Whether the connection has received its own test message.
    receives: bool,
    /// When the server confirmed that it sent the test message.
    counted: Option<Timestamp>,
}

/// The meaning of a message on the channel.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ChannelMessage {
    /// The server confirms the subscription.
    Subscribed,
    /// The test message that this connection published.
    Own,
    /// A notification for a waiter.
    Notification(Notification),
    /// A grant to this token by a client of wire format 1, which sends no number.
    UnnumberedGrant(String),
    /// An irrelevant message.
    Noise,
}

impl PubSubChannel {
    /// The name must be random, so that only this connection subscribes to it.
    pub(super) fn new(channel: Channel) -> Self {
        Self { channel, is_subscribed: false, is_verifying: false, receives: false, counted: None }
    }

    pub(super) fn channel(&self) -> &Channel {
        &self.channel
    }

    pub(super) fn is_subscribed(&self) -> bool {
        self.is_subscribed
    }

    /// Subscribes, once. Returns whether an answer will follow.
    pub(super) fn subscribe(&mut self, out: &mut BytesMut) -> bool {
        let is_new = !std::mem::replace(&mut self.is_subscribed, true);
        if is_new {
            resp::encode(out, &[b"SUBSCRIBE", self.channel.as_bytes()]);
        }
        is_new
    }

    /// Verifies once that notifications work: the server must count a subscriber of this channel
    /// and none of an unused one, and the test message must arrive. This fails behind some proxies,
    /// and for users without access to channels. Returns whether an answer will follow.
    ///
    /// The script does not access the key. It is sent because some proxies accept no script without
    /// a key.
    pub(super) fn verify(&mut self, key: Option<&LockKey>, out: &mut BytesMut) -> bool {
        let is_new = !std::mem::replace(&mut self.is_verifying, true);
        if is_new {
            let eval = [&b"EVAL"[..], VERIFY.as_bytes()];
            let channel = self.channel.as_bytes();
            match key {
                Some(key) => resp::encode(out, &[eval[0], eval[1], b"1", key.as_bytes(), channel]),
                None => resp::encode(out, &[eval[0], eval[1], b"0", channel]),
            }
        }
        is_new
    }

    /// Handles the answer to [`PubSubChannel::verify`]; returns whether the server counted
    /// correctly.
    pub(super) fn is_counted(&mut self, now: Timestamp, answer: &Answer) -> bool {
        // Subscribers of patterns receive the message, too.
        let is_right = matches!(answer, Answer::Array(counts)
            if matches!(counts[..], [Answer::Int(1..), Answer::Int(0)]));
        self.counted = is_right.then_some(now);
        is_right
    }

    /// Whether notifications are known to work.
    pub(super) fn is_verified(&self) -> bool {
        self.counted.is_some() && self.receives
    }

    /// Whether the test message was lost, if it may be this late. Called when the answer to a later
    /// command has arrived: servers send the message before the answer to its command, or right
    /// after it.
    pub(super) fn is_mute(&self, now: Timestamp, delay: Duration) -> bool {
        !self.receives && self.counted.is_some_and(|sent| now.since(sent) >= delay)
    }

    /// Parses a message.
    pub(super) fn receive(&mut self, now: Timestamp, fields: &[Answer]) -> ChannelMessage {
        let text = |index: usize| match fields.get(index) {
            Some(Answer::Bytes(bytes)) => std::str::from_utf8(bytes).ok(),
            _ => None,
        };
        if text(1).map(str::as_bytes) != Some(self.channel.as_bytes()) {
            return ChannelMessage::Noise;
        }
        match text(0) {
            Some("subscribe") => ChannelMessage::Subscribed,
            Some("message" | "smessage") if text(2) == Some("") => {
                self.receives = true;
                if !std::mem::replace(&mut self.is_verifying, true) {
                    // It is from the first acquisition, which has checked the counts itself.
                    self.counted = Some(now);
                }
                ChannelMessage::Own
            }
            Some("message" | "smessage") => {
                let text = text(2).unwrap_or_default();
                if let Some(token) = Notification::read_unnumbered_grant(text) {
                    return ChannelMessage::UnnumberedGrant(token.to_owned());
                }
                let wake = Notification::read(&self.channel, text);
                wake.map_or(ChannelMessage::Noise, ChannelMessage::Notification)
            }
            _ => ChannelMessage::Noise,
        }
    }
}

const VERIFY: &str = "local n = redis.call('PUBSUB', 'NUMSUB', ARGV[1] .. ':nobody') \
                     return {redis.call('PUBLISH', ARGV[1], ''), n[2]}";

#[cfg(test)]
mod tests {
    use super::*;

    fn now() -> Timestamp {
        Timestamp::default()
    }

    #[test]
    fn only_messages_on_its_own_channel_count() {
        let mut pubsub = PubSubChannel::new(Channel::of_connection(7));
        let fields = |words: &[&str]| -> Vec<Answer> {
            words.iter().map(|word| Answer::Bytes(word.as_bytes().to_vec())).collect()
        };
        let own = pubsub.channel().to_string();
        let own = own.as_str();
        assert_eq!(pubsub.receive(now(), &fields(&["subscribe", own])), ChannelMessage::Subscribed);
        let wake = ChannelMessage::Notification(Notification::Grant {
            to: pubsub.channel().clone(),
            token: "a@".into(),
            number: tenure_core::FencingToken::MAX,
        });
        let text = format!("g a@ {}", tenure_core::FencingToken::MAX);
        assert_eq!(pubsub.receive(now(), &fields(&["message", own, &text])), wake);
        for words in [&["message", "other", &text][..], &["message", own, "x"], &["sunsubscribe"]] {
            assert_eq!(pubsub.receive(now(), &fields(words)), ChannelMessage::Noise, "{words:?}");
        }
    }

    #[test]
    fn verification_needs_a_reply_and_a_message_in_either_order() {
        let good = Answer::Array(vec![Answer::Int(1), Answer::Int(0)]);
        for message_first in [true, false] {
            let mut pubsub = PubSubChannel::new(Channel::of_connection(7));
            let own = pubsub.channel().to_string();
            let message = ["message", &own, ""].map(|word| Answer::Bytes(word.into()));
            assert!(pubsub.verify(None, &mut BytesMut::new()));
            if message_first {
                assert_eq!(pubsub.receive(now(), &message), ChannelMessage::Own);
            }
            assert!(!pubsub.is_verified() && !pubsub.is_mute(now(), Duration::ZERO));
            assert!(pubsub.is_counted(now(), &good));
            assert_eq!(pubsub.is_mute(now(), Duration::ZERO), !message_first);
            assert!(!pubsub.is_mute(now(), Duration::MAX), "the message may still arrive");
            assert_eq!(pubsub.receive(now(), &message), ChannelMessage::Own);
            assert!(pubsub.is_verified() && !pubsub.is_mute(now(), Duration::ZERO));
        }
        assert!(
            !PubSubChannel::new(Channel::of_connection(7))
                .is_counted(now(), &Answer::Array(vec![Answer::Int(0), Answer::Int(0)]))
        );
    }
}
