//! A node on Redis or Valkey: one server, a cluster, or the primary that sentinels name.
//!
//! It sends each request over the link to the server that has the request's lock. A link never
//! changes its server: when a lock moves, its requests take another link.
//!
//! `Owners` says which server has a lock, by the findings of the `Directory`. Any failure or silence
//! of a link makes the directory ask again.
//!
//! * `MOVED`: the node corrects the slot, reads the map, and sends the request to the owner, at
//!   most five times. If it names the link's own address, the link connects anew first.
//! * `ASK` or `TRYAGAIN` to a renewal: the node declares only the lock's key. After `ASK`, this one
//!   request goes to the target.
//! * `ASK` or `TRYAGAIN` to another op: the node repeats it at the owner after 5 to 250 ms, within
//!   its time limit.
//! * A lock has a new owner: the node sends unsent requests there and wakes the lock's waiters. Its
//!   lease is renewed and watched anew.
//! * A former owner answers: the request goes to the new owner, unless it is a release. A waiter
//!   accepts a grant only on its latest channel.
//! * A caller must wait in a cluster: the node subscribes to a channel in the lock's slot, and
//!   repeats the attempt with a place in the queue.

mod links;
mod owners;
mod redirect;

use std::{
    cell::{Cell, OnceCell, RefCell},
    collections::VecDeque,
    rc::{Rc, Weak},
    sync::Arc,
    time::Duration,
};

use tenure_core::{
    Channel, LockKey, MARKER_KEY, Op,
    topology::{Redirection, Slot},
};
use tokio::sync::{Notify, oneshot};

use self::{
    links::{Links, Place},
    owners::Owners,
    redirect::Detour,
};
use super::{
    Shared, acknowledgement,
    directory::{Directory, Finding},
    request::{LinkId, Request, Route},
    routes::{Pending, Routes},
    shared::NodeContext,
};
use crate::{
    address::{ServerAddress, Topology},
    clock::{self, Timers},
    error::{NodeError, NodeErrorKind},
    event,
    node::{
        Backend, InUse, Link, Node, OnMove, PendingInquiries, PendingReply, QueueWaiter,
        RetryContext, Sharding,
    },
    runtime::task,
};

pub(in crate::node) struct RedisNode {
    me: Weak<Self>,
    name: Arc<str>,
    address: Arc<ServerAddress>,
    context: Rc<NodeContext>,
    next_request: Cell<u64>,
    links: Links,
    owners: RefCell<Owners>,
    /// The owners that the waiters and the leases were last told of.
    announced: RefCell<Owners>,
    /// How often the owners have changed.
    changes: Cell<u64>,
    /// Requests that wait for the directory's next finding.
    unrouted: RefCell<VecDeque<Request>>,
    /// The number of requests that wait for the end of a migration.
    paused: Cell<usize>,
    /// Why no owner is known.
    trouble: RefCell<Option<NodeError>>,
    directory: Rc<Directory>,
    /// Whether the task that reads the directory's findings runs.
    is_following: Cell<bool>,
    /// Notified of each finding of the directory.
    learned: Notify,
    on_move: OnceCell<OnMove>,
}

impl RedisNode {
    /// Sends nothing. `is_vote`: it is one of several nodes, and so must be one server.
    pub(in crate::node) fn open(
        address: &Arc<ServerAddress>,
        timers: &Rc<Timers>,
        is_vote: bool,
    ) -> Rc<Self> {
        let owners = match address.topology {
            Topology::Single => Owners::Address,
            Topology::Cluster(_) | Topology::Sentinel(_) => Owners::Unknown,
        };
        Rc::new_cyclic(|me: &Weak<Self>| {
            let context = NodeContext::new(timers, Weak::clone(me) as _, is_vote);
            if matches!(address.topology, Topology::Cluster(_)) {
                context.learn_cluster();
            }
            Self {
                me: Weak::clone(me),
                name: address.to_string().into(),
                address: Arc::clone(address),
                links: Links::new(address, &context),
                directory: Directory::new(address, &context),
                context,
                next_request: Cell::new(1),
                announced: RefCell::new(owners.clone()),
                owners: RefCell::new(owners),
                changes: Cell::new(0),
                unrouted: RefCell::default(),
                paused: Cell::new(0),
                trouble: RefCell::default(),
                is_following: Cell::new(false),
                learned: Notify::new(),
                on_move: OnceCell::new(),
            }
        })
    }

    fn enqueue(
        &self,
        op: Op,
        waiter: Option<(Rc<QueueWaiter>, RetryContext)>,
        limit: Duration,
    ) -> PendingReply {
        let (answer, answered) = oneshot::channel();
        let sent = Rc::new(Cell::new(None));
        let number = self.next_request.replace(self.next_request.get() + 1);
        let deadline = clock::now() + limit;
        // The waiter's next op must not share a connection with a lost one, so a single time-out
        // ends the connection.
        let most_time_outs = if waiter.is_some() { 1 } else { MAX_TIME_OUTS };
        let route = Route::default();
        let request =
            Request { op, number, waiter, answer, sent: Rc::clone(&sent), deadline, route };
        let aim = self.aim(&request.op);
        self.dispatch(request);
        let node = Weak::clone(&self.me);
        let name = Arc::clone(&self.name);
        let timers = Rc::clone(&self.context.timers);
        Box::pin(async move {
            match (timers.timeout_at(deadline, answered).await, node.upgrade()) {
                (Some(Ok(result)), _) => result,
                (None, Some(node)) => Err(node.time_out(sent.get(), aim, most_time_outs)),
                _ => Err(NodeError::new(&name, NodeErrorKind::Disconnected)),
            }
        })
    }

    /// What decides over which link an op goes.
    fn aim(&self, op: &Op) -> Aim {
        let is_acknowledged = self.address.replicas > 0 && acknowledgement::is_needed_for(op);
        Aim { slot: self.slot_of(op.first_key()), is_acknowledged }
    }

    /// A script without a lock declares the marker. Outside of a cluster, the slot is irrelevant.
    fn slot_of(&self, key: Option<&LockKey>) -> Option<Slot> {
        let key = key.map_or(MARKER_KEY, LockKey::as_bytes);
        self.context.is_cluster().then(|| Slot::of(key))
    }

    /// The link to the owner of a slot; `None` until an owner is known.
    fn link_to(&self, aim: Aim) -> Option<Rc<Shared>> {
        let place = self.place_of(&self.owners.borrow(), aim.slot)?;
        Some(self.links.to(place, aim.is_acknowledged))
    }

    fn place_of(&self, owners: &Owners, slot: Option<Slot>) -> Option<Place> {
        owners.place_of(slot, &self.address)
    }

    fn dispatch(&self, mut request: Request) {
        if self.context.is_cluster() && request.lacks_slot() {
            return request.answer(Err(NodeError::new(&self.name, NodeErrorKind::KeyWithoutSlot)));
        }
        request.route.is_asking = false;
        request.route.changes = self.changes.get();
        let is_admitted = self.directory.admit_request();
        match self.link_to(self.aim(&request.op)) {
            Some(link) if is_admitted => link.push(request),
            _ => {
                self.unrouted.borrow_mut().push_back(request);
                self.ask_directory();
            }
        }
    }

    /// The error of a request without an answer.
    fn time_out(&self, sent: Option<LinkId>, aim: Aim, most: u32) -> NodeError {
        let timed_out = || NodeError::new(&self.name, NodeErrorKind::TimedOut);
        self.ask_directory();
        match sent {
            Some(id) => match self.links.by_id(id) {
                Some(link) => link.time_out(true, most),
                None => timed_out().maybe_applied(),
            },
            None => match self.link_to(aim) {
                Some(link) => link.time_out(false, most),
                None => self.trouble.borrow().clone().unwrap_or_else(timed_out),
            },
        }
    }

    /// Asks where the locks are, if there is anybody to ask.
    fn ask_directory(&self) {
        if matches!(self.address.topology, Topology::Single) && !self.context.is_cluster() {
            return;
        }
        self.directory.refresh();
        if !self.is_following.replace(true) {
            task::spawn(Self::follow(Weak::clone(&self.me), Rc::clone(&self.directory)));
        }
    }

    async fn follow(node: Weak<Self>, directory: Rc<Directory>) {
        loop {
            let finding = directory.next_finding().await;
            let Some(node) = node.upgrade() else { return };
            node.learn(finding);
        }
    }

    /// Handles what the directory has found out.
    fn learn(&self, finding: Result<Finding, NodeError>) {
        match finding {
            // As long as the address itself serves, its announced one need not be reachable.
            Ok(Finding::Slots { is_from_address: true, .. })
                if *self.owners.borrow() == Owners::Address => {}
            Ok(Finding::Slots { map, source, .. }) => {
                self.links.set_announcer(source);
                self.set_owners(Owners::Slots(map));
            }
            Ok(Finding::Primary { primary, source }) => {
                self.links.set_announcer(source);
                self.set_owners(Owners::Primary(primary));
            }
            Err(error) => {
                for request in self.unrouted.take() {
                    request.answer(Err(error.clone()));
                }
                self.trouble.replace(Some(error));
            }
        }
        self.learned.notify_waiters();
        self.announce_moves();
        for request in self.unrouted.take() {
            self.dispatch(request);
        }
    }

    fn set_owners(&self, owners: Owners) {
        if *self.owners.borrow() != owners {
            self.owners.replace(owners);
            self.changes.set(self.changes.get() + 1);
        }
    }

    /// Lets requests, waiters and leases follow the locks that have moved. Not at each `MOVED`,
    /// since this examines all of them.
    fn announce_moves(&self) {
        let now = self.owners.borrow().clone();
        let before = self.announced.replace(now.clone());
        if before == now {
            return;
        }
        let has_moved = |slot| self.place_of(&before, slot) != self.place_of(&now, slot);
        let mut unsent = Vec::new();
        for link in self.links.all() {
            unsent.extend(link.queue.take());
            link.waiters.wake_if(|channel| match Channel::slot_of(channel.as_bytes()) {
                Some(slot) => has_moved(Some(slot)),
                None => true,
            });
        }
        for link in self.links.retire(|place| now.has_locks_at(place, &self.address)) {
            event::primary_replaced(&self.name, &link);
        }
        unsent.extend(self.unrouted.take());
        unsent.into_iter().for_each(|request| self.dispatch(request));
        if let Some(on_move) = self.on_move.get() {
            on_move(&|key| has_moved(self.slot_of(Some(key))));
        }
    }

    /// Sends a request to the owner of its slot again, after a pause.
    fn send_later(self: Rc<Self>, request: Request, pause: Duration) {
        self.paused.set(self.paused.get() + 1);
        task::spawn(async move {
            self.context.timers.sleep_until(clock::now() + pause).await;
            self.paused.set(self.paused.get() - 1);
            self.dispatch(request);
        });
    }
}

#[derive(Clone, Copy, Debug)]
struct Aim {
    slot: Option<Slot>,
    /// It goes over the connection that waits for replicas.
    is_acknowledged: bool,
}

impl Node for RedisNode {
    fn name(&self) -> &Arc<str> {
        &self.name
    }

    fn is_server(&self) -> bool {
        true
    }

    fn call(&self, op: Op, limit: Duration) -> PendingReply {
        self.enqueue(op, None, limit)
    }

    fn call_waiting(
        &self,
        op: Op,
        waiter: &Rc<QueueWaiter>,
        context: RetryContext,
        limit: Duration,
    ) -> PendingReply {
        self.enqueue(op, Some((Rc::clone(waiter), context)), limit)
    }

    fn link(self: Rc<Self>, key: Option<&LockKey>) -> Rc<dyn Link> {
        match self.link_to(Aim { slot: self.slot_of(key), is_acknowledged: false }) {
            Some(link) => link,
            None => Rc::new(NoLink),
        }
    }

    fn sharding(&self) -> Option<&Sharding> {
        Some(&self.context.sharding)
    }

    fn needs_acknowledgement(&self) -> bool {
        self.address.replicas > 0
    }

    fn in_use(&self) -> InUse {
        self.directory.in_use()
    }

    fn on_move(&self, callback: OnMove) {
        drop(self.on_move.set(callback));
    }

    fn is_drained(&self) -> bool {
        self.paused.get() == 0
            && self.unrouted.borrow().iter().all(Request::is_pointless)
            && self.links.all().iter().all(|link| link.is_drained())
    }

    fn refusal(&self, words: &str) -> NodeError {
        super::fault::of_reply(&self.name, &self.address, words)
    }
}

impl Backend for RedisNode {
    fn address(&self) -> Option<&Arc<ServerAddress>> {
        Some(&self.address)
    }

    fn primaries(self: Rc<Self>) -> PendingInquiries {
        Box::pin(Rc::clone(&self.directory).inquire_at_primaries())
    }

    fn sentinels(self: Rc<Self>) -> PendingInquiries {
        Box::pin(Rc::clone(&self.directory).inquire_at_sentinels())
    }
}

impl Routes for RedisNode {
    fn redirect(self: Rc<Self>, mut request: Request, redirection: Redirection, error: NodeError) {
        if self.context.is_vote {
            return request.answer(Err(error));
        }
        self.context.learn_cluster();
        if let Redirection::Moved(slot, owner) = &redirection {
            self.links.set_announcer(error.node().into());
            self.owners.borrow_mut().correct(*slot, owner.clone());
            self.changes.set(self.changes.get() + 1);
            self.ask_directory();
        }
        // Its caller has gone, so an undo may be under way, which it must not overtake.
        if request.is_pointless() {
            return;
        }
        match redirect::detour(&mut request, redirection, error) {
            Detour::Owner => self.dispatch(request),
            Detour::OwnerAfter(pause) => self.send_later(request, pause),
            Detour::Target(target) => {
                request.route.is_asking = true;
                let place = Place::of(&target, &self.address);
                self.links.to(place, self.aim(&request.op).is_acknowledged).push(request);
            }
            Detour::Fail(error) => request.answer(Err(error)),
        }
    }

    fn is_owner(&self, link: LinkId, request: &Request) -> bool {
        request.route.changes == self.changes.get()
            || self.link_to(self.aim(&request.op)).is_some_and(|owner| owner.id == link)
    }

    fn send(self: Rc<Self>, request: Request) {
        self.dispatch(request);
    }

    fn doubt(self: Rc<Self>) {
        self.ask_directory();
    }

    fn next_map(self: Rc<Self>) -> Pending<()> {
        Box::pin(async move {
            let learned = self.learned.notified();
            self.ask_directory();
            if self.context.is_cluster() {
                self.context.timers.timeout_at(clock::now() + MAP_LIMIT, learned).await;
            }
        })
    }

    fn verify(self: Rc<Self>, address: Arc<ServerAddress>) -> Pending<Result<(), NodeError>> {
        Box::pin(async move { self.directory.verify(&address).await })
    }

    fn meet_cluster(self: Rc<Self>) {
        self.context.learn_cluster();
        // The other nodes must be known before this one fails.
        if !self.is_following.get() {
            self.ask_directory();
        }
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

/// Enough to skip a few dead nodes, and less than the usual limit of a request.
const MAP_LIMIT: Duration = Duration::from_millis(500);

/// A single time-out may be caused by a slow script. Two mean a dead connection or a hung server.
const MAX_TIME_OUTS: u32 = 2;
