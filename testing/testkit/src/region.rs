//! A remote region of a service such as Upstash: scripts run on the primary, while reads of values
//! and messages come from a replica that may lag.

use std::io::{self, BufReader, Write};
use std::net::TcpStream;
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use crate::relay::copy;
use crate::{PATIENCE, Raw, Relay, Relayed, Server, ServerEndpoint, eventually, resp};

/// An address on 127.0.0.1 for a primary, with a real replica that answers `GETRANGE`.
#[derive(Debug)]
pub struct Region {
    clients: Relay,
    lag: Lag,
    _replica: Server,
    _replication: Relay,
}

type Lag = Arc<Mutex<Duration>>;

impl Region {
    /// Starts a region without lag.
    #[must_use]
    pub fn of(primary: &Server) -> Self {
        let lag = Lag::default();
        let its_lag = Arc::clone(&lag);
        let replication = Relay::to(primary.address(), move |link| replicate(link, &its_lag));
        assert!(primary.cmd(&["CONFIG", "SET", "repl-diskless-sync-delay", "0"]).is_ok());
        let source = ["--replicaof", "127.0.0.1", &replication.port().to_string()];
        let replica = Server::builder(primary.kind()).tcp().args(source).start();
        eventually(PATIENCE, "the replica follows", || {
            assert!(primary.cmd(&["SET", "replicated", "yes", "PX", "60000"]).is_ok());
            replica.cmd(&["GET", "replicated"]).text() == Some("yes")
        });
        let address = replica.address().clone();
        let its_lag = Arc::clone(&lag);
        let clients =
            Relay::to(primary.address(), move |connection| serve(connection, &address, &its_lag));
        Self { clients, lag, _replica: replica, _replication: replication }
    }

    /// The URL for clients.
    #[must_use]
    pub fn url(&self) -> String {
        self.clients.address().url()
    }

    /// Sets how long further writes and messages take to reach the region.
    pub fn set_lag(&self, lag: Duration) {
        *self.lag.lock().unwrap_or_else(PoisonError::into_inner) = lag;
    }
}

fn replicate(link: &Relayed, lag: &Lag) -> io::Result<()> {
    let send_late = delay_line(Arc::new(Mutex::new(link.client.try_clone()?)), lag);
    let delay = |chunk: &[u8]| {
        send_late(chunk.to_vec());
        true
    };
    link.both_ways(
        || copy(&link.client, &link.server, |_| true),
        || copy(&link.server, io::sink(), delay),
    )
}

fn serve(connection: &Relayed, replica: &ServerEndpoint, lag: &Lag) -> io::Result<()> {
    let replica = Raw::try_connect(replica)?;
    let client = Arc::new(Mutex::new(connection.client.try_clone()?));
    let send_late = delay_line(Arc::clone(&client), lag);
    let forward_replies = |frames: Vec<Vec<u8>>| {
        for frame in frames {
            let lags = !lag.lock().unwrap_or_else(PoisonError::into_inner).is_zero();
            if lags && frame.starts_with(MESSAGE) {
                send_late(frame);
            } else {
                client.lock().unwrap_or_else(PoisonError::into_inner).write_all(&frame)?;
            }
        }
        Ok(())
    };
    connection.both_ways(
        || forward_commands(connection, replica),
        || resp::read_frames(&connection.server, forward_replies),
    )
}

fn forward_commands(connection: &Relayed, mut replica: Raw) -> io::Result<()> {
    let mut commands = BufReader::new(&connection.client);
    while let Some(mut command) = resp::read_command(&mut commands)? {
        if command.first().is_some_and(|name| name.eq_ignore_ascii_case(b"GETRANGE"))
            && let Some(value) = replica.try_cmd(&command)?.bytes()
        {
            // The primary repeats the replica's answer, so that all replies keep their order.
            command = vec![b"ECHO".to_vec(), value.to_vec()];
        }
        (&connection.server).write_all(&resp::encode(&command))?;
    }
    Ok(())
}

/// Returns a function that writes to the socket after the lag, and keeps the order.
fn delay_line(socket: Arc<Mutex<TcpStream>>, lag: &Lag) -> impl Fn(Vec<u8>) {
    let (sender, receiver) = mpsc::channel::<(Instant, Vec<u8>)>();
    thread::spawn(move || {
        receiver.into_iter().try_for_each(|(due, bytes)| {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            socket.lock().unwrap_or_else(PoisonError::into_inner).write_all(&bytes)
        })
    });
    move |bytes| {
        let due = Instant::now() + *lag.lock().unwrap_or_else(PoisonError::into_inner);
        // Fails if the connection has ended.
        drop(sender.send((due, bytes)));
    }
}

/// How a message on a classic channel begins in RESP3.
const MESSAGE: &[u8] = b">3\r\n$7\r\nmessage\r\n";
