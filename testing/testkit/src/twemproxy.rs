//! The proxy twemproxy, whose program is `nutcracker`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{self, Child};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use crate::host::find_program;
use crate::spawner::{Program, spawn};
use crate::{Server, ServerEndpoint, TempDir, eventually};

/// The program twemproxy in front of servers, on a Unix socket. Dropping it ends the program.
#[derive(Debug)]
pub struct Twemproxy {
    address: ServerEndpoint,
    process: Child,
    _dir: TempDir,
}

impl Twemproxy {
    /// Finds the program. Debian's package `nutcracker` has it.
    #[must_use]
    pub fn program() -> Option<PathBuf> {
        find_program("nutcracker")
    }

    /// Starts it in front of a server, which must listen on a Unix socket. Returns `None` where it
    /// is not installed.
    #[must_use]
    pub fn before(server: &Server) -> Option<Self> {
        Self::before_all([server])
    }

    /// The same for several servers, among which it divides the keys, regardless of hash tags.
    #[must_use]
    pub fn before_all<'a>(servers: impl IntoIterator<Item = &'a Server>) -> Option<Self> {
        Self::start(servers, "")
    }

    /// The same, but keys with one hash tag stay on one server, as guarded data requires.
    #[must_use]
    pub fn with_hash_tags<'a>(servers: impl IntoIterator<Item = &'a Server>) -> Option<Self> {
        Self::start(servers, "  hash_tag: \"{}\"\n")
    }

    /// `settings` are further lines of the pool's configuration.
    fn start<'a>(servers: impl IntoIterator<Item = &'a Server>, settings: &str) -> Option<Self> {
        let binary = Self::program()?;
        let dir = TempDir::new();
        let socket = dir.path().join("s");
        // Its default hash sends keys that differ only in their last byte to one server.
        let mut configuration = format!(
            "tests:\n  listen: {} 0700\n  redis: true\n  hash: md5\n{settings}  servers:\n",
            socket.display()
        );
        for (index, server) in servers.into_iter().enumerate() {
            let ServerEndpoint::Unix(target) = server.address() else {
                panic!("{} is not a Unix socket", server.address());
            };
            configuration += &format!("    - {}:1 server{index}\n", target.display());
        }
        fs::write(dir.path().join("configuration"), configuration).expect("write a file");
        let process = spawn(program(binary, dir.path())).expect("start nutcracker");
        let address = ServerEndpoint::Unix(socket);
        eventually(LIMIT, "nutcracker listens", || address.connect().is_ok());
        Some(Self { address, process, _dir: dir })
    }

    /// URL by which a client reaches the server through it.
    #[must_use]
    pub fn url(&self) -> String {
        self.address.url()
    }
}

impl Drop for Twemproxy {
    fn drop(&mut self) {
        // Errors mean that it has already ended.
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

/// It always listens for requests of statistics, too. No other test process uses the same address
/// in 127.0.0.0/8, and no other proxy of this process the same port.
fn program(binary: PathBuf, dir: &Path) -> Program {
    static PORT: AtomicU16 = AtomicU16::new(22_222);
    let [_, high, middle, low] = process::id().to_be_bytes();
    let args = [
        "--conf-file=configuration".to_owned(),
        "--output=log".to_owned(),
        "--pid-file=pid".to_owned(),
        // A key must fit into one of its buffers, and the longest do not fit into 16 KiB.
        "--mbuf-size=131072".to_owned(),
        format!("--stats-addr=127.{high}.{middle}.{low}"),
        format!("--stats-port={}", PORT.fetch_add(1, Ordering::Relaxed)),
    ];
    let args = args.map(Into::into).into();
    let dir = dir.to_owned();
    Program {
        binary,
        args,
        variables: Vec::new(),
        dir,
        has_own_session: false,
        refuses_root: false,
    }
}

/// Generous, since the machine may be compiling on all cores.
const LIMIT: Duration = Duration::from_secs(20);
