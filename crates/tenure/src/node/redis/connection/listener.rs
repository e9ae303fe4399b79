//! Moves bytes between a link and its second socket, which receives notifications in RESP2.

use std::{
    future::poll_fn,
    pin::Pin,
    rc::Rc,
    task::{Context, Poll},
};

use super::silence::{Silence, SilenceWatch, WAITER_HEARTBEAT};
use crate::{
    clock::{self, TimeLimit},
    node::redis::{
        credentials::LoggedIn,
        handle::LinkHandle,
        resp::Decoder,
        socket::{CONNECT_LIMIT, Socket},
    },
};

/// Connects, and receives messages until the connection ends or fails.
pub(super) async fn listen(link: Rc<LinkHandle>) {
    let history = link.read(|link| link.facts().history());
    let opened = Socket::open(&link.server, &link.context, history, Decoder::default()).await;
    let Ok(socket) = opened else { return };
    if link.drive_open(|open| open.begin_listening()).is_err() {
        return;
    }
    let mut listening = Listening {
        link: &link,
        silence: SilenceWatch::new(&socket),
        socket,
        login: LoggedIn::with_current(&link.server.address),
        limit: link.context.timers.time_limit(clock::now() + CONNECT_LIMIT),
        is_checked: false,
    };
    poll_fn(|cx| match listening.advance(cx) {
        Some(()) => Poll::Pending,
        None => Poll::Ready(()),
    })
    .await;
}

struct Listening<'a> {
    link: &'a Rc<LinkHandle>,
    socket: Socket,
    login: LoggedIn,
    /// The deadline by which the server must have confirmed the subscription.
    limit: TimeLimit,
    silence: SilenceWatch,
    /// Whether a heartbeat was sent on this connection, and nothing has been received since.
    is_checked: bool,
}

impl Listening<'_> {
    /// Reads and writes until the socket would block. `None` if the connection has ended, for
    /// whatever reason: the link only needs to know how long it lasted.
    fn advance(&mut self, cx: &mut Context<'_>) -> Option<()> {
        let link = self.link;
        loop {
            self.write(cx)?;
            if let Poll::Ready(filled) = self.socket.poll_fill(cx) {
                filled.ok()?;
                self.silence.record_input();
                self.is_checked = false;
                while let Some(message) = self.socket.next_message().ok()? {
                    let flow =
                        link.drive_open(|open| open.handle_listener_message(message)).ok()?;
                    flow.continue_value()?;
                }
                continue;
            }
            let is_listening = link.drive_open(|open| open.is_listening()).ok()?;
            if !is_listening && Pin::new(&mut self.limit).poll(cx).is_ready() {
                return None;
            }
            let heartbeat = || link.expects_notifications().then_some(WAITER_HEARTBEAT);
            match self.silence.poll(cx, link, self.is_checked, heartbeat, || None) {
                Poll::Pending => return Some(()),
                Poll::Ready(Silence::Dead) => return None,
                Poll::Ready(Silence::Check) => {
                    link.drive_open(|open| open.check_listener()).ok()?;
                    self.is_checked = true;
                }
            }
        }
    }

    fn write(&mut self, cx: &mut Context<'_>) -> Option<()> {
        let sent = self.link.drive_open(|open| {
            if self.login.is_outdated(&self.link.server.address) {
                open.log_listener_in_again();
            }
            Some(self.socket.poll_send(cx, open.listener_output()?))
        });
        match sent.ok()?? {
            Poll::Ready(Err(_)) => None,
            // If the write is pending, the socket wakes the task when it can continue.
            Poll::Ready(Ok(())) | Poll::Pending => Some(()),
        }
    }
}
