//! State that a link shares with its task and its connections, and with the other links of its
//! node.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeSet, VecDeque},
    rc::{Rc, Weak},
    sync::Arc,
    task::{Poll, Waker},
    time::Duration,
};

use tenure_core::{Channel, LockKey, Timestamp};
use tokio::sync::Notify;

use super::{
    fault,
    features::{Feature, Features},
    greeting::Opening,
    login_thread::LoginThread,
    pubsub_channel::PubSubChannel,
    request::{LinkId, Request},
    routes::Routes,
};
use crate::{
    address::ServerAddress,
    clock::Timers,
    error::{NodeError, NodeErrorKind},
    node::{
        QueueWaiter, ServerInstance, Sharding, instance::ServerInfo, waiter::Waiters,
        watch::Watches,
    },
};

/// What all links of a node have in common.
#[derive(Debug)]
pub(super) struct NodeContext {
    pub(super) timers: Rc<Timers>,
    pub(super) login_thread: LoginThread,
    pub(super) sharding: Sharding,
    /// The node is one of several that vote.
    pub(super) is_vote: bool,
    routes: Weak<dyn Routes>,
    is_cluster: Cell<bool>,
    links: Cell<u64>,
}

impl NodeContext {
    pub(super) fn new(timers: &Rc<Timers>, routes: Weak<dyn Routes>, is_vote: bool) -> Rc<Self> {
        Rc::new(Self {
            timers: Rc::clone(timers),
            login_thread: LoginThread::default(),
            sharding: Sharding::default(),
            is_vote,
            routes,
            is_cluster: Cell::new(false),
            links: Cell::new(0),
        })
    }

    pub(super) fn is_cluster(&self) -> bool {
        self.is_cluster.get()
    }

    /// Records that the servers are a cluster. That never ends.
    pub(super) fn learn_cluster(&self) {
        self.is_cluster.set(true);
        self.sharding.discover();
    }
}

/// State shared by a link's handle, its task and its connections.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) id: LinkId,
    pub(super) context: Rc<NodeContext>,
    /// It carries the ops that replicas must acknowledge, and no others.
    pub(super) is_acknowledged: bool,
    /// Its server has no locks any longer, so it gets no new requests.
    pub(super) is_retired: Cell<bool>,
    pub(super) address: Arc<ServerAddress>,
    pub(super) name: Arc<str>,
    pub(super) timers: Rc<Timers>,
    pub(super) accepts_replica: Cell<bool>,
    /// How the next connection starts.
    pub(super) opening: Cell<Opening>,
    /// Requests that were not written to any connection yet.
    pub(super) queue: RefCell<VecDeque<Request>>,
    /// Wakes the link's task after a change of the queue or of `hang_up`.
    pub(super) task: RefCell<Option<Waker>>,
    /// The number of consecutive time-outs.
    pub(super) time_outs: Cell<u32>,
    /// When a connection was last found dead although the server answered.
    pub(super) last_silence: Cell<Option<Timestamp>>,
    /// Whether the connection must be closed.
    pub(super) hang_up: Cell<bool>,
    /// Why the last attempt to connect failed; `None` after a success.
    pub(super) trouble: RefCell<Option<NodeError>>,
    /// The number of callers that wait for a connection.
    pub(super) in_wait: Cell<usize>,
    pub(super) reached: Notify,
    /// Whether closing the connection could lose requests: there are unwritten bytes, or releases
    /// that the server might discard.
    pub(super) unsafe_to_close: Cell<bool>,
    /// Whether no command of an earlier connection can arrive.
    pub(super) cut_off: Cell<bool>,
    /// The server instance of the last connection.
    pub(super) instance: RefCell<Option<Rc<ServerInstance>>>,
    pub(super) waiters: Waiters,
    pub(super) features: Features,
    /// The smoothed round-trip time.
    pub(super) round_trip: Cell<Duration>,
    pub(super) watches: Watches,
    /// Keys to track that the server was not asked about yet.
    pub(super) to_track: RefCell<BTreeSet<LockKey>>,
    /// Set if a caller asked for the server's level: features must be tried, with a key that the
    /// user may access.
    pub(super) to_probe: RefCell<Option<Option<LockKey>>>,
    /// Waiters whose proof is stale, each with its lock.
    pub(super) stale_proofs: RefCell<Vec<(LockKey, Weak<QueueWaiter>)>>,
    /// Lock channels whose subscription may have to change.
    pub(super) to_listen: RefCell<Vec<Channel>>,
    /// Whether the last attempt to connect failed, and the next one is not due yet.
    pub(super) is_pausing: Cell<bool>,
}

impl Shared {
    /// Creates the state of a link without a connection.
    pub(super) fn new(
        address: &Arc<ServerAddress>,
        context: &Rc<NodeContext>,
        is_acknowledged: bool,
    ) -> Rc<Self> {
        Rc::new(Self {
            id: LinkId(context.links.replace(context.links.get() + 1)),
            context: Rc::clone(context),
            is_acknowledged,
            is_retired: Cell::new(false),
            address: Arc::clone(address),
            name: address.to_string().into(),
            timers: Rc::clone(&context.timers),
            accepts_replica: Cell::default(),
            opening: Cell::default(),
            queue: RefCell::default(),
            task: RefCell::default(),
            time_outs: Cell::new(0),
            last_silence: Cell::default(),
            hang_up: Cell::new(false),
            trouble: RefCell::default(),
            in_wait: Cell::new(0),
            reached: Notify::new(),
            unsafe_to_close: Cell::new(false),
            cut_off: Cell::new(true),
            instance: RefCell::default(),
            waiters: Waiters::default(),
            features: Features::default(),
            round_trip: Cell::default(),
            watches: Watches::default(),
            to_track: RefCell::default(),
            to_probe: RefCell::default(),
            stale_proofs: RefCell::default(),
            to_listen: RefCell::default(),
            is_pausing: Cell::new(false),
        })
    }

    pub(super) fn push(&self, request: Request) {
        if request.accepts_replica() {
            self.accepts_replica.set(true);
        }
        if let Some((waiter, _)) = &request.waiter {
            self.waiters.add(waiter);
        }
        self.queue.borrow_mut().push_back(request);
        self.wake();
    }

    /// The node that the link belongs to; `None` while the engine ends.
    pub(super) fn routes(&self) -> Option<Rc<dyn Routes>> {
        self.context.routes.upgrade()
    }

    /// Has the node find out whether another server has replaced this one.
    pub(super) fn doubt(&self) {
        if let Some(routes) = self.routes() {
            routes.doubt();
        }
    }

    /// Gives the unsent requests back to the node.
    pub(super) fn return_queue(&self) {
        let Some(routes) = self.routes() else { return };
        self.queue.take().into_iter().for_each(|request| Rc::clone(&routes).send(request));
    }

    /// Whether the operating system has every release; see `Node::is_drained`.
    pub(super) fn is_drained(&self) -> bool {
        !self.unsafe_to_close.get() && self.queue.borrow().iter().all(Request::is_pointless)
    }

    pub(super) fn wake(&self) {
        if let Some(task) = self.task.take() {
            task.wake();
        }
    }

    /// Called when the listeners of a lock's channel have changed.
    pub(super) fn listens(&self, channel: &Channel) {
        self.to_listen.borrow_mut().push(channel.clone());
        self.wake();
    }

    /// Registers a caller that waits for a connection, until the result is dropped.
    pub(super) fn begin_waiting(&self) -> impl Drop + use<'_> {
        self.in_wait.set(self.in_wait.get() + 1);
        self.wake();
        InWait(self)
    }

    /// Records whether the last attempt to connect failed.
    pub(super) fn set_trouble(&self, trouble: Option<NodeError>) {
        let may_end = trouble.as_ref().is_some_and(NodeError::is_retryable);
        self.trouble.replace(trouble);
        if !may_end {
            self.reached.notify_waiters();
        }
    }

    /// Updates the smoothed round-trip time by an eighth of the difference, as TCP does (RFC 6298).
    pub(super) fn measure(&self, sample: Duration) {
        let smoothed = self.round_trip.get();
        let next = if smoothed.is_zero() { sample } else { (smoothed * 7 + sample) / 8 };
        self.round_trip.set(next);
    }

    /// Records the server instance of a new connection.
    pub(super) fn meet(&self, info: &ServerInfo) {
        let mut run = self.instance.borrow_mut();
        let met = ServerInstance::met(info, run.as_ref());
        *run = Some(met);
        self.features.set_eviction_policy(&self.name, info.eviction_policy.clone());
    }

    /// Marks notifications as verified once both parts of the verification have succeeded.
    pub(super) fn settle_notifications(&self, pubsub: &PubSubChannel) {
        if pubsub.is_verified() && self.features.notifications() == Feature::Assumed {
            self.features.set_notifications(&self.name, Feature::Verified);
        }
    }

    /// Whether anybody relies on notifications. Other waiters poll.
    pub(super) fn expects_notifications(&self) -> bool {
        self.features.notifications() != Feature::Unavailable && self.waiters.are_there_any()
    }

    pub(super) fn error(&self, kind: NodeErrorKind) -> NodeError {
        NodeError::new(&self.name, kind)
    }

    /// Converts a server's error reply.
    pub(super) fn refusal(&self, words: &str) -> NodeError {
        fault::of_reply(&self.name, &self.address, words)
    }

    /// Records a time-out, and closes the connection after `most` consecutive ones.
    pub(super) fn time_out(&self, sent: bool, most: u32) -> NodeError {
        if !sent {
            let trouble = self.trouble.borrow().clone();
            return trouble.unwrap_or_else(|| match &self.address.login {
                Some(login) if login.current().is_none() => {
                    self.error(NodeErrorKind::NoCredentials).with_source("no answer yet")
                }
                _ => self.error(NodeErrorKind::TimedOut),
            });
        }
        self.time_outs.set(self.time_outs.get() + 1);
        if self.time_outs.get() >= most {
            self.hang_up.set(true);
            self.wake();
        }
        self.error(NodeErrorKind::TimedOut).maybe_applied()
    }

    /// Waits until there is a request to send, or a caller that waits for a connection, or the link
    /// is retired.
    pub(super) async fn work(&self) {
        std::future::poll_fn(|cx| {
            let mut queue = self.queue.borrow_mut();
            queue.retain(|request| !request.is_pointless());
            if queue.is_empty() && self.in_wait.get() == 0 && !self.is_retired.get() {
                self.task.replace(Some(cx.waker().clone()));
                Poll::Pending
            } else {
                Poll::Ready(())
            }
        })
        .await;
    }

    /// Fails the unsent requests, except those that the next connection can still serve.
    pub(super) fn fail_queue(&self, error: &NodeError) {
        for request in self.queue.take() {
            if request.outlasts(error) {
                self.queue.borrow_mut().push_back(request);
            } else {
                request.answer(Err(error.clone()));
            }
        }
    }
}

/// See [`Shared::begin_waiting`].
struct InWait<'a>(&'a Shared);

impl Drop for InWait<'_> {
    fn drop(&mut self) {
        self.0.in_wait.set(self.0.in_wait.get() - 1);
    }
}

/// A connection that lasted this long was accepted, so the next one is opened without a long pause.
pub(super) const SETTLED: Duration = Duration::from_secs(1);
