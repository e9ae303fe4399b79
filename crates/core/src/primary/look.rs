//! What a client asks a primary about itself, and what comes back.

use crate::Timestamp;

/// What a look asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "each is a command of its own")]
pub enum Scope {
    /// The usual sections of `INFO`. They are not named, since Redis 6 accepts only one name.
    All,
    /// `INFO replication`, which costs the server a tenth as much.
    Replication,
    /// `WAIT 0`, for a user who may not run `INFO`. It counts the replicas that have the earlier
    /// writes of its connection.
    Acknowledgements,
}

/// A look that must go ahead of the next request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "the engine builds it too")]
pub struct DueLook {
    /// What it asks for.
    pub scope: Scope,
    /// Whether `INFO commandstats` goes just before it.
    pub has_statistics: bool,
}

/// A look that was answered.
#[derive(Clone, Debug)]
#[expect(clippy::exhaustive_structs, reason = "the engine builds it")]
pub struct Look {
    /// What it has asked for.
    pub scope: Scope,
    /// When it was sent.
    pub sent: Timestamp,
    /// The server's reply.
    pub reply: LookReply,
    /// The reply to `INFO commandstats`, if that was sent and has succeeded.
    pub statistics: Option<String>,
}

/// The reply to a look.
#[derive(Clone, Debug, Default)]
#[expect(clippy::exhaustive_enums, reason = "the engine builds it")]
pub enum LookReply {
    /// The text of `INFO`.
    Text(String),
    /// The answer to `WAIT 0`.
    Count(usize),
    /// The user lacks the permission.
    Denied,
    /// The server does not know the command, or was not asked.
    #[default]
    Refused,
    /// A transient error, which says nothing about the server.
    Failed,
}

impl LookReply {
    /// The text of `INFO`, which is empty for any other reply.
    #[must_use]
    pub fn text(&self) -> &str {
        if let Self::Text(text) = self { text } else { "" }
    }
}
