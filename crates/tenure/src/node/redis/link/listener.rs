//! The second connection, over which a server with RESP2 sends its notifications.

use std::{mem, ops::ControlFlow};

use bytes::BytesMut;
use tenure_core::{Channel, Timestamp, script::Answer};

use super::{
    Notice, OpenLink, SETTLED,
    channels::{ChannelMessage, Message, PubSubChannel, Subscriptions, check, read},
    facts::Evidence,
};
use crate::{
    node::redis::{
        handshake::{Handshake, Opening},
        resp::{self, Incoming},
        server::Server,
    },
    platform::random,
};

/// The state of the second connection for notifications, which RESP2 needs: a subscribed connection
/// accepts no other commands.
pub(super) struct Listener {
    /// Commands that the socket has not taken yet.
    out: BytesMut,
    /// Whether the I/O task has yet to open this connection.
    is_wanted: bool,
    /// The login of this connection. `None` until the socket is connected.
    handshake: Option<Handshake>,
    pub(super) pubsub: PubSubChannel,
    /// When the server confirmed the subscription.
    subscribed: Option<Timestamp>,
    subscriptions: Subscriptions,
    /// Whether the reply to a new login is still to come.
    logs_in: bool,
    /// What the end of this connection shows about the server, given the error that has ended it.
    evidence: Evidence,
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
            evidence: Evidence::Conclusive,
        }
    }

    /// Logs in, and subscribes to the channel of the waiters.
    fn begin(&mut self, server: &Server) {
        self.handshake = Some(Handshake::begin(server, Opening::Subscriber, 0, &mut self.out));
        self.subscriptions.set(self.pubsub.channel(), true, &mut self.out);
    }

    /// Logs in with new credentials. A subscribed RESP2 connection cannot send `AUTH`, so this
    /// unsubscribes first, and subscribes again afterwards. The commands leave in one write, so the
    /// server normally runs them without a gap.
    fn log_in_again(&mut self) {
        let Some(handshake) = &self.handshake else { return };
        resp::encode(&mut self.out, &[b"UNSUBSCRIBE"]);
        self.logs_in = handshake.write_auth(&mut self.out);
        self.subscriptions.repeat(&mut self.out);
    }

    /// Returns the channel for notifications, or `None` until its subscription is confirmed. The
    /// server would treat a waiter whose channel has no subscriber as dead.
    pub(super) fn channel(&self) -> Option<Channel> {
        self.subscribed.map(|_| self.pubsub.channel().clone())
    }

    /// Whether the subscription has worked for at least `SETTLED`. If the connection ends sooner,
    /// the server is assumed to refuse it.
    fn has_lasted(&self, now: Timestamp) -> bool {
        self.subscribed.is_some_and(|since| now.since(since) >= SETTLED)
    }
}

impl OpenLink<'_> {
    /// Whether a second connection must be opened now.
    pub(in crate::node::redis) fn take_listener_request(&mut self) -> bool {
        self.session
            .notifications
            .listener
            .as_mut()
            .is_some_and(|listener| mem::take(&mut listener.is_wanted))
    }

    /// Begins to use the socket of the second connection.
    pub(in crate::node::redis) fn begin_listening(&mut self) {
        if let Some(listener) = &mut self.session.notifications.listener {
            listener.begin(&self.link.server);
        }
    }

    /// Whether the server has confirmed the subscription of the second connection.
    pub(in crate::node::redis) fn is_listening(&self) -> bool {
        self.session
            .notifications
            .listener
            .as_ref()
            .is_some_and(|listener| listener.subscribed.is_some())
    }

    pub(in crate::node::redis) fn log_listener_in_again(&mut self) {
        if let Some(listener) = &mut self.session.notifications.listener {
            listener.log_in_again();
        }
    }

    /// Sends a heartbeat on the second connection. If the first connection is idle, also checks
    /// there that the server is still a primary.
    pub(in crate::node::redis) fn check_listener(&mut self) {
        if let Some(listener) = &mut self.session.notifications.listener {
            check(&mut listener.out);
        }
        if self.session.in_flight.is_empty()
            && let Some(key) = self.session.notifications.last_queued_for.clone()
        {
            self.look_with_heartbeat();
            self.ask_role_by_write(&key);
        }
    }

    /// Updates the subscriptions to the channels of locks, and returns what the second connection
    /// has to send.
    pub(in crate::node::redis) fn listener_output(&mut self) -> Option<&mut BytesMut> {
        let Listener { subscriptions, out, .. } = self.session.notifications.listener.as_mut()?;
        for (channel, is_wanted) in self.link.lock_channels.take_changes() {
            subscriptions.set(&channel, is_wanted, out);
        }
        Some(out)
    }

    /// Handles one message of the second connection. Returns `Break` if that connection must end.
    pub(in crate::node::redis) fn handle_listener_message(
        &mut self,
        incoming: Incoming,
    ) -> ControlFlow<()> {
        let Some(listener) = &mut self.session.notifications.listener else {
            return ControlFlow::Break(());
        };
        if let Some(handshake) = listener.handshake.as_mut().filter(|it| !it.is_over()) {
            handshake.handle(incoming, &mut listener.out);
            return match handshake.refusal() {
                Some(refusal) => {
                    self.link.facts.record_error(self.now, refusal);
                    listener.evidence = Evidence::of(refusal);
                    ControlFlow::Break(())
                }
                None => ControlFlow::Continue(()),
            };
        }
        let fields = match incoming {
            Incoming::Reply(Answer::Array(fields)) => fields,
            // This is the reply to a new login. If that was refused, the connection keeps its
            // previous login.
            _ if mem::take(&mut listener.logs_in) => return ControlFlow::Continue(()),
            Incoming::Error(error_text) => {
                let refusal = self.link.server.refusal(&error_text);
                self.link.facts.record_error(self.now, &refusal);
                listener.evidence = Evidence::of(&refusal);
                return ControlFlow::Break(());
            }
            _ => return ControlFlow::Break(()),
        };
        if let Some(Message::Released(channel)) = read(&fields) {
            self.link.notify(Notice::Released(channel.into()));
        }
        match listener.pubsub.receive(self.now, &fields) {
            // This is the resubscription after a new login. Messages may have been published in the
            // gap, so have the waiters ask again.
            ChannelMessage::Subscribed if listener.subscribed.is_some() => {
                self.link.notify(Notice::MessagesLost);
            }
            ChannelMessage::Subscribed => listener.subscribed = Some(self.now),
            message => {
                let is_verified = listener.pubsub.is_verified();
                self.handle_channel_message(message, is_verified);
            }
        }
        ControlFlow::Continue(())
    }

    /// Handles the end of the second connection.
    pub(in crate::node::redis) fn end_listening(&mut self) {
        let listener = self.session.notifications.listener.take();
        if listener.as_ref().is_some_and(|listener| listener.has_lasted(self.now)) {
            // The connection had worked, so have the next one subscribe to the same channels. Wake
            // the waiters, whose next request opens it.
            self.link.lock_channels.repeat();
            self.link.notify(Notice::MessagesLost);
        } else {
            self.give_up_notifications(listener.map(|it| it.evidence).unwrap_or_default());
        }
    }
}
