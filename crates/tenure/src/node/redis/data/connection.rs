//! One connection for guarded reads and commits, which carries one batch of requests at a time.

use std::{
    future::poll_fn,
    io,
    rc::Rc,
    slice,
    task::{Context, Poll},
    time::Duration,
};

use bytes::BytesMut;
use tenure_core::{
    Timestamp,
    primary::{Look, Scope, ServerInfo},
};

use super::{
    attempt::QueuedAttempt,
    reply::{DataReply, out_of_step, read_reply},
    standbys::{Bell, Standby},
};
use crate::{
    clock,
    error::{NodeError, NodeErrorKind, Remedy},
    node::redis::{
        context::NodeContext,
        credentials::LoggedIn,
        plain_connection::PlainConnection,
        primary::{KnownPrimary, look},
        prompt,
        resp::Incoming,
        server::Server,
        socket::{self, History, Socket},
    },
    runtime::busy_poll,
};

pub(super) struct DataConnection {
    server: Server,
    context: Rc<NodeContext>,
    socket: Socket,
    login: LoggedIn,
    /// How long the connection and the login took, which shows how far the server is.
    opening_time: Duration,
    next_id: u64,
}

/// The replies to a batch, or `None` if all its callers gave up during a long transfer. After `None`
/// or an error, the connection must not be used again.
pub(super) type Exchanged = Result<Option<Vec<DataReply>>, NodeError>;

/// The progress of one exchange.
struct Transfer<'a> {
    batch: &'a [QueuedAttempt],
    /// What remains to be sent.
    out: BytesMut,
    silence_limit: Duration,
    /// The bytes that were written or read since the task last yielded.
    moved: usize,
}

impl DataConnection {
    pub(super) async fn open(
        server: &Server,
        context: &Rc<NodeContext>,
        primary: &KnownPrimary,
    ) -> Result<Self, NodeError> {
        let began = clock::now();
        let mut plain = PlainConnection::for_data(server, context).await?;
        if primary.standing().may_have_former_primary {
            refuse_replaced(&mut plain, primary).await?;
        }
        Ok(Self {
            server: server.clone(),
            context: Rc::clone(context),
            socket: plain.into_socket(),
            login: LoggedIn::with_current(&server.address),
            opening_time: clock::now().since(began),
            next_id: 1,
        })
    }

    pub(super) fn has_login_ended(&self) -> bool {
        self.login.has_ended(&self.server.address)
    }

    /// Resolves if the server closes an idle connection, or sends what nobody has asked for.
    pub(super) async fn until_unusable(&mut self) {
        if matches!(self.socket.next_message(), Ok(None)) {
            drop(poll_fn(|cx| self.socket.poll_fill(cx)).await);
        }
    }

    /// Sends a batch, and returns all its replies.
    pub(super) async fn exchange(
        &mut self,
        batch: &[QueuedAttempt],
        primary: &KnownPrimary,
    ) -> Exchanged {
        let first_id = self.next_id;
        let mut out = BytesMut::new();
        for queued in batch {
            queued.encode(&mut out, self.next_id, batch.len() == 1);
            queued.is_sent.set(true);
            self.next_id += 1;
        }
        // Send `WAIT` only if all requests want it, since a stalled replica must not delay a read.
        let wants_wait = batch.iter().all(|queued| queued.attempt.wants_wait);
        let scripts_size = out.len();
        let mut wait = None;
        let mut has_nudge = false;
        if wants_wait && primary.must_confirm() {
            // Opening a connection takes a few round trips, so this errs towards no warning.
            let round_trip = self.opening_time;
            // This connection may lead to a new primary while the links do not. So it counts as an
            // old one, which gives up no replica that may have been promoted.
            let connected = Some(Timestamp::default());
            wait =
                Some(primary.write_wait(clock::now(), connected, WAIT_LIMIT, round_trip, &mut out));
            has_nudge = batch.iter().any(|queued| queued.attempt.request.write_nudge(&mut out));
        }
        let wait_size = out.len() - scripts_size;
        let mut transfer =
            Transfer { out, silence_limit: self.silence_limit(batch), moved: 0, batch };
        let mut replies = Vec::with_capacity(batch.len());
        for id in first_id..self.next_id {
            let Some(incoming) = self.receive(&mut transfer).await? else { return Ok(None) };
            replies.push(read_reply(&self.server, id, incoming)?);
        }
        // Fail if all requests are answered before they were completely sent. A server does that
        // when it refuses a request for its size, so pass on its error.
        if transfer.out.len() > wait_size {
            return Err(match replies.pop() {
                Some(DataReply::Failed { error, .. }) => error,
                _ => self.server.error(NodeErrorKind::Protocol),
            });
        }
        let mut look_reply = None;
        if let Some(wait) = &mut wait {
            let Some(incoming) = self.receive(&mut transfer).await? else { return Ok(None) };
            if !primary.record_answer(wait, &incoming) {
                return Err(out_of_step(&self.server, "WAIT"));
            }
            let count = usize::from(wait.has_look()) + usize::from(has_nudge);
            let Some(rest) = self.receive_rest(&mut transfer, count).await? else {
                return Ok(None);
            };
            if wait.has_look() {
                look_reply = rest.first().map(|incoming| look::read(incoming, &self.server));
            }
        }
        busy_poll::reply_read();
        // An unconfirmed commit keeps its reply, and is then confirmed by its receipt.
        let has_written = replies.iter().any(|reply| matches!(reply, DataReply::Value(_)));
        let confirms = |wait| primary.judge(clock::now(), wait, look_reply).error.is_none();
        if has_written && wait.is_some_and(confirms) {
            replies = replies.into_iter().map(DataReply::confirmed).collect();
        }
        Ok(Some(replies))
    }

    /// Sends an early read behind the wait for its bell, and returns its reply.
    pub(super) async fn stand_by(&mut self, standby: &mut Standby) -> Exchanged {
        let batch = slice::from_ref(&standby.read);
        let id = self.next_id;
        self.next_id += 1;
        let mut out = BytesMut::new();
        standby.bell.write_wait(&mut out);
        standby.read.encode(&mut out, id, true);
        let silence_limit = self.silence_limit(batch) + Bell::MAX_WAIT;
        let mut transfer = Transfer { out, silence_limit, moved: 0, batch };
        // The read itself checks the grant, so it does not matter whether the bell has rung.
        let Some(rung) = self.receive(&mut transfer).await? else { return Ok(None) };
        if let Incoming::Error(error_text) = &rung {
            let kind = self.server.refusal(error_text).kind();
            standby.is_refused =
                matches!(kind, NodeErrorKind::NoPermission | NodeErrorKind::UnknownCommand);
        }
        let Some(rest) = self.receive_rest(&mut transfer, 1).await? else { return Ok(None) };
        busy_poll::reply_read();
        rest.into_iter().map(|incoming| read_reply(&self.server, id, incoming).map(Some)).collect()
    }

    /// Returns the replies to the `count` commands behind a blocking one, which has been answered. It
    /// prompts the server if they are late.
    async fn receive_rest(
        &mut self,
        transfer: &mut Transfer<'_>,
        count: usize,
    ) -> Result<Option<Vec<Incoming>>, NodeError> {
        let timers = Rc::clone(&self.context.timers);
        let prompt_at = prompt::due_time();
        let mut has_prompted = false;
        let mut replies = Vec::new();
        while replies.len() < count + usize::from(has_prompted) {
            let received = if has_prompted {
                Some(self.receive(transfer).await)
            } else {
                timers.within_limit(prompt_at, self.receive(transfer)).await
            };
            match received.transpose()? {
                Some(Some(incoming)) => replies.push(incoming),
                Some(None) => return Ok(None),
                None => {
                    prompt::write(&mut transfer.out);
                    has_prompted = true;
                }
            }
        }
        replies.truncate(count);
        Ok(Some(replies))
    }

    /// Returns the next reply, or `None` if all callers gave up during a long transfer.
    async fn receive(
        &mut self,
        transfer: &mut Transfer<'_>,
    ) -> Result<Option<Incoming>, NodeError> {
        loop {
            if let Some(incoming) = self.next_reply()? {
                return Ok(Some(incoming));
            }
            if transfer.moved >= MAX_TURN {
                if transfer.batch.iter().all(|queued| queued.caller.is_closed()) {
                    return Ok(None);
                }
                transfer.moved = 0;
                tokio::task::yield_now().await;
            }
            transfer.moved += self.move_bytes(&mut transfer.out, transfer.silence_limit).await?;
        }
    }

    fn silence_limit(&self, batch: &[QueuedAttempt]) -> Duration {
        let longest = batch.iter().map(|queued| queued.attempt.silence_limit).max();
        // Allow extra time for the upload, since the kernel's buffer hides its progress.
        let size: usize = batch.iter().map(QueuedAttempt::size).sum();
        let upload = SLOWEST_BYTE * u32::try_from(size).unwrap_or(u32::MAX);
        longest.unwrap_or_default() + self.opening_time + upload
    }

    fn next_reply(&mut self) -> Result<Option<Incoming>, NodeError> {
        loop {
            match self.socket.next_message() {
                // Skip push messages, by which hosted services announce maintenance.
                Ok(Some(Incoming::Push(_))) => {}
                Ok(incoming) => return Ok(incoming),
                Err(cause) => {
                    let error = self.server.error(NodeErrorKind::Protocol);
                    return Err(error.remedied_by(Remedy::Reconnect).with_source(cause));
                }
            }
        }
    }

    /// Waits until some bytes were written or read, and returns how many.
    async fn move_bytes(
        &mut self,
        out: &mut BytesMut,
        limit: Duration,
    ) -> Result<usize, NodeError> {
        let progress = poll_fn(|cx| poll_transfer(&mut self.socket, cx, out));
        match self.context.timers.within_limit(clock::now() + limit, progress).await {
            Some(Ok(count)) => Ok(count),
            Some(Err(error)) => {
                let history = History { has_worked: true, has_denied: false };
                Err(socket::disconnected(&self.server, history, error))
            }
            None => Err(self.server.error(NodeErrorKind::TimedOut)),
        }
    }

    /// Closes the connection and discards unsent bytes, so that a commit cannot reach the server
    /// after its receipt has expired.
    pub(super) fn abort(self) {
        self.socket.abort();
    }
}

/// Fails if a new connection leads to a primary whose successor the client has met. The user's locks
/// are not there, so each of its calls would fail.
async fn refuse_replaced(
    plain: &mut PlainConnection,
    primary: &KnownPrimary,
) -> Result<(), NodeError> {
    let sent = clock::now();
    // A refusal shows nothing, and a broken connection fails the first call.
    let Ok(answer) = plain.ask(&[b"INFO", b"replication"]).await else { return Ok(()) };
    let reply = look::read_answer(&answer);
    let look = Look { scope: Scope::Replication, sent, reply, statistics: None };
    primary.record_greeting(clock::now(), &ServerInfo::default(), &look)
}

/// Reads or writes some bytes, and returns how many. Reads first, since a server that has closed
/// the connection may have sent the reason.
fn poll_transfer(
    socket: &mut Socket,
    cx: &mut Context<'_>,
    out: &mut BytesMut,
) -> Poll<io::Result<usize>> {
    if let Poll::Ready(filled) = socket.poll_fill(cx) {
        return Poll::Ready(filled);
    }
    let before = out.len();
    _ = socket.poll_send(cx, out)?;
    if out.len() == before {
        return Poll::Pending;
    }
    busy_poll::request_written();
    Poll::Ready(Ok(before - out.len()))
}

/// The timeout of `WAIT`. It is short because `WAIT` blocks its connection. If the replicas need
/// longer, a separate step confirms the commit by its receipt.
const WAIT_LIMIT: Duration = Duration::from_millis(100);

/// The number of bytes to transfer before yielding to renewals and timers, as on a link.
const MAX_TURN: usize = 64 * 1_024;

/// The time allowed for each uploaded byte, which corresponds to one megabit a second.
const SLOWEST_BYTE: Duration = Duration::from_micros(8);
