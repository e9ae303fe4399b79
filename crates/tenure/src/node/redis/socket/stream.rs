//! A stream of bytes to a server, with or without TLS.

use std::{
    future::poll_fn,
    io,
    pin::Pin,
    rc::Rc,
    task::{Context, Poll},
};

#[cfg(unix)]
use tokio::net::UnixStream;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};

#[cfg(feature = "tls")]
use super::tls::{self, TlsStream};
use super::{probe::PING, tcp};
use crate::{
    address::{Endpoint, ServerAddress},
    clock::Timers,
    platform::CloseOnFork,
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
        Self::connect_plain(address, timers).await?.encrypted(address, timers).await
    }

    /// Connects without TLS. That needs only the server's host, which accepts a connection even if
    /// the server is busy.
    async fn connect_plain(address: &ServerAddress, timers: &Rc<Timers>) -> io::Result<Self> {
        #[cfg(feature = "simulation")]
        if let (Some(on), Endpoint::Tcp { host, port }) =
            (crate::platform::host::current(), &address.place)
        {
            return on.connect(host, *port).await.map(Self::Simulated);
        }
        match &address.place {
            // The address parser has already refused Unix sockets on this platform.
            #[cfg(not(unix))]
            Endpoint::Unix(_) => Err(io::ErrorKind::Unsupported.into()),
            #[cfg(unix)]
            Endpoint::Unix(path) => {
                let stream = UnixStream::connect(path).await.map_err(|error| match error.kind() {
                    io::ErrorKind::WouldBlock => io::Error::other("too many wait to connect there"),
                    _ => error,
                });
                Ok(Self::Unix(stream?))
            }
            Endpoint::Tcp { host, port } => tcp::connect(host, *port, timers).await.map(Self::Tcp),
        }
    }

    #[cfg(feature = "tls")]
    async fn encrypted(self, address: &ServerAddress, timers: &Rc<Timers>) -> io::Result<Self> {
        match (self, &address.tls) {
            (Self::Tcp(socket), Some(tls)) => {
                let stream = tls::connect(socket, address, tls, timers).await?;
                Ok(Self::Tls(Box::new(stream)))
            }
            (stream, _) => Ok(stream),
        }
    }

    #[cfg(not(feature = "tls"))]
    fn encrypted(self, _: &ServerAddress, _: &Rc<Timers>) -> std::future::Ready<io::Result<Self>> {
        std::future::ready(Ok(self))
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

    pub(super) fn close_on_fork(&self) -> Option<CloseOnFork> {
        match self {
            Self::Tcp(socket) => CloseOnFork::mark(socket),
            #[cfg(unix)]
            Self::Unix(socket) => CloseOnFork::mark(socket),
            #[cfg(feature = "tls")]
            Self::Tls(stream) => CloseOnFork::mark(stream.get_ref().0),
            #[cfg(feature = "simulation")]
            Self::Simulated(_) => None,
        }
    }

    /// Whether the connection can stop delivering data without an error. False only for a Unix
    /// socket.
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

/// Whether the server answers `PING` on a new connection, even if only with an error. Calls
/// `on_accept` as soon as the host has accepted the connection.
pub(in crate::node::redis) async fn answers(
    address: &ServerAddress,
    timers: &Rc<Timers>,
    on_accept: impl FnOnce(),
) -> bool {
    let Ok(plain) = Stream::connect_plain(address, timers).await else { return false };
    on_accept();
    let Ok(mut stream) = plain.encrypted(address, timers).await else { return false };
    let mut answer = [0];
    let mut answer = ReadBuf::new(&mut answer);
    let written = poll_fn(|cx| stream.poll_write(cx, PING)).await;
    written.is_ok()
        && poll_fn(|cx| stream.poll_flush(cx)).await.is_ok()
        && poll_fn(|cx| stream.poll_read(cx, &mut answer)).await.is_ok()
        && !answer.filled().is_empty()
}

/// Makes the socket discard unsent data when it is closed. If that fails, unsent commands may still
/// arrive, and are undone later.
fn discard(socket: &TcpStream) {
    _ = socket.set_zero_linger();
}
