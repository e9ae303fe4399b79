//! The first commands of a link's connection: after the handshake, they identify the server and end
//! old connections.

use std::{collections::VecDeque, mem, sync::Arc};

use bytes::BytesMut;
use tenure_core::{
    Timestamp,
    primary::{LookReply, Scope, ServerInfo},
    script::Answer,
};

use crate::{
    error::NodeError,
    node::{
        LATEST_ARRIVAL,
        redis::{
            fault,
            handshake::{Handshake, Hello, Mode, Opening},
            primary::look,
            resp::{self, Incoming},
            server::Server,
        },
    },
};

/// The kinds of server that a connection accepts besides a standalone primary.
#[derive(Clone, Copy, Debug)]
pub(super) struct Accepted {
    /// Whether a replica is accepted, because a caller wants stale reads. Other scripts refuse to
    /// run on a replica.
    pub(super) replica: bool,
    /// Whether a cluster node is accepted. A cluster cannot be a member of a quorum.
    pub(super) cluster: bool,
}

/// The state of the first commands.
///
/// `INFO server` names the server instance, and the first look follows it. After a broken
/// connection, `CLIENT KILL ID` ends the old one on the server, so none of its commands can run
/// later.
///
/// If the server refuses a `HELLO` that has commands pipelined after it, the link reconnects to use
/// RESP2. It first waits for the answers to those commands, so that no outcome stays unknown.
#[derive(Debug)]
pub(super) struct Greeting {
    server: Server,
    handshake: Handshake,
    /// Whether `INFO` has yet to be sent, because it waits for the answer to `HELLO`.
    is_info_due: bool,
    /// The commands after the handshake whose replies are still missing, in order.
    expected: VecDeque<Step>,
    accepted: Accepted,
    expects_cluster: bool,
    /// The error if the server is of a kind that this connection does not accept, such as a
    /// sentinel or a replica.
    wrong_kind: Option<NodeError>,
    peer: Option<Peer>,
    info: ServerInfo,
    look: LookReply,
    /// Whether ops may be written before the replies arrive.
    is_eager: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Info,
    Look,
    /// Ends the connection with this client id.
    Kill(i64),
}

impl Greeting {
    /// Writes the first commands.
    ///
    /// If possible, ops are pipelined after them, so that the first op takes one round trip. Ops
    /// wait for the replies if a refused command would let them run in the wrong database or as the
    /// wrong user, or if they could run before a command of an earlier connection.
    pub(super) fn begin(
        now: Timestamp,
        server: &Server,
        opening: Opening,
        old: &OldConnections,
        accepted: Accepted,
        out: &mut BytesMut,
    ) -> Self {
        let address = &server.address;
        let is_open = address.login.is_none() && address.database == 0;
        let mut greeting = Self {
            server: server.clone(),
            handshake: Handshake::begin(server, opening, address.database, out),
            is_info_due: opening == Opening::Careful,
            expected: VecDeque::new(),
            accepted,
            expects_cluster: false,
            wrong_kind: None,
            peer: None,
            info: ServerInfo::default(),
            look: LookReply::default(),
            // Do not pipeline with TLS. Its handshake uses up much of a short time limit, and a
            // sent op that times out can end the connection, so such an op might never succeed.
            is_eager: opening == Opening::Eager
                && is_open
                && old.is_clear(now)
                && !address.is_encrypted(),
        };
        if opening == Opening::Eager {
            greeting.ask_info(out);
        }
        greeting
    }

    /// Sets whether to assume that the server is a cluster node until its reply to `HELLO` arrives.
    pub(super) fn expecting(self, expects_cluster: bool) -> Self {
        Self { expects_cluster, ..self }
    }

    fn send(&mut self, step: Step, command: &[&[u8]], out: &mut BytesMut) {
        resp::encode(out, command);
        self.expected.push_back(step);
    }

    fn ask_info(&mut self, out: &mut BytesMut) {
        self.is_info_due = false;
        self.send(Step::Info, &[b"INFO", b"server"], out);
        look::write(Scope::All, out);
        self.expected.push_back(Step::Look);
    }

    pub(super) fn handshake(&self) -> &Handshake {
        &self.handshake
    }

    /// Whether ops may be written now.
    pub(super) fn lets_ops_through(&self) -> bool {
        self.refusal().is_none() && (self.is_eager || self.is_over())
    }

    /// Whether all replies have arrived.
    pub(super) fn is_over(&self) -> bool {
        self.handshake.is_over() && self.expected.is_empty()
    }

    /// Why the server refuses the connection, or this `Opening`.
    pub(super) fn refusal(&self) -> Option<&NodeError> {
        self.wrong_kind.as_ref().or_else(|| self.handshake.refusal())
    }

    /// The server's refusal, unless another `Opening` may succeed.
    pub(super) fn final_refusal(&self) -> Option<&NodeError> {
        self.refusal().filter(|refusal| self.handshake.other_way(refusal).is_none())
    }

    /// Whether this connection uses RESP3, or is expected to.
    pub(super) fn has_resp3(&self) -> bool {
        self.handshake.hello().is_some() || self.is_eager && !self.is_over()
    }

    /// What kind of server answers; `None` until it has said so.
    pub(super) fn mode(&self) -> Option<Mode> {
        self.handshake.hello().map(|hello| hello.mode)
    }

    /// Whether the server is a node of a cluster, or is expected to be.
    pub(super) fn is_cluster(&self) -> bool {
        match self.mode() {
            Some(mode) => mode == Mode::Cluster,
            None => self.expects_cluster && !self.is_over(),
        }
    }

    /// Whether the server may redirect requests, as a cluster node does. Without a reply to
    /// `HELLO`, its mode is unknown, and `expects_cluster` decides.
    pub(super) fn may_redirect(&self) -> bool {
        self.mode().map_or(self.expects_cluster, |mode| mode == Mode::Cluster)
    }

    /// The server's id of this connection, if it has sent one.
    pub(super) fn peer(&self) -> Option<Peer> {
        self.peer.clone()
    }

    pub(super) fn server_info(&self) -> &ServerInfo {
        &self.info
    }

    pub(super) fn take_look(&mut self) -> LookReply {
        mem::take(&mut self.look)
    }

    /// Rejects the server for what its look has shown.
    pub(super) fn refuse(&mut self, error: NodeError) {
        self.wrong_kind = Some(error);
    }

    /// Handles the reply to the next of the first commands.
    pub(super) fn handle(
        &mut self,
        now: Timestamp,
        incoming: Incoming,
        old: &mut OldConnections,
        out: &mut BytesMut,
    ) {
        if !self.handshake.is_over() {
            self.handshake.handle(incoming, out);
            self.wrong_kind = self.handshake.hello().and_then(|hello| self.check_kind(hello).err());
            if self.is_info_due && self.refusal().is_none() {
                self.ask_info(out);
            }
            return;
        }
        let Some(step) = self.expected.pop_front() else { return };
        if self.refusal().is_some() && step != Step::Look {
            // Ignore the replies that follow a refused command. The look still counts, since the
            // ops behind a refused `HELLO` may run.
            return;
        }
        match step {
            Step::Info => self.identify(&incoming, old, out),
            Step::Look => self.look = look::read(&incoming, &self.server),
            Step::Kill(client) => {
                // Whatever count `CLIENT KILL` returns, the old connection is gone now.
                let is_dead = matches!(incoming, Incoming::Reply(Answer::Int(_)));
                old.settle(now, client, is_dead);
            }
        }
    }

    fn check_kind(&self, hello: Hello) -> Result<(), NodeError> {
        let Server { name, address } = &self.server;
        match hello.mode {
            // In a cluster, even a replica is of use: it names the primary.
            Mode::Cluster if self.accepted.cluster => Ok(()),
            Mode::Cluster | Mode::Sentinel => Err(hello.mode.wrong_address(name, address)),
            Mode::Standalone | Mode::Other if hello.is_replica && !self.accepted.replica => {
                Err(fault::of_replica(name, address))
            }
            Mode::Standalone | Mode::Other => Ok(()),
        }
    }

    /// Reads the server instance, and kills earlier connections to the same instance.
    ///
    /// The instance must match, since after a restart an old client id may belong to another
    /// client. A RESP2 connection gets no id, and so is never killed: behind a proxy, other clients
    /// may share its id.
    fn identify(&mut self, reply: &Incoming, old: &mut OldConnections, out: &mut BytesMut) {
        self.info = text(reply).map(ServerInfo::read).unwrap_or_default();
        let Some(instance) = self.info.id().cloned() else {
            // The user may not call INFO, so no old connection can be killed.
            return;
        };
        for client in old.of(&instance) {
            let id = client.to_string();
            self.send(Step::Kill(client), &[b"CLIENT", b"KILL", b"ID", id.as_bytes()], out);
        }
        let client = self.handshake.hello().and_then(|hello| hello.client_id);
        self.peer = client.map(|client| Peer { instance, client });
    }
}

fn text(reply: &Incoming) -> Option<&str> {
    let Incoming::Reply(Answer::Bytes(text)) = reply else { return None };
    std::str::from_utf8(text).ok()
}

/// Earlier connections whose commands may still arrive.
#[derive(Debug, Default)]
pub(super) struct OldConnections {
    /// Connections with unanswered commands whose client id is known.
    known: Vec<Peer>,
    /// Until when commands may arrive from connections that cannot be killed, because their client
    /// id is unknown or the user lacks the permission.
    unknown_until: Timestamp,
}

impl OldConnections {
    /// Adds a connection that ended with unanswered commands.
    pub(super) fn add(&mut self, now: Timestamp, peer: Option<Peer>) {
        match peer {
            Some(peer) => self.known.push(peer),
            None => self.unknown_until = now + LATEST_ARRIVAL,
        }
    }

    /// Whether no command of an earlier connection can arrive.
    pub(super) fn is_clear(&self, now: Timestamp) -> bool {
        self.known.is_empty() && now >= self.unknown_until
    }

    /// The client ids of earlier connections to this server instance. Connections to another
    /// instance ended with it.
    fn of(&mut self, instance: &str) -> Vec<i64> {
        self.known.retain(|peer| *peer.instance == *instance);
        self.known.iter().map(|peer| peer.client).collect()
    }

    /// Handles the answer to `CLIENT KILL`. If the kill was refused, the old connection's commands
    /// may still arrive for a while.
    fn settle(&mut self, now: Timestamp, client: i64, is_dead: bool) {
        self.known.retain(|peer| peer.client != client);
        if !is_dead {
            self.add(now, None);
        }
    }
}

/// Identifies a connection on the server. The client id is only valid for one server instance.
#[derive(Clone, Debug)]
pub(super) struct Peer {
    instance: Arc<str>,
    client: i64,
}
