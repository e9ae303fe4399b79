//! The framed socket of every connection: it writes bytes, and reads whole messages.

mod probe;
mod stream;
mod tcp;
#[cfg(feature = "tls")]
mod tls;
#[cfg(feature = "tls")]
mod tls_cause;
#[cfg(feature = "tls")]
mod tls_failure;

use std::{
    io,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::{Buf as _, BytesMut};
use tokio::io::ReadBuf;
#[cfg(feature = "tls")]
use tokio_rustls::rustls::pki_types::CertificateDer;

use self::stream::Stream;
pub(super) use self::stream::answers;
use super::{
    context::NodeContext,
    resp::{Decoder, Incoming, NotResp},
    server::Server,
};
use crate::{
    address::Endpoint,
    clock,
    error::{NodeError, NodeErrorKind, Remedy, is_shortage},
    platform::CloseOnFork,
};

/// What earlier connections have shown about a server.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct History {
    /// Whether the server has accepted a connection, which shows that its address and the
    /// certificates were right.
    pub(super) has_worked: bool,
    /// Whether the server has refused the last credentials.
    pub(super) has_denied: bool,
}

/// A connected socket, read and written without blocking.
pub(super) struct Socket {
    /// Makes a forked child close its copy of the socket. Declared before the stream, so that it is
    /// dropped first.
    close_on_fork: Option<CloseOnFork>,
    stream: Stream,
    decoder: Decoder,
    /// What was read, but not decoded yet.
    input: BytesMut,
    chunk: Box<[u8]>,
}

impl Socket {
    /// Gets the credentials of a new connection, and connects.
    ///
    /// # Errors
    ///
    /// When there are no credentials, or the server cannot be reached within [`CONNECT_LIMIT`].
    pub(super) async fn open(
        server: &Server,
        context: &NodeContext,
        history: History,
        decoder: Decoder,
    ) -> Result<Self, NodeError> {
        context.credentials.renew(server, history.has_denied).await?;
        let connecting = Stream::connect(&server.address, &context.timers);
        let connected = context.timers.within_limit(clock::now() + CONNECT_LIMIT, connecting).await;
        match connected.unwrap_or(Err(io::ErrorKind::TimedOut.into())) {
            Ok(stream) => {
                let close_on_fork = stream.close_on_fork();
                let chunk = vec![0; CHUNK].into();
                Ok(Self { close_on_fork, stream, decoder, input: BytesMut::new(), chunk })
            }
            Err(error) => {
                let error = not_connected(server, history, error);
                // A proxy that accepts plain text as well gives this impression whenever its
                // handshake is slow.
                if error.kind() == NodeErrorKind::NoTls && context.has_answered(&server.name) {
                    return Err(error.remedied_by(Remedy::Wait));
                }
                Err(error)
            }
        }
    }

    /// Writes from `out`, and removes what was written. Ready once the operating system has all of
    /// it.
    pub(super) fn poll_send(
        &mut self,
        cx: &mut Context<'_>,
        out: &mut BytesMut,
    ) -> Poll<io::Result<()>> {
        while !out.is_empty() {
            let count = ready!(self.stream.poll_write(cx, out))?;
            out.advance(count);
        }
        self.stream.poll_flush(cx)
    }

    /// Reads more bytes, and returns how many. The end of the stream is an error.
    pub(super) fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        let mut buffer = ReadBuf::new(&mut self.chunk);
        ready!(self.stream.poll_read(cx, &mut buffer))?;
        if buffer.filled().is_empty() {
            return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
        }
        self.input.extend_from_slice(buffer.filled());
        Poll::Ready(Ok(buffer.filled().len()))
    }

    /// The next message among the bytes that were read.
    pub(super) fn next_message(&mut self) -> Result<Option<Incoming>, NotResp> {
        self.decoder.next(&mut self.input)
    }

    /// Whether the connection can stop delivering data without an error. False only for a Unix
    /// socket.
    pub(super) fn may_die_silently(&self) -> bool {
        self.stream.may_die_silently()
    }

    /// Returns the error for a server that has closed this connection at its first command:
    /// `TlsRequired` if a probe shows that it expects TLS, or else `hang_up` itself. A server that
    /// has answered before is not probed: a proxy may accept TLS as well, and hang up in an outage.
    pub(super) async fn explain_hang_up(
        &self,
        server: &Server,
        context: &NodeContext,
        hang_up: NodeError,
    ) -> NodeError {
        if let (Stream::Tcp(_), Endpoint::Tcp { host, port }) =
            (&self.stream, &server.address.place)
            && !context.has_answered(&server.name)
            && probe::expects_tls(host, *port, &context.timers).await
        {
            return server.error(NodeErrorKind::TlsRequired);
        }
        hang_up
    }

    /// The certificates that the server has shown, its own first.
    #[cfg(feature = "tls")]
    pub(super) fn certificates(&self) -> &[CertificateDer<'static>] {
        match &self.stream {
            Stream::Tls(stream) => stream.get_ref().1.peer_certificates().unwrap_or_default(),
            _ => &[],
        }
    }

    /// Closes the connection at once, and discards unsent data.
    pub(super) fn abort(mut self) {
        self.close_on_fork = None;
        self.stream.abort();
    }
}

/// The error of a socket that has failed after it was connected.
pub(super) fn disconnected(server: &Server, history: History, error: io::Error) -> NodeError {
    failure(server, history, error, NodeErrorKind::Disconnected)
}

fn not_connected(server: &Server, history: History, error: io::Error) -> NodeError {
    if is_shortage(&error) {
        return failure(server, history, error, NodeErrorKind::NoResources);
    }
    let cause = error.to_string();
    let error = failure(server, history, error, NodeErrorKind::Unreachable);
    let announcer = server.address.origin.as_ref().and_then(|it| it.announced_by.as_ref());
    match announcer {
        Some(announcer) if error.kind() == NodeErrorKind::Unreachable && !history.has_worked => {
            let error =
                error.with_source(format!("{cause}; {announcer} has announced this address"));
            error.reworded(None, ANNOUNCED)
        }
        _ => error,
    }
}

/// Converts an I/O error into a TLS error if TLS is the cause, or else into one of the kind
/// `otherwise`.
fn failure(
    server: &Server,
    history: History,
    error: io::Error,
    otherwise: NodeErrorKind,
) -> NodeError {
    #[cfg(feature = "tls")]
    if let Some(tls) = &server.address.tls {
        let explained = tls_failure::explain(server, history.has_worked, tls, error);
        return explained.unwrap_or_else(|error| server.error(otherwise).with_source(error));
    }
    #[cfg(not(feature = "tls"))]
    let _ = history;
    server.error(otherwise).with_source(error)
}

const ANNOUNCED: &str = "check that it is running, and that it announces an address that this host \
                         can reach: cluster-announce-ip, cluster-announce-hostname and \
                         cluster-announce-port, or replica-announce-ip and replica-announce-port";

/// The time limit for connecting, and again for the answers to the first commands. It is enough for
/// a server on another continent and one lost packet, including TLS.
pub(super) const CONNECT_LIMIT: Duration = Duration::from_secs(2);

/// The size of the read buffer. It holds the reply to a full batch of renewals.
const CHUNK: usize = 8 * 1_024;
