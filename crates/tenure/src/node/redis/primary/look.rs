//! Writes the commands of a look, and reads their replies.

use bytes::BytesMut;
use tenure_core::{
    primary::{LookReply, Scope},
    script::Answer,
};

use crate::{
    error::NodeErrorKind,
    node::redis::{
        resp::{self, Incoming},
        server::Server,
    },
};

pub(in crate::node::redis) fn write(scope: Scope, out: &mut BytesMut) {
    match scope {
        Scope::All => resp::encode(out, &[b"INFO"]),
        Scope::Replication => resp::encode(out, &[b"INFO", b"replication"]),
        Scope::Acknowledgements => resp::encode(out, &[b"WAIT", b"0", b"1"]),
    }
}

/// Asks for the statistics of commands, apart from the look, since Redis 6 accepts only one section.
pub(in crate::node::redis) fn write_statistics(out: &mut BytesMut) {
    resp::encode(out, &[b"INFO", b"commandstats"]);
}

pub(in crate::node::redis) fn read(reply: &Incoming, server: &Server) -> LookReply {
    match reply {
        Incoming::Reply(answer) => read_answer(answer),
        Incoming::Error(text) => match server.refusal(text) {
            error if error.is_retryable() => LookReply::Failed,
            error if error.kind() == NodeErrorKind::NoPermission => LookReply::Denied,
            _ => LookReply::Refused,
        },
        Incoming::Map(_) | Incoming::Push(_) => LookReply::Refused,
    }
}

pub(in crate::node::redis) fn read_answer(answer: &Answer) -> LookReply {
    match answer {
        // Skip what is not UTF-8, such as a part of the path of the server's configuration.
        Answer::Bytes(text) => LookReply::Text(text.utf8_chunks().map(|it| it.valid()).collect()),
        Answer::Int(count) => usize::try_from(*count).map_or(LookReply::Refused, LookReply::Count),
        _ => LookReply::Refused,
    }
}
