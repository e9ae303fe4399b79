//! The second connection for notifications, which RESP2 needs: a subscribed connection accepts no
//! other commands.

use std::{
    cell::{Cell, RefCell},
    future::{Future, poll_fn},
    io, mem,
    pin::{Pin, pin},
    rc::Rc,
    task::{Context, Poll, ready},
};

use bytes::{Buf, BytesMut};
use tenure_core::{Channel, LockKey, Timestamp, script::Answer};
use tokio::io::ReadBuf;

use super::{
    Shared, greeting,
    login::{self, LoggedIn},
    pubsub_channel::{ChannelMessage, PubSubChannel},
    resp::{self, Decoder, Incoming},
    shared::SETTLED,
    silence::{self, Silence, SilenceWatch},
    stream::{CONNECT_LIMIT, Stream},
    subscriptions::{self, Message, Subscriptions},
};
use crate::{clock, platform::random};

/// A second connection that receives notifications, for as long as the first one lives.
pub(super) struct Listener {
    state: Rc<ListenerState>,
    /// Completes when the connection ends; `None` after that.
    work: Option<Pin<Box<dyn Future<Output = ()>>>>,
}

/// State shared with the listening future.
#[derive(Debug)]
struct ListenerState {
    pubsub: RefCell<PubSubChannel>,
    /// When the server confirmed the subscription.
    subscribed: Cell<Option<Timestamp>>,
}

impl Listener {
    /// Creates the listener. It connects when it is first polled.
    pub(super) fn begin(shared: &Rc<Shared>) -> Self {
        let pubsub = RefCell::new(PubSubChannel::new(Channel::of_connection(random::jitter())));
        let state = Rc::new(ListenerState { pubsub, subscribed: Cell::default() });
        let work: Pin<Box<dyn Future<Output = ()>>> =
            Box::pin(listen(Rc::clone(shared), Rc::clone(&state)));
        Self { state, work: Some(work) }
    }

    /// Handles received messages. Returns whether the connection has just ended.
    pub(super) fn has_ended(&mut self, cx: &mut Context<'_>) -> bool {
        let has_ended = self.work.as_mut().is_some_and(|work| work.as_mut().poll(cx).is_ready());
        if has_ended {
            self.work = None;
        }
        has_ended
    }

    /// The channel for notifications, once it is subscribed. The server would take a waiter with an
    /// unsubscribed channel for dead.
    pub(super) fn channel(&self) -> Option<Channel> {
        self.state.subscribed.get().map(|_| self.state.pubsub.borrow().channel().clone())
    }

    /// Whether the connection worked for a while, so that its end does not mean that the server
    /// refuses it.
    pub(super) fn has_lasted(&self) -> bool {
        self.state.subscribed.get().is_some_and(|since| clock::now().since(since) >= SETTLED)
    }

    /// Whether the test message was lost. It may arrive later than the reply on the first
    /// connection, so this allows for some time.
    pub(super) fn is_mute(&self) -> bool {
        self.state.pubsub.borrow().is_mute(CONNECT_LIMIT)
    }

    /// Sends the verification over the first connection, once. Returns whether an answer will
    /// follow.
    pub(super) fn verify(&self, key: Option<&LockKey>, out: &mut BytesMut) -> bool {
        self.state.pubsub.borrow_mut().verify(key, out)
    }

    /// Handles the answer to the verification; returns whether it succeeded.
    pub(super) fn is_counted(&self, answer: &Answer, shared: &Shared) -> bool {
        let mut pubsub = self.state.pubsub.borrow_mut();
        let is_counted = pubsub.is_counted(answer);
        shared.settle_notifications(&pubsub);
        is_counted
    }
}

/// Receives messages until the connection ends or fails.
async fn listen(shared: Rc<Shared>, state: Rc<ListenerState>) {
    if login::renew(&shared).await.is_err() {
        return;
    }
    let mut limit = pin!(shared.timers.sleep_until(clock::now() + CONNECT_LIMIT));
    let stream = tokio::select! {
        biased;
        stream = Stream::connect(&shared.address, &shared.timers) => stream,
        () = &mut limit => return,
    };
    let Ok(stream) = stream else { return };
    let mut subscriber = ListeningSocket::new(stream, LoggedIn::with_current(&shared.address));
    let logs_in = greeting::log_in(&shared.address, &mut subscriber.out);
    subscriber.subscriptions.set(state.pubsub.borrow().channel(), true, &mut subscriber.out);
    if logs_in && !matches!(subscriber.next(&shared).await, Ok(Incoming::Reply(_))) {
        return;
    }
    loop {
        let is_subscribed = state.subscribed.get().is_some();
        let incoming = tokio::select! {
            biased;
            incoming = subscriber.next(&shared) => incoming,
            () = &mut limit, if !is_subscribed => return,
        };
        let fields = match incoming {
            Ok(Incoming::Reply(Answer::Array(fields))) => fields,
            // The reply to a new login. If it is refused, the connection keeps the last one.
            Ok(_) if mem::take(&mut subscriber.logs_in) => continue,
            _ => return,
        };
        if let Some(Message::Released(channel)) = subscriptions::read(&fields) {
            shared.waiters.listeners.notify(channel);
        }
        let message = state.pubsub.borrow_mut().receive(&fields);
        match message {
            // After a new login, the server may have sent messages while nobody was subscribed.
            ChannelMessage::Subscribed if is_subscribed => shared.waiters.wake_all(),
            ChannelMessage::Subscribed => {
                state.subscribed.set(Some(clock::now()));
                // Until now, waiters had no place in the queue.
                shared.wake();
            }
            ChannelMessage::Own => shared.settle_notifications(&state.pubsub.borrow()),
            ChannelMessage::Notification(wake) => shared.waiters.deliver(wake),
            ChannelMessage::UnnumberedGrant(token) => shared.waiters.wake(&token),
            ChannelMessage::Noise => {}
        }
    }
}

/// A connection that is subscribed to channels.
struct ListeningSocket {
    stream: Stream,
    out: BytesMut,
    input: BytesMut,
    decoder: Decoder,
    subscriptions: Subscriptions,
    login: LoggedIn,
    /// Whether the reply to a new login is still to come.
    logs_in: bool,
    silence: SilenceWatch,
    /// Whether the reply to a check is still to come.
    is_checked: bool,
}

impl ListeningSocket {
    fn new(stream: Stream, login: LoggedIn) -> Self {
        Self {
            silence: SilenceWatch::new(&stream),
            stream,
            out: BytesMut::new(),
            input: BytesMut::new(),
            decoder: Decoder::default(),
            subscriptions: Subscriptions::default(),
            login,
            logs_in: false,
            is_checked: false,
        }
    }

    /// Logs in with new credentials. A subscribed connection may not do so, hence it unsubscribes
    /// for that time. The server reads the three commands at once, so it misses no message.
    fn log_in_again(&mut self, shared: &Shared) {
        if self.login.is_outdated(&shared.address) {
            resp::encode(&mut self.out, &[b"UNSUBSCRIBE"]);
            self.logs_in = greeting::log_in(&shared.address, &mut self.out);
            self.subscriptions.repeat(&mut self.out);
        }
    }

    /// Returns the next message. Meanwhile it updates the subscriptions to the channels of locks.
    async fn next(&mut self, shared: &Rc<Shared>) -> io::Result<Incoming> {
        poll_fn(|cx| self.poll_next(cx, shared)).await
    }

    fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
        shared: &Rc<Shared>,
    ) -> Poll<io::Result<Incoming>> {
        loop {
            self.write(cx, shared)?;
            if let Poll::Ready(incoming) = self.poll_read(cx) {
                return Poll::Ready(incoming);
            }
            let listens = || shared.expects_notifications();
            match ready!(self.silence.poll(cx, shared, self.is_checked, listens, || None)) {
                Silence::Check => {
                    silence::check(&mut self.out);
                    self.is_checked = true;
                }
                Silence::Dead => return Poll::Ready(Err(io::ErrorKind::TimedOut.into())),
            }
        }
    }

    fn write(&mut self, cx: &mut Context<'_>, shared: &Shared) -> io::Result<()> {
        self.log_in_again(shared);
        for channel in shared.to_listen.take() {
            let is_wanted = shared.waiters.listeners.has(&channel);
            self.subscriptions.set(&channel, is_wanted, &mut self.out);
        }
        while !self.out.is_empty()
            && let Poll::Ready(count) = self.stream.poll_write(cx, &self.out)
        {
            self.out.advance(count?);
        }
        // If this is pending, the socket wakes the task.
        match self.stream.poll_flush(cx) {
            Poll::Ready(flushed) => flushed,
            Poll::Pending => Ok(()),
        }
    }

    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Incoming>> {
        loop {
            if let Some(incoming) = self.decoder.next(&mut self.input).map_err(io::Error::other)? {
                return Poll::Ready(Ok(incoming));
            }
            let mut chunk = [0; CHUNK];
            let mut buffer = ReadBuf::new(&mut chunk);
            ready!(self.stream.poll_read(cx, &mut buffer))?;
            if buffer.filled().is_empty() {
                return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
            }
            self.input.extend_from_slice(buffer.filled());
            self.silence.heard();
            self.is_checked = false;
        }
    }
}

/// Enough for several messages.
const CHUNK: usize = 1_024;
