//! Passes the view's findings, which say where the primaries are, on to the node.

use std::{cell::RefCell, collections::VecDeque};

use tokio::sync::Notify;

use super::view::Finding;
use crate::error::NodeError;

#[derive(Default)]
pub(super) struct Findings {
    /// What the node has not read yet: the latest finding, and the latest error after it.
    unread: RefCell<VecDeque<Result<Finding, NodeError>>>,
    /// The error of the last report, or `None` if that report was a finding.
    last_error: RefCell<Option<NodeError>>,
    added: Notify,
}

impl Findings {
    pub(super) fn add(&self, finding: Result<Finding, NodeError>) {
        self.last_error.replace(finding.as_ref().err().cloned());
        let mut unread = self.unread.borrow_mut();
        unread.retain(|earlier| earlier.is_ok() && finding.is_err());
        unread.push_back(finding);
        self.added.notify_waiters();
    }

    /// Waits for the next unread finding or error, and removes it. This is cancel-safe.
    pub(super) async fn next(&self) -> Result<Finding, NodeError> {
        loop {
            if let Some(finding) = self.unread.borrow_mut().pop_front() {
                return finding;
            }
            self.added.notified().await;
        }
    }

    /// Whether the node has yet to read a finding, so that its routing table is out of date.
    pub(super) fn has_unread(&self) -> bool {
        self.unread.borrow().iter().any(Result::is_ok)
    }

    /// Waits for the next report, and leaves it for the node to read.
    pub(super) async fn next_outcome(&self) -> Result<(), NodeError> {
        self.added.notified().await;
        self.last_error.borrow().clone().map_or(Ok(()), Err)
    }
}
