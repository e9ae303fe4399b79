//! TLS: the handshake, reading, and the meaning of errors.

use std::{
    io,
    pin::Pin,
    rc::Rc,
    sync::Arc,
    task::{Context, Poll},
};

use tokio::{
    io::{AsyncRead, ReadBuf},
    net::TcpStream,
};
use tokio_rustls::{
    TlsConnector, client,
    rustls::{AlertDescription as Alert, CertificateError, Error, InvalidMessage},
};

use super::probe;
use crate::{address::Tls, clock::Timers, error::NodeErrorKind};

/// An encrypted connection.
pub(super) type TlsStream = client::TlsStream<TcpStream>;

/// Performs the handshake, which verifies the server.
pub(super) async fn connect(
    socket: TcpStream,
    tls: &Tls,
    timers: &Rc<Timers>,
) -> io::Result<TlsStream> {
    let server = socket.peer_addr()?;
    let handshake = TlsConnector::from(Arc::clone(&tls.config));
    tokio::select! {
        biased;
        stream = handshake.connect(tls.server_name.clone(), socket) => stream,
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

/// The kind of a failure; `None` if TLS is not the reason.
pub(super) fn kind_of(error: &io::Error, tls: &Tls) -> Option<NodeErrorKind> {
    use NodeErrorKind as Kind;
    if error.kind() == io::ErrorKind::UnexpectedEof {
        return Some(Kind::Disconnected);
    }
    let shows_certificate = tls.config.client_auth_cert_resolver.has_certs();
    Some(match error.get_ref()?.downcast_ref::<Error>()? {
        Error::InvalidCertificate(reason) => match reason {
            CertificateError::Expired
            | CertificateError::ExpiredContext { .. }
            | CertificateError::NotValidYet
            | CertificateError::NotValidYetContext { .. } => Kind::CertificateExpired,
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                Kind::CertificateNameMismatch
            }
            // rustls has no variant for this error of its verifier, and does not export its type.
            CertificateError::Other(why) if why.to_string() == "CaUsedAsEndEntity" => {
                Kind::CertificateOfAuthority
            }
            _ => Kind::CertificateUntrusted,
        },
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => Kind::NoTls,
        Error::AlertReceived(
            Alert::CertificateRequired
            | Alert::BadCertificate
            | Alert::UnsupportedCertificate
            | Alert::CertificateRevoked
            | Alert::CertificateExpired
            | Alert::CertificateUnknown
            | Alert::UnknownCA
            | Alert::AccessDenied,
        ) => match shows_certificate {
            true => Kind::ClientCertificateRefused,
            false => Kind::ClientCertificateMissing,
        },
        // The server knows another authority by the same name.
        Error::AlertReceived(Alert::DecryptError) if shows_certificate => {
            Kind::ClientCertificateRefused
        }
        Error::AlertReceived(
            Alert::HandshakeFailure
            | Alert::ProtocolVersion
            | Alert::InsufficientSecurity
            | Alert::UnrecognisedName
            | Alert::NoApplicationProtocol,
        )
        | Error::PeerIncompatible(_) => Kind::TlsRefused,
        _ => return None,
    })
}
