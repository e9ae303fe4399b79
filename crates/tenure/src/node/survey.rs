//! Looking at the servers as a whole, beside the protocol of the locks: for listings and `doctor`.

use std::{fmt, future::ready, pin::Pin, rc::Rc, sync::Arc};

use super::{Inquiry, Node, Rows};
use crate::{address::ServerAddress, clock::Timers, error::NodeError};

/// New connections to servers, or the reason why each is missing.
pub(crate) type PendingInquiries = Pin<Box<dyn Future<Output = Vec<Result<Inquiry, NodeError>>>>>;

/// What is behind a node: servers, or a table on this host.
pub(crate) trait Backend: fmt::Debug {
    /// The address of the servers; `None` for a table.
    fn address(&self) -> Option<&Arc<ServerAddress>> {
        None
    }

    /// Opens a connection for plain commands to each primary. A table has none.
    fn primaries(self: Rc<Self>) -> PendingInquiries {
        Box::pin(ready(Vec::new()))
    }

    /// The same for each sentinel in the address.
    fn sentinels(self: Rc<Self>) -> PendingInquiries {
        Box::pin(ready(Vec::new()))
    }

    /// The rows of a table; `None` for servers.
    fn rows(self: Rc<Self>) -> Option<Rc<dyn Rows>> {
        None
    }
}

/// A node, and what is behind it.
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
pub(crate) struct Survey {
    /// In the order of their addresses.
    pub(crate) nodes: Vec<OpenedNode>,
    pub(crate) timers: Rc<Timers>,
}

type Running = Pin<Box<dyn Future<Output = ()>>>;

/// Work on its way to the engine's thread.
pub(crate) struct SurveyWork(Box<dyn FnOnce(Survey) -> Running + Send>);

impl SurveyWork {
    pub(crate) fn new<F: Future<Output = ()> + 'static>(
        work: impl FnOnce(Survey) -> F + Send + 'static,
    ) -> Self {
        Self(Box::new(|survey| Box::pin(work(survey))))
    }

    pub(crate) fn begin(self, survey: Survey) -> Running {
        self.0(survey)
    }
}

impl fmt::Debug for SurveyWork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SurveyWork")
    }
}
