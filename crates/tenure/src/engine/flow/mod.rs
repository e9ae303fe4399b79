//! Flow control: whether a server gets another attempt now. It has two limits for attempts.
//!
//! The `window` limits the attempts that the server has yet to answer. But a cancelled attempt leaves
//! the window, and its caller may try again at once. If the server is slow or hangs, the undos would
//! fill the memory. So a server with [`MAX_UNDOS`] open undos gets no new attempt.
//!
//! Other requests about a lock, such as extensions and inspections, need one of the server's permits
//! until they are answered.
//!
//! On a quorum, a caller stops waiting for a release once a majority has confirmed it. From then
//! on, the release counts as an open undo at each server that has not answered.

mod window;

use std::{
    cell::RefCell,
    rc::{Rc, Weak},
    sync::Arc,
};

use tenure_core::NodeId;
use tokio::sync::Semaphore;

use self::window::Window;
pub(super) use self::window::{Priority, Reservation};
use super::{
    admission::MAX_CALLS,
    count::{Counted, OpenCount},
};
use crate::{
    error::{NodeError, NodeErrorKind},
    node::Link,
};

/// The flow control for each server of one node. Each has its own, so that a hung shard delays no
/// attempt at another.
#[derive(Debug, Default)]
pub(super) struct Flows(RefCell<Vec<LinkFlow>>);

type LinkFlow = (Weak<dyn Link>, Rc<Flow>);

impl Flows {
    /// Returns the flow control for `link`, and creates it on first use. `node` is the name in
    /// errors.
    pub(super) fn of(&self, link: &Rc<dyn Link>, node: &Arc<str>) -> Rc<Flow> {
        let mut flows = self.0.borrow_mut();
        let is_its = |(of, _): &&LinkFlow| std::ptr::addr_eq(of.as_ptr(), Rc::as_ptr(link));
        if let Some((_, flow)) = flows.iter().find(is_its) {
            return Rc::clone(flow);
        }
        flows.retain(|(of, _)| of.strong_count() > 0);
        let flow = Flow::new([Arc::clone(node)], 1);
        flows.push((Rc::downgrade(link), Rc::clone(&flow)));
        flow
    }
}

/// The flow control for one server, or for all servers of a quorum. A quorum's servers share one
/// window of attempts in flight, since an attempt is over once a majority has answered.
#[derive(Debug)]
pub(super) struct Flow {
    window: Window,
    /// The permits for requests that are no attempts, releases or renewals.
    pub(super) permits: Arc<Semaphore>,
    /// The name and the open undos of each server.
    servers: Box<[(Arc<str>, OpenCount)]>,
    all_undos: OpenCount,
    /// How many of the servers an attempt needs.
    needed: usize,
}

/// Counts one undo until it is dropped.
pub(super) struct OpenUndo {
    _at_server: Option<Counted>,
    _among_all: Counted,
}

impl Flow {
    pub(super) fn new(names: impl IntoIterator<Item = Arc<str>>, needed: usize) -> Rc<Self> {
        let servers = names.into_iter().map(|name| (name, OpenCount::default())).collect();
        Rc::new(Self {
            window: Window::new(),
            permits: Arc::new(Semaphore::new(MAX_CALLS)),
            servers,
            all_undos: OpenCount::default(),
            needed,
        })
    }

    pub(super) fn begin_undo(&self, server: NodeId) -> OpenUndo {
        let _at_server = self.servers.get(server.0).map(|(_, undos)| undos.begin());
        OpenUndo { _at_server, _among_all: self.all_undos.begin() }
    }

    pub(super) fn open_undos(&self, server: NodeId) -> usize {
        self.servers.get(server.0).map_or(0, |(_, undos)| undos.get())
    }

    /// Resolves when the next undo is over.
    pub(super) async fn undo_ended(&self) {
        self.all_undos.one_ended().await;
    }

    /// Whether so many servers have reached `MAX_UNDOS` that a new attempt could not succeed.
    pub(super) fn has_too_many_undos(&self) -> bool {
        let with_room = self.servers.iter().filter(|(_, undos)| undos.get() < MAX_UNDOS);
        with_room.count() < self.needed
    }

    /// Returns the error to report instead of sending a request to `server`, if that server has too
    /// many open undos.
    pub(super) fn refusal(&self, server: NodeId) -> Option<NodeError> {
        let (name, _) = self.servers.get(server.0).filter(|(_, it)| it.get() >= MAX_UNDOS)?;
        let why = format!("it has yet to answer the undos of {MAX_UNDOS} earlier attempts");
        Some(NodeError::new(name, NodeErrorKind::TimedOut).with_source(why))
    }

    pub(super) fn refusals(&self) -> Vec<NodeError> {
        (0..self.servers.len()).filter_map(|index| self.refusal(NodeId(index))).collect()
    }
}

/// The id of the server in a `Flow` that has only one.
pub(super) const ONLY_SERVER: NodeId = NodeId(0);

/// The number of unanswered undos at which a server gets no new attempts. They take about 3 MB, and
/// a healthy server answers that many within 20 ms.
const MAX_UNDOS: usize = 1_024;
