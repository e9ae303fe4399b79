//! The socket of a connection, with or without TLS.

mod probe;
mod socket;
#[cfg(feature = "tls")]
mod tls;
#[cfg(feature = "tls")]
mod tls_cause;
#[cfg(feature = "tls")]
mod tls_failure;

use std::{
    io,
    pin::Pin,
    rc::Rc,
    task::{Context, Poll},
    time::Duration,
};

#[cfg(unix)]
use tokio::net::UnixStream;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};

pub(super) use self::probe::{answers, expects_tls};
#[cfg(feature = "tls")]
use self::tls::TlsStream;
use super::{Shared, login};
use crate::{
    address::{Endpoint, ServerAddress},
    clock::{self, Timers},
    error::{NodeError, NodeErrorKind, is_shortage},
};

/// A connected socket, read and written without blocking.
#[derive(Debug)]
pub(super) enum Stream {
    Tcp(TcpStream),
    #[cfg(unix)]
    Unix(UnixStream),
    #[cfg(feature = "tls")]
    Tls(Box<TlsStream>),
    #[cfg(feature = "simulation")]
    Simulated(Box<dyn crate::platform::host::Socket>),
}

impl Stream {
    /// Connects to the server, with a TLS handshake if its address requires it.
    pub(super) async fn connect(address: &ServerAddress, timers: &Rc<Timers>) -> io::Result<Self> {
        #[cfg(feature = "simulation")]
        if let (Some(on), Endpoint::Tcp { host, port }) =
            (crate::platform::host::current(), &address.place)
        {
            return on.connect(host, *port).await.map(Self::Simulated);
        }
        let socket = match &address.place {
            // The parser of addresses has refused it.
            #[cfg(not(unix))]
            Endpoint::Unix(_) => return Err(io::ErrorKind::Unsupported.into()),
            #[cfg(unix)]
            Endpoint::Unix(path) => {
                let stream = UnixStream::connect(path).await.map_err(|error| match error.kind() {
                    io::ErrorKind::WouldBlock => io::Error::other("too many wait to connect there"),
                    _ => error,
                });
                return Ok(Self::Unix(stream?));
            }
            Endpoint::Tcp { host, port } => socket::connect(host, *port, timers).await?,
        };
        #[cfg(feature = "tls")]
        if let Some(tls) = &address.tls {
            let stream = tls::connect(socket, address, tls, timers).await?;
            return Ok(Self::Tls(Box::new(stream)));
        }
        #[cfg(not(feature = "tls"))]
        let _ = timers;
        Ok(Self::Tcp(socket))
    }

    pub(super) fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self {
            Self::Tcp(stream) => Pin::new(stream).poll_read(cx, buffer),
            #[cfg(unix)]
            Self::Unix(stream) => Pin::new(stream).poll_read(cx, buffer),
            #[cfg(feature = "tls")]
            Self::Tls(stream) => tls::poll_read(stream, cx, buffer),
            #[cfg(feature = "simulation")]
            Self::Simulated(socket) => socket.poll_read(cx, buffer),
        }
    }

    pub(super) fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self {
            Self::Tcp(stream) => Pin::new(stream).poll_write(cx, bytes),
            #[cfg(unix)]
            Self::Unix(stream) => Pin::new(stream).poll_write(cx, bytes),
            #[cfg(feature = "tls")]
            Self::Tls(stream) => Pin::new(stream).poll_write(cx, bytes),
            #[cfg(feature = "simulation")]
            Self::Simulated(socket) => socket.poll_write(cx, bytes),
        }
    }

    /// Passes buffered bytes to the operating system. Only encrypted streams buffer any.
    pub(super) fn poll_flush(&mut self, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            #[cfg(feature = "tls")]
            Self::Tls(stream) => Pin::new(stream).poll_flush(_cx),
            _ => Poll::Ready(Ok(())),
        }
    }

    /// Whether packets may be lost on the way without an error.
    pub(super) fn may_die_silently(&self) -> bool {
        match self {
            #[cfg(unix)]
            Self::Unix(_) => false,
            _ => true,
        }
    }

    /// Closes the connection at once, and discards unsent data.
    pub(super) fn abort(self) {
        match self {
            Self::Tcp(socket) => discard(&socket),
            #[cfg(feature = "tls")]
            Self::Tls(stream) => discard(stream.get_ref().0),
            #[cfg(unix)]
            Self::Unix(_) => {}
            #[cfg(feature = "simulation")]
            Self::Simulated(socket) => socket.abort(),
        }
    }
}

/// Gets the credentials of a new connection, and connects.
///
/// # Errors
///
/// When there are no credentials, or the server cannot be reached within [`CONNECT_LIMIT`].
pub(super) async fn open(shared: &Shared) -> Result<Stream, NodeError> {
    login::renew(shared).await?;
    let stream = Stream::connect(&shared.address, &shared.timers);
    let stream = shared.timers.timeout_at(clock::now() + CONNECT_LIMIT, stream).await;
    stream.unwrap_or(Err(io::ErrorKind::TimedOut.into())).map_err(|error| {
        if is_shortage(&error) {
            return failure(shared, error, NodeErrorKind::NoResources);
        }
        let cause = error.to_string();
        let error = failure(shared, error, NodeErrorKind::Unreachable);
        let announcer = shared.address.origin.as_ref().and_then(|it| it.announced_by.as_ref());
        let has_worked = shared.instance.borrow().is_some();
        match announcer {
            Some(announcer) if error.kind() == NodeErrorKind::Unreachable && !has_worked => error
                .with_source(format!("{cause}; {announcer} has announced this address"))
                .reworded(None, ANNOUNCED),
            _ => error,
        }
    })
}

const ANNOUNCED: &str = "check that it is running, and that it announces an address that this host \
                         can reach: cluster-announce-ip, cluster-announce-hostname and \
                         cluster-announce-port, or replica-announce-ip and replica-announce-port";

/// Makes the end of a socket discard what it has not sent. If that fails, unsent commands may still
/// arrive, and are undone later.
fn discard(socket: &TcpStream) {
    _ = socket.set_zero_linger();
}

/// The error of a connection that failed: one of TLS, or else one of this kind.
pub(super) fn failure(shared: &Shared, error: io::Error, otherwise: NodeErrorKind) -> NodeError {
    #[cfg(feature = "tls")]
    if let Some(tls) = &shared.address.tls {
        let explained = tls_failure::explain(shared, tls, error);
        return explained.unwrap_or_else(|error| shared.error(otherwise).with_source(error));
    }
    shared.error(otherwise).with_source(error)
}

/// Enough for a server on another continent and one lost packet, including TLS. Applies to the
/// connection, and again to the answers to its first commands.
pub(super) const CONNECT_LIMIT: Duration = Duration::from_secs(2);
