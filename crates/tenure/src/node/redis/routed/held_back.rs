//! Requests that no link has at the moment, because they wait for a route or for the end of a
//! migration.

use std::{cell::RefCell, collections::VecDeque, rc::Rc};

use crate::{error::NodeError, node::redis::request::Request};

#[derive(Debug, Default)]
pub(super) struct HeldBack {
    /// Requests that wait for the directory to say where their locks are.
    unrouted: RefCell<VecDeque<Request>>,
    /// The error of the directory's last failed attempt to find the topology.
    last_error: RefCell<Option<NodeError>>,
    /// Counts the requests that wait for the end of a migration: each holds a clone.
    pause: Rc<()>,
}

impl HeldBack {
    pub(super) fn push(&self, request: Request) {
        self.unrouted.borrow_mut().push_back(request);
    }

    /// Takes the requests that wait for the directory.
    pub(super) fn take(&self) -> VecDeque<Request> {
        self.unrouted.take()
    }

    /// Fails the requests that wait for the directory, with its error.
    pub(super) fn fail(&self, error: NodeError) {
        self.take().into_iter().for_each(|request| request.answer(Err(error.clone())));
        self.last_error.replace(Some(error));
    }

    pub(super) fn last_error(&self) -> Option<NodeError> {
        self.last_error.borrow().clone()
    }

    /// Counts a request that waits for the end of a migration, until the result is dropped.
    pub(super) fn begin_pause(&self) -> Rc<()> {
        Rc::clone(&self.pause)
    }

    /// Whether any request here must still be sent.
    pub(super) fn has_work(&self) -> bool {
        Rc::strong_count(&self.pause) > 1
            || !self.unrouted.borrow().iter().all(Request::is_pointless)
    }
}
