//! Handles the messages that a server sends over a connection.

use std::{rc::Rc, time::Duration};

use tenure_core::{Channel, LockKey, script::Answer};

use super::{
    super::{
        fault, greeting,
        pubsub_channel::ChannelMessage,
        resp::Incoming,
        subscriptions::{self, Message},
        tracking::{self, Changed, TrackingCommand},
    },
    Connection, Expected, Feature, NodeError, NodeErrorKind, OldConnections, Tracking,
};
use crate::{clock, runtime::task};

impl Connection {
    /// Dispatches one message from the server.
    pub(super) fn handle(
        &mut self,
        incoming: Incoming,
        old: &mut OldConnections,
    ) -> Result<(), NodeError> {
        if let Incoming::Push(fields) = &incoming {
            self.receive(fields);
            return Ok(());
        }
        self.shared.time_outs.set(0);
        if !self.greeting.is_over() {
            self.greeting.handle(incoming, old, &mut self.out);
            if self.is_let_in() {
                self.greeted();
            }
            return Ok(());
        }
        if let Some(refusal) = self.greeting.refusal() {
            return match self.greeting.other_way(refusal) {
                Some(_) => self.handle_behind_refusal(incoming),
                // A replica answers these requests, too, but its answers cannot be trusted.
                None => Err(refusal.clone()),
            };
        }
        match self.in_flight.pop() {
            None => Err(self.protocol("a reply to no request")),
            Some(Expected::Op { request, in_full, proves_rights, sent }) => {
                self.check_test_message();
                self.shared.measure(clock::now().since(sent));
                if proves_rights && matches!(incoming, Incoming::Reply(_)) {
                    self.permitted = request.op.first_key().cloned();
                }
                self.reply(request, in_full, incoming)
            }
            Some(Expected::Batch { requests, number, sent }) => {
                self.shared.measure(clock::now().since(sent));
                self.reply_to_batch(requests, number, incoming)
            }
            Some(Expected::LastNumber { waiter, sent }) => match incoming {
                // Kvrocks answers with nil if the key does not exist.
                Incoming::Error(_) | Incoming::Reply(Answer::Other) => Ok(()),
                Incoming::Reply(Answer::Bytes(value)) => {
                    if let Some(waiter) = waiter.upgrade() {
                        waiter.update_proof(sent, &value);
                    }
                    Ok(())
                }
                _ => Err(self.protocol("a reply of another kind than a key's value")),
            },
            Some(Expected::Role) => match incoming {
                Incoming::Map(fields) if greeting::is_replica(&fields) => {
                    Err(self.shared.error(NodeErrorKind::ReadOnly).with_source("it was demoted"))
                }
                _ => {
                    self.kept_role();
                    Ok(())
                }
            },
            Some(Expected::Login) => {
                if let Incoming::Error(words) = incoming {
                    self.login.refused(&self.shared, &words);
                }
                Ok(())
            }
            Some(Expected::Subscribed(channel)) => {
                // A service may accept only the channels of slots.
                if !self.is_cluster() || Channel::slot_of(channel.as_bytes()).is_some() {
                    self.mark_unavailable();
                }
                Ok(())
            }
            // After other refusals, the classic subscription serves alone.
            Some(Expected::ShardSubscribed(channel)) => {
                if matches!(&incoming, Incoming::Error(words) if fault::is_of_slot(words)) {
                    self.channels.lose(channel.as_bytes(), &mut self.out, &mut self.in_flight);
                }
                Ok(())
            }
            Some(Expected::ShardUnsubscribed { channel, is_half_answered }) => {
                let is_of_slot = matches!(&incoming, Incoming::Error(it) if fault::is_of_slot(it));
                if is_of_slot || !is_half_answered {
                    let rest = Expected::ShardUnsubscribed { channel, is_half_answered: true };
                    self.in_flight.put_back(rest);
                }
                Ok(())
            }
            Some(Expected::Proof(channel)) => {
                self.handle_proof(channel, incoming);
                Ok(())
            }
            // If it is refused, so is the request behind it.
            Some(Expected::Asking) => Ok(()),
            Some(Expected::Acknowledgement) => self.acknowledged(&incoming),
            // If it is refused, there are no notifications, and waiters poll.
            Some(Expected::Listening(_)) => match incoming {
                Incoming::Error(_) => Ok(()),
                _ => Err(self.protocol("a reply to a subscription")),
            },
            Some(Expected::Tracking(command)) => self.handle_tracking(command, incoming),
        }
    }

    /// Handles the answer to the check that messages arrive on a channel, or on the listener's.
    fn handle_proof(&mut self, channel: Option<Channel>, incoming: Incoming) {
        let answer = match incoming {
            Incoming::Reply(answer) => answer,
            // The next waiter checks again.
            Incoming::Error(words) if fault::is_of_slot(&words) => return,
            _ => return self.mark_unavailable(),
        };
        let is_counted = match channel {
            None => self.listener.as_ref().is_some_and(|it| it.is_counted(&answer, &self.shared)),
            Some(channel) => self.channels.named(channel.as_bytes()).is_none_or(|pubsub| {
                let is_counted = pubsub.is_counted(&answer);
                self.shared.settle_notifications(pubsub);
                is_counted
            }),
        };
        if !is_counted {
            self.mark_unavailable();
        }
    }

    /// Handles the answer to one of the commands that track keys.
    fn handle_tracking(
        &mut self,
        command: TrackingCommand,
        incoming: Incoming,
    ) -> Result<(), NodeError> {
        match command {
            TrackingCommand::Enable => match incoming {
                Incoming::Error(_) => {
                    self.give_up_tracking();
                    Ok(())
                }
                incoming => {
                    self.expect_ok(&incoming)?;
                    self.shared.features.set_tracking(&self.shared.name, Feature::Verified);
                    Ok(())
                }
            },
            TrackingCommand::TrackNext => match incoming {
                Incoming::Error(_) => Ok(()),
                incoming => self.expect_ok(&incoming),
            },
            TrackingCommand::Read(key) => match incoming {
                Incoming::Error(words) if fault::is_of_slot(&words) => {
                    self.look_again(key);
                    Ok(())
                }
                Incoming::Error(_) => Ok(()),
                Incoming::Reply(answer @ (Answer::Bytes(_) | Answer::Other)) => {
                    // If the key does not exist, the value is empty, or nil at Kvrocks.
                    let value = tracking::bytes(&answer).filter(|value| !value.is_empty());
                    self.shared.watches.seen(&key, value);
                    Ok(())
                }
                _ => Err(self.protocol("a reply of another kind than a key's value")),
            },
            TrackingCommand::Count(keys) => match incoming {
                Incoming::Error(_) => Ok(()),
                Incoming::Reply(Answer::Int(count)) => {
                    if usize::try_from(count) != Ok(keys.len()) {
                        self.shared.to_track.borrow_mut().extend(keys);
                    }
                    Ok(())
                }
                _ => Err(self.protocol("a reply of another kind than a count")),
            },
        }
    }

    /// Reads a watched key again later, since it is on its way to another server. No message would
    /// report its arrival, and the watch follows it only once the node knows the new owner.
    fn look_again(&self, key: LockKey) {
        self.shared.doubt();
        let shared = Rc::clone(&self.shared);
        task::spawn(async move {
            shared.timers.sleep_until(clock::now() + LOOK_AGAIN).await;
            if shared.watches.has(&key) {
                shared.to_track.borrow_mut().insert(key);
                shared.wake();
            }
        });
    }

    /// Called when the server has accepted the connection.
    fn greeted(&mut self) {
        self.greeted = Some(clock::now());
        self.shared.set_trouble(None);
        self.shared.meet(self.greeting.server_info());
        self.shared.cut_off.set(self.greeting.has_cut_off());
        if !self.greeting.has_resp3() {
            // The server reports changed keys by push messages, which need RESP3.
            self.give_up_tracking();
        }
        if self.is_cluster()
            && let Some(routes) = self.shared.routes()
        {
            routes.meet_cluster();
            // Waiters that were sent before this was known need the channels of their slots.
            if self.channels.get(None).is_some_and(|own| own.is_subscribed()) {
                self.shared.waiters.wake_all();
            }
        }
    }

    /// Handles a reply to a request that was sent behind a refused `HELLO`. An op that was refused
    /// as well was not applied, so the next connection sends it again. This connection cannot,
    /// since it may have subscribed to a channel in RESP2, which permits no other commands.
    fn handle_behind_refusal(&mut self, incoming: Incoming) -> Result<(), NodeError> {
        match (self.in_flight.pop(), incoming) {
            (Some(Expected::Op { request, .. }), Incoming::Error(_)) => self.send_again(request),
            (Some(Expected::Op { request, in_full, .. }), incoming) => {
                return self.reply(request, in_full, incoming);
            }
            _ => {}
        }
        Ok(())
    }

    fn expect_ok(&self, incoming: &Incoming) -> Result<(), NodeError> {
        match incoming {
            Incoming::Reply(Answer::Bytes(word)) if word == b"OK" => Ok(()),
            _ => Err(self.protocol("a reply of another kind than OK")),
        }
    }

    fn receive(&mut self, fields: &[Answer]) {
        match tracking::changed(fields) {
            // Our own renewals change the key, too. So read it again, which also continues the
            // tracking.
            Some(Changed::Keys(keys)) => {
                let watched = keys.into_iter().filter_map(|key| self.shared.watches.changed(key));
                self.shared.to_track.borrow_mut().extend(watched);
            }
            Some(Changed::Everything) => {
                self.shared.to_track.replace(self.shared.watches.keys().into_iter().collect());
            }
            None => {}
        }
        match subscriptions::read(fields) {
            Some(Message::Released(channel)) => self.shared.waiters.listeners.notify(channel),
            Some(Message::Settled(channel)) => {
                self.in_flight.settle(channel);
                self.check_test_message();
            }
            Some(Message::ShardBegun(channel)) => self.in_flight.settle_shard(channel),
            Some(Message::ShardEnded(channel)) => {
                self.in_flight.end_shard(channel);
                if let Some(lost) = self.channels.lose(channel, &mut self.out, &mut self.in_flight)
                {
                    self.shared.waiters.wake_if(|channel| *channel == lost);
                    self.shared.doubt();
                }
            }
            None => {}
        }
        let name = fields.get(1).and_then(tracking::bytes);
        let Some(pubsub) = name.and_then(|name| self.channels.named(name)) else { return };
        match pubsub.receive(fields) {
            ChannelMessage::Own => self.shared.settle_notifications(pubsub),
            ChannelMessage::Notification(wake) => self.shared.waiters.deliver(wake),
            ChannelMessage::UnnumberedGrant(token) => self.shared.waiters.wake(&token),
            ChannelMessage::Subscribed | ChannelMessage::Noise => {}
        }
    }

    /// Called after an answer that the test message should have preceded.
    pub(super) fn check_test_message(&self) {
        if self.shared.features.notifications() != Feature::Assumed {
            return;
        }
        let is_mute = match &self.listener {
            Some(listener) => listener.is_mute(),
            None => self.channels.is_mute(),
        };
        if is_mute {
            self.mark_unavailable();
        }
    }

    /// Called when the server does not notify waiters: from now on, they poll.
    pub(super) fn mark_unavailable(&self) {
        self.shared.features.set_notifications(&self.shared.name, Feature::Unavailable);
        self.shared.waiters.wake_all();
    }

    /// Called when the server does not report changed keys: holders and waiters then poll.
    fn give_up_tracking(&mut self) {
        self.tracking = Tracking::Refused;
        self.shared.features.set_tracking(&self.shared.name, Feature::Unavailable);
        self.shared.watches.give_up();
    }
}

/// A migration may be stuck for hours.
const LOOK_AGAIN: Duration = Duration::from_secs(1);
