//! TLS: the handshake, and reading.

use std::{
    io,
    pin::Pin,
    rc::Rc,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, ReadBuf},
    net::TcpStream,
};
use tokio_rustls::{
    TlsConnector, client,
    rustls::{ClientConfig, Error, InvalidMessage},
};

use super::{probe, socket, tls_failure::of_rustls};
use crate::{
    address::{ServerAddress, Tls, without_resumption},
    clock::{self, Timers},
    event,
};

/// An encrypted connection.
pub(super) type TlsStream = client::TlsStream<TcpStream>;

/// Performs the handshake, which verifies the server, with the present content of the files.
pub(super) async fn connect(
    socket: TcpStream,
    address: &ServerAddress,
    tls: &Arc<Tls>,
    timers: &Rc<Timers>,
) -> io::Result<TlsStream> {
    renew(address, tls, timers).await;
    let server = socket.peer_addr()?;
    let config = tls.config();
    let error = match handshake(socket, tls, Arc::clone(&config), timers).await {
        Ok(stream) => return Ok(stream),
        Err(error) => error,
    };
    match of_rustls(&error) {
        Some(Error::InvalidCertificate(_)) => {
            tls.doubt_authorities();
            return Err(error);
        }
        Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)) => return Err(error),
        _ => {}
    }
    // Some servers issue sessions and then fail when one is offered, such as Redis with client
    // certificates and `tls-session-caching no`. rustls would offer the same session again.
    let Ok(socket) = socket::connect_to(server).await else { return Err(error) };
    let stream = handshake(socket, tls, without_resumption(&config), timers).await?;
    tls.stop_resuming();
    Ok(stream)
}

/// Waits until the files are read again. If they cannot be used, their last content serves.
async fn renew(address: &ServerAddress, tls: &Arc<Tls>, timers: &Rc<Timers>) {
    let Some(renewed) = tls.renew() else { return };
    if timers.timeout_at(clock::now() + READ_LIMIT, renewed).await.is_none() {
        tls.give_up_renewal();
    }
    if let Some(trouble) = tls.renewal_trouble() {
        event::certificates_not_renewed(&address.to_string(), &trouble);
    }
}

/// As for a password file: leases must not end meanwhile.
const READ_LIMIT: Duration = Duration::from_secs(1);

async fn handshake(
    socket: TcpStream,
    tls: &Tls,
    config: Arc<ClientConfig>,
    timers: &Rc<Timers>,
) -> io::Result<TlsStream> {
    let server = socket.peer_addr()?;
    tokio::select! {
        biased;
        stream = TlsConnector::from(config).connect(tls.server_name.clone(), socket) => stream,
        // rustls returns this error if a server answers in plain text.
        () = probe::until_plain_text(server, timers) => {
            Err(io::Error::other(Error::InvalidMessage(InvalidMessage::InvalidContentType)))
        }
    }
}

/// Like `AsyncRead::poll_read`, but accepts a connection that ends without the closing alert, since
/// many servers send none. The length of a reply shows whether it is complete.
pub(super) fn poll_read(
    stream: &mut TlsStream,
    cx: &mut Context<'_>,
    buffer: &mut ReadBuf<'_>,
) -> Poll<io::Result<()>> {
    match Pin::new(stream).poll_read(cx, buffer) {
        Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => {
            Poll::Ready(Ok(()))
        }
        polled => polled,
    }
}
