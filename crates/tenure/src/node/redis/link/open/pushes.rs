//! Handles the messages that a server sends unasked.

use std::time::Duration;

use tenure_core::script::Answer;

use super::OpenLink;
use crate::node::redis::{
    link::{
        features::Feature,
        message::{LinkEvent, Notice},
        pubsub_channel::ChannelMessage,
        session::Session,
        subscriptions::{self, Message},
        tracking::{self, Changed},
    },
    socket::CONNECT_LIMIT,
};

impl OpenLink<'_> {
    pub(super) fn handle_push(&mut self, fields: &[Answer]) {
        match tracking::changed(fields) {
            Some(Changed::Keys(keys)) => {
                keys.into_iter().for_each(|key| self.link.notify(Notice::KeyChanged(key.into())));
            }
            Some(Changed::Everything) => self.link.notify(Notice::TrackingReset),
            None => {}
        }
        if let Some(message) = subscriptions::read(fields) {
            self.handle_subscription_message(&message);
        }
        let name = fields.get(1).and_then(tracking::bytes);
        let Some(pubsub) = name.and_then(|name| self.session.channels.named(name)) else { return };
        let message = pubsub.receive(self.now, fields);
        let is_verified = pubsub.is_verified();
        self.handle_channel_message(message, is_verified);
    }

    fn handle_subscription_message(&mut self, message: &Message<'_>) {
        let Session { channels, out, in_flight, .. } = &mut *self.session;
        match *message {
            Message::Released(channel) => self.link.notify(Notice::Released(channel.into())),
            Message::Settled(channel) => {
                in_flight.settle(channel);
                self.check_test_message();
            }
            Message::ShardBegun(channel) => in_flight.settle_shard(channel),
            Message::ShardEnded(channel) => {
                in_flight.end_shard(channel);
                if let Some(lost) = channels.lose(channel, out, in_flight) {
                    self.link.notify(Notice::ChannelLost(lost));
                    self.link.emit(LinkEvent::TopologyInDoubt);
                }
            }
        }
    }

    /// Handles a message on a channel for waiters. `is_verified`: that channel is known to work.
    pub(super) fn handle_channel_message(&mut self, message: ChannelMessage, is_verified: bool) {
        match message {
            ChannelMessage::Own if is_verified => self.link.confirm_notifications(),
            ChannelMessage::Notification(message) => self.link.notify(Notice::Notified(message)),
            ChannelMessage::UnnumberedGrant(token) => {
                self.link.notify(Notice::WakeWaiter(token.into()));
            }
            ChannelMessage::Own | ChannelMessage::Subscribed | ChannelMessage::Noise => {}
        }
    }

    /// Gives up notifications if the test message has not arrived before a later answer.
    pub(in crate::node::redis) fn check_test_message(&mut self) {
        if self.link.features.notifications() != Feature::Assumed {
            return;
        }
        let is_mute = match &self.session.listener {
            // On a second connection, the message may arrive after the answer on the first.
            Some(listener) => listener.pubsub.is_mute(self.now, CONNECT_LIMIT),
            None => self.session.channels.all().any(|it| it.is_mute(self.now, Duration::ZERO)),
        };
        if is_mute {
            self.link.give_up_notifications();
        }
    }
}
