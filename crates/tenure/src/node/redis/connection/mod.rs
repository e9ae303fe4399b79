//! One connection to a server: writes requests, and reads the replies in order.

mod answers;
mod batches;
mod incoming;
mod outgoing;

use std::{
    collections::VecDeque,
    future::{Future as _, poll_fn},
    io,
    pin::pin,
    rc::Rc,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::{Buf, BytesMut};
use tenure_core::{LockKey, Reply, Timestamp};
use tokio::io::ReadBuf;

use self::{batches::Batches, outgoing::RefusedForm};
use super::{
    Feature, OldConnections, Request, Shared,
    acknowledgement::Unacknowledged,
    channels::Channels,
    greeting::{self, Accepted, Greeting, Mode},
    in_flight::{Expected, InFlight},
    listener::Listener,
    login::LoginRenewal,
    resp::{self, Decoder},
    silence::{self, Silence, SilenceWatch},
    stream::{self, CONNECT_LIMIT, Stream},
    subscriptions::Subscriptions,
    tracking::Tracking,
};
use crate::{
    address::Endpoint,
    clock,
    error::{NodeError, NodeErrorKind, Remedy},
    runtime::busy_poll,
};

/// An open connection with its unanswered requests.
pub(super) struct Connection {
    shared: Rc<Shared>,
    stream: Stream,
    greeting: Greeting,
    /// When the server accepted the connection.
    greeted: Option<Timestamp>,
    login: LoginRenewal,
    out: BytesMut,
    input: BytesMut,
    decoder: Decoder,
    chunk: Box<[u8]>,
    channels: Channels,
    /// The lock for which a caller has just begun to wait, and so needs notifications.
    queued_for: Option<LockKey>,
    /// With RESP2, a second connection that receives the notifications.
    listener: Option<Listener>,
    in_flight: InFlight,
    unacknowledged: Unacknowledged,
    /// The number of unanswered questions whether the server is still a primary.
    role_questions: usize,
    /// Replies to renewals, which count once the next of those is answered.
    before_role: Vec<(Request, Reply)>,
    silence: SilenceWatch,
    tracking: Tracking,
    subscriptions: Subscriptions,
    /// The SHA-1 of each script that was sent over this connection.
    sent_scripts: Vec<&'static str>,
    /// The form of scripts that the server refuses.
    refused: Option<RefusedForm>,
    /// A lock for which the user has shown all permissions that a lease needs later.
    permitted: Option<LockKey>,
    batches: Batches,
}

impl Connection {
    /// Connects, and queues the first commands.
    ///
    /// # Errors
    ///
    /// When there are no credentials, or the server cannot be reached within [`CONNECT_LIMIT`].
    pub(super) async fn open(shared: &Rc<Shared>, old: &OldConnections) -> Result<Self, NodeError> {
        let stream = stream::open(shared).await?;
        shared.features.reset();
        shared.to_track.replace(shared.watches.keys().into_iter().collect());
        shared.to_listen.replace(shared.waiters.listeners.channels());
        let mut out = BytesMut::new();
        let greeting = Greeting::begin(
            &shared.name,
            &shared.address,
            shared.opening.get(),
            old,
            Accepted { replica: shared.accepts_replica.get(), cluster: !shared.context.is_vote },
            &mut out,
        );
        Ok(Self {
            shared: Rc::clone(shared),
            silence: SilenceWatch::new(&stream),
            stream,
            greeting,
            greeted: None,
            login: LoginRenewal::begin(shared),
            out,
            input: BytesMut::new(),
            decoder: Decoder::default(),
            chunk: vec![0; CHUNK].into(),
            channels: Channels::new(),
            queued_for: None,
            listener: None,
            in_flight: InFlight::default(),
            unacknowledged: Unacknowledged::default(),
            role_questions: 0,
            before_role: Vec::new(),
            tracking: Tracking::default(),
            subscriptions: Subscriptions::default(),
            sent_scripts: Vec::new(),
            refused: None,
            permitted: None,
            batches: Batches::default(),
        })
    }

    /// Serves requests until the connection ends. The outcome of unanswered requests is unknown.
    pub(super) async fn serve(mut self, old: &mut OldConnections) -> ConnectionEnd {
        let mut error = self.until_over(old).await;
        let other_way = self.greeting.other_way(&error);
        self.shared.opening.set(other_way.unwrap_or_else(|| self.greeting.next_opening()));
        if !self.in_flight.is_empty() {
            old.add(self.greeting.peer());
            self.shared.cut_off.set(false);
        }
        if other_way.is_none() && self.expected_tls(&error).await {
            error = self.shared.error(NodeErrorKind::TlsRequired);
        }
        self.give_up_requests(&error, other_way.is_some());
        self.stream.abort();
        let lasted = self.greeted.map(|greeted| clock::now().since(greeted));
        if other_way.is_some() {
            ConnectionEnd::Reopen
        } else {
            ConnectionEnd::Over { error, lasted }
        }
    }

    /// Fails all unanswered requests, except those that the next connection can still serve. If it
    /// is opened at once, all repeatable requests are queued again.
    fn give_up_requests(&mut self, error: &NodeError, is_reopened: bool) {
        let mut again = VecDeque::new();
        for (request, _) in self.unacknowledged.take().into_iter().chain(self.before_role.drain(..))
        {
            request.answer(Err(error.clone().maybe_applied()));
        }
        for request in self.in_flight.take_requests() {
            let error = error.clone().maybe_applied();
            match is_reopened {
                _ if request.outlasts(&error) => again.push_back(request),
                true if request.is_repeatable() => again.push_back(request),
                true => request.answer(Err(error.remedied_by(Remedy::AskAgain))),
                false => request.answer(Err(error)),
            }
        }
        let mut queue = self.shared.queue.borrow_mut();
        again.append(&mut queue);
        *queue = again;
    }

    /// Whether the server closed the connection after the first command because it expects TLS.
    async fn expected_tls(&self, error: &NodeError) -> bool {
        let hung_up = error.kind() == NodeErrorKind::Disconnected && self.greeting.is_unanswered();
        match (&self.stream, &self.shared.address.place) {
            (Stream::Tcp(_), Endpoint::Tcp { host, port }) if hung_up => {
                stream::expects_tls(host, *port, &self.shared.timers).await
            }
            _ => false,
        }
    }

    /// Reads and writes until the connection ends; returns the reason.
    async fn until_over(&mut self, old: &mut OldConnections) -> NodeError {
        let mut limit = pin!(self.shared.timers.sleep_until(clock::now() + CONNECT_LIMIT));
        loop {
            let turn = poll_fn(|cx| match self.poll_turn(cx, old) {
                Poll::Ready(TurnEnd::Over(error)) => Poll::Ready(TurnEnd::Over(error)),
                _ if !self.is_let_in() && limit.as_mut().poll(cx).is_ready() => {
                    let why = format!("no answer to the first command within {CONNECT_LIMIT:?}");
                    let error = self.shared.error(NodeErrorKind::TimedOut);
                    Poll::Ready(TurnEnd::Over(error.with_source(why)))
                }
                Poll::Pending => self.poll_silence(cx),
                Poll::Ready(turn) => Poll::Ready(turn),
            });
            match turn.await {
                TurnEnd::Over(error) => return error,
                // Run timers first, even if the server has sent more.
                TurnEnd::More => tokio::task::yield_now().await,
            }
        }
    }

    /// Reads and writes until the socket would block, or until the limit of one turn.
    fn poll_turn(&mut self, cx: &mut Context<'_>, old: &mut OldConnections) -> Poll<TurnEnd> {
        self.shared.task.replace(Some(cx.waker().clone()));
        let mut left = MAX_READ;
        loop {
            if self.shared.hang_up.take() {
                return Poll::Ready(TurnEnd::Over(self.shared.error(NodeErrorKind::TimedOut)));
            }
            // Read first, so that no op is written to a connection that has already ended.
            let moved = self.poll_replies(cx, old, &mut left).and_then(|read| {
                self.end_if_refused()?;
                self.log_in_again(cx);
                self.take_requests();
                self.poll_listener(cx);
                match self.poll_flush(cx) {
                    Ok(wrote) => Ok(read || wrote),
                    // A server that closed the connection may have sent the reason.
                    Err(error) => self.poll_replies(cx, old, &mut left).and(Err(error)),
                }
            });
            match moved {
                Ok(_) if left == 0 => return Poll::Ready(TurnEnd::More),
                Ok(false) => return Poll::Pending,
                Ok(true) => {}
                Err(error) => return Poll::Ready(TurnEnd::Over(error)),
            }
        }
    }

    /// Ends a connection that has died silently. While only notifications are expected, a command
    /// now and then shows whether they could arrive.
    fn poll_silence(&mut self, cx: &mut Context<'_>) -> Poll<TurnEnd> {
        if !self.is_let_in() {
            return Poll::Pending;
        }
        // A server that waits for its replicas is silent, too.
        let is_due = !self.in_flight.is_empty() && !self.unacknowledged.is_waiting();
        let listens = || self.greeting.has_resp3() && self.shared.expects_notifications();
        let deadline = || self.in_flight.requests().map(|request| request.deadline).min();
        Poll::Ready(match ready!(self.silence.poll(cx, &self.shared, is_due, listens, deadline)) {
            Silence::Check => {
                self.in_flight.push(Expected::Listening(silence::check(&mut self.out)));
                TurnEnd::More
            }
            Silence::Dead => {
                self.shared.last_silence.set(Some(clock::now()));
                TurnEnd::Over(self.shared.error(NodeErrorKind::TimedOut).with_source(DEAD))
            }
        })
    }

    /// Whether the server is a node of a cluster, or is expected to be.
    fn is_cluster(&self) -> bool {
        match self.greeting.mode() {
            Some(mode) => mode == Mode::Cluster,
            None => !self.greeting.is_over() && self.shared.context.is_cluster(),
        }
    }

    /// Whether the server has accepted the connection.
    fn is_let_in(&self) -> bool {
        self.greeting.is_over() && self.greeting.refusal().is_none()
    }

    /// Ends a refused connection. If only `HELLO` was refused, the requests behind it are answered
    /// first.
    fn end_if_refused(&self) -> Result<(), NodeError> {
        if !self.greeting.is_over() {
            return Ok(());
        }
        let Some(refusal) = self.greeting.refusal() else {
            return Ok(());
        };
        let is_done = self.in_flight.is_empty() || self.greeting.other_way(refusal).is_none();
        if is_done { Err(refusal.clone()) } else { Ok(()) }
    }

    /// Logs in with new credentials, between two requests and without a pause.
    fn log_in_again(&mut self, cx: &mut Context<'_>) {
        if self.is_let_in()
            && self.login.is_due(cx, &self.shared)
            && greeting::log_in(&self.shared.address, &mut self.out)
        {
            self.in_flight.push(Expected::Login);
        }
    }

    /// Handles messages of the second connection, if there is one.
    fn poll_listener(&mut self, cx: &mut Context<'_>) {
        let Some(listener) = &mut self.listener else { return };
        if !listener.has_ended(cx) {
            return self.check_test_message();
        }
        if listener.has_lasted() {
            // The next waiter opens a new one.
            self.listener = None;
            self.shared.to_listen.replace(self.shared.waiters.listeners.channels());
            self.shared.waiters.wake_all();
        } else {
            self.mark_unavailable();
        }
    }

    /// Writes as much as possible; returns whether any byte was written. Records whether the
    /// connection may be closed.
    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Result<bool, NodeError> {
        let mut wrote = false;
        while !self.out.is_empty() {
            match self.stream.poll_write(cx, &self.out) {
                Poll::Ready(Ok(count)) => {
                    self.out.advance(count);
                    busy_poll::request_written();
                    wrote = true;
                }
                Poll::Ready(Err(error)) => return Err(self.disconnected(error)),
                Poll::Pending => break,
            }
        }
        let is_flushed = match self.stream.poll_flush(cx) {
            Poll::Ready(Ok(())) => self.out.is_empty(),
            Poll::Ready(Err(error)) => return Err(self.disconnected(error)),
            Poll::Pending => false,
        };
        self.shared.unsafe_to_close.set(!is_flushed || !self.in_flight.may_be_closed());
        Ok(wrote)
    }

    /// Reads at most `left` bytes and handles all complete replies, including the last ones before
    /// the server closed the connection. Returns whether any byte was read.
    fn poll_replies(
        &mut self,
        cx: &mut Context<'_>,
        old: &mut OldConnections,
        left: &mut usize,
    ) -> Result<bool, NodeError> {
        let mut read = false;
        loop {
            while let Some(incoming) =
                self.decoder.next(&mut self.input).map_err(|error| self.protocol(error))?
            {
                self.handle(incoming, old)?;
            }
            if *left == 0 {
                return Ok(read);
            }
            match self.poll_read(cx) {
                Poll::Ready(Ok(0)) => {
                    return Err(self.disconnected(io::ErrorKind::UnexpectedEof.into()));
                }
                Poll::Ready(Ok(count)) => *left = left.saturating_sub(count),
                Poll::Ready(Err(error)) => return Err(self.disconnected(error)),
                Poll::Pending => return Ok(read),
            }
            read = true;
        }
    }

    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        let mut buffer = ReadBuf::new(&mut self.chunk);
        ready!(self.stream.poll_read(cx, &mut buffer))?;
        self.input.extend_from_slice(buffer.filled());
        self.silence.heard();
        busy_poll::reply_read();
        Poll::Ready(Ok(buffer.filled().len()))
    }

    /// The error of a connection that the server closed. An earlier refusal is more specific, but
    /// not if it only concerns this way to start.
    fn disconnected(&self, error: io::Error) -> NodeError {
        let is_final = |refusal: &&NodeError| self.greeting.other_way(refusal).is_none();
        if let Some(refusal) = self.greeting.refusal().filter(is_final) {
            return refusal.clone();
        }
        stream::failure(&self.shared, error, NodeErrorKind::Disconnected)
    }

    fn protocol(&self, error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> NodeError {
        let error = self.shared.error(NodeErrorKind::Protocol).with_source(error);
        if self.greeting.is_over() { error.remedied_by(Remedy::Reconnect) } else { error }
    }
}

/// Enough for the reply to a full batch of renewals.
const CHUNK: usize = 8 * 1_024;

/// The number of bytes to read before other work on this thread runs, above all the timers that
/// report losses. Reading them takes much less than a millisecond.
const MAX_READ: usize = 8 * CHUNK;

const DEAD: &str = "this connection delivers nothing, but the server answers a new one";

/// How a connection ended.
pub(super) enum ConnectionEnd {
    /// The server refused the first commands. The next connection starts at once, in another way.
    Reopen,
    /// The error, and how long the connection lasted after the server had accepted it.
    Over { error: NodeError, lasted: Option<Duration> },
}

/// How a turn ended.
enum TurnEnd {
    /// There may be more to read, or there is more to write.
    More,
    /// The connection has ended.
    Over(NodeError),
}
