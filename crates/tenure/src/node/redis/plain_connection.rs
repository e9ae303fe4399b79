//! A connection for plain commands, apart from the links that carry ops.
//!
//! It asks a cluster node or a sentinel where the locks are, and a primary about its keys and its
//! settings.

use std::{future::poll_fn, io, mem, rc::Rc, sync::Arc};

use bytes::BytesMut;
use tenure_core::{
    LockKey,
    script::Answer,
    topology::{HostPort, Slot, SlotMap},
};
#[cfg(feature = "tls")]
use tokio_rustls::rustls::pki_types::CertificateDer;

use super::{
    context::NodeContext,
    fault,
    handshake::{Handshake, Hello, Mode, Opening},
    resp::{self, Decoder, Incoming},
    server::Server,
    socket::{self, CONNECT_LIMIT, History, Socket},
};
use crate::{
    address::ServerAddress,
    clock,
    error::{NodeError, NodeErrorKind},
};

pub(crate) struct PlainConnection {
    server: Server,
    context: Rc<NodeContext>,
    socket: Socket,
    /// The kind of server, as `HELLO` reports it. `Mode::Other` without RESP3, where a server does
    /// not say what it is.
    pub(super) mode: Mode,
    pub(super) has_resp3: bool,
    /// Whether a push message has arrived while a reply was expected.
    has_message: bool,
    /// Whether the server has called itself a replica. `None` if it has not reported its role.
    is_replica: Option<bool>,
    /// If the server is one of several shards: its name in the cluster's slot map, and that map.
    pub(super) shard: Option<(HostPort, Rc<SlotMap>)>,
    /// The error that has left the connection closed or out of step. All later commands fail with
    /// it.
    failure: Option<NodeError>,
}

impl PlainConnection {
    /// Connects and logs in.
    pub(super) async fn open(
        address: Arc<ServerAddress>,
        context: &Rc<NodeContext>,
    ) -> Result<Self, NodeError> {
        Self::greet(address, context, Decoder::for_directory, 0).await
    }

    /// Connects to a server that has locks, logs in, and selects their database.
    pub(super) async fn at_server(
        address: Arc<ServerAddress>,
        context: &Rc<NodeContext>,
    ) -> Result<Self, NodeError> {
        let database = address.database;
        Self::greet(address, context, Decoder::for_keys, database).await
    }

    /// Connects to a primary for the user's data, logs in, and selects the locks' database.
    pub(super) async fn for_data(
        server: &Server,
        context: &Rc<NodeContext>,
    ) -> Result<Self, NodeError> {
        let address = Arc::clone(&server.address);
        let database = address.database;
        let plain = Self::greet(address, context, Decoder::for_data, database).await?;
        if plain.is_replica() {
            return Err(fault::of_replica(&server.name, &server.address));
        }
        Ok(plain)
    }

    pub(super) fn into_socket(self) -> Socket {
        self.socket
    }

    /// Connects and performs the handshake. Like a link, it does without `HELLO` if the server
    /// refuses that command, or closes the connection on it.
    async fn greet(
        address: Arc<ServerAddress>,
        context: &Rc<NodeContext>,
        decoder: fn() -> Decoder,
        database: u32,
    ) -> Result<Self, NodeError> {
        let server = Server::at(address);
        let mut opening = Opening::Careful;
        loop {
            let mut plain = Self::connect(&server, context, decoder()).await?;
            match plain.shake_hands(opening, database).await {
                Ok(()) => return Ok(plain),
                Err((_, Some(other_way))) => opening = other_way,
                Err((error, None)) => return Err(error),
            }
        }
    }

    async fn connect(
        server: &Server,
        context: &Rc<NodeContext>,
        decoder: Decoder,
    ) -> Result<Self, NodeError> {
        Ok(Self {
            socket: Socket::open(server, context, History::default(), decoder).await?,
            server: server.clone(),
            context: Rc::clone(context),
            mode: Mode::Other,
            has_resp3: false,
            has_message: false,
            is_replica: None,
            shard: None,
            failure: None,
        })
    }

    /// Performs the handshake. Fails with the reason, and with another `Opening` if that one may
    /// succeed.
    async fn shake_hands(
        &mut self,
        opening: Opening,
        database: u32,
    ) -> Result<(), (NodeError, Option<Opening>)> {
        let mut out = BytesMut::new();
        let mut handshake = Handshake::begin(&self.server, opening, database, &mut out);
        while !handshake.is_over() {
            let error = match self.converse(mem::take(&mut out), 1, false).await {
                Ok(replies) => {
                    self.context.record_answer(&self.server.name);
                    replies.into_iter().for_each(|reply| handshake.handle(reply, &mut out));
                    handshake.refusal().cloned()
                }
                Err(error) => Some(error),
            };
            if let Some(mut error) = error {
                if handshake.is_hung_up_on(&error) {
                    error = self.socket.explain_hang_up(&self.server, &self.context, error).await;
                }
                let other_way = handshake.other_way(&error);
                return Err((error, other_way));
            }
        }
        if let Some(Hello { mode, is_replica, .. }) = handshake.hello() {
            self.mode = mode;
            self.has_resp3 = true;
            self.is_replica = Some(is_replica);
        }
        Ok(())
    }

    pub(crate) fn name(&self) -> &Arc<str> {
        &self.server.name
    }

    pub(crate) fn address(&self) -> &Arc<ServerAddress> {
        &self.server.address
    }

    /// The certificates that the server has shown, its own first.
    #[cfg(feature = "tls")]
    pub(crate) fn certificates(&self) -> &[CertificateDer<'static>] {
        self.socket.certificates()
    }

    /// Whether the server is a node of a cluster.
    pub(crate) fn is_cluster(&self) -> bool {
        self.context.is_cluster()
    }

    /// Whether the server has called itself a replica.
    pub(crate) fn is_replica(&self) -> bool {
        self.is_replica == Some(true)
    }

    /// Whether the server has called itself a primary.
    pub(crate) fn is_primary(&self) -> bool {
        self.is_replica == Some(false)
    }

    /// The server's name in the cluster's slot map, if it is one of several shards.
    pub(crate) fn shard_name(&self) -> Option<&HostPort> {
        self.shard.as_ref().map(|(name, _)| name)
    }

    /// Whether the key belonged on this server when this connection was opened.
    pub(crate) fn has_slot_of(&self, key: &LockKey) -> bool {
        let Some((shard, map)) = &self.shard else { return true };
        map.owner(Slot::of(key.as_bytes())) == Some(shard)
    }

    /// Checks that the server has neither gained nor lost a slot since this connection was opened.
    pub(crate) async fn check_slots(&mut self) -> Result<(), NodeError> {
        let Some((shard, before)) = self.shard.clone() else { return Ok(()) };
        let reply = self.ask(&[b"CLUSTER", b"SLOTS"]).await?;
        match SlotMap::read(&reply, self.address().host()) {
            Some(now) if now.agrees_on(&shard, &before) => Ok(()),
            Some(_) => {
                let error = self.server.error(NodeErrorKind::Migrating);
                Err(error.reworded(Some("has gained or lost slots meanwhile"), "try again"))
            }
            None => Err(self.server.error(NodeErrorKind::Protocol)),
        }
    }

    /// The error for a server of another kind than the address says.
    pub(super) fn wrong_address(&self) -> NodeError {
        self.mode.wrong_address(&self.server.name, &self.server.address)
    }

    /// Sends a command, and returns its reply, with each map as a list of names and values. After
    /// an error reply, the connection can still be used.
    pub(crate) async fn ask(&mut self, command: &[&[u8]]) -> Result<Answer, NodeError> {
        let mut out = BytesMut::new();
        resp::encode(&mut out, command);
        self.exchange(out).await.map(answer_of)
    }

    /// Sends the commands in one write, and returns the reply or the error reply to each.
    pub(crate) async fn ask_all(
        &mut self,
        commands: Pipeline,
    ) -> Result<Vec<Result<Answer, String>>, NodeError> {
        let replies = self.converse(commands.out, commands.count, commands.subscribes).await?;
        let read = |reply| match reply {
            Incoming::Error(error_text) => Err(error_text),
            reply => Ok(answer_of(reply)),
        };
        Ok(replies.into_iter().map(read).collect())
    }

    /// Converts an error reply of this server into a `NodeError`.
    pub(crate) fn refusal(&self, error_text: &str) -> NodeError {
        self.server.refusal(error_text)
    }

    /// Waits for a message on a subscribed channel. This is cancel-safe.
    pub(super) async fn message(&mut self) -> Result<(), NodeError> {
        if !mem::take(&mut self.has_message) {
            self.receive().await?;
        }
        Ok(())
    }

    /// Writes a command, and waits for its answer. An error reply is an error.
    async fn exchange(&mut self, out: BytesMut) -> Result<Incoming, NodeError> {
        match self.converse(out, 1, false).await?.pop() {
            Some(Incoming::Error(error_text)) => Err(self.refusal(&error_text)),
            answer => answer.ok_or_else(|| self.server.error(NodeErrorKind::Protocol)),
        }
    }

    /// Writes `count` commands, and waits for their answers. `subscribes` says that the first is
    /// `SUBSCRIBE`, whose answer is a push message.
    async fn converse(
        &mut self,
        mut out: BytesMut,
        count: usize,
        subscribes: bool,
    ) -> Result<Vec<Incoming>, NodeError> {
        // After a failure, a late answer would be mistaken for the answer to the next command.
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let timers = Rc::clone(&self.context.timers);
        let exchange = async {
            // A server that has closed the connection may have sent the reason, so read after a
            // failed write too. Without a reason, the read finds the end of the connection.
            drop(poll_fn(|cx| self.socket.poll_send(cx, &mut out)).await);
            let mut answers = Vec::with_capacity(count);
            while answers.len() < count {
                let is_answered_by_push = subscribes && answers.is_empty();
                match self.receive().await? {
                    Incoming::Push(_) if !is_answered_by_push => self.has_message = true,
                    answer => answers.push(answer),
                }
            }
            Ok(answers)
        };
        let answers = timers.within_limit(clock::now() + CONNECT_LIMIT, exchange).await;
        let answers = answers.unwrap_or_else(|| Err(self.server.error(NodeErrorKind::TimedOut)));
        self.failure = answers.as_ref().err().cloned();
        answers
    }

    async fn receive(&mut self) -> Result<Incoming, NodeError> {
        loop {
            match self.socket.next_message() {
                Ok(Some(incoming)) => return Ok(incoming),
                Ok(None) => {}
                Err(error) => {
                    return Err(self.server.error(NodeErrorKind::Protocol).with_source(error));
                }
            }
            // A server that never stops sending must not keep the timers from running.
            tokio::task::yield_now().await;
            let filled = poll_fn(|cx| self.socket.poll_fill(cx)).await;
            filled.map_err(|error| self.disconnected(error))?;
        }
    }

    fn disconnected(&self, error: io::Error) -> NodeError {
        socket::disconnected(&self.server, History::default(), error)
    }
}

/// Commands that leave in one write.
#[derive(Default)]
pub(crate) struct Pipeline {
    out: BytesMut,
    count: usize,
    subscribes: bool,
}

impl Pipeline {
    /// Begins with a subscription, which needs RESP3.
    pub(super) fn subscribing_to(channel: &[u8]) -> Self {
        let mut commands = Self { subscribes: true, ..Self::default() };
        commands.push(&[b"SUBSCRIBE", channel]);
        commands
    }

    pub(crate) fn push(&mut self, command: &[&[u8]]) {
        resp::encode(&mut self.out, command);
        self.count += 1;
    }
}

fn answer_of(reply: Incoming) -> Answer {
    match reply {
        Incoming::Reply(answer) => answer,
        Incoming::Map(fields) => {
            let pairs = fields.into_iter().map(|(name, it)| [Answer::Bytes(name.into()), it]);
            Answer::Array(pairs.flatten().collect())
        }
        Incoming::Error(_) | Incoming::Push(_) => Answer::Other,
    }
}
