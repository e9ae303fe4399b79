//! Encodes a guarded call, and interprets the server's reply.

use std::{cell::Cell, rc::Rc, time::Duration};

use bytes::{Bytes, BytesMut};
use tenure_core::{
    LockKey, Timestamp,
    script::{Answer, NUMBERED_GUARDED},
};
use tokio::sync::oneshot;

use crate::{
    error::{NodeError, NodeErrorKind, Remedy},
    node::redis::{
        link::Form,
        resp::{self, Incoming, MAX_DATA_SIZE},
        server::Server,
    },
};

/// The keys and arguments of `guarded.lua`. The caller's thread encodes them, once for all attempts.
#[derive(Clone, Debug)]
pub(crate) struct DataRequest {
    words: usize,
    bytes: Bytes,
}

impl DataRequest {
    /// # Errors
    ///
    /// Returns the request's size if it exceeds [`MAX_DATA_SIZE`].
    pub(crate) fn new(keys: &[Vec<u8>], arguments: &[Vec<u8>]) -> Result<Self, usize> {
        let size: usize = keys.iter().chain(arguments).map(|word| FRAMING + word.len()).sum();
        if size > MAX_DATA_SIZE {
            return Err(size);
        }
        let mut bytes = BytesMut::with_capacity(size);
        put_number(&mut bytes, keys.len());
        for word in keys.iter().chain(arguments) {
            resp::put_string(&mut bytes, &[word]);
        }
        Ok(Self { words: 1 + keys.len() + arguments.len(), bytes: bytes.freeze() })
    }
}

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

/// What is known to have become of a [`DataAttempt`].
#[derive(Debug)]
pub(crate) enum DataReply {
    Value(Answer),
    /// The script's result, for which the following `WAIT` has counted enough replicas.
    Replicated(Answer),
    /// `guarded.lua` has rejected the request with this error text, and has run no command.
    Rejected(String),
    /// The reply to a read exceeds its limit.
    TooLarge,
    /// An error reply from the server or a proxy. Passwords are removed from its error text.
    Failed {
        error_text: String,
        error: NodeError,
    },
    /// The request has reached no server, so it has not run. That holds even if the error, which
    /// may be that of a login, is marked as possibly applied.
    NotSent(NodeError),
}

impl DataReply {
    /// Returns this reply as it is once the replicas have confirmed its batch.
    pub(super) fn confirmed(self) -> Self {
        match self {
            Self::Value(value) => Self::Replicated(value),
            reply => reply,
        }
    }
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
    pub(super) fn size(&self) -> usize {
        self.attempt.request.bytes.len()
    }

    pub(super) fn is_small(&self) -> bool {
        !self.has_large_reply && self.size() <= MAX_IN_BATCH
    }

    pub(super) fn encode(&self, out: &mut BytesMut, id: u64, is_alone: bool) {
        let head = match self.form {
            Form::Text => ["EVAL", NUMBERED_GUARDED.text],
            Form::Sha1 => ["EVALSHA", NUMBERED_GUARDED.sha1],
        };
        let request = &self.attempt.request;
        out.reserve(head[1].len() + request.bytes.len() + 8 * FRAMING);
        resp::put_header(out, b'*', head.len() + request.words + 2);
        for word in head {
            resp::put_string(out, &[word.as_bytes()]);
        }
        out.extend_from_slice(&request.bytes);
        put_number(out, id);
        put_number(out, if is_alone { MAX_DATA_SIZE } else { MAX_IN_BATCH });
    }

    /// Gives the caller its reply, or returns a read that must be sent again, alone.
    pub(super) fn settle(mut self, reply: DataReply, was_alone: bool) -> Option<Self> {
        if was_alone || !matches!(reply, DataReply::TooLarge) {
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

/// Interprets the reply to the request with this `id`. Returns `Err` if the message is not that
/// reply: the connection is then out of step with its requests.
pub(super) fn read_reply(
    server: &Server,
    id: u64,
    incoming: Incoming,
) -> Result<DataReply, NodeError> {
    let reply = match incoming {
        Incoming::Error(error_text) => {
            let error = server.refusal(&error_text);
            return Ok(DataReply::Failed {
                error_text: server.address.blot_out(&error_text),
                error,
            });
        }
        Incoming::Reply(answer) => read_answer(id, answer),
        _ => None,
    };
    reply.ok_or_else(|| out_of_step(server, &format!("request {id}")))
}

pub(super) fn out_of_step(server: &Server, request: &str) -> NodeError {
    let error = server.error(NodeErrorKind::Protocol).remedied_by(Remedy::Reconnect);
    error.with_source(format!("the reply is not to {request}"))
}

fn read_answer(id: u64, answer: Answer) -> Option<DataReply> {
    let mut digits = itoa::Buffer::new();
    let id = digits.format(id).as_bytes();
    match answer {
        Answer::Bytes(short) => {
            let value = short.strip_prefix(id)?.strip_prefix(b" ")?;
            Some(DataReply::Value(Answer::Bytes(value.to_vec())))
        }
        Answer::Array(fields) => read_fields(id, fields),
        Answer::Int(_) | Answer::Other => None,
    }
}

fn read_fields(id: &[u8], fields: Vec<Answer>) -> Option<DataReply> {
    let mut fields = fields.into_iter();
    let (Answer::Bytes(named), Answer::Bytes(kind)) = (fields.next()?, fields.next()?) else {
        return None;
    };
    if named != id || fields.len() > 1 {
        return None;
    }
    match (kind.as_slice(), fields.next()) {
        (b"ok", Some(value)) => Some(DataReply::Value(value)),
        (b"error", Some(Answer::Bytes(error_text))) => {
            Some(DataReply::Rejected(resp::lossy(&error_text)))
        }
        (b"large", None) => Some(DataReply::TooLarge),
        _ => None,
    }
}

fn put_number(out: &mut BytesMut, number: impl itoa::Integer) {
    resp::put_string(out, &[itoa::Buffer::new().format(number).as_bytes()]);
}

/// The overhead in bytes that is added for each key or argument when a request's size is
/// calculated. The script and the Go client use the same figure.
const FRAMING: usize = 16;

/// The size limit of a request or a reply that shares a batch. Most values are smaller, and a full
/// batch has 1 MiB.
const MAX_IN_BATCH: usize = 8 * 1_024;

#[cfg(test)]
mod tests {
    use tenure_testkit::{check, fuzz};

    use super::*;
    use crate::node::redis::resp::Decoder;

    /// The value of a reply to request 7, which arrives in pieces of this size.
    fn value_of(bytes: &[u8], piece: usize) -> Option<Answer> {
        let mut decoder = Decoder::for_data();
        let mut input = BytesMut::new();
        for piece in bytes.chunks(piece) {
            input.extend_from_slice(piece);
            let Some(incoming) = decoder.next(&mut input).ok()? else { continue };
            let Incoming::Reply(answer) = incoming else { return None };
            let DataReply::Value(value) = read_answer(7, answer)? else { return None };
            return Some(value);
        }
        None
    }

    #[test]
    fn no_value_is_taken_for_nil_or_for_that_of_another_request() {
        let text = |text: &str| Answer::Bytes(text.into());
        for (id, value, expected) in [
            (7, "_\r\n", Some(Answer::Other)),
            (7, "$-1\r\n", Some(Answer::Other)),
            (7, ",1.5\r\n", Some(text("1.5"))),
            (7, "#t\r\n", Some(Answer::Int(1))),
            (7, "~1\r\n+a\r\n", Some(Answer::Array(vec![text("a")]))),
            (7, "%1\r\n+a\r\n+b\r\n", Some(Answer::Array(vec![text("a"), text("b")]))),
            (7, "-ERR no\r\n", None),
            (8, ":1\r\n", None),
        ] {
            let reply = format!("*3\r\n+{id}\r\n+ok\r\n{value}");
            assert_eq!(value_of(reply.as_bytes(), 3), expected, "{reply:?}");
        }
        assert_eq!(value_of(b"+7  7\r\n", 3), Some(text(" 7")));
        assert_eq!(value_of(b"+77 7\r\n", 3), None);
    }

    #[test]
    fn a_reply_beyond_the_limit_is_refused_at_its_header() {
        for header in ["$40000000\r\n", "*5000000\r\n"] {
            assert!(Decoder::for_data().next(&mut header.into()).is_err(), "{header:?}");
        }
    }

    #[test]
    fn fuzz_data_replies() {
        fuzz(check!(), "data_replies", |input| {
            let whole = value_of(input, input.len().max(1));
            for piece in [1, 2, 7] {
                assert_eq!(value_of(input, piece), whole, "in pieces of {piece}");
            }
            // Any bytes are also a value, which must arrive unchanged.
            let mut reply = BytesMut::new();
            resp::encode(&mut reply, &[b"7", b"ok", input]);
            assert_eq!(value_of(&reply, 7), Some(Answer::Bytes(input.to_vec())));
        });
    }
}
