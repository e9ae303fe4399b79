//! An attempt to run a guarded call, from its place in a pool's queue until its caller is answered.

use std::{cell::Cell, rc::Rc, time::Duration};

use bytes::BytesMut;
use tenure_core::{LockKey, Timestamp};
use tokio::sync::oneshot;

use super::{reply::DataReply, request::DataRequest};
use crate::{
    error::NodeError,
    node::{
        EarlyRead,
        redis::{link::Form, resp::MAX_DATA_SIZE},
    },
};

/// One attempt to run a request at the primary of its lock.
#[derive(Clone, Debug)]
pub(crate) struct DataAttempt {
    pub(crate) lock: LockKey,
    pub(crate) request: DataRequest,
    /// How long the connection may stay silent before the attempt times out.
    pub(crate) silence_limit: Duration,
    /// The time from which the attempt fails instead of being sent.
    pub(crate) send_by: Timestamp,
    /// When the caller gives up.
    pub(crate) deadline: Timestamp,
    /// Whether the attempt needs a new connection, because the open ones may lead to a former
    /// primary.
    pub(crate) needs_new_connection: bool,
    /// Whether a `WAIT` behind the request would confirm it.
    pub(crate) wants_wait: bool,
}

/// An attempt in a pool's queue, or in a batch.
pub(super) struct QueuedAttempt {
    pub(super) attempt: DataAttempt,
    pub(super) caller: oneshot::Sender<Result<DataReply, NodeError>>,
    /// Whether a server may have the request. A caller that gives up reads this.
    pub(super) is_sent: Rc<Cell<bool>>,
    pub(super) form: Form,
    pub(super) has_large_reply: bool,
}

impl QueuedAttempt {
    /// Returns the attempt, and the receiver of its answer.
    pub(super) fn new(
        attempt: DataAttempt,
        form: Form,
    ) -> (Self, oneshot::Receiver<Result<DataReply, NodeError>>) {
        let (caller, answer) = oneshot::channel();
        (Self { attempt, caller, is_sent: Rc::default(), form, has_large_reply: false }, answer)
    }

    pub(super) fn is_early_read(&self) -> bool {
        self.attempt.request.is_early_read()
    }

    pub(super) fn size(&self) -> usize {
        self.attempt.request.size()
    }

    pub(super) fn is_small(&self) -> bool {
        !self.has_large_reply && self.size() <= MAX_IN_BATCH
    }

    pub(super) fn encode(&self, out: &mut BytesMut, id: u64, is_alone: bool) {
        self.attempt.request.write(out, self.form, id, self.reply_limit(is_alone));
    }

    fn reply_limit(&self, is_alone: bool) -> usize {
        if self.is_early_read() {
            EarlyRead::MAX_SIZE
        } else if is_alone {
            MAX_DATA_SIZE
        } else {
            MAX_IN_BATCH
        }
    }

    /// Gives the caller its reply, or returns a read that must be sent again, alone.
    pub(super) fn settle(mut self, reply: DataReply, was_alone: bool) -> Option<Self> {
        if was_alone || self.is_early_read() || !matches!(reply, DataReply::TooLarge) {
            // Sending fails if the caller has stopped waiting.
            drop(self.caller.send(Ok(reply)));
            return None;
        }
        self.has_large_reply = true;
        self.is_sent.set(false);
        Some(self)
    }

    pub(super) fn fail(self, error: &NodeError) {
        drop(self.caller.send(Err(error.clone())));
    }
}

/// The size limit of a request or a reply that shares a batch. Most values are smaller, and a full
/// batch has 1 MiB.
const MAX_IN_BATCH: usize = 8 * 1_024;
