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
    rustls::{CertificateError, ClientConfig, Error, InvalidMessage, pki_types::ServerName},
};

use super::{probe, tcp, tls_failure::of_rustls};
use crate::{
    address::{ServerAddress, Tls, without_resumption},
    clock::{self, Timers},
    event,
};

/// An encrypted connection.
pub(super) type TlsStream = client::TlsStream<TcpStream>;

/// Performs the TLS handshake, which verifies the server, after reloading the certificate files.
pub(super) async fn connect(
    socket: TcpStream,
    address: &ServerAddress,
    tls: &Arc<Tls>,
    timers: &Rc<Timers>,
) -> io::Result<TlsStream> {
    renew(address, tls, timers).await;
    let server = socket.peer_addr()?;
    let config = tls.config();
    let (mut name, other_name) = names(address, tls);
    let mut result = handshake(socket, &name, Arc::clone(&config), timers).await;
    if let Some(other_name) = other_name
        && result.as_ref().is_err_and(is_for_another_name)
    {
        name = other_name;
        let socket = tcp::connect_to(server).await?;
        result = handshake(socket, &name, Arc::clone(&config), timers).await;
    }
    let error = match result {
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
    // Try once more without session resumption, since rustls would offer the same session again.
    // Some servers issue sessions and then fail when one is offered, such as Redis with client
    // certificates and `tls-session-caching no`.
    let Ok(socket) = tcp::connect_to(server).await else { return Err(error) };
    let stream = handshake(socket, &name, without_resumption(&config), timers).await?;
    tls.stop_resuming();
    Ok(stream)
}

/// Returns the name to verify the server's certificate against, and perhaps a second name to try if
/// that fails.
///
/// If a cluster or a sentinel announces the server by a host name, the certificate must have that
/// name. If it announces an IP address, the certificate may have either the name in the user's
/// address, or that IP address. The setting `server_name` overrides both rules.
fn names(address: &ServerAddress, tls: &Tls) -> (ServerName<'static>, Option<ServerName<'static>>) {
    let written = tls.server_name.clone();
    if address.origin.is_none() || tls.sets_server_name {
        return (written, None);
    }
    match ServerName::try_from(address.host().to_owned()) {
        Ok(own @ ServerName::IpAddress(_)) if own != written => (written, Some(own)),
        Ok(own) => (own, None),
        Err(_) => (written, None),
    }
}

fn is_for_another_name(error: &io::Error) -> bool {
    matches!(
        of_rustls(error),
        Some(Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. }
        ))
    )
}

/// Waits until the certificate files have been reloaded. If they cannot be used, their last content
/// stays in use.
async fn renew(address: &ServerAddress, tls: &Arc<Tls>, timers: &Rc<Timers>) {
    let Some(renewed) = tls.renew() else { return };
    if timers.timeout_at(clock::now() + READ_LIMIT, renewed).await.is_none() {
        tls.give_up_renewal();
    }
    if let Some(trouble) = tls.renewal_trouble() {
        event::certificates_not_renewed(&address.to_string(), &trouble);
    }
}

/// The time limit for reloading the certificate files. It is short so that a hung file system does
/// not delay a reconnection until leases expire.
const READ_LIMIT: Duration = Duration::from_secs(1);

async fn handshake(
    socket: TcpStream,
    name: &ServerName<'static>,
    config: Arc<ClientConfig>,
    timers: &Rc<Timers>,
) -> io::Result<TlsStream> {
    let server = socket.peer_addr()?;
    tokio::select! {
        biased;
        stream = TlsConnector::from(config).connect(name.clone(), socket) => stream,
        // The probe has found that the server has no TLS. Return the error that rustls gives for a
        // plain-text answer, so that both cases are reported alike.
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
