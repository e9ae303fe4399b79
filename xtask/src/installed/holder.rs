//! Checks that a newly installed package holds a lock, before anything else is installed beside it.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

/// Checks a holder on a new server. The holder acquires `demo`, prints its lock token, and releases
/// the lock at the end of its input.
pub(super) fn hold_a_lock(mut holder: Command, server: &Path) -> io::Result<()> {
    let server = Server::start(server)?;
    holder.env("TENURE_CONFIG", "");
    holder.env("TENURE_SERVERS", format!("redis://{}", server.address));
    let mut holder = holder.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let mut token = String::new();
    if let Some(output) = &mut holder.stdout {
        BufReader::new(output).read_line(&mut token)?;
    }
    let during = server.get("demo")?;
    // This closes the input first.
    let status = holder.wait()?;
    let after = server.get("demo")?;
    if status.success() && during.as_deref() == Some(token.trim_end()) && after.is_none() {
        return Ok(());
    }
    let seen =
        format!("{status}; it printed {token:?}; the key was {during:?}, and then {after:?}");
    Err(io::Error::other(seen))
}

/// A server that runs until it is dropped.
struct Server {
    process: Child,
    address: SocketAddr,
}

impl Server {
    fn start(program: &Path) -> io::Result<Self> {
        let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        let mut command = Command::new(program);
        command.args(["--save", "", "--bind", "127.0.0.1", "--port", &address.port().to_string()]);
        let server = Self { process: command.stdout(Stdio::null()).spawn()?, address };
        let started = Instant::now();
        while let Err(error) = TcpStream::connect(server.address) {
            if started.elapsed() > Duration::from_secs(60) {
                return Err(io::Error::other(format!("the server has not started: {error}")));
            }
            thread::sleep(Duration::from_millis(10));
        }
        Ok(server)
    }

    fn get(&self, key: &str) -> io::Result<Option<String>> {
        let mut stream = TcpStream::connect(self.address)?;
        write!(stream, "GET {key}\r\n")?;
        let mut lines = BufReader::new(stream).lines();
        match lines.next().transpose()?.as_deref() {
            Some("$-1") => Ok(None),
            Some(length) if length.starts_with('$') => lines.next().transpose(),
            other => Err(io::Error::other(format!("the server answers GET with {other:?}"))),
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}
