//! The nodes that have yet to answer a release or an undo.
//!
//! Once a majority has released the key, the lock is free. The other nodes still get their
//! releases, but `close` succeeds without their answers. Flow control counts those releases as open
//! undos, so that a hung node gets no new attempts before its releases fill the memory.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    sync::Arc,
};

use tenure_core::NodeId;

use super::QuorumProtocol;
use crate::engine::{count::Counted, flow::OpenUndo, lease::LeaseCell};

pub(super) struct OpenAtVoters {
    pub(super) protocol: Rc<QuorumProtocol>,
    /// The released lease; `None` for an undo.
    lease: Option<Arc<LeaseCell>>,
    confirmed: Cell<usize>,
    nodes: RefCell<Vec<OpenNode>>,
}

struct OpenNode {
    id: NodeId,
    unconfirmed: Option<Counted>,
    in_backlog: Option<OpenUndo>,
}

impl OpenAtVoters {
    /// Begins a release at all nodes.
    pub(super) fn begin(protocol: &Rc<QuorumProtocol>, lease: Option<Arc<LeaseCell>>) -> Rc<Self> {
        let releases = &protocol.context.releases;
        let open =
            |id| OpenNode { id, unconfirmed: Some(releases.begin_unconfirmed()), in_backlog: None };
        let nodes = RefCell::new(protocol.voters.ids().map(open).collect());
        Rc::new(Self { protocol: Rc::clone(protocol), lease, confirmed: Cell::new(0), nodes })
    }

    /// Ends the release at one node. `is_confirmed`: the node is known not to have the key.
    pub(super) fn end(&self, id: NodeId, is_confirmed: bool) {
        self.nodes.borrow_mut().retain(|node| node.id != id);
        self.confirmed.update(|count| count + usize::from(is_confirmed));
        if self.confirmed.get() >= self.protocol.voters.quorum().needed() {
            self.nodes.borrow_mut().iter_mut().for_each(|node| node.unconfirmed = None);
            self.enter_backlogs();
            if let Some(lease) = &self.lease {
                lease.release().settle();
            }
        }
    }

    /// Counts the release as an open undo in the flow control of each node that has not answered.
    pub(super) fn enter_backlogs(&self) {
        for OpenNode { id, in_backlog, .. } in self.nodes.borrow_mut().iter_mut() {
            in_backlog.get_or_insert_with(|| self.protocol.flow.begin_undo(*id));
        }
    }
}
