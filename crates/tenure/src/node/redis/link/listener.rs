//! The state of the second connection for notifications, which RESP2 needs: a subscribed connection
//! accepts no other commands.

use bytes::BytesMut;
use tenure_core::{Channel, Timestamp};

use super::{health::SETTLED, pubsub_channel::PubSubChannel, subscriptions::Subscriptions};
use crate::{
    node::redis::{
        handshake::{Handshake, Opening},
        resp,
        server::Server,
    },
    platform::random,
};

pub(super) struct Listener {
    /// Commands that the socket has not taken yet.
    pub(super) out: BytesMut,
    /// Whether the socket's code has yet to open the connection.
    pub(super) is_wanted: bool,
    /// `None` until the socket is connected.
    pub(super) handshake: Option<Handshake>,
    pub(super) pubsub: PubSubChannel,
    /// When the server confirmed the subscription.
    pub(super) subscribed: Option<Timestamp>,
    pub(super) subscriptions: Subscriptions,
    /// Whether the reply to a new login is still to come.
    pub(super) logs_in: bool,
}

impl Listener {
    pub(super) fn new() -> Self {
        Self {
            out: BytesMut::new(),
            is_wanted: true,
            handshake: None,
            pubsub: PubSubChannel::new(Channel::of_connection(random::jitter())),
            subscribed: None,
            subscriptions: Subscriptions::default(),
            logs_in: false,
        }
    }

    /// Logs in, and subscribes to the channel of the waiters.
    pub(super) fn begin(&mut self, server: &Server) {
        self.handshake = Some(Handshake::begin(server, Opening::Subscriber, 0, &mut self.out));
        self.subscriptions.set(self.pubsub.channel(), true, &mut self.out);
    }

    /// Logs in with new credentials. A subscribed connection may not do so, hence it unsubscribes
    /// for that time. The server reads the three commands at once, so it misses no message.
    pub(super) fn log_in_again(&mut self) {
        let Some(handshake) = &self.handshake else { return };
        resp::encode(&mut self.out, &[b"UNSUBSCRIBE"]);
        self.logs_in = handshake.write_auth(&mut self.out);
        self.subscriptions.repeat(&mut self.out);
    }

    /// The channel for notifications, once it is subscribed. The server would take a waiter with an
    /// unsubscribed channel for dead.
    pub(super) fn channel(&self) -> Option<Channel> {
        self.subscribed.map(|_| self.pubsub.channel().clone())
    }

    /// Whether the connection worked for a while, so that its end does not mean that the server
    /// refuses it.
    pub(super) fn has_lasted(&self, now: Timestamp) -> bool {
        self.subscribed.is_some_and(|since| now.since(since) >= SETTLED)
    }
}
