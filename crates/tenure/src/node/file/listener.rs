//! Receives messages on this client's socket.

use std::{io, os::unix::net::UnixDatagram as Socket, rc::Rc};

use tenure_core::{Channel, Notification};
use tokio::{net::UnixDatagram, sync::mpsc};

use crate::{node::waiter::Waiters, platform::CloseOnFork};

/// Delivers the messages from the latest socket, for as long as the engine runs.
pub(super) async fn listen(
    waiters: Rc<Waiters>,
    channel: Channel,
    mut sockets: mpsc::UnboundedReceiver<Socket>,
) {
    let mut next = sockets.recv().await;
    while let Some(socket) = next {
        next = match UnixDatagram::from_std(socket) {
            Ok(socket) => tokio::select! {
                next = sockets.recv() => next,
                // If the socket fails, stop reading from it, and wait for a new one.
                _ = deliver(&waiters, &channel, &socket) => sockets.recv().await,
            },
            Err(_) => sockets.recv().await,
        };
    }
}

async fn deliver(waiters: &Waiters, channel: &Channel, socket: &UnixDatagram) -> io::Result<()> {
    let _close_on_fork = CloseOnFork::mark(socket);
    let mut buffer = [0; MAX];
    loop {
        socket.readable().await?;
        for count in 1.. {
            let length = match socket.try_recv(&mut buffer) {
                Ok(length) => length,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            };
            let text = buffer.get(..length).and_then(|text| std::str::from_utf8(text).ok());
            if let Some(notification) = text.and_then(|text| Notification::read(channel, text)) {
                waiters.deliver(notification);
            }
            if count == MIN_ROOM {
                // After this many messages in a row, the socket may have been full and lost further
                // messages. So wake all waiters, which then check their locks themselves.
                waiters.wake_all();
            }
        }
    }
}

/// The size of the receive buffer, which fits the longest message: a token's label may have 192
/// bytes, and the other parts are shorter.
const MAX: usize = 1_024;

/// The minimum number of messages that a Linux socket holds, unless it was configured lower.
const MIN_ROOM: u32 = 10;
