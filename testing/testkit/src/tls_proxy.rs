//! Counts the TLS sessions that clients resume.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rustix::event::{PollFd, PollFlags, poll};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{HandshakeKind, ServerConfig, ServerConnection, crypto::aws_lc_rs};

use crate::{Certificate, Relay, Relayed, Server, SocketStream};

/// Accepts TLS connections on a port of 127.0.0.1 and forwards them to a server, like stunnel. It
/// counts resumed sessions, which servers do not report.
#[derive(Debug)]
pub struct TlsProxy {
    relay: Relay,
    resumed: Arc<AtomicUsize>,
}

impl TlsProxy {
    /// Starts a proxy for a server, with this certificate.
    #[must_use]
    pub fn to(server: &Server, certificate: &Certificate) -> Self {
        let config = Arc::new(config(certificate));
        let resumed = Arc::<AtomicUsize>::default();
        let counter = Arc::clone(&resumed);
        let relay = Relay::to(server.address(), move |connection| {
            serve(connection, Arc::clone(&config), &counter)
        });
        Self { relay, resumed }
    }

    /// The number of connections that resumed the session of an earlier one.
    #[must_use]
    pub fn resumed(&self) -> usize {
        self.resumed.load(Ordering::Relaxed)
    }

    /// Its port on 127.0.0.1.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.relay.port()
    }
}

fn config(certificate: &Certificate) -> ServerConfig {
    let chain = CertificateDer::pem_file_iter(&certificate.cert).expect("read a certificate");
    let chain = chain.collect::<Result<_, _>>().expect("read a certificate");
    let key = PrivateKeyDer::from_pem_file(&certificate.key).expect("read a key");
    ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("the provider has all versions")
        .with_no_client_auth()
        .with_single_cert(chain, key)
        .expect("the key belongs to the certificate")
}

/// Forwards bytes both ways until one side closes the connection.
fn serve(connection: &Relayed, config: Arc<ServerConfig>, resumed: &AtomicUsize) -> io::Result<()> {
    let client = &connection.client;
    let mut tls = ServerConnection::new(config).map_err(io::Error::other)?;
    while tls.is_handshaking() {
        tls.complete_io(&mut { client })?;
    }
    if tls.handshake_kind() == Some(HandshakeKind::Resumed) {
        resumed.fetch_add(1, Ordering::Relaxed);
    }
    client.set_nonblocking(true)?;
    pump(client, &connection.server, tls)
}

fn pump(
    mut client: &TcpStream,
    server: &SocketStream,
    mut tls: ServerConnection,
) -> io::Result<()> {
    let mut server_side = server;
    let mut buffer = vec![0; 16 * 1024];
    loop {
        // Requests may have arrived together with the end of the handshake.
        let state = tls.process_new_packets();
        while tls.wants_write() && !would_block(tls.write_tls(&mut client))? {}
        let plain = state.map_err(io::Error::other)?.plaintext_bytes_to_read();
        io::copy(&mut tls.reader().take(plain as u64), &mut server_side)?;

        // While the client reads nothing, nothing is read from the server either.
        let (client_wants, server_wants) = match tls.wants_write() {
            true => (PollFlags::IN | PollFlags::OUT, PollFlags::empty()),
            false => (PollFlags::IN, PollFlags::IN),
        };
        let mut sides = [PollFd::new(client, client_wants), PollFd::new(server, server_wants)];
        poll(&mut sides, None)?;
        let [from_client, from_server] =
            sides.map(|side| !(side.revents() - PollFlags::OUT).is_empty());
        if from_client {
            would_block(tls.read_tls(&mut client))?;
        }
        if from_server {
            match server_side.read(&mut buffer)? {
                0 => return Ok(()),
                count => tls.writer().write_all(buffer.get(..count).unwrap_or_default())?,
            }
        }
    }
}

/// Whether the call would block. The end of the connection is an error.
fn would_block(moved: io::Result<usize>) -> io::Result<bool> {
    match moved {
        Ok(0) => Err(io::ErrorKind::UnexpectedEof.into()),
        Ok(_) => Ok(false),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(true),
        Err(error) => Err(error),
    }
}
