//! Waits for replicas, on a connection that carries only what they must acknowledge.
//!
//! `WAIT` covers only the writes of its own connection, and delays everything behind it. So one
//! batch is under way at a time, with one `WAIT` behind it.
//!
//! With `?replicas=N`, each primary has such a second link, for renewals and records of runs. Every
//! grant is renewed over it before its caller gets the lock.

use std::{mem, time::Duration};

use bytes::BytesMut;
use tenure_core::{Op, Recorded, RenewalAnswer, Reply, script::Answer};

use crate::{
    error::{NodeError, NodeErrorKind},
    node::redis::{
        request::Request,
        resp::{self, Incoming},
        server::Server,
    },
};

/// Whether an op counts only once replicas have acknowledged it.
pub(in crate::node::redis) const fn needs_acknowledgement(op: &Op) -> bool {
    matches!(op, Op::Renew(_) | Op::WriteRecord { .. })
}

/// The replies of one batch, until replicas have acknowledged it.
#[derive(Debug, Default)]
pub(super) struct Unacknowledged {
    replies: Vec<(Request, Reply)>,
    is_waiting: bool,
}

impl Unacknowledged {
    /// Whether the answer to a `WAIT` is still to come.
    pub(super) fn is_waiting(&self) -> bool {
        self.is_waiting
    }

    /// Writes `WAIT` behind a batch whose first caller gives up after `time_left`.
    pub(super) fn wait(&mut self, replicas: u32, time_left: Duration, out: &mut BytesMut) {
        // The server may overrun the limit by 100 ms, and the caller should learn the reason.
        let limit = (time_left / 2).clamp(MIN_LIMIT, MAX_LIMIT);
        let replicas = replicas.to_string();
        let ms = limit.as_millis().to_string();
        resp::encode(out, &[b"WAIT", replicas.as_bytes(), ms.as_bytes()]);
        self.is_waiting = true;
    }

    /// Keeps a reply that reports a write. Returns any other, since a loss needs no confirmation.
    pub(super) fn keep(&mut self, request: Request, reply: Reply) -> Option<(Request, Reply)> {
        let has_written = match &reply {
            Reply::Renewed(answers) => answers.contains(&RenewalAnswer::Renewed),
            reply => *reply == Reply::Recorded(Recorded::Written),
        };
        if self.is_waiting && has_written {
            self.replies.push((request, reply));
            return None;
        }
        Some((request, reply))
    }

    /// Ends the batch, and returns its replies.
    pub(super) fn take(&mut self) -> Vec<(Request, Reply)> {
        self.is_waiting = false;
        mem::take(&mut self.replies)
    }
}

/// Evaluates the answer to `WAIT`.
pub(super) fn read(answer: &Incoming, server: &Server) -> Result<(), NodeError> {
    let needed = server.address.replicas;
    match answer {
        Incoming::Reply(Answer::Int(count)) if *count >= i64::from(needed) => Ok(()),
        Incoming::Reply(Answer::Int(count)) => {
            let words = format!("{count} of the {needed} that its address asks for");
            Err(server.error(NodeErrorKind::NotAcknowledged).with_source(words))
        }
        Incoming::Error(words) => {
            let error = server.refusal(words);
            Err(if error.is_retryable() { error } else { error.reworded(Some(REFUSES), ADVICE) })
        }
        _ => Err(server.error(NodeErrorKind::Protocol)),
    }
}

const REFUSES: &str = "refuses WAIT, which ?replicas=N needs";
const ADVICE: &str = "permit WAIT, or remove ?replicas=N from the address";

/// A limit of zero would be none.
const MIN_LIMIT: Duration = Duration::from_millis(10);

/// The next batch waits for this one.
const MAX_LIMIT: Duration = Duration::from_secs(1);
