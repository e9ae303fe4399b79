//! A proxy that refuses commands, as those of many services do, before a real server.

use std::io::{self, BufReader, Write as _};
use std::sync::mpsc::{self, Receiver, Sender};

use crate::{Relay, Relayed, Server, ServerEndpoint, resp};

/// What becomes of a command that is not passed on as it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The client receives this error, in its turn.
    Error(String),
    /// The server receives these words in its place.
    Instead(Vec<Vec<u8>>),
    /// The connection ends.
    Close,
}

impl Refusal {
    /// The answer of a server that does not know the command.
    #[must_use]
    pub fn unknown(command: &[Vec<u8>]) -> Self {
        let name = command.first().map_or_else(String::new, |name| text(name));
        Self::Error(format!("ERR unknown command '{name}'"))
    }
}

/// Refuses some commands of each client, and passes the others on to a server.
///
/// Answers keep their order, since the server itself refuses in its turn: in place of a refused
/// command it is asked for a protocol that does not exist, which it may be before a login, too.
#[derive(Debug)]
pub struct RefusingProxy {
    address: ServerEndpoint,
    _relay: Relay,
}

type RefusalRule = dyn Fn(&[Vec<u8>]) -> Option<Refusal> + Send + Sync;

impl RefusingProxy {
    /// Listens on a free port of 127.0.0.1. The rule is asked for each command; `None` passes it
    /// on.
    #[must_use]
    pub fn to(
        server: &Server,
        rule: impl Fn(&[Vec<u8>]) -> Option<Refusal> + Send + Sync + 'static,
    ) -> Self {
        let relay = Relay::to(server.address(), move |connection| {
            let (refusals, refused) = mpsc::channel();
            connection.both_ways(
                || pass_commands(connection, &rule, &refusals),
                || pass_answers(connection, &refused),
            )
        });
        Self { address: relay.address(), _relay: relay }
    }

    /// Where the proxy listens.
    #[must_use]
    pub fn address(&self) -> &ServerEndpoint {
        &self.address
    }

    /// URL by which a client reaches the server through it, without password.
    #[must_use]
    pub fn url(&self) -> String {
        self.address.url()
    }
}

fn pass_commands(
    connection: &Relayed,
    rule: &RefusalRule,
    refusals: &Sender<String>,
) -> io::Result<()> {
    let mut reader = BufReader::new(&connection.client);
    while let Some(command) = resp::read_command(&mut reader)? {
        let command = match rule(&command) {
            None => command,
            Some(Refusal::Instead(other)) => other,
            Some(Refusal::Error(error_text)) => {
                // An error means that the client is gone.
                drop(refusals.send(error_text));
                vec![b"HELLO".to_vec(), b"99".to_vec()]
            }
            Some(Refusal::Close) => break,
        };
        (&connection.server).write_all(&resp::encode(&command))?;
    }
    Ok(())
}

fn pass_answers(connection: &Relayed, refused: &Receiver<String>) -> io::Result<()> {
    resp::read_frames(&connection.server, |frames| {
        let mut out = Vec::new();
        for frame in frames {
            let is_refusal = REFUSALS.iter().any(|begin| frame.starts_with(begin.as_bytes()));
            match is_refusal.then(|| refused.try_recv()) {
                Some(Ok(error_text)) => out.extend(format!("-{error_text}\r\n").into_bytes()),
                _ => out.extend(frame),
            }
        }
        (&connection.client).write_all(&out)
    })
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// How servers refuse a protocol that does not exist; and all but a few commands on a connection
/// that has subscribed in RESP2.
const REFUSALS: [&str; 2] = ["-NOPROTO", "-ERR Can't execute 'hello'"];
