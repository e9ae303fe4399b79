//! What all connections of a node have in common.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    fmt,
    rc::Rc,
    sync::Arc,
};

use super::credentials::CredentialThread;
use crate::{
    clock::Timers,
    node::{OnReplica, Sharding},
};

pub(super) struct NodeContext {
    pub(super) timers: Rc<Timers>,
    pub(super) credentials: Rc<CredentialThread>,
    pub(super) sharding: Sharding,
    /// Whether the node is a member of a quorum, and so must be a single server.
    pub(super) is_vote: bool,
    /// Whether a caller has ever got a lock.
    pub(super) has_granted: Cell<bool>,
    /// What to call when a primary first has a replica to wait for.
    pub(super) on_replica: Cell<Option<OnReplica>>,
    is_cluster: Cell<bool>,
    /// The names of the servers that have answered on any connection.
    answered: RefCell<BTreeSet<Arc<str>>>,
}

impl NodeContext {
    pub(super) fn new(timers: &Rc<Timers>, is_vote: bool) -> Rc<Self> {
        Rc::new(Self {
            timers: Rc::clone(timers),
            credentials: Rc::new(CredentialThread::new(timers)),
            sharding: Sharding::default(),
            is_vote,
            has_granted: Cell::new(false),
            on_replica: Cell::new(None),
            is_cluster: Cell::new(false),
            answered: RefCell::default(),
        })
    }

    pub(super) fn record_answer(&self, server: &Arc<str>) {
        self.answered.borrow_mut().insert(Arc::clone(server));
    }

    /// Whether this server has ever answered, which shows that its address is right about TLS.
    pub(super) fn has_answered(&self, server: &str) -> bool {
        self.answered.borrow().contains(server)
    }

    pub(super) fn is_cluster(&self) -> bool {
        self.is_cluster.get()
    }

    /// Records that the servers form a cluster. This is never undone.
    pub(super) fn learn_cluster(&self) {
        self.is_cluster.set(true);
        self.sharding.discover();
    }
}

impl fmt::Debug for NodeContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeContext").field("is_vote", &self.is_vote).finish_non_exhaustive()
    }
}
