//! A connection for plain commands, apart from the links that carry ops.
//!
//! It asks a cluster node or a sentinel where the locks are, and a primary about its keys and its
//! settings.

use std::{future::poll_fn, io, rc::Rc, sync::Arc};

use bytes::{Buf as _, BytesMut};
use tenure_core::{
    LockKey,
    script::Answer,
    topology::{HostPort, Slot, SlotMap},
};
use tokio::io::ReadBuf;
#[cfg(feature = "tls")]
use tokio_rustls::rustls::pki_types::CertificateDer;

use crate::{
    address::ServerAddress,
    clock,
    error::{NodeError, NodeErrorKind},
    node::redis::{
        Shared,
        greeting::{self, Mode},
        resp::{self, Decoder, Incoming},
        shared::NodeContext,
        stream::{self, CONNECT_LIMIT, Stream},
    },
};

pub(crate) struct Inquiry {
    server: Rc<Shared>,
    stream: Stream,
    input: BytesMut,
    decoder: Decoder,
    pub(super) mode: Mode,
    /// A message has arrived while a reply was expected.
    has_message: bool,
    /// `None` if the server has not said so.
    is_replica: Option<bool>,
    /// For one of several shards: its name in the cluster's map, and that map.
    pub(super) shard: Option<(HostPort, Rc<SlotMap>)>,
    /// Why the connection is out of step, or closed.
    failure: Option<NodeError>,
}

impl Inquiry {
    /// Connects and logs in.
    pub(super) async fn open(
        address: Arc<ServerAddress>,
        context: &Rc<NodeContext>,
    ) -> Result<Self, NodeError> {
        let mut inquiry = Self::connect(&address, context, Decoder::for_directory()).await?;
        inquiry.hello().await?;
        Ok(inquiry)
    }

    /// Connects to a server that has locks, logs in, and selects their database. Like a link, it
    /// does without `HELLO` if the server refuses that, or closes the connection on it.
    pub(super) async fn at_server(
        address: Arc<ServerAddress>,
        context: &Rc<NodeContext>,
    ) -> Result<Self, NodeError> {
        let connect = || Self::connect(&address, context, Decoder::for_keys());
        let mut inquiry = connect().await?;
        if let Err(error) = inquiry.hello().await {
            if !greeting::is_of_hello(&error) && error.kind() != NodeErrorKind::Disconnected {
                return Err(error);
            }
            inquiry = connect().await?;
            let mut login = BytesMut::new();
            if greeting::log_in(&address, &mut login) {
                inquiry.exchange(login, false).await?;
            }
        }
        if address.database != 0 {
            inquiry.ask(&[b"SELECT", address.database.to_string().as_bytes()]).await?;
        }
        Ok(inquiry)
    }

    async fn connect(
        address: &Arc<ServerAddress>,
        context: &Rc<NodeContext>,
        decoder: Decoder,
    ) -> Result<Self, NodeError> {
        let server = Shared::new(address, context, false);
        Ok(Self {
            stream: stream::open(&server).await?,
            server,
            input: BytesMut::new(),
            decoder,
            mode: Mode::Other,
            has_message: false,
            is_replica: None,
            shard: None,
            failure: None,
        })
    }

    async fn hello(&mut self) -> Result<(), NodeError> {
        let mut hello = BytesMut::new();
        greeting::hello(&self.server.address, &mut hello);
        let Incoming::Map(fields) = self.exchange(hello, false).await? else {
            return Err(self.server.error(NodeErrorKind::Protocol));
        };
        self.mode = Mode::of(&fields);
        self.is_replica = Some(greeting::is_replica(&fields));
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
        match &self.stream {
            Stream::Tls(stream) => stream.get_ref().1.peer_certificates().unwrap_or_default(),
            _ => &[],
        }
    }

    /// Whether the server is a node of a cluster.
    pub(crate) fn is_cluster(&self) -> bool {
        self.server.context.is_cluster()
    }

    /// Whether the server has called itself a replica.
    pub(crate) fn is_replica(&self) -> bool {
        self.is_replica == Some(true)
    }

    /// Whether the server has called itself a primary.
    pub(crate) fn is_primary(&self) -> bool {
        self.is_replica == Some(false)
    }

    /// Whether the key belonged on this server when the inquiry was opened.
    pub(crate) fn has_slot_of(&self, key: &LockKey) -> bool {
        let Some((shard, map)) = &self.shard else { return true };
        map.owner(Slot::of(key.as_bytes())) == Some(shard)
    }

    /// Checks that the server has neither gained nor lost a slot since the inquiry was opened.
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
        self.exchange(out, false).await.map(answer_of)
    }

    /// Sends the commands in one write, and returns the reply or the error reply to each.
    pub(crate) async fn ask_all(
        &mut self,
        commands: Pipeline,
    ) -> Result<Vec<Result<Answer, String>>, NodeError> {
        let replies = self.converse(commands.out, commands.count, false).await?;
        let read = |reply| match reply {
            Incoming::Error(words) => Err(words),
            reply => Ok(answer_of(reply)),
        };
        Ok(replies.into_iter().map(read).collect())
    }

    /// Converts an error reply.
    pub(crate) fn refusal(&self, words: &str) -> NodeError {
        self.server.refusal(words)
    }

    pub(super) async fn subscribe(&mut self, channel: &[u8]) -> Result<(), NodeError> {
        let mut out = BytesMut::new();
        resp::encode(&mut out, &[b"SUBSCRIBE", channel]);
        self.exchange(out, true).await.map(drop)
    }

    /// Waits for a message on a subscribed channel. Cancelling it loses nothing.
    pub(super) async fn message(&mut self) -> Result<(), NodeError> {
        if !std::mem::take(&mut self.has_message) {
            self.receive().await?;
        }
        Ok(())
    }

    /// Writes a command, and waits for its answer. An error reply is an error.
    async fn exchange(
        &mut self,
        out: BytesMut,
        is_answered_by_push: bool,
    ) -> Result<Incoming, NodeError> {
        match self.converse(out, 1, is_answered_by_push).await?.pop() {
            Some(Incoming::Error(words)) => Err(self.refusal(&words)),
            answer => answer.ok_or_else(|| self.server.error(NodeErrorKind::Protocol)),
        }
    }

    /// Writes `count` commands, and waits for their answers.
    async fn converse(
        &mut self,
        mut out: BytesMut,
        count: usize,
        is_answered_by_push: bool,
    ) -> Result<Vec<Incoming>, NodeError> {
        // A late answer would be taken for that of the next command.
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let server = Rc::clone(&self.server);
        let exchange = async {
            while !out.is_empty() {
                let written = poll_fn(|cx| self.stream.poll_write(cx, &out)).await;
                out.advance(written.map_err(|error| self.disconnected(error))?);
            }
            let flushed = poll_fn(|cx| self.stream.poll_flush(cx)).await;
            flushed.map_err(|error| self.disconnected(error))?;
            let mut answers = Vec::with_capacity(count);
            while answers.len() < count {
                match self.receive().await? {
                    Incoming::Push(_) if !is_answered_by_push => self.has_message = true,
                    answer => answers.push(answer),
                }
            }
            Ok(answers)
        };
        let answers = server.timers.timeout_at(clock::now() + CONNECT_LIMIT, exchange).await;
        let answers = answers.unwrap_or_else(|| Err(server.error(NodeErrorKind::TimedOut)));
        self.failure = answers.as_ref().err().cloned();
        answers
    }

    async fn receive(&mut self) -> Result<Incoming, NodeError> {
        loop {
            match self.decoder.next(&mut self.input) {
                Ok(Some(incoming)) => return Ok(incoming),
                Ok(None) => {}
                Err(error) => {
                    return Err(self.server.error(NodeErrorKind::Protocol).with_source(error));
                }
            }
            // A server that never stops sending must not keep the timers from running.
            tokio::task::yield_now().await;
            let read = poll_fn(|cx| {
                let mut chunk = [0; CHUNK];
                let mut buffer = ReadBuf::new(&mut chunk);
                self.stream.poll_read(cx, &mut buffer).map_ok(|()| {
                    self.input.extend_from_slice(buffer.filled());
                    buffer.filled().len()
                })
            });
            match read.await {
                Ok(0) => return Err(self.disconnected(io::ErrorKind::UnexpectedEof.into())),
                Ok(_) => {}
                Err(error) => return Err(self.disconnected(error)),
            }
        }
    }

    fn disconnected(&self, error: io::Error) -> NodeError {
        stream::failure(&self.server, error, NodeErrorKind::Disconnected)
    }
}

/// Commands that leave in one write.
#[derive(Default)]
pub(crate) struct Pipeline {
    out: BytesMut,
    count: usize,
}

impl Pipeline {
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

const CHUNK: usize = 8 * 1_024;
