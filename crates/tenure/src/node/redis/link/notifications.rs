//! Notifications: the channels over which waiters learn of their turns, and of releases.
//!
//! A client that never waits pays for no channel. Once a caller is in a queue, one script verifies
//! that the server delivers messages and counts only real subscribers. If the first acquisition of
//! a connection has to wait, it does that itself. Until then, notifications are assumed to work. If
//! the check fails, waiters poll with growing, jittered pauses of up to 375 ms, and never later
//! than the end of the lease that they read. They join the queue again once a later check has passed.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter, mem,
    ops::ControlFlow,
    time::Duration,
};

use bytes::BytesMut;
use tenure_core::{
    Channel, LockKey, Notification, Op, Place, Timestamp, Token, script::Answer, topology::Slot,
};

use super::{
    Expected, LinkEvent, Notice, OpenLink, SETTLED, Session, facts::Feature, in_flight::InFlight,
};
use crate::{
    error::NodeError,
    node::redis::{
        fault,
        handshake::{Handshake, Opening},
        request::{Request, RequestFields, SlotChannel},
        resp::{self, Incoming},
        server::Server,
        socket::CONNECT_LIMIT,
    },
    platform::random,
};

/// The subscriptions of one connection.
pub(super) struct Notifications {
    channels: Channels,
    /// The lock for which a caller has just begun to wait, and so needs notifications.
    queued_for: Option<LockKey>,
    /// The lock for which a caller last did so.
    last_queued_for: Option<LockKey>,
    /// With RESP2, a second connection that receives the notifications.
    listener: Option<Listener>,
    subscriptions: Subscriptions,
}

impl Notifications {
    pub(super) fn new(now: Timestamp) -> Self {
        Self {
            channels: Channels::new(now),
            queued_for: None,
            last_queued_for: None,
            listener: None,
            subscriptions: Subscriptions::default(),
        }
    }

    /// Of the channels of slots, keeps only those in use.
    pub(super) fn sweep(
        &mut self,
        in_use: &BTreeSet<Channel>,
        out: &mut BytesMut,
        in_flight: &mut InFlight,
    ) {
        self.channels.sweep(in_use, out, in_flight);
    }
}

/// A command that the server must answer.
pub(super) enum PubSubCommand {
    /// The subscription to a channel for waiters. The server confirms it by a push message, and
    /// refuses it by a reply.
    Subscribed(Channel),
    /// The start or end of another classic subscription. Confirmed and refused in the same way.
    Listening(Channel),
    /// The sharded subscription to the channel of a slot, likewise.
    ShardSubscribed(Channel),
    /// The end of both subscriptions to the channel of a slot. The server's own notice looks like
    /// the answer to the first command, so only the answer to the second one ends this.
    ShardUnsubscribed { channel: Channel, is_half_answered: bool },
    /// The check that messages arrive on this channel, or on that of the listener.
    Proof(Option<Channel>),
}

impl PubSubCommand {
    /// Whether the start or end of a classic subscription to this channel answers the command.
    fn is_settled_by(&self, name: &[u8]) -> bool {
        match self {
            Self::Subscribed(channel)
            | Self::Listening(channel)
            | Self::ShardUnsubscribed { channel, .. } => channel.as_bytes() == name,
            Self::ShardSubscribed(_) | Self::Proof(_) => false,
        }
    }
}

/// The oldest unanswered command, if it is about channels.
fn next_command(in_flight: &mut InFlight) -> Option<&mut PubSubCommand> {
    match in_flight.front_mut()? {
        Expected::PubSub(command) => Some(command),
        _ => None,
    }
}

impl OpenLink<'_> {
    /// Adds the waiter's place on this connection to its op, if the server notifies waiters.
    pub(super) fn give_place(&mut self, request: &mut Request) {
        let RequestFields { op, waiter, route, .. } = &mut **request;
        let Op::Acquire { key, token, place, .. } = op else { return };
        let Some((waiter, context)) = waiter else { return };
        let slot = self.slot_of(Some(key));
        let is_needed = route.slot_channel == SlotChannel::Needed || context.ticket.is_some();
        let lacks_channel = self.link.facts.notifications() == Feature::Retrying
            || self.session.notifications.channels.get(slot).is_none();
        if !is_needed && lacks_channel {
            route.slot_channel = SlotChannel::Omitted;
            *place = None;
            return;
        }
        route.slot_channel = SlotChannel::Needed;
        let channel =
            if self.link.facts.notifications().is_usable() { self.listen(slot) } else { None };
        *place = channel.map(|channel| waiter.place_on(channel, context));
        if let Some(place) = place {
            self.link.notify(Notice::Placed(token.clone(), place.entry.clone()));
        }
    }

    /// Subscribes to the channel of a slot or of this connection. Returns it once the server has the
    /// subscription.
    fn listen(&mut self, slot: Option<Slot>) -> Option<Channel> {
        if self.link.facts.notifications() == Feature::Unavailable {
            return None;
        }
        let Session { greeting, notifications, out, in_flight, .. } = &mut *self.session;
        let Notifications { listener, channels, .. } = notifications;
        if !greeting.has_resp3() {
            return listener.get_or_insert_with(Listener::new).channel();
        }
        Some(channels.subscribe(slot, out, in_flight))
    }

    /// Records that the server has queued a waiter.
    pub(super) fn handle_queued(&mut self, key: &LockKey, token: &Token, place: &Place) {
        self.session.notifications.queued_for = Some(key.clone());
        // The slot came to this server between the subscription and the script.
        if self.session.notifications.listener.is_none()
            && self.is_cluster()
            && self.session.notifications.channels.named(place.entry.channel.as_bytes()).is_none()
        {
            self.link.notify(Notice::WakeWaiter(token.as_str().into()));
        }
    }

    pub(super) fn verify_for_new_waiter(&mut self) {
        // Not at once, since the acquisition's own test message may follow its reply.
        if let Some(key) = self.session.notifications.queued_for.take() {
            self.verify(Some(&key));
            self.session.notifications.last_queued_for = Some(key);
        }
    }

    /// Repeats the subscriptions and the check that the server has refused.
    pub(super) fn retry_notifications(&mut self) {
        self.link.lock_channels.repeat();
        if self.link.facts.notifications() != Feature::Retrying {
            return;
        }
        let Notifications { channels, listener, .. } = &mut self.session.notifications;
        channels.own.reset();
        channels.of_slots.values_mut().for_each(PubSubChannel::reset);
        if let Some(listener) = listener {
            listener.pubsub.reset();
        }
        let key = self.link.queue.iter().find_map(|request| request.op.first_key());
        // A proxy may hang up on a script without a key.
        let Some(key) = key.or_else(|| self.session.scripts.permitted()).cloned() else { return };
        if !self.probe_notifications(Some(&key)) {
            self.link.probe = Some(Some(key));
        }
    }

    /// Tries whether notifications work. Returns false if that must be repeated once the second
    /// connection is subscribed.
    pub(super) fn probe_notifications(&mut self, key: Option<&LockKey>) -> bool {
        let is_over = self.listen(self.slot_of(key)).is_some()
            || self.link.facts.notifications() == Feature::Unavailable;
        if is_over {
            self.verify(key);
        }
        is_over
    }

    /// Verifies once that notifications arrive on a subscribed channel. The key is one that the
    /// user may access.
    fn verify(&mut self, key: Option<&LockKey>) {
        let script = if self.link.facts.refuses_messages() { VERIFY_ALL_MESSAGES } else { VERIFY };
        let slot = self.slot_of(key);
        let Session { notifications, out, in_flight, .. } = &mut *self.session;
        let Notifications { listener, channels, .. } = notifications;
        if let Some(listener) = listener {
            if listener.pubsub.verify(script, key, out) {
                in_flight.push(Expected::PubSub(PubSubCommand::Proof(None)));
            }
            return;
        }
        if self.link.facts.notifications().is_untested()
            && let Some(pubsub) = channels.get(slot)
            && pubsub.is_subscribed()
            && pubsub.verify(script, key, out)
        {
            in_flight.push(Expected::PubSub(PubSubCommand::Proof(Some(pubsub.channel().clone()))));
        }
    }

    /// Subscribes to the channels of locks, or unsubscribes. With RESP2, the listener does this.
    pub(super) fn update_subscriptions(&mut self) {
        if !self.link.lock_channels.has_changes() {
            return;
        }
        if self.session.greeting.has_resp3() {
            for (channel, is_wanted) in self.link.lock_channels.take_changes() {
                let Session { notifications, out, in_flight, .. } = &mut *self.session;
                if !notifications.subscriptions.set(&channel, is_wanted, out) {
                    continue;
                }
                in_flight.push(Expected::PubSub(PubSubCommand::Listening(channel.clone())));
                if is_wanted {
                    resp::encode(out, &[b"PUBSUB", b"NUMSUB", channel.as_bytes()]);
                    in_flight.push(Expected::Listeners(channel));
                }
            }
        } else if self.link.facts.notifications() == Feature::Unavailable {
            self.link.lock_channels.take_changes();
        } else {
            self.session.notifications.listener.get_or_insert_with(Listener::new);
        }
    }

    /// Handles the answer to `PUBSUB NUMSUB`. If it is refused, the waiters keep listening.
    pub(super) fn handle_listener_count(&mut self, channel: Channel, incoming: &Incoming) {
        if let Incoming::Reply(Answer::Array(fields)) = incoming
            && let [_, Answer::Int(count)] = fields.as_slice()
            && let Ok(count) = u64::try_from(*count)
        {
            self.link.notify(Notice::Listeners(channel, count));
        }
    }

    pub(super) fn request_sweep(&mut self) {
        // The channel that is being tried has no waiter yet.
        if self.link.facts.notifications() == Feature::Retrying {
            return;
        }
        if self.session.notifications.channels.take_due_sweep(self.now) {
            self.link.notify(Notice::SweepDue);
        }
    }

    /// Handles the news that the server is a node of a cluster.
    pub(super) fn move_waiters_to_slots(&mut self) {
        // Waiters that were sent before this was known need the channels of their slots.
        if self
            .session
            .notifications
            .channels
            .get(None)
            .as_deref()
            .is_some_and(PubSubChannel::is_subscribed)
        {
            self.link.notify(Notice::MessagesLost);
        }
    }

    /// Sends a command that changes nothing, and that a waiter is permitted to send.
    pub(super) fn check_subscriptions(&mut self) {
        let channel = check(&mut self.session.out);
        self.session.in_flight.push(Expected::PubSub(PubSubCommand::Listening(channel)));
    }

    /// Handles a reply to a command about channels. Only a refused subscription has one.
    pub(super) fn handle_pubsub_reply(
        &mut self,
        command: PubSubCommand,
        incoming: &Incoming,
    ) -> Result<(), NodeError> {
        let is_of_slot = matches!(incoming, Incoming::Error(words) if fault::is_of_slot(words));
        if let Incoming::Error(words) = incoming
            && !is_of_slot
        {
            self.link.facts.record_error(self.now, &self.link.server.refusal(words));
        }
        match command {
            PubSubCommand::Subscribed(channel) => {
                // A service may accept only the channels of slots.
                if !self.is_cluster() || Channel::slot_of(channel.as_bytes()).is_some() {
                    self.give_up_notifications();
                }
            }
            // After other refusals, the classic subscription serves alone.
            PubSubCommand::ShardSubscribed(channel) => {
                if is_of_slot {
                    let Session { notifications, out, in_flight, .. } = &mut *self.session;
                    let Notifications { channels, .. } = notifications;
                    channels.lose(channel.as_bytes(), out, in_flight);
                }
            }
            PubSubCommand::ShardUnsubscribed { channel, is_half_answered } => {
                if is_of_slot || !is_half_answered {
                    let rest = PubSubCommand::ShardUnsubscribed { channel, is_half_answered: true };
                    self.session.in_flight.put_back(Expected::PubSub(rest));
                }
            }
            // The next waiter checks again.
            PubSubCommand::Proof(_) if is_of_slot => {}
            PubSubCommand::Proof(channel) => self.handle_proof(channel.as_ref(), incoming),
            // If it is refused, there are no notifications, and waiters poll.
            PubSubCommand::Listening(channel) => {
                self.session.notifications.subscriptions.0.remove(&channel);
                if !matches!(incoming, Incoming::Error(_)) {
                    return Err(self.protocol_error("a reply to a subscription"));
                }
            }
        }
        Ok(())
    }

    /// Handles the answer to the check that messages arrive on a channel, or on the listener's.
    fn handle_proof(&mut self, channel: Option<&Channel>, incoming: &Incoming) {
        let Incoming::Reply(answer) = incoming else { return self.give_up_notifications() };
        if self.link.facts.notifications() == Feature::Retrying {
            self.link.facts.regain_messages();
        }
        let pubsub = match channel {
            Some(channel) => self.session.notifications.channels.named(channel.as_bytes()),
            None => {
                self.session.notifications.listener.as_mut().map(|listener| &mut listener.pubsub)
            }
        };
        // The channel was given up meanwhile, and its successor is checked anew.
        let Some(pubsub) = pubsub else { return };
        if !pubsub.is_counted(self.now, answer) {
            if self.session.notifications.listener.is_some() {
                // The listener may have reached a new primary. Polls write nothing, so the demoted
                // one would go on answering them.
                self.session.scripts.check_again();
            }
            self.give_up_notifications();
        } else if pubsub.is_verified() {
            self.confirm_notifications();
        }
    }

    /// Handles a push message, if it concerns a channel.
    pub(super) fn handle_pubsub_push(&mut self, fields: &[Answer]) {
        if let Some(message) = read(fields) {
            self.handle_subscription_message(&message);
        }
        let Some(Answer::Bytes(name)) = fields.get(1) else { return };
        let Some(pubsub) = self.session.notifications.channels.named(name) else { return };
        let message = pubsub.receive(self.now, fields);
        let is_verified = pubsub.is_verified();
        self.handle_channel_message(message, is_verified);
    }

    fn handle_subscription_message(&mut self, message: &Message<'_>) {
        let Session { notifications, out, in_flight, .. } = &mut *self.session;
        let Notifications { channels, .. } = notifications;
        match *message {
            Message::Released(channel) => self.link.notify(Notice::Released(channel.into())),
            Message::Settled(channel) => {
                if next_command(in_flight).is_some_and(|next| next.is_settled_by(channel)) {
                    in_flight.pop();
                }
                self.check_test_message();
            }
            Message::ShardBegun(channel) => {
                if let Some(PubSubCommand::ShardSubscribed(next)) = next_command(in_flight)
                    && next.as_bytes() == channel
                {
                    in_flight.pop();
                }
            }
            Message::ShardEnded(channel) => {
                if let Some(PubSubCommand::ShardUnsubscribed { channel: next, is_half_answered }) =
                    next_command(in_flight)
                {
                    *is_half_answered |= next.as_bytes() == channel;
                }
                if let Some(lost) = channels.lose(channel, out, in_flight) {
                    self.link.notify(Notice::ChannelLost(lost));
                    self.link.emit(LinkEvent::TopologyInDoubt);
                }
            }
        }
    }

    /// Handles a message on a channel for waiters. `is_verified`: that channel is known to work.
    fn handle_channel_message(&mut self, message: ChannelMessage, is_verified: bool) {
        match message {
            ChannelMessage::Own if is_verified => self.confirm_notifications(),
            ChannelMessage::Notification(message) => self.link.notify(Notice::Notified(message)),
            ChannelMessage::Own | ChannelMessage::Subscribed | ChannelMessage::Noise => {}
        }
    }

    /// Gives up notifications if the test message has not arrived before a later answer.
    pub(in crate::node::redis) fn check_test_message(&mut self) {
        if !self.link.facts.notifications().is_untested() {
            return;
        }
        let is_mute = match &self.session.notifications.listener {
            // On a second connection, the message may arrive after the answer on the first.
            Some(listener) => listener.pubsub.is_mute(self.now, CONNECT_LIMIT),
            None => self
                .session
                .notifications
                .channels
                .all()
                .any(|it| it.is_mute(self.now, Duration::ZERO)),
        };
        if is_mute {
            self.give_up_notifications();
        }
    }

    /// Records that the server notifies waiters, unless that was refuted before.
    fn confirm_notifications(&mut self) {
        if self.link.facts.notifications().is_untested() {
            self.link.facts.set_notifications(&self.link.server.name, Feature::Verified);
            self.link.notify(Notice::StatusChanged);
        }
    }

    /// Records that the server does not notify waiters. Until it does, they poll.
    pub(super) fn give_up_notifications(&mut self) {
        let was_usable = self.link.facts.notifications().is_usable();
        self.link.facts.set_notifications(&self.link.server.name, Feature::Unavailable);
        self.link.facts.record_refusal(self.now);
        if was_usable {
            self.link.notify(Notice::StatusChanged);
            self.link.notify(Notice::MessagesLost);
        }
    }
}

/// The second connection, over which a server with RESP2 sends its notifications.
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

    /// Sends a command whose answer shows that the second connection still works, and asks
    /// for the role over the first.
    pub(in crate::node::redis) fn check_listener(&mut self) {
        if let Some(listener) = &mut self.session.notifications.listener {
            check(&mut listener.out);
        }
        if self.session.in_flight.is_empty()
            && let Some(key) = self.session.notifications.last_queued_for.clone()
        {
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

    /// Handles one message of the second connection. Breaks if that connection must end.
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
                    ControlFlow::Break(())
                }
                None => ControlFlow::Continue(()),
            };
        }
        let fields = match incoming {
            Incoming::Reply(Answer::Array(fields)) => fields,
            // The reply to a new login. If it is refused, the connection keeps the last one.
            _ if mem::take(&mut listener.logs_in) => return ControlFlow::Continue(()),
            Incoming::Error(words) => {
                self.link.facts.record_error(self.now, &self.link.server.refusal(&words));
                return ControlFlow::Break(());
            }
            _ => return ControlFlow::Break(()),
        };
        if let Some(Message::Released(channel)) = read(&fields) {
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
        let listener = self.session.notifications.listener.take();
        if listener.is_some_and(|listener| listener.has_lasted(self.now)) {
            // The next waiter opens a new one.
            self.link.lock_channels.repeat();
            self.link.notify(Notice::MessagesLost);
        } else {
            self.give_up_notifications();
        }
    }
}

/// The channels over which one connection's waiters are notified: one for a server, and in a
/// cluster one for each slot with waiters.
///
/// A cluster node ends a sharded subscription when it loses the slot, which tells the waiters that
/// they are at the wrong server. Each channel of a slot also has a classic subscription;
/// `lib/messages.lua` gives the reason.
#[derive(Debug)]
struct Channels {
    own: PubSubChannel,
    of_slots: BTreeMap<Slot, PubSubChannel>,
    /// When to look for channels of slots without waiters.
    next_sweep: Timestamp,
}

impl Channels {
    fn new(now: Timestamp) -> Self {
        Self {
            own: PubSubChannel::new(Channel::of_connection(random::jitter())),
            of_slots: BTreeMap::new(),
            next_sweep: now + SWEEP_INTERVAL,
        }
    }

    /// The channel of a slot, if it has one, or without a slot that of the connection.
    fn get(&mut self, slot: Option<Slot>) -> Option<&mut PubSubChannel> {
        match slot {
            Some(slot) => self.of_slots.get_mut(&slot),
            None => Some(&mut self.own),
        }
    }

    /// The channel with this name.
    fn named(&mut self, name: &[u8]) -> Option<&mut PubSubChannel> {
        self.get(Channel::slot_of(name)).filter(|pubsub| pubsub.channel().as_bytes() == name)
    }

    fn all(&self) -> impl Iterator<Item = &PubSubChannel> {
        iter::once(&self.own).chain(self.of_slots.values())
    }

    /// Subscribes to the channel of a slot or of the connection, unless that was done.
    fn subscribe(
        &mut self,
        slot: Option<Slot>,
        out: &mut BytesMut,
        in_flight: &mut InFlight,
    ) -> Channel {
        let pubsub = match slot {
            None => &mut self.own,
            Some(slot) => self.of_slots.entry(slot).or_insert_with(|| {
                // A new name, so that the late end of an earlier subscription cannot end this one.
                let channel = Channel::of_slot(slot, random::jitter());
                resp::encode(out, &[b"SSUBSCRIBE", channel.as_bytes()]);
                in_flight.push(Expected::PubSub(PubSubCommand::ShardSubscribed(channel.clone())));
                PubSubChannel::new(channel)
            }),
        };
        if pubsub.subscribe(out) {
            in_flight.push(Expected::PubSub(PubSubCommand::Subscribed(pubsub.channel().clone())));
        }
        pubsub.channel().clone()
    }

    /// Gives up the channel of a slot that is not on this server. Returns it, unless it was given
    /// up before.
    fn lose(
        &mut self,
        name: &[u8],
        out: &mut BytesMut,
        in_flight: &mut InFlight,
    ) -> Option<Channel> {
        let slot = Channel::slot_of(name)?;
        let channel = self.named(name)?.channel().clone();
        self.of_slots.remove(&slot);
        resp::encode(out, &[b"UNSUBSCRIBE", name]);
        in_flight.push(Expected::PubSub(PubSubCommand::Listening(channel.clone())));
        Some(channel)
    }

    /// Whether it is time to look for channels of slots without waiters. Then the next time is set.
    fn take_due_sweep(&mut self, now: Timestamp) -> bool {
        let is_due = !self.of_slots.is_empty() && now >= self.next_sweep;
        if is_due {
            self.next_sweep = now + SWEEP_INTERVAL;
        }
        is_due
    }

    /// Ends the subscriptions of slots without waiters, since each takes the server's memory.
    fn sweep(&mut self, in_use: &BTreeSet<Channel>, out: &mut BytesMut, in_flight: &mut InFlight) {
        self.of_slots.retain(|_, pubsub| {
            let channel = pubsub.channel();
            if in_use.contains(channel) {
                return true;
            }
            resp::encode(out, &[b"SUNSUBSCRIBE", channel.as_bytes()]);
            resp::encode(out, &[b"UNSUBSCRIBE", channel.as_bytes()]);
            let channel = channel.clone();
            in_flight.push(Expected::PubSub(PubSubCommand::ShardUnsubscribed {
                channel,
                is_half_answered: false,
            }));
            false
        });
    }
}

/// A busy lock loses its channel at most this often, which costs one waiter a round trip.
const SWEEP_INTERVAL: Duration = Duration::from_secs(5);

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
    /// An irrelevant message.
    Noise,
}

impl PubSubChannel {
    /// The name must be random, so that only this connection subscribes to it.
    pub(super) fn new(channel: Channel) -> Self {
        Self { channel, is_subscribed: false, is_verifying: false, receives: false, counted: None }
    }

    /// Has the channel subscribed and verified anew.
    fn reset(&mut self) {
        *self = Self::new(self.channel.clone());
    }

    fn channel(&self) -> &Channel {
        &self.channel
    }

    fn is_subscribed(&self) -> bool {
        self.is_subscribed
    }

    /// Subscribes, once. Returns whether an answer will follow.
    fn subscribe(&mut self, out: &mut BytesMut) -> bool {
        let is_new = !mem::replace(&mut self.is_subscribed, true);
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
    fn verify(&mut self, script: &str, key: Option<&LockKey>, out: &mut BytesMut) -> bool {
        let is_new = !mem::replace(&mut self.is_verifying, true);
        if is_new {
            let eval = [&b"EVAL"[..], script.as_bytes()];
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
    fn is_counted(&mut self, now: Timestamp, answer: &Answer) -> bool {
        // Subscribers of patterns receive the message, too.
        let is_right = matches!(answer, Answer::Array(counts)
            if matches!(counts[..], [Answer::Int(1..), Answer::Int(0)]));
        self.counted = is_right.then_some(now);
        is_right
    }

    /// Whether notifications are known to work.
    fn is_verified(&self) -> bool {
        self.counted.is_some() && self.receives
    }

    /// Whether the test message was lost, if it may be this late. Called when the answer to a later
    /// command has arrived: servers send the message before the answer to its command, or right
    /// after it.
    fn is_mute(&self, now: Timestamp, delay: Duration) -> bool {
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
                if !mem::replace(&mut self.is_verifying, true) {
                    // It is from the first acquisition, which has checked the counts itself.
                    self.counted = Some(now);
                }
                ChannelMessage::Own
            }
            Some("message" | "smessage") => {
                let text = text(2).unwrap_or_default();
                let wake = Notification::read(&self.channel, text);
                wake.map_or(ChannelMessage::Noise, ChannelMessage::Notification)
            }
            _ => ChannelMessage::Noise,
        }
    }
}

const VERIFY: &str = "local n = redis.call('PUBSUB', 'NUMSUB', ARGV[1] .. ':nobody') \
                     return {redis.call('PUBLISH', ARGV[1], ''), n[2]}";

/// Names all commands that our scripts use for messages, for a service that checks a script's text.
const VERIFY_ALL_MESSAGES: &str = "if false then redis.pcall('SPUBLISH', ARGV[1], '') end \
    local n = redis.call('PUBSUB', 'NUMSUB', ARGV[1] .. ':nobody') \
    return {redis.call('PUBLISH', ARGV[1], ''), n[2]}";

/// The state of the second connection for notifications, which RESP2 needs: a subscribed connection
/// accepts no other commands.
struct Listener {
    /// Commands that the socket has not taken yet.
    out: BytesMut,
    /// Whether the socket's code has yet to open the connection.
    is_wanted: bool,
    /// `None` until the socket is connected.
    handshake: Option<Handshake>,
    pubsub: PubSubChannel,
    /// When the server confirmed the subscription.
    subscribed: Option<Timestamp>,
    subscriptions: Subscriptions,
    /// Whether the reply to a new login is still to come.
    logs_in: bool,
}

impl Listener {
    fn new() -> Self {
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
    fn begin(&mut self, server: &Server) {
        self.handshake = Some(Handshake::begin(server, Opening::Subscriber, 0, &mut self.out));
        self.subscriptions.set(self.pubsub.channel(), true, &mut self.out);
    }

    /// Logs in with new credentials. A subscribed connection may not do so, hence it unsubscribes
    /// for that time. The server reads the three commands at once, so it misses no message.
    fn log_in_again(&mut self) {
        let Some(handshake) = &self.handshake else { return };
        resp::encode(&mut self.out, &[b"UNSUBSCRIBE"]);
        self.logs_in = handshake.write_auth(&mut self.out);
        self.subscriptions.repeat(&mut self.out);
    }

    /// The channel for notifications, once it is subscribed. The server would take a waiter with an
    /// unsubscribed channel for dead.
    fn channel(&self) -> Option<Channel> {
        self.subscribed.map(|_| self.pubsub.channel().clone())
    }

    /// Whether the connection worked for a while, so that its end does not mean that the server
    /// refuses it.
    fn has_lasted(&self, now: Timestamp) -> bool {
        self.subscribed.is_some_and(|since| now.since(since) >= SETTLED)
    }
}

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

    /// Has the connection subscribe to those that it lacks.
    pub(super) fn repeat(&mut self) {
        self.changed.retain(|channel| !self.wanted.contains(channel));
        self.changed.extend(self.wanted.iter().cloned());
    }

    fn has_changes(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Takes the changed channels, each with whether it is wanted now.
    fn take_changes(&mut self) -> Vec<(Channel, bool)> {
        let with_state = |channel| {
            let is_wanted = self.wanted.contains(&channel);
            (channel, is_wanted)
        };
        self.changed.drain(..).map(with_state).collect()
    }
}

/// Ends the subscription to a channel that has none. This changes nothing, and the server confirms
/// it. Waiters need the permission for it anyway.
fn check(out: &mut BytesMut) -> Channel {
    let channel = Channel::nobody();
    resp::encode(out, &[b"UNSUBSCRIBE", channel.as_bytes()]);
    channel
}

/// The lock channels that a connection has subscribed to.
///
/// If the server does not permit it, each subscription fails, and waiters poll.
#[derive(Debug, Default)]
struct Subscriptions(BTreeSet<Channel>);

impl Subscriptions {
    /// Subscribes or unsubscribes as needed. Returns whether the server will send an answer.
    fn set(&mut self, channel: &Channel, is_wanted: bool, out: &mut BytesMut) -> bool {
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
    fn repeat(&self, out: &mut BytesMut) {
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
            number: Some(tenure_core::FencingToken::MAX),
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
            assert!(pubsub.verify(VERIFY, None, &mut BytesMut::new()));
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
