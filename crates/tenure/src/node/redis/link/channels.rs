//! The channels over which one connection's waiters are notified: one for a server, and in a
//! cluster one for each slot with waiters.
//!
//! A cluster node ends a sharded subscription when it loses the slot, which tells the waiters that
//! they are at the wrong server. Each channel of a slot also has a classic subscription;
//! `lib/messages.lua` gives the reason.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter,
    time::Duration,
};

use bytes::BytesMut;
use tenure_core::{Channel, Timestamp, topology::Slot};

use super::{
    in_flight::{Expected, InFlight},
    pubsub_channel::PubSubChannel,
};
use crate::{node::redis::resp, platform::random};

#[derive(Debug)]
pub(super) struct Channels {
    own: PubSubChannel,
    of_slots: BTreeMap<Slot, PubSubChannel>,
    /// When to look for channels of slots without waiters.
    next_sweep: Timestamp,
}

impl Channels {
    pub(super) fn new(now: Timestamp) -> Self {
        Self {
            own: PubSubChannel::new(Channel::of_connection(random::jitter())),
            of_slots: BTreeMap::new(),
            next_sweep: now + SWEEP_INTERVAL,
        }
    }

    /// The channel of a slot, if it has one, or without a slot that of the connection.
    pub(super) fn get(&mut self, slot: Option<Slot>) -> Option<&mut PubSubChannel> {
        match slot {
            Some(slot) => self.of_slots.get_mut(&slot),
            None => Some(&mut self.own),
        }
    }

    /// The channel with this name.
    pub(super) fn named(&mut self, name: &[u8]) -> Option<&mut PubSubChannel> {
        self.get(Channel::slot_of(name)).filter(|pubsub| pubsub.channel().as_bytes() == name)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &PubSubChannel> {
        iter::once(&self.own).chain(self.of_slots.values())
    }

    /// Subscribes to the channel of a slot or of the connection, unless that was done.
    pub(super) fn subscribe(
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
                in_flight.push(Expected::ShardSubscribed(channel.clone()));
                PubSubChannel::new(channel)
            }),
        };
        if pubsub.subscribe(out) {
            in_flight.push(Expected::Subscribed(pubsub.channel().clone()));
        }
        pubsub.channel().clone()
    }

    /// Gives up the channel of a slot that is not on this server. Returns it, unless it was given
    /// up before.
    pub(super) fn lose(
        &mut self,
        name: &[u8],
        out: &mut BytesMut,
        in_flight: &mut InFlight,
    ) -> Option<Channel> {
        let slot = Channel::slot_of(name)?;
        let channel = self.named(name)?.channel().clone();
        self.of_slots.remove(&slot);
        resp::encode(out, &[b"UNSUBSCRIBE", name]);
        in_flight.push(Expected::Listening(channel.clone()));
        Some(channel)
    }

    /// Whether it is time to look for channels of slots without waiters. Then the next time is set.
    pub(super) fn take_due_sweep(&mut self, now: Timestamp) -> bool {
        let is_due = !self.of_slots.is_empty() && now >= self.next_sweep;
        if is_due {
            self.next_sweep = now + SWEEP_INTERVAL;
        }
        is_due
    }

    /// Ends the subscriptions of slots without waiters, since each takes the server's memory.
    pub(super) fn sweep(
        &mut self,
        in_use: &BTreeSet<Channel>,
        out: &mut BytesMut,
        in_flight: &mut InFlight,
    ) {
        self.of_slots.retain(|_, pubsub| {
            let channel = pubsub.channel();
            if in_use.contains(channel) {
                return true;
            }
            resp::encode(out, &[b"SUNSUBSCRIBE", channel.as_bytes()]);
            resp::encode(out, &[b"UNSUBSCRIBE", channel.as_bytes()]);
            let channel = channel.clone();
            in_flight.push(Expected::ShardUnsubscribed { channel, is_half_answered: false });
            false
        });
    }
}

/// A busy lock loses its channel at most this often, which costs one waiter a round trip.
const SWEEP_INTERVAL: Duration = Duration::from_secs(5);
