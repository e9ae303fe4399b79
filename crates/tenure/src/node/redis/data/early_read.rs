//! The call of `early_read.lua`.

use std::time::Duration;

use tenure_core::{Token, script::EARLY_READ};
use tokio::sync::oneshot;

use super::{attempt::DataAttempt, reply::DataReply, request::DataRequest};
use crate::{
    clock,
    error::NodeError,
    node::{EarlyRead, PendingEarlyReply},
};

/// The only attempt of a read for this lock token.
pub(super) fn attempt(read: &EarlyRead, token: &Token) -> DataAttempt {
    let digest = DataRequest::digest(token);
    // One lock, no receipt, and a placeholder for the fencing token.
    let grant: [&[u8]; 4] = [b"1", b"0", digest.as_bytes(), b"0"];
    let arguments = grant.into_iter().chain(read.commands.iter().map(Vec::as_slice));
    let end = clock::now() + TIME_LIMIT;
    DataAttempt {
        lock: read.lock.clone(),
        request: DataRequest::encode(&EARLY_READ, &read.keys, arguments),
        silence_limit: TIME_LIMIT,
        send_by: end,
        deadline: end,
        needs_new_connection: false,
        wants_wait: false,
    }
}

/// The reply to an attempt, for the caller's thread. It ignores every failure.
pub(super) fn reply(answer: oneshot::Receiver<Result<DataReply, NodeError>>) -> PendingEarlyReply {
    PendingEarlyReply(Box::pin(async move {
        // Exempt from tokio's cooperative scheduling budget, as in `Engine::ask`.
        match tokio::task::unconstrained(answer).await {
            Ok(Ok(DataReply::Early { fencing_token, value })) => Some((fencing_token, value)),
            _ => None,
        }
    }))
}

/// How long an early read may wait in the queue, and its connection stay silent. It is that of a
/// call's first attempt, with which the read may share a batch.
const TIME_LIMIT: Duration = Duration::from_secs(1);
