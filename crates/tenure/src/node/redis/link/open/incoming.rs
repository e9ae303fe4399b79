//! Matches each reply of a server with the command that it answers.

use tenure_core::{Channel, script::Answer};

use super::OpenLink;
use crate::{
    error::NodeError,
    node::redis::{
        fault,
        handshake::Hello,
        link::{
            features::Feature,
            in_flight::Expected,
            message::{LinkEvent, Notice},
            pubsub_channel::PubSubChannel,
            session::Session,
            tracking::{Tracking, TrackingCommand},
        },
        resp::Incoming,
    },
};

impl OpenLink<'_> {
    /// Handles one message from the server.
    ///
    /// # Errors
    ///
    /// Why the connection must end.
    pub(in crate::node::redis) fn handle_message(
        &mut self,
        incoming: Incoming,
    ) -> Result<(), NodeError> {
        if let Incoming::Push(fields) = &incoming {
            self.handle_push(fields);
            return Ok(());
        }
        let Session { greeting, out, time_outs, in_flight, .. } = &mut *self.session;
        *time_outs = 0;
        if !greeting.is_over() {
            greeting.handle(self.now, incoming, &mut self.link.old, out);
            if greeting.is_over() && greeting.refusal().is_none() {
                self.accept();
            }
            return Ok(());
        }
        if let Some(refusal) = greeting.final_refusal() {
            // A replica answers the requests, too, but its answers cannot be trusted.
            return Err(refusal.clone());
        }
        if greeting.refusal().is_some() {
            return self.handle_behind_refusal(incoming);
        }
        match in_flight.pop() {
            Some(expected) => self.handle_reply(expected, incoming),
            None => Err(self.protocol_error("a reply to no request")),
        }
    }

    fn handle_reply(&mut self, expected: Expected, incoming: Incoming) -> Result<(), NodeError> {
        let is_of_slot = matches!(&incoming, Incoming::Error(words) if fault::is_of_slot(words));
        match expected {
            Expected::Op { request, form, proves_rights, sent } => {
                self.check_test_message();
                self.link.health.record_round_trip(self.now.since(sent));
                if proves_rights && matches!(incoming, Incoming::Reply(_)) {
                    self.session.permitted = request.op.first_key().cloned();
                }
                return self.handle_op_reply(request, form, incoming);
            }
            Expected::Batch { requests, id, sent } => {
                self.link.health.record_round_trip(self.now.since(sent));
                return self.handle_batch_reply(requests, id, incoming);
            }
            Expected::Acknowledgement => return self.handle_acknowledgement(&incoming),
            Expected::Tracking(command) => return self.handle_tracking(command, incoming),
            Expected::Fence { waiter, sent } => match incoming {
                // Kvrocks answers with nil if the key does not exist.
                Incoming::Error(_) | Incoming::Reply(Answer::Other) => {}
                Incoming::Reply(Answer::Bytes(value)) => {
                    self.link.notify(Notice::Fence { waiter, sent, value });
                }
                _ => return Err(self.protocol_error(NO_VALUE)),
            },
            Expected::Role => match incoming {
                Incoming::Map(fields) if Hello::read(&fields).is_replica => {
                    let error =
                        fault::of_replica(&self.link.server.name, &self.link.server.address);
                    return Err(error.with_source("it was demoted"));
                }
                _ => self.confirm_role(),
            },
            Expected::Login => {
                if let Incoming::Error(words) = incoming {
                    self.session.refused_login = Some(self.link.server.refusal(&words));
                }
            }
            Expected::Subscribed(channel) => {
                // A service may accept only the channels of slots.
                if !self.is_cluster() || Channel::slot_of(channel.as_bytes()).is_some() {
                    self.link.give_up_notifications();
                }
            }
            // After other refusals, the classic subscription serves alone.
            Expected::ShardSubscribed(channel) => {
                if is_of_slot {
                    let Session { channels, out, in_flight, .. } = &mut *self.session;
                    channels.lose(channel.as_bytes(), out, in_flight);
                }
            }
            Expected::ShardUnsubscribed { channel, is_half_answered } => {
                if is_of_slot || !is_half_answered {
                    let rest = Expected::ShardUnsubscribed { channel, is_half_answered: true };
                    self.session.in_flight.put_back(rest);
                }
            }
            // The next waiter checks again.
            Expected::Proof(_) if is_of_slot => {}
            Expected::Proof(channel) => self.handle_proof(channel.as_ref(), &incoming),
            // If it is refused, so is the request behind it.
            Expected::Asking => {}
            // If it is refused, there are no notifications, and waiters poll.
            Expected::Listening(_) => {
                if !matches!(incoming, Incoming::Error(_)) {
                    return Err(self.protocol_error("a reply to a subscription"));
                }
            }
        }
        Ok(())
    }

    /// Handles the answer to the check that messages arrive on a channel, or on the listener's.
    fn handle_proof(&mut self, channel: Option<&Channel>, incoming: &Incoming) {
        let Incoming::Reply(answer) = incoming else { return self.link.give_up_notifications() };
        let pubsub = match channel {
            Some(channel) => self.session.channels.named(channel.as_bytes()),
            None => self.session.listener.as_mut().map(|listener| &mut listener.pubsub),
        };
        // The channel was given up meanwhile, and its successor is checked anew.
        let Some(pubsub) = pubsub else { return };
        if !pubsub.is_counted(self.now, answer) {
            self.link.give_up_notifications();
        } else if pubsub.is_verified() {
            self.link.confirm_notifications();
        }
    }

    /// Handles the answer to one of the commands that track keys.
    fn handle_tracking(
        &mut self,
        command: TrackingCommand,
        incoming: Incoming,
    ) -> Result<(), NodeError> {
        let is_ok = matches!(&incoming, Incoming::Reply(Answer::Bytes(word)) if word == b"OK");
        match (command, incoming) {
            (TrackingCommand::Enable, Incoming::Error(_)) => self.give_up_tracking(),
            (TrackingCommand::Read(key), Incoming::Error(words)) if fault::is_of_slot(&words) => {
                self.link.emit(LinkEvent::TopologyInDoubt);
                self.link.notify(Notice::KeyMoving(key));
            }
            (_, Incoming::Error(_)) => {}
            (TrackingCommand::Enable | TrackingCommand::TrackNext, _) if !is_ok => {
                return Err(self.protocol_error("a reply of another kind than OK"));
            }
            (TrackingCommand::Enable, _) => self.link.set_tracking(Feature::Verified),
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
                    self.link.keys_to_track.extend(keys);
                }
            }
            (TrackingCommand::Count(_), _) => {
                return Err(self.protocol_error("a reply of another kind than a count"));
            }
        }
        Ok(())
    }

    /// Records that the server has accepted the connection.
    fn accept(&mut self) {
        let greeting = &self.session.greeting;
        let info = greeting.server_info();
        self.link.health.record_instance(info);
        let policy = info.eviction_policy.clone();
        self.link.features.set_eviction_policy(&self.link.server.name, policy);
        self.link.old_connections_are_closed = greeting.has_cut_off();
        self.link.notify(Notice::StatusChanged);
        self.session.accepted = Some(self.now);
        if !self.session.greeting.has_resp3() {
            // The server reports changed keys by push messages, which need RESP3.
            self.give_up_tracking();
        }
        if self.is_cluster() {
            self.link.emit(LinkEvent::ClusterFound);
            // Waiters that were sent before this was known need the channels of their slots.
            if self.session.channels.get(None).as_deref().is_some_and(PubSubChannel::is_subscribed)
            {
                self.link.notify(Notice::MessagesLost);
            }
        }
    }

    /// Handles a reply to a request that was sent behind a refused `HELLO`. If the op was refused as
    /// well, the next connection sends it again. This connection cannot, since it may have
    /// subscribed to a channel in RESP2, which permits no other commands.
    fn handle_behind_refusal(&mut self, incoming: Incoming) -> Result<(), NodeError> {
        let Some(Expected::Op { mut request, form, .. }) = self.session.in_flight.pop() else {
            return Ok(());
        };
        let Incoming::Error(words) = &incoming else {
            return self.handle_op_reply(request, form, incoming);
        };
        request.route.may_have_run |= self.link.server.refusal(words).may_be_applied();
        self.send_again(request);
        Ok(())
    }

    /// Records that the server does not report changed keys. Holders and waiters then poll.
    fn give_up_tracking(&mut self) {
        self.session.tracking = Tracking::Refused;
        self.link.set_tracking(Feature::Unavailable);
        self.link.notify(Notice::TrackingRefused);
    }
}

const NO_VALUE: &str = "a reply of another kind than a key's value";
