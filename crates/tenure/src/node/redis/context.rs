//! What all connections of a node have in common.

use std::{cell::Cell, rc::Rc};

use super::credentials::CredentialThread;
use crate::{clock::Timers, node::Sharding};

#[derive(Debug)]
pub(super) struct NodeContext {
    pub(super) timers: Rc<Timers>,
    pub(super) credentials: Rc<CredentialThread>,
    pub(super) sharding: Sharding,
    /// Whether the node is a member of a quorum, and so must be a single server.
    pub(super) is_vote: bool,
    is_cluster: Cell<bool>,
}

impl NodeContext {
    pub(super) fn new(timers: &Rc<Timers>, is_vote: bool) -> Rc<Self> {
        Rc::new(Self {
            timers: Rc::clone(timers),
            credentials: Rc::new(CredentialThread::new(timers)),
            sharding: Sharding::default(),
            is_vote,
            is_cluster: Cell::new(false),
        })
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
