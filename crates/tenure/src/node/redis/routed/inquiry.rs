//! A connection that asks a cluster node or a sentinel where the locks are, one command at a time.

use std::{future::poll_fn, io, rc::Rc, sync::Arc};

use bytes::{Buf as _, BytesMut};
use tenure_core::{
    script::Answer,
    topology::{HostPort, SlotMap},
};
use tokio::io::ReadBuf;

use crate::{
    address::ServerAddress,
    clock,
    error::{NodeError, NodeErrorKind},
    node::redis::{
        Shared,
        greeting::{self, Mode},
        resp::{self, Decoder, Incoming},
        shared::Surroundings,
        stream::{self, CONNECT_LIMIT, Stream},
    },
};

/// Where the locks are. `source` is the name of the server that says so.
pub(super) enum Finding {
    Slots {
        map: SlotMap,
        source: Arc<str>,
        /// The source is the one server whose address the user has written.
        is_from_address: bool,
    },
    Primary {
        primary: HostPort,
        source: Arc<str>,
    },
}

/// Gets each finding, or the reason why there is none.
pub(super) type Report = Box<dyn Fn(Result<Finding, NodeError>)>;

pub(super) struct Inquiry {
    server: Rc<Shared>,
    stream: Stream,
    input: BytesMut,
    decoder: Decoder,
    pub(super) mode: Mode,
    /// A message has arrived while a reply was expected.
    has_message: bool,
}

impl Inquiry {
    /// Connects and logs in.
    pub(super) async fn open(
        address: Arc<ServerAddress>,
        surroundings: &Rc<Surroundings>,
    ) -> Result<Self, NodeError> {
        let server = Shared::new(&address, surroundings, false);
        let mut inquiry = Self {
            stream: stream::open(&server).await?,
            server,
            input: BytesMut::new(),
            decoder: Decoder::for_directory(),
            mode: Mode::Standalone,
            has_message: false,
        };
        let mut hello = BytesMut::new();
        greeting::hello(&address, &mut hello);
        if let Incoming::Map(fields) = inquiry.exchange(hello, false).await? {
            inquiry.mode = Mode::of(&fields);
            return Ok(inquiry);
        }
        Err(inquiry.server.error(NodeErrorKind::Protocol))
    }

    pub(super) fn name(&self) -> &Arc<str> {
        &self.server.name
    }

    /// The error for a server of another kind than the address says.
    pub(super) fn wrong_address(&self) -> NodeError {
        self.mode.wrong_address(&self.server.name, &self.server.address)
    }

    /// Sends a command, and returns its reply, with each map as a list of names and values.
    pub(super) async fn ask(&mut self, command: &[&[u8]]) -> Result<Answer, NodeError> {
        let mut out = BytesMut::new();
        resp::encode(&mut out, command);
        Ok(match self.exchange(out, false).await? {
            Incoming::Reply(answer) => answer,
            Incoming::Map(fields) => {
                let pairs = fields.into_iter().map(|(name, it)| [Answer::Bytes(name.into()), it]);
                Answer::Array(pairs.flatten().collect())
            }
            Incoming::Error(_) | Incoming::Push(_) => Answer::Other,
        })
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
        mut out: BytesMut,
        is_answered_by_push: bool,
    ) -> Result<Incoming, NodeError> {
        let server = Rc::clone(&self.server);
        let exchange = async {
            while !out.is_empty() {
                let written = poll_fn(|cx| self.stream.poll_write(cx, &out)).await;
                out.advance(written.map_err(|error| self.disconnected(error))?);
            }
            let flushed = poll_fn(|cx| self.stream.poll_flush(cx)).await;
            flushed.map_err(|error| self.disconnected(error))?;
            loop {
                match self.receive().await? {
                    Incoming::Push(_) if !is_answered_by_push => self.has_message = true,
                    Incoming::Error(words) => return Err(self.server.refusal(&words)),
                    answer => return Ok(answer),
                }
            }
        };
        let answer = server.timers.timeout_at(clock::now() + CONNECT_LIMIT, exchange).await;
        answer.unwrap_or_else(|| Err(server.error(NodeErrorKind::TimedOut)))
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

/// The error to report if no server has answered: one that somebody must act on, if there is any.
pub(super) fn most_telling(errors: impl IntoIterator<Item = NodeError>) -> Option<NodeError> {
    errors.into_iter().min_by_key(NodeError::is_retryable)
}

const CHUNK: usize = 8 * 1_024;
