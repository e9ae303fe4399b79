//! Serves the second connection, over which a server with RESP2 sends its notifications.

use std::{mem, ops::ControlFlow};

use bytes::BytesMut;
use tenure_core::script::Answer;

use super::OpenLink;
use crate::node::redis::{
    link::{
        listener::Listener,
        message::Notice,
        pubsub_channel::ChannelMessage,
        subscriptions::{self, Message},
    },
    resp::Incoming,
};

impl OpenLink<'_> {
    /// Whether a second connection must be opened now.
    pub(in crate::node::redis) fn take_listener_request(&mut self) -> bool {
        self.session.listener.as_mut().is_some_and(|listener| mem::take(&mut listener.is_wanted))
    }

    /// Begins to use the socket of the second connection.
    pub(in crate::node::redis) fn begin_listening(&mut self) {
        if let Some(listener) = &mut self.session.listener {
            listener.begin(&self.link.server);
        }
    }

    /// Whether the server has confirmed the subscription of the second connection.
    pub(in crate::node::redis) fn is_listening(&self) -> bool {
        self.session.listener.as_ref().is_some_and(|listener| listener.subscribed.is_some())
    }

    pub(in crate::node::redis) fn log_listener_in_again(&mut self) {
        if let Some(listener) = &mut self.session.listener {
            listener.log_in_again();
        }
    }

    /// Sends a command whose answer shows that the second connection still works.
    pub(in crate::node::redis) fn check_listener(&mut self) {
        if let Some(listener) = &mut self.session.listener {
            subscriptions::check(&mut listener.out);
        }
    }

    /// Updates the subscriptions to the channels of locks, and returns what the second connection
    /// has to send.
    pub(in crate::node::redis) fn listener_output(&mut self) -> Option<&mut BytesMut> {
        let Listener { subscriptions, out, .. } = self.session.listener.as_mut()?;
        for (channel, is_wanted) in self.link.lock_channels.take_changes() {
            subscriptions.set(&channel, is_wanted, out);
        }
        Some(out)
    }

    /// Handles one message of the second connection. Breaks if that connection must end.
    pub(in crate::node::redis) fn handle_listener_message(
        &mut self,
        incoming: Incoming,
    ) -> ControlFlow<()> {
        let Some(listener) = &mut self.session.listener else { return ControlFlow::Break(()) };
        if let Some(handshake) = listener.handshake.as_mut().filter(|it| !it.is_over()) {
            handshake.handle(incoming, &mut listener.out);
            return match handshake.refusal() {
                Some(_) => ControlFlow::Break(()),
                None => ControlFlow::Continue(()),
            };
        }
        let fields = match incoming {
            Incoming::Reply(Answer::Array(fields)) => fields,
            // The reply to a new login. If it is refused, the connection keeps the last one.
            _ if mem::take(&mut listener.logs_in) => return ControlFlow::Continue(()),
            _ => return ControlFlow::Break(()),
        };
        if let Some(Message::Released(channel)) = subscriptions::read(&fields) {
            self.link.notify(Notice::Released(channel.into()));
        }
        match listener.pubsub.receive(self.now, &fields) {
            // After a new login, the server may have sent messages while nobody was subscribed.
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
        if self.session.listener.take_if(|listener| listener.has_lasted(self.now)).is_some() {
            // The next waiter opens a new one.
            self.link.lock_channels.repeat();
            self.link.notify(Notice::MessagesLost);
        } else {
            self.link.give_up_notifications();
        }
    }
}
