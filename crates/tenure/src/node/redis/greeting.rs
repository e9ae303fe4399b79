//! The first commands of a connection: they log in, identify the server, and end old connections.

use std::{collections::VecDeque, sync::Arc};

use bytes::BytesMut;
use tenure_core::script::Answer;

use super::{
    fault,
    old_connections::{OldConnections, Peer},
    resp::{self, Incoming},
};
use crate::{
    address::ServerAddress,
    error::{NodeError, NodeErrorKind},
    node::instance::ServerInfo,
};

/// How a connection starts, depending on how the last ones ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Opening {
    /// Sends `HELLO`, and everything else right behind it.
    #[default]
    Eager,
    /// Sends only `HELLO`, which the server may refuse or answer by closing the connection.
    Careful,
    /// Sends no `HELLO`, since the server (usually a proxy) closes the connection on it.
    Plain,
}

/// What kind of server answers, by its own account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Standalone,
    Cluster,
    Sentinel,
    /// It names no known mode, as some proxies do.
    Other,
}

impl Mode {
    /// Reads the reply to `HELLO`.
    pub(super) fn of(fields: &[(String, Answer)]) -> Self {
        match field(fields, "mode") {
            Some(Answer::Bytes(mode)) if mode == b"cluster" => Self::Cluster,
            Some(Answer::Bytes(mode)) if mode == b"sentinel" => Self::Sentinel,
            Some(Answer::Bytes(mode)) if mode == b"standalone" => Self::Standalone,
            _ => Self::Other,
        }
    }

    /// The error if a server of this kind is not what its address says. It shows the address to
    /// write.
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

/// The servers that a connection accepts, apart from a single primary.
#[derive(Clone, Copy, Debug)]
pub(super) struct Accepted {
    /// A caller wants stale reads. Other scripts refuse to run on a replica.
    pub(super) replica: bool,
    /// A cluster cannot be one of several nodes that vote.
    pub(super) cluster: bool,
}

/// The state of the first commands.
///
/// `HELLO` switches to RESP3 and logs in, `SELECT` selects the database, and `INFO` names the server
/// instance and its eviction policy. After a broken connection, `CLIENT KILL ID` ends the old one on
/// the server, so none of its commands can run later.
///
/// If a server refuses `HELLO`, the next connection uses RESP2. This connection first waits for the
/// answers to everything behind the `HELLO`, so that no outcome stays unknown.
#[derive(Debug)]
pub(super) struct Greeting {
    name: Arc<str>,
    address: Arc<ServerAddress>,
    opening: Opening,
    /// The replies that are still missing, in order.
    expected: VecDeque<Step>,
    /// Why the server refuses the connection, or this way to start it.
    refusal: Option<NodeError>,
    /// Whether the server has answered anything.
    is_answered: bool,
    /// Whether the server has answered `HELLO` in RESP3.
    has_resp3: bool,
    client: Option<i64>,
    peer: Option<Peer>,
    /// The server's information about its instance.
    info: ServerInfo,
    /// Whether every earlier connection is known to be closed on the server.
    cut_off: bool,
    /// Whether ops may be written before the replies arrive.
    eager: bool,
    accepted: Accepted,
    /// `None` until the server has answered `HELLO`.
    mode: Option<Mode>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Hello,
    Auth,
    Select,
    Info,
    Memory,
    Ping,
    /// Ends the connection with this client id.
    Kill(i64),
}

impl Greeting {
    /// Writes the first commands.
    ///
    /// If possible, ops follow at once, so that the first op takes one round trip. They wait if an
    /// op behind a refused command would do harm: if it would run in the wrong database or as the
    /// wrong user, or before a command of an earlier connection.
    pub(super) fn begin(
        name: &Arc<str>,
        address: &Arc<ServerAddress>,
        opening: Opening,
        old: &OldConnections,
        accepted: Accepted,
        out: &mut BytesMut,
    ) -> Self {
        let is_open = address.login.is_none() && address.database == 0;
        let mut greeting = Self {
            name: Arc::clone(name),
            address: Arc::clone(address),
            opening,
            expected: VecDeque::new(),
            refusal: None,
            is_answered: false,
            has_resp3: false,
            client: None,
            peer: None,
            info: ServerInfo::default(),
            cut_off: !old.has_unknown(),
            // A sent op that times out ends the connection. After a TLS handshake there is little
            // time left for the reply, so an op with a short limit might never succeed.
            eager: opening == Opening::Eager
                && is_open
                && old.is_clear()
                && !address.is_encrypted(),
            accepted,
            mode: None,
        };
        match opening {
            Opening::Eager => {
                greeting.write_hello(out);
                greeting.select(out);
                greeting.ask_info(out);
            }
            Opening::Careful => greeting.write_hello(out),
            Opening::Plain => {
                greeting.log_in(out);
                greeting.select(out);
                greeting.send(Step::Ping, &[b"PING"], out);
                greeting.cut_off = old.is_clear();
            }
        }
        greeting
    }

    fn send(&mut self, step: Step, command: &[&[u8]], out: &mut BytesMut) {
        resp::encode(out, command);
        self.expected.push_back(step);
    }

    fn write_hello(&mut self, out: &mut BytesMut) {
        hello(&self.address, out);
        self.expected.push_back(Step::Hello);
    }

    fn log_in(&mut self, out: &mut BytesMut) {
        if log_in(&self.address, out) {
            self.expected.push_back(Step::Auth);
        }
    }

    fn select(&mut self, out: &mut BytesMut) {
        if self.address.database != 0 {
            let database = self.address.database.to_string();
            self.send(Step::Select, &[b"SELECT", database.as_bytes()], out);
        }
    }

    fn ask_info(&mut self, out: &mut BytesMut) {
        self.send(Step::Info, &[b"INFO", b"server"], out);
        // Redis 6 accepts only one section.
        self.send(Step::Memory, &[b"INFO", b"memory"], out);
    }

    /// Whether ops may be written now.
    pub(super) fn lets_ops_through(&self) -> bool {
        self.refusal.is_none() && (self.eager || self.is_over())
    }

    /// Whether all replies have arrived.
    pub(super) fn is_over(&self) -> bool {
        self.expected.is_empty()
    }

    /// Whether the server has not answered anything yet.
    pub(super) fn is_unanswered(&self) -> bool {
        !self.is_answered
    }

    /// Why the server refuses the connection, or this way to start it.
    pub(super) fn refusal(&self) -> Option<&NodeError> {
        self.refusal.as_ref()
    }

    /// Whether this connection uses RESP3, or is expected to.
    pub(super) fn has_resp3(&self) -> bool {
        self.has_resp3 || self.eager && !self.is_over()
    }

    /// What kind of server answers; `None` until it has said so.
    pub(super) fn mode(&self) -> Option<Mode> {
        self.mode
    }

    /// Whether every earlier connection is known to be closed on the server.
    pub(super) fn has_cut_off(&self) -> bool {
        self.cut_off
    }

    /// The server's id of this connection, if it has sent one.
    pub(super) fn peer(&self) -> Option<Peer> {
        self.peer.clone()
    }

    /// The server's information about its instance.
    pub(super) fn server_info(&self) -> &ServerInfo {
        &self.info
    }

    /// How to start the next connection after this one.
    pub(super) fn next_opening(&self) -> Opening {
        if self.has_resp3 { Opening::Eager } else { Opening::Careful }
    }

    /// How to start again at once after this error. `None` if the server has given another reason
    /// for its refusal, or if every way was tried.
    pub(super) fn other_way(&self, error: &NodeError) -> Option<Opening> {
        let is_first = self.expected.front() == Some(&Step::Hello);
        let was_closed = is_first && error.kind() == NodeErrorKind::Disconnected;
        match self.opening {
            Opening::Eager if was_closed => Some(Opening::Careful),
            Opening::Eager => {
                self.refusal.as_ref().filter(|error| is_of_hello(error)).map(|_| Opening::Careful)
            }
            Opening::Careful if was_closed => Some(Opening::Plain),
            Opening::Careful | Opening::Plain => None,
        }
    }

    /// Handles the reply to the next of the first commands.
    pub(super) fn handle(
        &mut self,
        incoming: Incoming,
        old: &mut OldConnections,
        out: &mut BytesMut,
    ) {
        let Some(step) = self.expected.pop_front() else { return };
        self.is_answered = true;
        if self.refusal.is_some() {
            // Replies behind a refused command mean nothing.
            return;
        }
        match (step, incoming) {
            (Step::Hello, Incoming::Map(fields)) => {
                self.hello(&fields);
                if self.opening == Opening::Careful && self.refusal.is_none() {
                    self.select(out);
                    self.ask_info(out);
                }
            }
            (Step::Hello, incoming) => self.refused_hello(&incoming, out),
            (Step::Auth | Step::Select | Step::Ping, Incoming::Error(words)) => {
                self.refusal = Some(fault::of_reply(&self.name, &self.address, &words));
            }
            (Step::Auth | Step::Select | Step::Ping, _) => {}
            (Step::Info, reply) => self.info(&reply, old, out),
            (Step::Memory, reply) => self.info.read_memory(text(&reply).unwrap_or_default()),
            (Step::Kill(client), reply) => {
                // Whatever the number is, the client is gone now.
                let is_dead = matches!(reply, Incoming::Reply(Answer::Int(_)));
                old.settle(client, is_dead);
                self.cut_off &= is_dead;
            }
        }
    }

    fn hello(&mut self, fields: &[(String, Answer)]) {
        self.has_resp3 = true;
        if let Some(Answer::Int(id)) = field(fields, "id") {
            self.client = Some(*id);
        }
        let mode = *self.mode.insert(Mode::of(fields));
        self.refusal = match mode {
            // Even a replica is of use there: it names the primary.
            Mode::Cluster if self.accepted.cluster => None,
            Mode::Cluster | Mode::Sentinel => Some(mode.wrong_address(&self.name, &self.address)),
            Mode::Standalone | Mode::Other if is_replica(fields) && !self.accepted.replica => {
                Some(NodeError::new(&self.name, NodeErrorKind::ReadOnly))
            }
            Mode::Standalone | Mode::Other => None,
        };
    }

    /// Handles a server without `HELLO` or RESP3. If nothing was sent behind the `HELLO`, this
    /// connection continues in RESP2.
    ///
    /// It does not ask for its client id, since behind a proxy that may belong to another client.
    fn refused_hello(&mut self, incoming: &Incoming, out: &mut BytesMut) {
        let error = match incoming {
            Incoming::Error(words) => fault::of_reply(&self.name, &self.address, words),
            _ => NodeError::new(&self.name, NodeErrorKind::Protocol),
        };
        if self.opening == Opening::Careful && is_of_hello(&error) {
            self.log_in(out);
            self.select(out);
            self.ask_info(out);
        } else {
            self.refusal = Some(error);
        }
    }

    /// Reads the server instance, and kills earlier connections to the same instance.
    ///
    /// After a restart, the same client id may belong to another client, which must not be killed.
    fn info(&mut self, reply: &Incoming, old: &mut OldConnections, out: &mut BytesMut) {
        self.info = text(reply).map(ServerInfo::read).unwrap_or_default();
        let Some(instance) = self.info.id.clone() else {
            // The user may not call INFO, so no old connection can be killed.
            self.cut_off = old.is_clear();
            return;
        };
        for client in old.of(&instance) {
            let number = client.to_string();
            self.send(Step::Kill(client), &[b"CLIENT", b"KILL", b"ID", number.as_bytes()], out);
        }
        self.peer = self.client.map(|client| Peer { instance, client });
    }
}

/// Writes `HELLO`, with the login if there is one.
pub(super) fn hello(address: &ServerAddress, out: &mut BytesMut) {
    let login = address.credentials();
    let mut hello: Vec<&[u8]> = vec![b"HELLO", b"3"];
    if let Some(login) = &login {
        let user = login.user.as_ref().map_or("default", |user| user.expose());
        hello.extend([b"AUTH", user.as_bytes(), login.password.expose().as_bytes()]);
    }
    hello.extend([&b"SETNAME"[..], b"tenure"]);
    resp::encode(out, &hello);
}

/// Writes a login outside of `HELLO`, if there is one. Returns whether a reply is to come.
pub(super) fn log_in(address: &ServerAddress, out: &mut BytesMut) -> bool {
    let Some(login) = address.credentials() else { return false };
    let user = login.user.as_ref().map(|user| user.expose().as_bytes());
    let password = login.password.expose().as_bytes();
    // Without a user's name it is what servers without users know.
    let command: Vec<_> =
        [Some(&b"AUTH"[..]), user, Some(password)].into_iter().flatten().collect();
    resp::encode(out, &command);
    true
}

/// Whether the reply to `HELLO` is that of a replica.
pub(super) fn is_replica(fields: &[(String, Answer)]) -> bool {
    matches!(field(fields, "role"), Some(Answer::Bytes(role)) if role != b"master")
}

fn field<'a>(fields: &'a [(String, Answer)], name: &str) -> Option<&'a Answer> {
    fields.iter().find(|(other, _)| other == name).map(|(_, value)| value)
}

/// Whether the server may have refused only `HELLO`, not this client.
pub(super) fn is_of_hello(error: &NodeError) -> bool {
    use NodeErrorKind as Kind;
    matches!(
        error.kind(),
        Kind::UnknownCommand | Kind::Protocol | Kind::NoPermission | Kind::Refused
    )
}

fn text(reply: &Incoming) -> Option<&str> {
    let Incoming::Reply(Answer::Bytes(text)) = reply else { return None };
    std::str::from_utf8(text).ok()
}
