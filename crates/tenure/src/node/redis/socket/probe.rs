//! Finds out by a second connection whether a server uses TLS.
//!
//! The address may be wrong about TLS, and a Redis server does not say so itself. A server without
//! TLS reads the beginning of a handshake as an incomplete command, and waits. A server with TLS
//! closes a connection that sends a plain command. So a second connection tries plain text if the
//! first used TLS, and vice versa.

#[cfg(feature = "tls")]
use std::net::SocketAddr;
use std::{io, rc::Rc, time::Duration};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use super::tcp;
use crate::clock::{self, Timers};

/// Completes only if the server answers a plain command. It starts after a delay, so a TLS
/// handshake that runs beside it normally finishes first.
#[cfg(feature = "tls")]
pub(super) async fn until_plain_text(server: SocketAddr, timers: &Rc<Timers>) {
    timers.sleep_until(clock::now() + SILENCE).await;
    let answer = first_bytes(TcpStream::connect(server), PING);
    if !matches!(answer.await, Ok([b'+' | b'-', _])) {
        std::future::pending::<()>().await;
    }
}

/// Whether a server that closed a plain connection answers a TLS handshake.
pub(super) async fn expects_tls(host: &str, port: u16, timers: &Rc<Timers>) -> bool {
    let hello = client_hello();
    let answer = first_bytes(tcp::connect(host, port, timers), &hello);
    let answer = timers.timeout_at(clock::now() + SILENCE, answer).await;
    matches!(answer, Some(Ok([ALERT | HANDSHAKE, MAJOR_VERSION])))
}

async fn first_bytes(
    connection: impl Future<Output = io::Result<TcpStream>>,
    words: &[u8],
) -> io::Result<[u8; 2]> {
    let mut socket = connection.await?;
    socket.write_all(words).await?;
    let mut answer = [0; 2];
    socket.read_exact(&mut answer).await?;
    Ok(answer)
}

/// `PING` as a RESP array, since many proxies do not accept the inline form.
pub(super) const PING: &[u8] = b"*1\r\n$4\r\nPING\r\n";

/// How long a TLS handshake may go unanswered before the client suspects that the server has no
/// TLS. It is twice the round trip to another continent, so most servers have answered by then.
const SILENCE: Duration = Duration::from_millis(300);

const ALERT: u8 = 21;
const HANDSHAKE: u8 = 22;
const MAJOR_VERSION: u8 = 3;

/// The first message of a TLS 1.2 client, without extensions (RFC 5246, 7.4.1.2). Any TLS server
/// answers it, even if only with an alert.
fn client_hello() -> Vec<u8> {
    let mut hello = vec![HANDSHAKE, MAJOR_VERSION, 1, 0, 49, 1, 0, 0, 45, MAJOR_VERSION, 3];
    hello.extend([0; 32]);
    // No session id, three cipher suites, no compression.
    hello.extend([0, 0, 6, 0xc0, 0x2f, 0xc0, 0x2b, 0, 0x2f, 1, 0]);
    hello
}
