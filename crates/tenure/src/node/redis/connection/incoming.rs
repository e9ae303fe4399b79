//! Handles the messages that a server sends over a connection.

use std::time::Duration;

use tenure_core::{
    Op, Reply,
    script::{self, Answer},
};

use super::{
    super::{
        fault, greeting,
        pubsub_channel::ChannelMessage,
        resp::Incoming,
        subscriptions::{self, Message},
        tracking::{self, Changed, TrackingCommand},
    },
    Connection, Expected, Feature, NodeError, NodeErrorKind, OldConnections, Request, Tracking,
    outgoing::{Form, RefusedForm},
};
use crate::clock;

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
                self.has_rights |= proves_rights && matches!(incoming, Incoming::Reply(_));
                self.reply(request, in_full, incoming)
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
                _ => Ok(()),
            },
            Some(Expected::Login) => {
                if let Incoming::Error(words) = incoming {
                    self.login.refused(&self.shared, &words);
                }
                Ok(())
            }
            Some(Expected::Subscribed) => {
                self.mark_unavailable();
                Ok(())
            }
            Some(Expected::Proof) => {
                match (incoming, &self.listener) {
                    (Incoming::Reply(answer), None) if self.pubsub.is_counted(&answer) => {
                        self.shared.settle_notifications(&self.pubsub);
                    }
                    (Incoming::Reply(answer), Some(listener))
                        if listener.is_counted(&answer, &self.shared) => {}
                    _ => self.mark_unavailable(),
                }
                Ok(())
            }
            // If it is refused, there are no notifications, and waiters poll.
            Some(Expected::Listening(_)) => match incoming {
                Incoming::Error(_) => Ok(()),
                _ => Err(self.protocol("a reply to a subscription")),
            },
            Some(Expected::Tracking(command)) => self.handle_tracking(command, incoming),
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
            None => {}
        }
        match self.pubsub.receive(fields) {
            ChannelMessage::Own => self.shared.settle_notifications(&self.pubsub),
            ChannelMessage::Notification(wake) => self.shared.waiters.deliver(wake),
            ChannelMessage::UnnumberedGrant(token) => self.shared.waiters.wake(&token),
            ChannelMessage::Subscribed => {
                if matches!(self.in_flight.next(), Some(Expected::Subscribed)) {
                    self.in_flight.pop();
                }
            }
            ChannelMessage::Noise => {}
        }
    }

    /// Called after an answer that the test message should have preceded.
    pub(super) fn check_test_message(&self) {
        let is_mute = match &self.listener {
            Some(listener) => listener.is_mute(),
            None => self.pubsub.is_mute(Duration::ZERO),
        };
        if is_mute && self.shared.features.notifications() == Feature::Assumed {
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

    fn reply(
        &mut self,
        request: Request,
        in_full: bool,
        incoming: Incoming,
    ) -> Result<(), NodeError> {
        let form = if in_full { Form::Text } else { Form::Sha1 };
        match incoming {
            Incoming::Error(words) if form == Form::Sha1 && fault::is_noscript(&words) => {
                match self.refused.take() {
                    None => self.send_again(request),
                    // Neither form works, so report the earlier refusal.
                    Some(refused) => {
                        let error = fault::of_reply(
                            &self.shared.name,
                            &self.shared.address,
                            &refused.words,
                        );
                        request.answer(Err(error));
                    }
                }
                Ok(())
            }
            // A service checked the script before it ran, so nothing was applied.
            Incoming::Error(words)
                if self.refuses_messages(&request, &words)
                    && self.shared.features.lose_messages() =>
            {
                self.mark_unavailable();
                self.send_again(request);
                Ok(())
            }
            // Try the other form. If that is refused too, the op fails, and the next one starts
            // over.
            Incoming::Error(words)
                if fault::refuses(&words, form.command()) && self.refused.take().is_none() =>
            {
                self.refused = Some(RefusedForm { form, words });
                self.send_again(request);
                Ok(())
            }
            Incoming::Error(words) => {
                if fault::is_cross_slot(&words) {
                    self.shared.sharding.discover();
                }
                let error = self.shared.refusal(&words);
                let over = error.remedy().ends_connection().then(|| error.clone());
                request.answer(Err(error));
                over.map_or(Ok(()), Err)
            }
            Incoming::Reply(answer) => match script::read(&request.op, request.number, answer) {
                Ok(reply) => {
                    if let (Reply::Queued { .. }, Op::Acquire { key, .. }) = (&reply, &request.op) {
                        self.queued_for = Some(key.clone());
                    }
                    request.answer(Ok(reply));
                    Ok(())
                }
                Err(misread) => {
                    let error = self.protocol(misread);
                    request.answer(Err(error.clone().maybe_applied()));
                    Err(error)
                }
            },
            Incoming::Map(_) | Incoming::Push(_) => {
                let error = self.protocol("a reply of another kind than a script's");
                request.answer(Err(error.clone().maybe_applied()));
                Err(error)
            }
        }
    }

    /// Whether this error says that the request's script must not send messages.
    fn refuses_messages(&self, request: &Request, words: &str) -> bool {
        let (Op::Acquire { key, token, .. }
        | Op::Release { key, token, .. }
        | Op::ForceRelease { key, token, .. }) = request.op.unchecked()
        else {
            return false;
        };
        let login = self.shared.address.credentials();
        let user = login.as_ref().and_then(|login| login.user.as_ref());
        let user = user.map_or("", |user| user.expose());
        fault::refuses_messages(words, &[token.as_bytes(), key.as_bytes(), user.as_bytes()])
    }

    /// Queues an op again that was not applied because the server has lost its scripts. Drops it if
    /// its caller has gone, or if its undo was already sent, since it would arrive after the undo.
    fn send_again(&mut self, request: Request) {
        self.sent_scripts.clear();
        let mut queue = self.shared.queue.borrow_mut();
        let is_undone =
            self.in_flight.requests().chain(&*queue).any(|later| later.undoes(&request));
        if !request.is_pointless() && !is_undone {
            queue.push_back(request);
        }
    }
}
