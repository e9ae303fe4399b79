//! Writes requests to a server.

use std::{collections::VecDeque, rc::Rc};

use tenure_core::{Channel, LockKey, Op, script::Call, topology::Slot, wire};

use super::{
    super::{request::SlotChannel, tracking::TrackingCommand},
    Connection, Expected, Feature, Listener, Request,
    batches::Forming,
    resp,
};
use crate::clock;

/// The form in which a script is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// By `EVAL`.
    Text,
    /// By `EVALSHA`.
    Sha1,
}

/// A form that the server refuses, because the user may not use the command, or because the server
/// does not know it.
#[derive(Debug)]
pub(super) struct RefusedForm {
    pub(super) form: Form,
    /// The server's error.
    pub(super) words: String,
}

impl Form {
    pub(super) fn command(self) -> &'static str {
        match self {
            Self::Text => "eval",
            Self::Sha1 => "evalsha",
        }
    }
}

impl Connection {
    /// Whether the server accepts the text of a script.
    pub(super) fn can_load_scripts(&self) -> bool {
        self.refused.as_ref().is_none_or(|refused| refused.form != Form::Text)
    }

    /// Writes the queued requests, and what else the connection has to ask.
    pub(super) fn take_requests(&mut self) {
        if !self.greeting.lets_ops_through() {
            return;
        }
        if self.shared.is_acknowledged {
            return self.take_acknowledged();
        }
        // Not at once, since the acquisition's own test message may follow its reply.
        if let Some(key) = self.queued_for.take() {
            self.verify(Some(&key));
        }
        let shared = Rc::clone(&self.shared);
        let is_greeted = self.greeting.is_over();
        let has_renewed = self.take_ops();
        if is_greeted && has_renewed {
            self.ask_role();
        }
        let mut watched = shared.to_track.take();
        watched.retain(|key| !self.in_flight.reads(key));
        watched.iter().for_each(|key| self.track(key));
        self.take_channels();
        let in_use = || shared.waiters.channels();
        self.channels.sweep(in_use, &mut self.out, &mut self.in_flight);
        if is_greeted {
            self.read_last_numbers();
            self.probe();
        }
    }

    /// Writes the queued ops, those of each lock in order. Returns whether one is a renewal.
    fn take_ops(&mut self) -> bool {
        let shared = Rc::clone(&self.shared);
        let mut queue = shared.queue.borrow_mut();
        queue.retain(|request| !request.is_pointless());
        let may_batch = self.may_batch(&queue);
        let mut forming = Forming::default();
        let mut held = VecDeque::new();
        let mut has_renewed = false;
        while queue.front().is_some_and(|request| self.may_go(request))
            && let Some(mut request) = queue.pop_front()
        {
            self.give_place(&mut request);
            let is_shared = may_batch && request.may_share_script();
            let slot = if is_shared { self.slot_of(request.op.first_key()) } else { None };
            let place = if is_shared { forming.place_for(&request, slot) } else { None };
            if place.is_none() {
                self.send_formed(&mut forming);
            }
            if self.batches.holds_back(&request, &held) {
                held.push_back(request);
            } else if is_shared {
                forming.add(place.unwrap_or(0), request, slot);
            } else {
                has_renewed |= matches!(request.op.unchecked(), Op::Renew(_));
                let watched = self.watched_by(&request.op);
                self.send(request);
                let commands = self.tracking.track_renewed(watched, &mut self.out);
                self.expect_tracking(commands);
            }
        }
        self.send_formed(&mut forming);
        held.into_iter().rev().for_each(|request| queue.push_front(request));
        has_renewed
    }

    fn may_go(&self, request: &Request) -> bool {
        self.greeting.is_over() || request.may_follow_hello(self.in_flight.is_empty())
    }

    /// Writes all queued requests with one `WAIT` behind them, once the last batch is answered.
    fn take_acknowledged(&mut self) {
        if !self.greeting.is_over() || self.unacknowledged.is_waiting() {
            return;
        }
        let mut batch = self.shared.queue.take();
        batch.retain(|request| !request.is_pointless());
        let deadlines = batch.iter().map(|request| request.deadline);
        let Some(deadline) = deadlines.min() else { return };
        batch.into_iter().for_each(|request| self.send(request));
        self.unacknowledged.wait(self.shared.address.replicas, deadline, &mut self.out);
        self.in_flight.push(Expected::Acknowledgement);
    }

    /// Asks whether the server is still a primary. A demoted one keeps its connections, and with
    /// `replica-read-only no` it accepts renewals that the new primary never sees. In a cluster it
    /// redirects them.
    ///
    /// The question follows the renewals, since `FAILOVER` holds them back until the demotion.
    fn ask_role(&mut self) {
        if self.greeting.has_resp3() && !self.is_cluster() {
            resp::encode(&mut self.out, &[b"HELLO", b"3"]);
            self.in_flight.push(Expected::Role);
            self.role_questions += 1;
        }
    }

    /// Reads the last numbers for waiters whose proof is stale. A server without RESP3 may be a
    /// proxy that sends reads to a replica, whose number would prove nothing.
    fn read_last_numbers(&mut self) {
        let stale = self.shared.stale_proofs.take();
        if !self.greeting.has_resp3() {
            return;
        }
        for (key, waiter) in stale {
            // A valid number has at most 16 digits, and this reads one more.
            resp::encode(&mut self.out, &[b"GETRANGE", &wire::fence_key(&key), b"0", b"16"]);
            self.in_flight.push(Expected::LastNumber { waiter, sent: clock::now() });
        }
    }

    /// Tries features that were not used yet, if a caller asked for the server's level.
    fn probe(&mut self) {
        let Some(key) = self.shared.to_probe.take() else { return };
        let command = self.tracking.switch_on(&mut self.out);
        self.expect_tracking(command);
        let is_over = self.listen(self.slot_of(key.as_ref())).is_some()
            || self.shared.features.notifications() == Feature::Unavailable;
        if !is_over {
            // Try again once the second connection is subscribed.
            self.shared.to_probe.replace(Some(key));
            return;
        }
        self.verify(key.as_ref());
    }

    /// Subscribes to the channels of locks, or unsubscribes. With RESP2, the listener does this.
    fn take_channels(&mut self) {
        if self.greeting.has_resp3() {
            let channels = self.shared.to_listen.take();
            channels.into_iter().for_each(|channel| self.listen_to(channel));
        } else if self.shared.features.notifications() == Feature::Unavailable {
            self.shared.to_listen.take();
        } else if !self.shared.to_listen.borrow().is_empty() {
            self.listener.get_or_insert_with(|| Listener::begin(&self.shared));
        }
    }

    /// Subscribes to a lock's channel or unsubscribes, depending on whether anybody listens to it
    /// now.
    fn listen_to(&mut self, channel: Channel) {
        let is_wanted = self.shared.waiters.listeners.has(&channel);
        if self.subscriptions.set(&channel, is_wanted, &mut self.out) {
            self.in_flight.push(Expected::Listening(channel));
        }
    }

    /// Adds the waiter's place on this connection to its op, if the server notifies waiters.
    fn give_place(&mut self, request: &mut Request) {
        let Request { op: Op::Acquire { key, place, .. }, waiter: Some(waiter), route, .. } =
            request
        else {
            return;
        };
        let (waiter, context) = waiter;
        let slot = self.slot_of(Some(key));
        let is_needed = route.slot_channel == SlotChannel::Needed || context.ticket.is_some();
        if !is_needed && self.channels.get(slot).is_none() {
            route.slot_channel = SlotChannel::Omitted;
            *place = None;
            return;
        }
        route.slot_channel = SlotChannel::Needed;
        *place = self.listen(slot).map(|channel| waiter.place(&channel, context));
    }

    /// The slot whose channel serves the waiters for a lock; `None` for the connection's own.
    fn slot_of(&self, key: Option<&LockKey>) -> Option<Slot> {
        if self.is_cluster() { Some(Slot::of(key?.as_bytes())) } else { None }
    }

    /// Subscribes to the channel of a slot or of this connection. Returns it once the server has the
    /// subscription.
    fn listen(&mut self, slot: Option<Slot>) -> Option<Channel> {
        if self.shared.features.notifications() == Feature::Unavailable {
            return None;
        }
        if !self.greeting.has_resp3() {
            let listener = self.listener.get_or_insert_with(|| Listener::begin(&self.shared));
            return listener.channel();
        }
        Some(self.channels.subscribe(slot, &mut self.out, &mut self.in_flight))
    }

    /// Verifies once that notifications arrive on a subscribed channel. The key is one that the
    /// user may access.
    fn verify(&mut self, key: Option<&LockKey>) {
        if let Some(listener) = &self.listener {
            if listener.verify(key, &mut self.out) {
                self.in_flight.push(Expected::Proof(None));
            }
            return;
        }
        let slot = self.slot_of(key);
        if self.shared.features.notifications() == Feature::Assumed
            && let Some(pubsub) = self.channels.get(slot)
            && pubsub.is_subscribed()
            && pubsub.verify(key, &mut self.out)
        {
            self.in_flight.push(Expected::Proof(Some(pubsub.channel().clone())));
        }
    }

    /// The watched keys among the renewed ones.
    fn watched_by(&self, op: &Op) -> Vec<LockKey> {
        let Op::Renew(leases) = op.unchecked() else { return Vec::new() };
        let keys = leases.iter().map(|lease| &lease.key);
        keys.filter(|key| self.shared.watches.has(key)).cloned().collect()
    }

    /// Asks the server to report when another client changes the key, if it can.
    fn track(&mut self, key: &LockKey) {
        let commands = self.tracking.track(key, &mut self.out);
        self.expect_tracking(commands);
    }

    fn expect_tracking(&mut self, commands: impl IntoIterator<Item = TrackingCommand>) {
        commands.into_iter().for_each(|command| self.in_flight.push(Expected::Tracking(command)));
    }

    /// Sends an op in a script of its own. The first one that begins a lease on this connection
    /// also checks the user's permissions.
    pub(super) fn send(&mut self, request: Request) {
        let mut call = Call::new(&request.op, request.number);
        let proves_rights = self.permitted.is_none() && call.prove_rights();
        if request.route.is_asking {
            resp::encode(&mut self.out, &[b"ASKING"]);
            self.in_flight.push(Expected::Asking);
        }
        let in_full = self.write_script(&call);
        request.sent.set(Some(self.shared.id));
        let is_release = matches!(request.op, Op::Release { .. });
        let sent = clock::now();
        self.in_flight.push(Expected::Op { request, in_full, proves_rights, sent });
        if is_release {
            // The server may have evicted the script, or given the slot away.
            self.in_flight.mark_release(!in_full || self.is_cluster());
        }
    }

    /// Writes a script by its SHA-1, but in full the first time on this connection. Otherwise a
    /// server without the script would answer out of order with the requests behind it. Returns
    /// whether it was written in full.
    pub(super) fn write_script(&mut self, call: &Call<'_>) -> bool {
        let mut script = call.script;
        if self.shared.features.refuses_messages() {
            script = script.without_messages();
        }
        let in_full = match &self.refused {
            Some(refused) => refused.form == Form::Sha1,
            None => !self.sent_scripts.contains(&script.sha1),
        };
        if in_full && !self.sent_scripts.contains(&script.sha1) {
            self.sent_scripts.push(script.sha1);
        }
        let head = if in_full { ["EVAL", script.text] } else { ["EVALSHA", script.sha1] };
        resp::encode_call(&mut self.out, head, call);
        in_full
    }
}
