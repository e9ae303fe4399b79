//! Decodes the server's reply to a guarded call.

use tenure_core::{FencingToken, script::Answer, wire};

use crate::{
    error::{NodeError, NodeErrorKind, Remedy},
    node::redis::{
        resp::{self, Incoming},
        server::Server,
    },
};

/// What is known to have become of a [`DataAttempt`](super::DataAttempt).
#[derive(Debug)]
pub(crate) enum DataReply {
    Value(Answer),
    /// The script's result, for which the following `WAIT` has counted enough replicas.
    Replicated(Answer),
    /// The result of an early read, which has run under the grant with this fencing token.
    Early {
        fencing_token: FencingToken,
        value: Answer,
    },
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
    /// The script's result for a finish that has committed and released.
    pub(crate) const FINISHED: &[u8] = b"+";

    /// Whether an attempt with this answer has certainly run no command.
    pub(crate) fn has_run_nothing(answer: &Result<Self, NodeError>) -> bool {
        match answer {
            Ok(Self::Value(_) | Self::Replicated(_) | Self::Early { .. } | Self::TooLarge) => false,
            Ok(Self::Rejected(_) | Self::NotSent(_)) => true,
            Ok(Self::Failed { error, .. }) | Err(error) => !error.may_be_applied(),
        }
    }

    /// Whether this is the reply to a finish that has committed and released.
    pub(crate) fn is_finished(&self) -> bool {
        let (Self::Value(value) | Self::Replicated(value)) = self else { return false };
        matches!(value, Answer::Bytes(result) if result == Self::FINISHED)
    }

    /// Returns this reply as it is once the replicas have confirmed its batch.
    pub(super) fn confirmed(self) -> Self {
        match self {
            Self::Value(value) => Self::Replicated(value),
            reply => reply,
        }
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
            let (label, value) =
                short.split_at_checked(short.iter().position(|it| *it == b' ')?)?;
            let value = Answer::Bytes(value.strip_prefix(b" ")?.to_vec());
            labelled(label.strip_prefix(id)?, DataReply::Value(value))
        }
        Answer::Array(fields) => read_fields(id, fields),
        Answer::Int(_) | Answer::Other => None,
    }
}

fn read_fields(id: &[u8], fields: Vec<Answer>) -> Option<DataReply> {
    let mut fields = fields.into_iter();
    let (Answer::Bytes(label), Answer::Bytes(kind)) = (fields.next()?, fields.next()?) else {
        return None;
    };
    if fields.len() > 1 {
        return None;
    }
    let reply = match (kind.as_slice(), fields.next()) {
        (b"ok", Some(value)) => DataReply::Value(value),
        (b"error", Some(Answer::Bytes(error_text))) => {
            DataReply::Rejected(resp::lossy(&error_text))
        }
        (b"large", None) => DataReply::TooLarge,
        _ => return None,
    };
    labelled(label.strip_prefix(id)?, reply)
}

/// Interprets what follows the request's id in a reply: nothing, or for an early read a colon and
/// the lock's fencing token.
fn labelled(after_id: &[u8], reply: DataReply) -> Option<DataReply> {
    if after_id.is_empty() {
        return Some(reply);
    }
    let fencing_token = wire::fencing_token(after_id.strip_prefix(b":")?);
    Some(match (reply, fencing_token) {
        (DataReply::Value(value), Some(fencing_token)) => DataReply::Early { fencing_token, value },
        (DataReply::Value(_), None) => DataReply::Rejected("the lock has no fence key".into()),
        (failure, _) => failure,
    })
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;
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
