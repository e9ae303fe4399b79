//! The thread that carries out the store's ops, one after the other.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicUsize, Ordering},
    mpsc as std_mpsc,
};

use tenure_core::{Op, Reply, Timestamp};
use tokio::sync::oneshot;

use super::store::Store;
use crate::error::NodeError;

/// What the store's thread is asked to do.
pub(super) enum StoreWork {
    Op(Box<StoreRequest>),
    /// A function that reads the store, and sends the answer to its caller itself.
    Read(Box<dyn FnOnce(&mut Store) + Send>),
}

/// The request to carry out an op.
pub(super) struct StoreRequest {
    pub(super) op: Op,
    pub(super) deadline: Timestamp,
    pub(super) started: Arc<AtomicBool>,
    pub(super) answer: oneshot::Sender<Result<Reply, NodeError>>,
}

/// The state of the thread.
pub(super) struct Worker {
    pub(super) store: Store,
    pub(super) requests: std_mpsc::Receiver<StoreWork>,
    pub(super) pending: Arc<AtomicUsize>,
}

impl Worker {
    /// Runs until the node is dropped.
    pub(super) fn run(mut self) {
        while let Ok(work) = self.requests.recv() {
            match work {
                StoreWork::Op(request) => self.carry_out(*request),
                StoreWork::Read(read) => read(&mut self.store),
            }
        }
    }

    fn carry_out(&mut self, request: StoreRequest) {
        let StoreRequest { op, deadline, started, answer } = request;
        // Skip an op whose caller has stopped waiting, as is done for a server. A release is always
        // carried out.
        if !answer.is_closed() || matches!(op, Op::Release { .. }) {
            started.store(true, Ordering::Release);
            // Sending fails if the caller has stopped waiting.
            _ = answer.send(self.store.apply(op, deadline));
        }
        self.pending.fetch_sub(1, Ordering::AcqRel);
    }
}
