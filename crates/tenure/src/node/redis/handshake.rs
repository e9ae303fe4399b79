//! The first commands of every connection: they choose the protocol, log in, and select the
//! database.

use std::{collections::VecDeque, sync::Arc};

use bytes::BytesMut;
use tenure_core::script::Answer;

use super::{
    fault,
    resp::{self, Incoming},
    server::Server,
};
use crate::{
    address::ServerAddress,
    error::{NodeError, NodeErrorKind},
};

/// How a connection starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Opening {
    /// Sends `HELLO`, and pipelines everything else right after it.
    #[default]
    Eager,
    /// Sends only `HELLO`, and goes on in RESP2 if the server refuses that.
    Careful,
    /// Sends no `HELLO`, since the server (usually a proxy) closes the connection on it.
    Plain,
    /// Only logs in, for a connection that subscribes in RESP2.
    Subscriber,
}

/// What kind of server answers, by its own account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Standalone,
    Cluster,
    Sentinel,
    /// The server names no known mode, as some proxies do.
    Other,
}

impl Mode {
    /// Returns the error for a server whose mode contradicts the user's address. The message shows
    /// the address to write instead.
    pub(super) fn wrong_address(self, name: &Arc<str>, address: &ServerAddress) -> NodeError {
        let scheme = address.scheme();
        let server = name.split('/').next().filter(|it| !it.is_empty()).unwrap_or("HOST:PORT");
        let (what, instead) = match self {
            Self::Standalone | Self::Other => {
                ("is neither a cluster node nor a sentinel", format!("write `{scheme}://{server}`"))
            }
            Self::Cluster => (
                "is a node of a cluster",
                format!(
                    "write one address for the whole cluster: `{scheme}-cluster://{server}`, with \
                     further nodes behind commas"
                ),
            ),
            Self::Sentinel => (
                "is a sentinel",
                format!(
                    "write one address for all sentinels: \
                     `{scheme}-sentinel://{server}?master_name=NAME`, with the others behind commas"
                ),
            ),
        };
        NodeError::new(name, NodeErrorKind::WrongAddress).described_as(what).with_source(instead)
    }
}

/// A server's reply to `HELLO`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Hello {
    pub(super) mode: Mode,
    pub(super) is_replica: bool,
    /// The server's id of this connection.
    pub(super) client_id: Option<i64>,
}

impl Hello {
    pub(super) fn read(fields: &[(String, Answer)]) -> Self {
        let field = |name: &str| fields.iter().find(|(other, _)| other == name).map(|(_, it)| it);
        let mode = match field("mode") {
            Some(Answer::Bytes(mode)) if mode == b"cluster" => Mode::Cluster,
            Some(Answer::Bytes(mode)) if mode == b"sentinel" => Mode::Sentinel,
            Some(Answer::Bytes(mode)) if mode == b"standalone" => Mode::Standalone,
            _ => Mode::Other,
        };
        let is_replica = matches!(field("role"), Some(Answer::Bytes(role)) if role != b"master");
        let client_id = match field("id") {
            Some(Answer::Int(id)) => Some(*id),
            _ => None,
        };
        Self { mode, is_replica, client_id }
    }
}

/// Writes the first commands of a connection, and reads their replies.
#[derive(Debug)]
pub(super) struct Handshake {
    server: Server,
    opening: Opening,
    database: u32,
    /// The commands whose replies are still missing, in order.
    expected: VecDeque<Step>,
    /// The server's reply to `HELLO`. `None` until it has answered in RESP3.
    hello: Option<Hello>,
    refusal: Option<NodeError>,
    /// Whether the server may have refused only the command `HELLO`, and not the client, so that
    /// another `Opening` may succeed.
    lacks_hello: bool,
    is_answered: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Hello,
    /// A second `HELLO`, without credentials, after the first got an unknown error. It follows an
    /// `AUTH` or `PING`, which shows whether the server admits this client.
    SecondHello,
    Auth,
    Select,
    Ping,
}

impl Handshake {
    /// Writes the first commands.
    pub(super) fn begin(
        server: &Server,
        opening: Opening,
        database: u32,
        out: &mut BytesMut,
    ) -> Self {
        let mut handshake = Self {
            server: server.clone(),
            opening,
            database,
            expected: VecDeque::new(),
            hello: None,
            refusal: None,
            lacks_hello: false,
            is_answered: false,
        };
        match opening {
            Opening::Eager => {
                handshake.say_hello(out);
                handshake.select(out);
            }
            Opening::Careful => handshake.say_hello(out),
            Opening::Plain => {
                handshake.log_in(out);
                handshake.select(out);
                handshake.ping(out);
            }
            Opening::Subscriber => handshake.log_in(out),
        }
        handshake
    }

    fn say_hello(&mut self, out: &mut BytesMut) {
        let login = self.server.address.credentials();
        let mut hello: Vec<&[u8]> = vec![b"HELLO", b"3"];
        if let Some(login) = &login {
            let user = login.user.as_ref().map_or(DEFAULT_USER, |user| user.expose());
            hello.extend([b"AUTH", user.as_bytes(), login.password.expose().as_bytes()]);
        }
        hello.extend([&b"SETNAME"[..], b"tenure"]);
        resp::encode(out, &hello);
        self.expected.push_back(Step::Hello);
    }

    fn log_in(&mut self, out: &mut BytesMut) {
        if self.write_auth(out) {
            self.expected.push_back(Step::Auth);
        }
    }

    /// Writes `AUTH` with the current credentials, if there are any. Returns whether it did.
    pub(super) fn write_auth(&self, out: &mut BytesMut) -> bool {
        let Some(login) = self.server.address.credentials() else { return false };
        let password = login.password.expose().as_bytes();
        match login.user.as_ref().map(|user| user.expose()) {
            // Send the default user's name only if `HELLO` has worked, since a proxy without
            // `HELLO` may not know user names either. Otherwise send the password alone, which also
            // logs in as the default user.
            Some(user) if user != DEFAULT_USER || self.hello.is_some() => {
                resp::encode(out, &[b"AUTH", user.as_bytes(), password]);
            }
            _ => resp::encode(out, &[b"AUTH", password]),
        }
        true
    }

    fn ping(&mut self, out: &mut BytesMut) {
        resp::encode(out, &[b"PING"]);
        self.expected.push_back(Step::Ping);
    }

    fn select(&mut self, out: &mut BytesMut) {
        if self.database != 0 {
            resp::encode(out, &[b"SELECT", self.database.to_string().as_bytes()]);
            self.expected.push_back(Step::Select);
        }
    }

    /// Handles the next reply, and writes the commands that have waited for it.
    pub(super) fn handle(&mut self, incoming: Incoming, out: &mut BytesMut) {
        let Some(step) = self.expected.pop_front() else { return };
        self.is_answered = true;
        if self.refusal.is_some() {
            // Ignore the replies that follow a refused command.
            return;
        }
        match (step, incoming) {
            (Step::Hello, Incoming::Map(fields)) => {
                self.hello = Some(Hello::read(&fields));
                if self.opening == Opening::Careful {
                    self.select(out);
                }
            }
            (Step::Hello, incoming) => self.handle_refused_hello(&incoming, out),
            (Step::SecondHello, Incoming::Map(fields)) => self.hello = Some(Hello::read(&fields)),
            (Step::SecondHello, Incoming::Error(error_text)) => {
                self.refusal =
                    Some(self.server.refusal(&error_text)).filter(NodeError::is_retryable);
            }
            (Step::Auth, Incoming::Error(error_text)) if self.needs_no_password(&error_text) => {}
            (Step::Auth | Step::Ping, Incoming::Error(error_text)) => {
                self.refusal = Some(self.server.login_refusal(&error_text));
            }
            (Step::Select, Incoming::Error(error_text)) => {
                self.refusal = Some(self.server.refusal(&error_text));
            }
            _ => {}
        }
    }

    /// Handles the refusal of `HELLO`. If the server lacks only `HELLO` or RESP3, and nothing was
    /// pipelined after the `HELLO`, this connection continues in RESP2.
    fn handle_refused_hello(&mut self, incoming: &Incoming, out: &mut BytesMut) {
        use NodeErrorKind as Kind;
        let error = match incoming {
            Incoming::Error(error_text) => self.server.login_refusal(error_text),
            _ => self.server.error(Kind::Protocol),
        };
        // Envoy does not read the login in `HELLO`, and demands `AUTH` first.
        let demands_auth = matches!(incoming, Incoming::Error(text) if text.starts_with("NOAUTH"))
            && self.server.address.login.is_some();
        let refuses_all =
            matches!(incoming, Incoming::Error(error_text) if fault::is_protected_mode(error_text));
        let may_concern_hello = matches!(
            error.kind(),
            Kind::UnknownCommand | Kind::Protocol | Kind::NoPermission | Kind::Refused
        );
        self.lacks_hello = demands_auth || may_concern_hello && !refuses_all;
        if self.opening != Opening::Careful || !self.lacks_hello {
            self.refusal = Some(error);
            return;
        }
        self.log_in(out);
        if matches!(incoming, Incoming::Error(error_text) if fault::is_unknown(error_text)) {
            self.say_hello_again(out);
        }
        self.select(out);
    }

    /// Repeats `HELLO` without credentials, since the unknown error to the first one may concern
    /// either the command or the login. If the server accepts `AUTH` or `PING` but refuses this
    /// `HELLO` too, it lacks the command.
    fn say_hello_again(&mut self, out: &mut BytesMut) {
        if self.expected.is_empty() {
            self.ping(out);
        }
        resp::encode(out, &[b"HELLO", b"3", b"SETNAME", b"tenure"]);
        self.expected.push_back(Step::SecondHello);
    }

    /// Whether this `AUTH` error only says that the default user, whom the address names, needs no
    /// password. It can be ignored: had the user name been sent too, the server would have accepted
    /// any password.
    fn needs_no_password(&self, error_text: &str) -> bool {
        let Some(login) = self.server.address.credentials() else { return false };
        let is_default = login.user.as_ref().is_some_and(|user| user.expose() == DEFAULT_USER);
        is_default && error_text.contains("without any password configured")
    }

    /// Whether all replies have arrived.
    pub(super) fn is_over(&self) -> bool {
        self.expected.is_empty()
    }

    /// Whether the server has closed the connection without an answer, and no other `Opening` is
    /// left to try. A server that expects TLS does so.
    pub(super) fn is_hung_up_on(&self, error: &NodeError) -> bool {
        self.has_hung_up(error) && self.other_way(error).is_none()
    }

    /// Whether the server has closed this connection without any answer.
    fn has_hung_up(&self, error: &NodeError) -> bool {
        !self.is_answered && error.kind() == NodeErrorKind::Disconnected
    }

    pub(super) fn hello(&self) -> Option<Hello> {
        self.hello
    }

    /// Why the server refuses the connection, or this `Opening`.
    pub(super) fn refusal(&self) -> Option<&NodeError> {
        self.refusal.as_ref()
    }

    /// Returns the `Opening` with which to reconnect at once after this error. Returns `None` if
    /// the server has given another reason for its refusal, or if every opening was tried.
    pub(super) fn other_way(&self, error: &NodeError) -> Option<Opening> {
        let has_hung_up = self.has_hung_up(error);
        match self.opening {
            Opening::Eager if has_hung_up || self.lacks_hello => Some(Opening::Careful),
            Opening::Careful if has_hung_up => Some(Opening::Plain),
            _ => None,
        }
    }
}

const DEFAULT_USER: &str = "default";
