//! What services and proxies lack of Redis: a real server behind a proxy that refuses it.

#[cfg(unix)]
use crate::{Refusal, RefusingProxy, Server, lint};

/// A restriction that some services have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restriction {
    /// It does not know `HELLO`, like a proxy or a server before Redis 6.
    OldProtocol,
    /// It knows `HELLO`, but only RESP2.
    NoProto,
    /// It answers `HELLO 3` in RESP2.
    AnswersInResp2,
    /// It supports RESP3, but not `CLIENT TRACKING`.
    NoTracking,
    /// It supports RESP3, but not Pub/Sub.
    NoChannels,
    /// It checks scripts, and refuses those that send messages.
    ChecksScripts,
    /// It closes the connection at each unknown command, like twemproxy.
    Closes,
}

#[cfg(unix)]
impl Restriction {
    /// All restrictions.
    pub const ALL: [Self; 7] = [
        Self::OldProtocol,
        Self::NoProto,
        Self::AnswersInResp2,
        Self::NoTracking,
        Self::NoChannels,
        Self::ChecksScripts,
        Self::Closes,
    ];

    /// A proxy with this restriction in front of a server.
    #[must_use]
    pub fn before(self, server: &Server) -> RefusingProxy {
        RefusingProxy::to(server, move |command| self.refusal(command))
    }

    /// How such a service refuses the command; `None` if it accepts the command.
    #[must_use]
    pub fn refusal(self, command: &[Vec<u8>]) -> Option<Refusal> {
        let word = |index: usize| {
            let word = command.get(index).map_or(&b""[..], Vec::as_slice);
            String::from_utf8_lossy(word).to_uppercase()
        };
        let name = word(0);
        let second = word(1);
        let is_hello = name == "HELLO";
        let is_of_channels = ["SUBSCRIBE", "UNSUBSCRIBE", "PUBLISH", "PUBSUB"].contains(&&*name);
        match self {
            Self::OldProtocol => is_hello.then(|| Refusal::unknown(command)),
            Self::NoProto => {
                is_hello.then(|| Refusal::Error("NOPROTO unsupported protocol version".into()))
            }
            Self::AnswersInResp2 => is_hello.then(|| {
                let mut older = command.to_vec();
                older.splice(1..2, [b"2".to_vec()]);
                Refusal::Instead(older)
            }),
            Self::NoTracking => {
                let is_refused = name == "CLIENT" && ["TRACKING", "CACHING"].contains(&&*second);
                is_refused.then(|| Refusal::Error("ERR unknown subcommand".into()))
            }
            Self::NoChannels => is_of_channels.then(|| Refusal::unknown(command)),
            Self::ChecksScripts if name == "EVAL" => {
                let script = String::from_utf8_lossy(command.get(1)?);
                let sends = ["'PUBLISH'", "'PUBSUB'"].iter().any(|name| script.contains(name));
                let error_text = "ERR bad lua script for redis cluster, 'PUBLISH' is not supported";
                let keys = word(2).parse().unwrap_or_default();
                let verdict = if sends { Err(error_text.into()) } else { lint(&script, keys) };
                verdict.err().map(Refusal::Error)
            }
            Self::ChecksScripts => None,
            Self::Closes => {
                let is_known = ["EVAL", "EVALSHA", "PING", "AUTH"].contains(&&*name);
                // It chooses the server by the first key.
                (!is_known || word(2) == "0").then_some(Refusal::Close)
            }
        }
    }
}
