//! A look at a server: `INFO`, and its reply.

use bytes::BytesMut;
use tenure_core::script::Answer;

use super::{
    resp::{self, Incoming},
    server::Server,
};

/// The result of a look.
#[derive(Debug)]
pub(super) enum Look {
    /// The reply, which is empty if the server hides `INFO` or was not asked.
    Seen(String),
    /// A transient error, which says nothing about the server.
    Failed,
}

/// What a look asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// The usual sections. They are not named, since Redis 6 accepts only one name.
    All,
    /// Only the replicas, which costs the server a tenth as much.
    Replication,
}

impl Default for Look {
    fn default() -> Self {
        Self::Seen(String::new())
    }
}

impl Look {
    /// Writes the command.
    pub(super) fn ask(scope: Scope, out: &mut BytesMut) {
        match scope {
            Scope::All => resp::encode(out, &[b"INFO"]),
            Scope::Replication => resp::encode(out, &[b"INFO", b"replication"]),
        }
    }

    pub(super) fn read(reply: &Incoming, server: &Server) -> Self {
        match reply {
            // Skip what is not UTF-8, such as a part of the path of the server's configuration.
            Incoming::Reply(Answer::Bytes(text)) => {
                Self::Seen(text.utf8_chunks().map(|chunk| chunk.valid()).collect())
            }
            Incoming::Error(text) if server.refusal(text).is_retryable() => Self::Failed,
            _ => Self::default(),
        }
    }
}
