//! Moves bytes between a link and its socket, for as long as the connection lasts.

mod listener;
mod silence;

use std::{
    future::poll_fn,
    io,
    pin::{Pin, pin},
    rc::Rc,
    task::{Context, Poll, ready},
};

use self::silence::{HOLDER_HEARTBEAT, Silence, SilenceWatch, WAITER_HEARTBEAT};
use super::{
    credentials::LoginRenewal,
    handle::LinkHandle,
    link::{ConnectionEnd, Link, OpenLink},
    prompt,
    socket::{self, CONNECT_LIMIT, Socket},
};
use crate::{
    clock::{self, TimeLimit},
    error::{NodeError, NodeErrorKind},
    runtime::busy_poll,
};

/// Serves the link over this socket until the connection ends.
pub(super) async fn serve(link: &Rc<LinkHandle>, socket: Socket) -> ConnectionEnd {
    link.drive(|it| it.begin_connection(clock::now(), link.context.is_cluster()));
    let mut connection = Connection {
        link,
        login: LoginRenewal::begin(&link.server, &link.context.credentials),
        silence: SilenceWatch::new(&socket),
        socket,
        listener: None,
        prompt_timer: None,
    };
    let mut error = connection.until_over().await;
    let socket = connection.socket;
    if link.drive_open(|open| open.is_hung_up_on(&error)).unwrap_or(false) {
        error = socket.explain_hang_up(&link.server, &link.context, error).await;
    }
    socket.abort();
    link.drive(|it| it.end_connection(clock::now(), error))
}

struct Connection<'a> {
    link: &'a Rc<LinkHandle>,
    socket: Socket,
    login: LoginRenewal,
    silence: SilenceWatch,
    /// The future that serves the second connection, on which notifications arrive in RESP2.
    listener: Option<Pin<Box<dyn Future<Output = ()>>>>,
    /// Fires when a prompt is due. `Some` only while the server may need one.
    prompt_timer: Option<TimeLimit>,
}

impl Connection<'_> {
    /// Reads and writes until the connection ends; returns the reason.
    async fn until_over(&mut self) -> NodeError {
        let mut limit = pin!(self.link.context.timers.time_limit(clock::now() + CONNECT_LIMIT));
        loop {
            let turn = poll_fn(|cx| {
                let turn = self.poll_turn(cx)?;
                if self.link.drive_open(|open| open.is_accepted())? {
                    return if turn.is_ready() {
                        Poll::Ready(Ok(()))
                    } else {
                        self.poll_silence(cx)
                    };
                }
                if limit.as_mut().poll(cx).is_ready() {
                    let why = format!("no answer to the first command within {CONNECT_LIMIT:?}");
                    let error = self.link.server.error(NodeErrorKind::TimedOut);
                    return Poll::Ready(Err(error.with_source(why)));
                }
                turn.map(Ok)
            });
            if let Err(error) = turn.await {
                return error;
            }
            // Run timers first, even if the server has sent more.
            tokio::task::yield_now().await;
        }
    }

    /// Reads and writes until the socket would block. Returns `Ready` if it has stopped early
    /// instead, after `MAX_READ` bytes, so that other tasks can run.
    fn poll_turn(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), NodeError>> {
        let mut budget = MAX_READ;
        // Read before checking whether the link has given up on this connection. A reply that has
        // arrived may show that the connection works, even if a request has timed out.
        self.read(cx, &mut budget)?;
        self.link.drive_open(|open| open.check_not_given_up())??;
        loop {
            // Read first, so that no op is written to a connection that has already ended.
            let has_read = self.read(cx, &mut budget)?;
            self.poll_listener(cx)?;
            self.poll_prompt(cx)?;
            let has_written = match self.write(cx) {
                Ok(has_written) => has_written,
                Err(error) => {
                    // A server that closed the connection may have sent the reason.
                    self.read(cx, &mut budget)?;
                    // The runtime may not have noticed that input yet. It explains a refused
                    // connection, so wait for it or for the end of the stream. The caller limits that.
                    if budget > 0 && !self.link.drive_open(|open| open.is_accepted())? {
                        return Poll::Pending;
                    }
                    return Poll::Ready(Err(error));
                }
            };
            if budget == 0 {
                return Poll::Ready(Ok(()));
            }
            if !has_read && !has_written {
                return Poll::Pending;
            }
        }
    }

    /// Reads within the budget, and gives the link all complete messages, including the last ones
    /// before the server closed the connection. Returns whether any byte was read.
    fn read(&mut self, cx: &mut Context<'_>, budget: &mut usize) -> Result<bool, NodeError> {
        let mut has_read = false;
        while *budget > 0
            && let Poll::Ready(filled) = self.socket.poll_fill(cx)
        {
            let count = filled.map_err(|error| self.disconnected(error))?;
            *budget = budget.saturating_sub(count);
            has_read = true;
            self.silence.record_input();
            busy_poll::reply_read();
            self.link.drive_open(|open| {
                open.record_pause(self.link.context.timers.resumed());
                while let Some(message) =
                    self.socket.next_message().map_err(|error| open.protocol_error(error))?
                {
                    if !open.is_accepted() {
                        self.link.context.record_answer(&self.link.server.name);
                    }
                    open.handle_message(message)?;
                }
                open.check_not_refused()
            })??;
        }
        Ok(has_read)
    }

    /// Writes as much as possible. Returns whether it has written bytes or started the listener, in
    /// which case the caller should poll again.
    fn write(&mut self, cx: &mut Context<'_>) -> Result<bool, NodeError> {
        let mut has_written = false;
        let mut needs_listener = false;
        let sent = self.link.drive_open(|open| {
            renew_login(&mut self.login, open, cx);
            open.write_commands(self.link.context.sharding.is_known());
            needs_listener = open.take_listener_request();
            let sent = open.transmit(|out| {
                let before = out.len();
                let sent = self.socket.poll_send(cx, out);
                has_written = out.len() < before;
                Ok(sent?.is_ready())
            });
            open.record_written(clock::now);
            sent
        })?;
        sent.map_err(|error| self.disconnected(error))?;
        if has_written {
            busy_poll::request_written();
        }
        if needs_listener {
            self.listener = Some(Box::pin(listener::listen(Rc::clone(self.link))));
        }
        Ok(has_written || needs_listener)
    }

    /// Serves the second connection, if there is one.
    fn poll_listener(&mut self, cx: &mut Context<'_>) -> Result<(), NodeError> {
        let Some(listener) = &mut self.listener else { return Ok(()) };
        if listener.as_mut().poll(cx).is_pending() {
            return self.link.drive_open(|open| open.check_test_message());
        }
        self.listener = None;
        self.link.drive_open(|open| open.end_listening())
    }

    /// Prompts a server that is late with the reply behind that of a `WAIT`.
    fn poll_prompt(&mut self, cx: &mut Context<'_>) -> Result<(), NodeError> {
        if !self.link.read(Link::may_need_prompt) {
            self.prompt_timer = None;
            return Ok(());
        }
        let timers = &self.link.context.timers;
        let timer = self.prompt_timer.get_or_insert_with(|| timers.time_limit(prompt::due_time()));
        if Pin::new(timer).poll(cx).is_pending() {
            return Ok(());
        }
        self.prompt_timer = None;
        self.link.drive_open(|open| open.write_prompt())
    }

    /// Fails if the connection has died silently. While only notifications are expected, a periodic
    /// heartbeat shows whether they could arrive. Returns `Ready(Ok(()))` if there is a heartbeat
    /// to write.
    fn poll_silence(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), NodeError>> {
        let link = self.link;
        let is_due = link.drive_open(|open| open.is_reply_due())?;
        let heartbeat = || {
            let has_waiters = link.drive_open(|open| open.receives_notifications()).ok()?
                && link.expects_notifications();
            let interval = if has_waiters {
                WAITER_HEARTBEAT
            } else {
                link.has_watches().then_some(HOLDER_HEARTBEAT)?
            };
            Some(interval.min(link.read(|link| link.facts().time_to_retry(clock::now()))))
        };
        let deadline = || link.drive_open(|open| open.first_deadline()).ok().flatten();
        Poll::Ready(match ready!(self.silence.poll(cx, link, is_due, heartbeat, deadline)) {
            Silence::Check => link.drive_open(|open| open.send_heartbeat()),
            Silence::Dead => Err(link.drive_open(|open| open.declare_dead())?),
        })
    }

    /// The error of a connection that the server closed.
    fn disconnected(&self, error: io::Error) -> NodeError {
        if let Ok(Some(refusal)) = self.link.drive_open(|open| open.final_refusal()) {
            return refusal;
        }
        let history = self.link.read(|link| link.facts().history());
        socket::disconnected(&self.link.server, history, error)
    }
}

/// Has the link log in again whenever there are new credentials.
fn renew_login(login: &mut LoginRenewal, link: &mut OpenLink<'_>, cx: &mut Context<'_>) {
    if let Some(refusal) = link.take_refused_login() {
        login.handle_refusal(&refusal);
    }
    if link.is_accepted() && login.is_due(cx) {
        link.log_in_again();
    }
}

/// The number of bytes to read before other work on this thread runs, above all the timers that
/// report losses. Reading them takes much less than a millisecond.
const MAX_READ: usize = 64 * 1_024;
