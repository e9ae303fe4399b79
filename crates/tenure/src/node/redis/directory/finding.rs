//! What the directory tells its node.

use std::{cell::RefCell, collections::VecDeque, sync::Arc};

use tenure_core::topology::{HostPort, SlotMap};
use tokio::sync::Notify;

use crate::error::NodeError;

/// Where the locks are. `source` is the name of the server that says so.
#[derive(Clone, Debug)]
pub(in crate::node::redis) enum Finding {
    Slots {
        map: SlotMap,
        source: Arc<str>,
        /// The source is the one server whose address the user has written.
        is_from_address: bool,
    },
    Primary {
        primary: HostPort,
        source: Arc<str>,
    },
}

/// The findings that the node has not read yet: the latest one, and the latest error after it.
#[derive(Default)]
pub(super) struct Findings {
    unread: RefCell<VecDeque<Result<Finding, NodeError>>>,
    latest: RefCell<Option<Result<Finding, NodeError>>>,
    added: Notify,
}

impl Findings {
    pub(super) fn add(&self, finding: Result<Finding, NodeError>) {
        let mut unread = self.unread.borrow_mut();
        unread.retain(|earlier| earlier.is_ok() && finding.is_err());
        unread.push_back(finding.clone());
        self.latest.replace(Some(finding));
        self.added.notify_waiters();
    }

    /// Cancelling it loses nothing.
    pub(super) async fn next(&self) -> Result<Finding, NodeError> {
        loop {
            if let Some(finding) = self.unread.borrow_mut().pop_front() {
                return finding;
            }
            self.added.notified().await;
        }
    }

    pub(super) fn latest(&self) -> Option<Result<Finding, NodeError>> {
        self.latest.borrow().clone()
    }

    pub(super) async fn added(&self) {
        self.added.notified().await;
    }
}

/// The error to report if no server has answered: one that somebody must act on, if there is any.
pub(super) fn most_telling(errors: impl IntoIterator<Item = NodeError>) -> Option<NodeError> {
    errors.into_iter().min_by_key(NodeError::is_retryable)
}
