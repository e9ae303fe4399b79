//! Direct access to a client's nodes, for work outside the lock protocol, such as listings and
//! `doctor`.

use std::{fmt, pin::Pin, rc::Rc};

use super::{Backend, Node};
use crate::clock::Timers;

/// The two interfaces of one node: `Node` for lock operations, and `Backend` for listings and
/// `doctor`.
#[derive(Clone, Debug)]
pub(crate) struct OpenedNode {
    pub(crate) node: Rc<dyn Node>,
    pub(crate) backend: Rc<dyn Backend>,
}

impl OpenedNode {
    pub(super) fn of(node: Rc<impl Node + Backend + 'static>) -> Self {
        Self { node: Rc::clone(&node) as _, backend: node }
    }
}

/// What a listing or `doctor` may use on the engine's thread, where the nodes live.
#[derive(Debug)]
pub(crate) struct NodeAccess {
    /// The client's nodes, in the order of their addresses.
    pub(crate) nodes: Vec<OpenedNode>,
    pub(crate) timers: Rc<Timers>,
}

type Running = Pin<Box<dyn Future<Output = ()>>>;

/// An async task that another thread sends to the engine's thread, where it runs with access to the
/// nodes.
pub(crate) struct EngineTask(Box<dyn FnOnce(NodeAccess) -> Running + Send>);

impl EngineTask {
    pub(crate) fn new<F: Future<Output = ()> + 'static>(
        work: impl FnOnce(NodeAccess) -> F + Send + 'static,
    ) -> Self {
        Self(Box::new(|access| Box::pin(work(access))))
    }

    pub(crate) fn begin(self, access: NodeAccess) -> Running {
        self.0(access)
    }
}

impl fmt::Debug for EngineTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("EngineTask")
    }
}
