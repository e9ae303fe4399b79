//! The TCP relay on which the proxies of the tests are built.

mod acceptor;

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

pub(crate) use self::acceptor::Acceptor;
use crate::{ServerEndpoint, SocketStream};

/// Listens on 127.0.0.1, and connects each client to a server, in any protocol. Its connections end
/// when it is dropped.
#[derive(Debug)]
pub struct Relay {
    acceptor: Acceptor,
    open: Arc<OpenConnections>,
}

type OpenConnections = Mutex<Vec<Arc<Relayed>>>;

impl Relay {
    /// Calls `carry` for each connection, in a thread of its own. The connection ends when `carry`
    /// returns, so its peers see any error.
    #[must_use]
    pub fn to(
        server: &ServerEndpoint,
        carry: impl Fn(&Arc<Relayed>) -> io::Result<()> + Send + Sync + 'static,
    ) -> Self {
        let target = server.clone();
        let carry = Arc::new(carry);
        let open = Arc::<OpenConnections>::default();
        let shared = Arc::clone(&open);
        let acceptor = Acceptor::start(move |client| {
            let Ok(server) = target.connect() else { return };
            let connection = Arc::new(Relayed { client, server });
            lock(&shared).push(Arc::clone(&connection));
            let carry = Arc::clone(&carry);
            let open = Arc::clone(&shared);
            thread::spawn(move || {
                drop(carry(&connection));
                connection.close();
                lock(&open).retain(|other| !Arc::ptr_eq(other, &connection));
            });
        });
        Self { acceptor, open }
    }

    /// The port on 127.0.0.1.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.acceptor.port()
    }

    /// Where the relay listens.
    #[must_use]
    pub fn address(&self) -> ServerEndpoint {
        ServerEndpoint::Tcp(self.port())
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.acceptor.close();
        lock(&self.open).iter().for_each(|connection| connection.close());
    }
}

/// Both sides of a connection through a [`Relay`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Relayed {
    /// The socket to the client.
    pub client: TcpStream,
    /// The socket to the server.
    pub server: SocketStream,
}

impl Relayed {
    /// Forwards bytes both ways, until either side ends or a function objects to a chunk.
    ///
    /// # Errors
    /// Those of the sockets.
    pub fn forward(
        &self,
        admit_request: impl FnMut(&[u8]) -> bool + Send,
        admit_reply: impl FnMut(&[u8]) -> bool,
    ) -> io::Result<()> {
        self.both_ways(
            || copy(&self.client, &self.server, admit_request),
            || copy(&self.server, &self.client, admit_reply),
        )
    }

    /// Ends the connection on both sides, which wakes up the threads that read from it.
    pub fn close(&self) {
        // Each fails if that side has closed the connection first.
        drop(self.client.shutdown(Shutdown::Both));
        drop(self.server.shutdown(Shutdown::Both));
    }

    /// Runs a function for each direction. The first that returns ends the connection.
    pub(crate) fn both_ways(
        &self,
        requests: impl FnOnce() -> io::Result<()> + Send,
        replies: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<()> {
        thread::scope(|scope| {
            scope.spawn(|| {
                drop(requests());
                self.close();
            });
            let outcome = replies();
            self.close();
            outcome
        })
    }
}

/// Copies chunks until the input ends or `admit` objects.
pub(crate) fn copy(
    mut from: impl Read,
    mut to: impl Write,
    mut admit: impl FnMut(&[u8]) -> bool,
) -> io::Result<()> {
    let mut buffer = vec![0; LARGEST_WRITE];
    loop {
        let length = from.read(&mut buffer)?;
        let (chunk, _) = buffer.split_at(length);
        if chunk.is_empty() || !admit(chunk) {
            return Ok(());
        }
        to.write_all(chunk)?;
    }
}

fn lock(open: &OpenConnections) -> MutexGuard<'_, Vec<Arc<Relayed>>> {
    open.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Large enough for each write of a client to stay one chunk. The largest writes are scripts in
/// full.
pub(crate) const LARGEST_WRITE: usize = 64 * 1024;
