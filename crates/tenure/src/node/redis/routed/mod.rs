//! A node on Redis or Valkey: one server, a cluster, or the primary that sentinels name.
//!
//! It sends each request over the link to the server that has the request's lock. A link never
//! changes its server: when a lock moves, its requests take another link.
//!
//! The `RoutingTable` says which server has a lock, from the topology that the `Directory` reports.
//! Any failure or silence of a link makes the directory refresh it.
//!
//! * `MOVED`: the node corrects the slot, reads the map, and sends the request to the owner, at
//!   most five times. If it names the link's own address, the link connects anew first.
//! * `ASK` or `TRYAGAIN` to a renewal: the node resends it with only the lock's key, without the
//!   fence key. After `ASK`, this one request goes to the target of the migration.
//! * `ASK` or `TRYAGAIN` to another op: the node repeats it at the owner after 5 to 250 ms, within
//!   its time limit.
//! * A lock has a new owner: the node sends unsent requests there and wakes the lock's waiters. Its
//!   lease is renewed and watched anew.
//! * A former owner answers: the request goes to the new owner, unless it is a release. A waiter
//!   accepts a grant only on its latest channel.
//! * A caller must wait in a cluster: the node subscribes to a channel in the lock's slot, and
//!   repeats the attempt, this time joining the queue.

mod address;
mod data;
mod events;
mod held_back;
mod links;
mod owners;
mod reconnect;
mod redirect;
mod surroundings;
mod table;

use std::{
    cell::{Cell, OnceCell},
    future::poll_fn,
    pin::Pin,
    rc::{Rc, Weak},
    sync::Arc,
    task::{Poll, ready},
    time::Duration,
};

use tenure_core::{
    Channel, LockKey, MARKER_KEY, Op, Timestamp, topology::HostPort, topology::Slot,
};
use tokio::sync::Notify;

use self::{
    held_back::HeldBack,
    links::{LinkTarget, Links},
    table::{Change, RoutingTable},
};
use super::{
    context::NodeContext,
    data::DataAttempt,
    directory::Directory,
    handle::LinkHandle,
    link::{self, LinkCommand, needs_acknowledgement},
    primary::KnownPrimary,
    request::{LinkId, Receipt, Request},
    server::Server,
};
use crate::{
    address::{ServerAddress, Topology},
    clock::{self, Timers},
    error::{NodeError, NodeErrorKind, Remedy},
    event,
    measured::Measured,
    node::{
        Backend, InUse, Link, Node, OnMove, OnReplica, Owner, PendingData, PendingLayout,
        PendingPlainConnections, PendingReply, QueueWaiter, RetryContext, Sharding,
    },
    runtime::task,
};

pub(in crate::node) struct RedisNode {
    me: Weak<Self>,
    name: Arc<str>,
    address: Arc<ServerAddress>,
    context: Rc<NodeContext>,
    next_request_id: Cell<u64>,
    links: Links,
    /// The stand-in for the link to a server that is not known yet. It is always the same object,
    /// since the engine tells links apart by identity when it counts their open undos.
    no_link: Rc<dyn Link>,
    table: RoutingTable,
    held_back: HeldBack,
    directory: Rc<Directory>,
    /// Whether the task that reads the directory's findings has been started.
    is_following: Cell<bool>,
    /// Notified whenever the directory reports a topology or an error.
    learned: Notify,
    on_move: OnceCell<OnMove>,
    moves: Cell<u64>,
}

/// The properties of an op that select its link.
#[derive(Clone, Copy, Debug)]
struct Destination {
    slot: Option<Slot>,
    /// Whether the op goes over the link that waits for replicas, if any must confirm it.
    needs_acknowledgement: bool,
}

impl RedisNode {
    /// Creates the node without sending anything. `is_vote` says whether it is a member of a
    /// quorum, and so must be a single server.
    pub(in crate::node) fn open(
        address: &Arc<ServerAddress>,
        timers: &Rc<Timers>,
        is_vote: bool,
    ) -> Rc<Self> {
        let context = NodeContext::new(timers, is_vote);
        if matches!(address.topology, Topology::Cluster(_)) {
            context.learn_cluster();
        }
        Rc::new_cyclic(|me| Self {
            me: Weak::clone(me),
            name: address.to_string().into(),
            address: Arc::clone(address),
            directory: Directory::new(address, &context),
            context,
            next_request_id: Cell::new(1),
            links: Links::default(),
            no_link: Rc::new(NoLink),
            table: RoutingTable::new(address),
            held_back: HeldBack::default(),
            is_following: Cell::new(false),
            learned: Notify::new(),
            on_move: OnceCell::new(),
            moves: Cell::new(0),
        })
    }

    fn enqueue(
        &self,
        op: Op,
        waiter: Option<(Rc<QueueWaiter>, RetryContext)>,
        restores: bool,
        limit: Duration,
    ) -> PendingReply {
        let id = self.next_request_id.replace(self.next_request_id.get() + 1);
        let began = clock::now();
        let deadline = began + limit;
        let destination = self.destination_of(&op);
        if matches!(op.unchecked(), Op::Renew(_)) {
            self.context.credentials.note_renewal(began, limit);
        }
        let (mut request, receipt) = Request::new(op, id, waiter, began, limit);
        request.restores = restores;
        self.dispatch(request);
        let node = Weak::clone(&self.me);
        let name = Arc::clone(&self.name);
        let mut timer = self.context.timers.time_limit(deadline);
        Box::pin(poll_fn(move |cx| {
            let disconnected = || Err(NodeError::new(&name, NodeErrorKind::Disconnected));
            if let Poll::Ready(answer) = receipt.poll_answer(cx) {
                let answer = answer.unwrap_or_else(disconnected);
                return Poll::Ready(answer.map_err(|error| with_time(error, began, deadline)));
            }
            ready!(Pin::new(&mut timer).poll(cx));
            if timer.postpone(receipt.deadline()) {
                ready!(Pin::new(&mut timer).poll(cx));
            }
            let Some(node) = node.upgrade() else { return Poll::Ready(disconnected()) };
            Poll::Ready(Err(node.time_out(&receipt, destination, limit)))
        }))
    }

    fn destination_of(&self, op: &Op) -> Destination {
        let slot = self.slot_of(op.first_key());
        Destination { slot, needs_acknowledgement: needs_acknowledgement(op) }
    }

    /// The link that carries the attempts for a lock; `None` until its owner is known.
    fn link_for(&self, key: Option<&LockKey>) -> Option<Rc<LinkHandle>> {
        self.link_to(Destination { slot: self.slot_of(key), needs_acknowledgement: false })
    }

    /// Returns the cluster slot of a lock, or `None` outside of a cluster. An op without a lock
    /// uses the slot of the marker key, which its script declares.
    fn slot_of(&self, key: Option<&LockKey>) -> Option<Slot> {
        let key = key.map_or(MARKER_KEY, LockKey::as_bytes);
        self.context.is_cluster().then(|| Slot::of(key))
    }

    /// The link to the owner of a slot; `None` until an owner is known.
    fn link_to(&self, destination: Destination) -> Option<Rc<LinkHandle>> {
        let link_target = self.table.link_target_of(destination.slot, &self.address)?;
        Some(self.link_at(link_target, destination.needs_acknowledgement))
    }

    /// Returns the link to a target, and creates it if needed. A new link connects when it gets a
    /// request or a watch.
    fn link_at(&self, link_target: LinkTarget, needs_acknowledgement: bool) -> Rc<LinkHandle> {
        let second_target = needs_acknowledgement.then(|| link_target.clone());
        let first = self.links.get_or_open(link_target, false, |id, link_target| {
            let server = Server::at(match link_target {
                LinkTarget::Address => Arc::clone(&self.address),
                LinkTarget::Announced(at) => Arc::new(self.address.at(at, self.table.source())),
            });
            let primary = self.new_primary(id, &server);
            self.open_link(id, server, primary, false)
        });
        match second_target.filter(|_| first.primary.must_confirm()) {
            Some(link_target) => self.links.get_or_open(link_target, true, |id, _| {
                self.open_link(id, first.server.clone(), Rc::clone(&first.primary), true)
            }),
            None => first,
        }
    }

    fn open_link(
        &self,
        id: LinkId,
        server: Server,
        primary: Rc<KnownPrimary>,
        is_acknowledged: bool,
    ) -> Rc<LinkHandle> {
        let link =
            LinkHandle::new(id, server, &self.context, &self.directory, primary, is_acknowledged);
        if let Some(node) = self.me.upgrade() {
            task::spawn(node.run_link(Rc::clone(&link)));
        }
        link
    }

    /// Sends a request to the server that has its lock now.
    fn dispatch(&self, mut request: Request) {
        if self.context.is_cluster() && request.lacks_slot() {
            return request.answer(Err(NodeError::new(&self.name, NodeErrorKind::KeyWithoutSlot)));
        }
        request.route.is_asking = false;
        request.route.table_version = self.table.version();
        let is_admitted = self.directory.admit_request();
        match self.link_to(self.destination_of(&request.op)) {
            Some(link) if is_admitted => link.send(request),
            _ => {
                request.route.has_waited = true;
                self.held_back.push(request);
                self.refresh_topology();
            }
        }
    }

    /// Records that a request has got no answer, and returns its error.
    fn time_out(&self, receipt: &Receipt, destination: Destination, limit: Duration) -> NodeError {
        let timed_out = || NodeError::new(&self.name, NodeErrorKind::TimedOut);
        if self.context.credentials.has_used_most_of(limit) {
            let error = NodeError::new(&self.name, NodeErrorKind::NoCredentials);
            let error = error.remedied_by(Remedy::Wait).with_source("its answer came too late");
            return if receipt.sent_by().is_some() { error.maybe_applied() } else { error };
        }
        self.refresh_topology();
        let Some(id) = receipt.sent_by() else {
            let Some(link) = self.link_to(destination) else {
                return self.held_back.last_error().unwrap_or_else(|| self.why_unrouted());
            };
            if link.is_backlogged() {
                link.command(LinkCommand::TimeOut(limit));
            }
            return link.blocking_replicas().unwrap_or_else(|| link.why_unsent());
        };
        let Some(link) = self.links.by_id(id) else { return timed_out().maybe_applied() };
        link.command(LinkCommand::TimeOut(limit));
        let error = link.blocking_replicas();
        error.unwrap_or_else(|| link.server.error(NodeErrorKind::TimedOut)).maybe_applied()
    }

    /// The error of a request that has timed out before the directory had an answer or an error.
    fn why_unrouted(&self) -> NodeError {
        let server = Server::at(Arc::clone(&self.address));
        // In a cluster, the cause may be that no credentials have arrived yet. With sentinels it is
        // not: they have a login of their own, so the servers' credentials have not been asked for
        // yet.
        if self.context.is_cluster() {
            return server.why_unconnected();
        }
        server.error(NodeErrorKind::TimedOut)
    }

    /// Requests a topology refresh, and starts the task that applies the results. Does nothing for
    /// a single server.
    fn refresh_topology(&self) {
        if matches!(self.address.topology, Topology::Single) && !self.context.is_cluster() {
            return;
        }
        self.directory.refresh();
        if let Some(node) = self.me.upgrade()
            && !self.is_following.replace(true)
        {
            task::spawn(node.follow_directory());
        }
    }

    async fn follow_directory(self: Rc<Self>) {
        loop {
            match self.directory.next_finding().await {
                Ok(finding) => self.table.adopt(finding),
                Err(error) => self.held_back.fail(error),
            }
            self.learned.notify_waiters();
            // Move waiters and leases to their new servers here, once for each refresh. Doing so at
            // each `MOVED` would cost too much, since it examines all of them.
            if let Some(change) = self.table.take_change() {
                self.follow_moves(&change);
            }
            self.held_back.take().into_iter().for_each(|request| self.dispatch(request));
        }
    }

    /// Handles a change of the routing table: reroutes unsent requests, wakes the affected waiters,
    /// retires unneeded links, and tells the engine which locks have moved.
    fn follow_moves(&self, Change { before, after }: &Change) {
        let address = &self.address;
        let has_moved =
            |slot| before.link_target_of(slot, address) != after.link_target_of(slot, address);
        let mut unsent = Vec::new();
        for link in self.links.all() {
            unsent.extend(link.take_unsent());
            link.wake_waiters_on(|channel| match Channel::slot_of(channel.as_bytes()) {
                Some(slot) => has_moved(Some(slot)),
                None => true,
            });
        }
        for name in self.links.retire(|link_target| after.has_locks_at(link_target, address)) {
            event::primary_replaced(&self.name, &name);
        }
        unsent.extend(self.held_back.take());
        unsent.into_iter().for_each(|request| self.dispatch(request));
        self.moves.update(|moves| moves + 1);
        if let Some(on_move) = self.on_move.get() {
            on_move(&|key| has_moved(self.slot_of(Some(key))));
        }
    }
}

impl Node for RedisNode {
    fn name(&self) -> &Arc<str> {
        &self.name
    }

    fn is_server(&self) -> bool {
        true
    }

    fn call(&self, op: Op, limit: Duration) -> PendingReply {
        self.enqueue(op, None, false, limit)
    }

    fn call_restoring(&self, op: Op, limit: Duration) -> PendingReply {
        self.enqueue(op, None, true, limit)
    }

    fn call_waiting(
        &self,
        op: Op,
        waiter: &Rc<QueueWaiter>,
        context: RetryContext,
        limit: Duration,
    ) -> PendingReply {
        self.enqueue(op, Some((Rc::clone(waiter), context)), false, limit)
    }

    fn send_data(self: Rc<Self>, attempt: DataAttempt) -> PendingData {
        Box::pin(self.route_data(attempt))
    }

    fn link(self: Rc<Self>, key: Option<&LockKey>) -> Rc<dyn Link> {
        match self.link_for(key) {
            Some(link) => link,
            None => Rc::clone(&self.no_link),
        }
    }

    fn is_at_call_limit(&self, key: &LockKey) -> bool {
        self.link_for(Some(key)).is_some_and(|link| link.data.has_calls_at_limit())
    }

    fn owner_of(&self, key: &LockKey) -> Option<Owner> {
        let link = self.link_for(Some(key))?;
        Some(Owner {
            name: Arc::clone(&link.server.name),
            has_replicas: link.primary.may_have_to_confirm(),
            may_have_former_primary: link.primary.standing().may_have_former_primary,
        })
    }

    fn sharding(&self) -> Option<&Sharding> {
        Some(&self.context.sharding)
    }

    fn on_replica(&self, callback: OnReplica) {
        self.context.on_replica.set(Some(callback));
    }

    fn record_grant(&self) {
        self.context.has_granted.set(true);
    }

    fn in_use(&self) -> InUse {
        self.directory.in_use()
    }

    fn on_move(&self, callback: OnMove) {
        drop(self.on_move.set(callback));
    }

    fn moves(&self) -> u64 {
        self.moves.get()
    }

    fn is_drained(&self) -> bool {
        !self.held_back.has_work()
            && self.links.all().iter().all(|it| it.read(link::Link::is_drained))
    }

    fn refusal(&self, error_text: &str) -> NodeError {
        super::fault::of_reply(&self.name, &self.address, error_text)
    }
}

impl Backend for RedisNode {
    fn address(&self) -> Option<&Arc<ServerAddress>> {
        Some(&self.address)
    }

    fn primaries(self: Rc<Self>) -> PendingPlainConnections {
        Box::pin(Rc::clone(&self.directory).connect_at_primaries())
    }

    fn sentinels(self: Rc<Self>) -> PendingPlainConnections {
        Box::pin(Rc::clone(&self.directory).connect_at_listed_sentinels())
    }

    fn replicas_at(self: Rc<Self>, replicas: Vec<HostPort>) -> PendingPlainConnections {
        Box::pin(Rc::clone(&self.directory).connect_at_servers(replicas))
    }

    fn sentinels_at(self: Rc<Self>, sentinels: Vec<HostPort>) -> PendingPlainConnections {
        Box::pin(Rc::clone(&self.directory).connect_at_sentinels(sentinels))
    }

    fn layout(self: Rc<Self>) -> PendingLayout {
        Box::pin(Rc::clone(&self.directory).layout())
    }
}

impl std::fmt::Debug for RedisNode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RedisNode({})", self.name)
    }
}

/// Stands for the link to a server that is not known yet.
#[derive(Debug)]
struct NoLink;

impl Link for NoLink {}

/// Adds to a timeout error how long the request has waited, if its connection timed out before the
/// request's own deadline.
fn with_time(error: NodeError, began: Timestamp, deadline: Timestamp) -> NodeError {
    let now = clock::now();
    let is_bare = std::error::Error::source(&error).is_none();
    if error.kind() != NodeErrorKind::TimedOut || !is_bare || now >= deadline {
        return error;
    }
    let waited = Measured(now.since(began));
    error.with_source(format!("no answer within {waited}, when the connection timed out"))
}
