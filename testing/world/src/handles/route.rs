//! The network between one client and one server.

use std::{rc::Rc, time::Duration};

use crate::{
    Gated,
    network::{ConnectionId, Faults, Gate, Network, RouteId},
    time::nanos,
    world::WorldState,
};

/// The network between one client and one server or proxy.
///
/// A fault lasts until [`Route::heal`], and affects existing and new connections.
#[derive(Clone, Debug)]
pub struct Route {
    world: Rc<WorldState>,
    id: RouteId,
    name: String,
}

impl Route {
    pub(super) fn new(world: &Rc<WorldState>, id: RouteId, name: String) -> Self {
        Self { world: Rc::clone(world), id, name }
    }

    /// Delays requests and replies by this time each. Connecting takes no longer.
    pub fn delay(&self, by: Duration) {
        self.delay_requests(by);
        self.delay_replies(by);
    }

    /// Delays the requests that are sent from now on.
    pub fn delay_requests(&self, by: Duration) {
        self.set(&format!("delays requests by {by:?}"), |it| it.request_delay = nanos(by));
    }

    /// Delays each request by a further random time, up to this one.
    pub fn jitter(&self, most: Duration) {
        self.set(&format!("jitters by up to {most:?}"), |it| it.jitter = nanos(most));
    }

    /// Delays the replies and pushes that are sent from now on.
    pub fn delay_replies(&self, by: Duration) {
        self.set(&format!("delays replies by {by:?}"), |it| it.reply_delay = nanos(by));
    }

    /// Holds back all requests.
    pub fn hold_requests(&self) {
        self.set("holds requests back", |it| it.holds_requests = true);
    }

    /// Holds back all replies and pushes.
    pub fn hold_replies(&self) {
        self.gate_replies(0, Gated::Held);
    }

    /// Holds back everything, also attempts to connect. Nothing is lost, since TCP sends it again.
    pub fn partition(&self) {
        self.set("is partitioned", |it| it.is_partitioned = true);
    }

    /// Like a partition that ends by itself after this time.
    pub fn stall(&self, span: Duration) {
        let until = self.world.clock.now() + nanos(span);
        self.set(&format!("stalls for {span:?}"), |it| {
            it.stalled_until = it.stalled_until.max(until);
        });
    }

    /// Accepts connections, but drops all data, and even the end of a connection.
    pub fn black_hole(&self) {
        self.set("drops all data", |it| it.is_black_hole = true);
    }

    /// Refuses new connections, and keeps existing ones.
    pub fn refuse(&self) {
        self.set("refuses connections", |it| it.refuses = true);
    }

    /// Delivers requests, and drops all replies.
    pub fn drop_replies(&self) {
        self.set("drops all replies", |it| it.replies_to_drop = usize::MAX);
    }

    /// Drops the next replies. Pushes are delivered, and do not count.
    pub fn drop_next_replies(&self, count: usize) {
        self.set(&format!("drops {count} replies"), |it| it.replies_to_drop = count);
    }

    /// Like [`Route::drop_next_replies`], and then resets the connection of the last one.
    pub fn drop_next_replies_then_cut(&self, count: usize) {
        self.drop_next_replies(count);
        self.set("is cut after them", |it| it.cuts_after_drop = true);
    }

    /// Drops the messages of channels, and delivers everything else.
    pub fn drop_messages(&self) {
        self.set("drops messages", |it| it.drops_messages = true);
    }

    /// Delivers the next `pass` replies and pushes, and treats the one after them as `gated` says.
    pub fn gate_replies(&self, pass: usize, gated: Gated) {
        let gate = Gate { pass, gated, was_met: false };
        self.set(&format!("passes {pass} replies, then: {gated:?}"), |it| it.gate = Some(gate));
    }

    /// Whether a reply has arrived at the gate.
    #[must_use]
    pub fn gate_was_met(&self) -> bool {
        self.world.network.borrow_mut().faults(self.id).gate.as_ref().is_some_and(|it| it.was_met)
    }

    /// Existing connections deliver nothing any more, as behind a firewall that has forgotten them.
    /// New ones work.
    pub fn silence(&self) {
        self.for_each_open("silences its connections", Network::silence);
    }

    /// A NAT forgets the existing connections, and answers the next write on each with a reset.
    pub fn forget(&self) {
        self.for_each_open("forgets its connections", Network::forget);
    }

    /// Resets the existing connections at both ends, and drops what is in transit.
    pub fn cut(&self) {
        self.for_each_open("is cut", Network::cut);
    }

    /// Resets the client's ends. What it has sent arrives after this time, and only then does the
    /// server notice the end.
    pub fn cut_late(&self, after: Duration) {
        let until = self.world.clock.now() + nanos(after);
        let words = format!("is cut, and delivers what is in transit after {after:?}");
        self.for_each_open(&words, |network, id| network.cut_late(id, until));
    }

    /// Resets the client's ends. The server does not notice, and what is in transit is held back.
    pub fn half_open(&self) {
        self.for_each_open("resets only the client's ends", Network::half_open);
    }

    /// Delivers the first write that each half-open connection has held back, and drops the rest.
    pub fn deliver_late(&self) {
        self.tell("delivers what it has held back");
        let mut network = self.world.network.borrow_mut();
        network.all_on(self.id).into_iter().for_each(|id| network.deliver_late(id));
    }

    /// Ends all faults. Whatever was delayed or held back arrives at once. Connections that are
    /// half-open, or have lost data in silence, in a black hole or at a gate, are reset.
    pub fn heal(&self) {
        self.tell("is healed");
        self.world.network.borrow_mut().heal(self.id);
    }

    /// The number of connections that the client has open.
    #[must_use]
    pub fn connections(&self) -> usize {
        self.world.network.borrow().in_use_on(self.id).len()
    }

    /// How often the client has tried to connect.
    #[must_use]
    pub fn connects(&self) -> usize {
        self.world.network.borrow().all_on(self.id).len()
    }

    /// The number of writes with scripts that have not reached the server.
    #[must_use]
    pub fn scripts_on_the_way(&self) -> usize {
        self.world.network.borrow().scripts_in_transit(self.id)
    }

    fn set(&self, words: &str, change: impl FnOnce(&mut Faults)) {
        self.tell(words);
        change(self.world.network.borrow_mut().faults(self.id));
    }

    fn for_each_open(&self, words: &str, act: impl Fn(&mut Network, ConnectionId)) {
        self.tell(words);
        let mut network = self.world.network.borrow_mut();
        network.in_use_on(self.id).into_iter().for_each(|id| act(&mut network, id));
    }

    fn tell(&self, words: &str) {
        self.world.story.tell(|| format!("** {} {words}", self.name));
    }
}
