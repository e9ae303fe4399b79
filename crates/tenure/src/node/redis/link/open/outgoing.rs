//! Writes requests to a server.

use std::{collections::VecDeque, mem};

use tenure_core::{Channel, LockKey, Op, script::Call, topology::Slot, wire};

use super::OpenLink;
use crate::node::redis::{
    link::{
        batches::Forming, features::Feature, in_flight::Expected, listener::Listener,
        message::Notice, scripts::Form, session::Session, tracking::TrackingCommand,
    },
    request::{Request, RequestFields, SlotChannel},
    resp,
};

impl OpenLink<'_> {
    /// Writes the queued requests, and what else the link has to ask. `has_shards`: the address is
    /// known to lead to several servers.
    pub(in crate::node::redis) fn write_commands(&mut self, has_shards: bool) {
        if !self.session.greeting.lets_ops_through() {
            return;
        }
        if self.link.purpose.is_acknowledged {
            return self.write_acknowledged();
        }
        // Not at once, since the acquisition's own test message may follow its reply.
        if let Some(key) = self.session.queued_for.take() {
            self.verify(Some(&key));
        }
        let is_greeted = self.session.greeting.is_over();
        let has_renewed = self.write_ops(has_shards);
        if is_greeted && has_renewed {
            self.ask_role();
        }
        self.track_keys();
        self.update_subscriptions();
        if self.session.channels.take_due_sweep(self.now) {
            self.link.notify(Notice::SweepDue);
        }
        if is_greeted {
            self.read_fences();
            self.probe();
        }
    }

    /// Writes the queued ops, those of each lock in order. Returns whether one is a renewal.
    fn write_ops(&mut self, has_shards: bool) -> bool {
        self.link.queue.retain(|request| !request.is_pointless());
        let may_batch = self.may_batch(has_shards);
        let mut forming = Forming::with_capacity(if may_batch { self.link.queue.len() } else { 0 });
        let mut held = VecDeque::new();
        let mut has_renewed = false;
        while self.link.queue.front().is_some_and(|request| self.may_go(request))
            && let Some(mut request) = self.link.queue.pop_front()
        {
            self.give_place(&mut request);
            let is_shared = may_batch && request.may_share_script();
            let slot = if is_shared { self.slot_of(request.op.first_key()) } else { None };
            let batch = if is_shared { forming.batch_for(&request, slot) } else { None };
            if batch.is_none() {
                self.send_formed(&mut forming);
            }
            if self.session.batches.holds_back(&request, &held) {
                held.push_back(request);
            } else if is_shared {
                forming.add(batch.unwrap_or(0), request, slot);
            } else {
                has_renewed |= matches!(request.op.unchecked(), Op::Renew(_));
                let watched = mem::take(&mut request.watched);
                self.send(request);
                let commands = self.session.tracking.track_renewed(watched, &mut self.session.out);
                self.expect_tracking(commands);
            }
        }
        self.send_formed(&mut forming);
        held.into_iter().rev().for_each(|request| self.link.queue.push_front(request));
        has_renewed
    }

    fn may_go(&self, request: &Request) -> bool {
        self.session.greeting.is_over()
            || request.may_follow_hello(self.session.in_flight.is_empty())
    }

    /// Writes all queued requests with one `WAIT` behind them, once the last batch is answered.
    fn write_acknowledged(&mut self) {
        if !self.session.greeting.is_over() || self.session.unacknowledged.is_waiting() {
            return;
        }
        let mut batch = mem::take(&mut self.link.queue);
        batch.retain(|request| !request.is_pointless());
        let Some(deadline) = batch.iter().map(|request| request.deadline).min() else { return };
        batch.into_iter().for_each(|request| self.send(request));
        let Session { unacknowledged, out, in_flight, .. } = &mut *self.session;
        unacknowledged.wait(self.link.server.address.replicas, deadline.since(self.now), out);
        in_flight.push(Expected::Acknowledgement);
    }

    /// Asks whether the server is still a primary. A demoted one keeps its connections, and with
    /// `replica-read-only no` it accepts renewals that the new primary never sees. In a cluster it
    /// redirects them.
    ///
    /// The question follows the renewals, since `FAILOVER` holds them back until the demotion.
    fn ask_role(&mut self) {
        if self.session.greeting.has_resp3() && !self.is_cluster() {
            resp::encode(&mut self.session.out, &[b"HELLO", b"3"]);
            self.session.in_flight.push(Expected::Role);
            self.session.role_questions += 1;
        }
    }

    /// Reads the last fencing tokens for waiters whose proof is stale. A server without RESP3 may be
    /// a proxy that sends reads to a replica, whose value would prove nothing.
    fn read_fences(&mut self) {
        let wanted = mem::take(&mut self.link.fences_to_read);
        if !self.session.greeting.has_resp3() {
            return;
        }
        for (key, waiter) in wanted {
            // A valid fencing token has at most 16 digits, and this reads one more.
            resp::encode(
                &mut self.session.out,
                &[b"GETRANGE", &wire::fence_key(&key), b"0", b"16"],
            );
            self.session.in_flight.push(Expected::Fence { waiter, sent: self.now });
        }
    }

    /// Tries features that were not used yet, if somebody needs the server's level.
    fn probe(&mut self) {
        let Some(key) = self.link.probe.take() else { return };
        let command = self.session.tracking.switch_on(&mut self.session.out);
        self.expect_tracking(command);
        let is_over = self.listen(self.slot_of(key.as_ref())).is_some()
            || self.link.features.notifications() == Feature::Unavailable;
        if !is_over {
            // Try again once the second connection is subscribed.
            self.link.probe = Some(key);
            return;
        }
        self.verify(key.as_ref());
    }

    /// Subscribes to the channels of locks, or unsubscribes. With RESP2, the listener does this.
    fn update_subscriptions(&mut self) {
        if !self.link.lock_channels.has_changes() {
            return;
        }
        if self.session.greeting.has_resp3() {
            for (channel, is_wanted) in self.link.lock_channels.take_changes() {
                if self.session.subscriptions.set(&channel, is_wanted, &mut self.session.out) {
                    self.session.in_flight.push(Expected::Listening(channel));
                }
            }
        } else if self.link.features.notifications() == Feature::Unavailable {
            self.link.lock_channels.take_changes();
        } else {
            self.session.listener.get_or_insert_with(Listener::new);
        }
    }

    /// Adds the waiter's place on this connection to its op, if the server notifies waiters.
    fn give_place(&mut self, request: &mut Request) {
        let RequestFields { op, waiter, route, .. } = &mut **request;
        let Op::Acquire { key, token, place, .. } = op else { return };
        let Some((waiter, context)) = waiter else { return };
        let slot = self.slot_of(Some(key));
        let is_needed = route.slot_channel == SlotChannel::Needed || context.ticket.is_some();
        if !is_needed && self.session.channels.get(slot).is_none() {
            route.slot_channel = SlotChannel::Omitted;
            *place = None;
            return;
        }
        route.slot_channel = SlotChannel::Needed;
        *place = self.listen(slot).map(|channel| waiter.place_on(channel, context));
        if let Some(place) = place {
            self.link.notify(Notice::Placed(token.clone(), place.entry.clone()));
        }
    }

    /// The slot whose channel serves the waiters for a lock; `None` for the connection's own.
    fn slot_of(&self, key: Option<&LockKey>) -> Option<Slot> {
        if self.is_cluster() { Some(Slot::of(key?.as_bytes())) } else { None }
    }

    /// Subscribes to the channel of a slot or of this connection. Returns it once the server has the
    /// subscription.
    fn listen(&mut self, slot: Option<Slot>) -> Option<Channel> {
        if self.link.features.notifications() == Feature::Unavailable {
            return None;
        }
        let Session { greeting, listener, channels, out, in_flight, .. } = &mut *self.session;
        if !greeting.has_resp3() {
            return listener.get_or_insert_with(Listener::new).channel();
        }
        Some(channels.subscribe(slot, out, in_flight))
    }

    /// Verifies once that notifications arrive on a subscribed channel. The key is one that the
    /// user may access.
    fn verify(&mut self, key: Option<&LockKey>) {
        let slot = self.slot_of(key);
        let Session { listener, channels, out, in_flight, .. } = &mut *self.session;
        if let Some(listener) = listener {
            if listener.pubsub.verify(key, out) {
                in_flight.push(Expected::Proof(None));
            }
            return;
        }
        if self.link.features.notifications() == Feature::Assumed
            && let Some(pubsub) = channels.get(slot)
            && pubsub.is_subscribed()
            && pubsub.verify(key, out)
        {
            in_flight.push(Expected::Proof(Some(pubsub.channel().clone())));
        }
    }

    /// Asks the server to report when another client changes the keys, if it can.
    fn track_keys(&mut self) {
        for key in mem::take(&mut self.link.keys_to_track) {
            if !self.session.in_flight.reads(&key) {
                let commands = self.session.tracking.track(&key, &mut self.session.out);
                self.expect_tracking(commands);
            }
        }
    }

    fn expect_tracking(&mut self, commands: impl IntoIterator<Item = TrackingCommand>) {
        for command in commands {
            self.session.in_flight.push(Expected::Tracking(command));
        }
    }

    /// Sends an op in a script of its own. The first one that begins a lease on this connection
    /// also checks the user's permissions.
    pub(super) fn send(&mut self, request: Request) {
        let mut call = Call::new(&request.op, request.id);
        let proves_rights = self.session.permitted.is_none() && call.prove_rights();
        if request.route.is_asking {
            resp::encode(&mut self.session.out, &[b"ASKING"]);
            self.session.in_flight.push(Expected::Asking);
        }
        let form = self.write_script(&call);
        request.mark_sent(self.link.id);
        let is_release = matches!(request.op, Op::Release { .. });
        self.session.in_flight.push(Expected::Op { request, form, proves_rights, sent: self.now });
        if is_release {
            // The server may have evicted the script, or given the slot away.
            let needs_answer = form == Form::Sha1 || self.is_cluster();
            self.session.in_flight.mark_release(needs_answer);
        }
    }

    pub(super) fn write_script(&mut self, call: &Call<'_>) -> Form {
        let may_send_messages = !self.link.features.refuses_messages();
        self.session.scripts.write(call, may_send_messages, &mut self.session.out)
    }
}
