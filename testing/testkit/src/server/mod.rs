//! A private server process.

mod builder;
mod frozen;
mod process;

use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

pub use self::builder::Builder;
pub(crate) use self::builder::{PORTS_TO_TRY, free_port};
pub use self::frozen::Frozen;
use self::process::ServerProcess;
use crate::times::LIMIT;
use crate::{Clock, Monitor, Raw, ServerEndpoint, ServerKind, TempDir, Value, eventually};

/// A private server in its own directory. Dropping it kills the server and removes the directory.
///
/// All methods take `&self`, so a server may be shared in a `static`. That is never dropped, but
/// the kernel kills the server when the test process ends.
#[derive(Debug)]
pub struct Server {
    kind: ServerKind,
    address: ServerEndpoint,
    tls_port: Option<u16>,
    password: Option<String>,
    clock: Option<Clock>,
    process: Arc<Mutex<ServerProcess>>,
    dir: TempDir,
}

impl Server {
    /// Starts a server without persistence, on a Unix socket.
    ///
    /// # Panics
    /// If the program is missing, or does not start.
    #[must_use]
    pub fn start(kind: ServerKind) -> Self {
        Self::builder(kind).start()
    }

    /// Configures a server.
    pub fn builder(kind: ServerKind) -> Builder {
        Builder::new(kind)
    }

    /// The server's version.
    #[must_use]
    pub fn kind(&self) -> ServerKind {
        self.kind
    }

    /// Where the server listens.
    #[must_use]
    pub fn address(&self) -> &ServerEndpoint {
        &self.address
    }

    /// The server's URL, without a password.
    #[must_use]
    pub fn url(&self) -> String {
        self.address.url()
    }

    /// The port on 127.0.0.1; `None` if the server listens on a Unix socket.
    #[must_use]
    pub fn port(&self) -> Option<u16> {
        match self.address {
            ServerEndpoint::Tcp(port) => Some(port),
            ServerEndpoint::Unix(_) => None,
        }
    }

    /// The port for TLS on 127.0.0.1; `None` without [`Builder::tls`].
    #[must_use]
    pub fn tls_port(&self) -> Option<u16> {
        self.tls_port
    }

    /// The Unix socket; `None` if the server listens on a port.
    #[must_use]
    pub fn socket(&self) -> Option<&Path> {
        match &self.address {
            ServerEndpoint::Unix(path) => Some(path),
            ServerEndpoint::Tcp(_) => None,
        }
    }

    /// The password, if the server requires one.
    #[must_use]
    pub fn password(&self) -> Option<&str> {
        self.password.as_deref()
    }

    /// The process id.
    ///
    /// # Panics
    /// If the server is not running.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.process().pid().expect("the server runs")
    }

    /// The wall clock.
    ///
    /// # Panics
    /// If the server was built without [`Builder::shim`].
    #[must_use]
    pub fn clock(&self) -> &Clock {
        self.clock.as_ref().expect("a server built with .shim()")
    }

    /// Opens a new connection, with the password already sent.
    #[must_use]
    pub fn raw(&self) -> Raw {
        builder::login(Raw::connect(&self.address), self.password())
    }

    /// Sends one command on a new connection.
    ///
    /// # Panics
    /// If the connection fails. Everything that the server replies, including errors, is the value.
    pub fn cmd<A: AsRef<[u8]>>(&self, args: &[A]) -> Value {
        self.raw().cmd(args)
    }

    /// Sends one command on a new connection; `None` if the server is killed or frozen.
    pub fn cmd_if_live<A: AsRef<[u8]>>(&self, args: &[A]) -> Option<Value> {
        let pid = self.process().pid()?;
        if frozen::is_stopped(pid) {
            return None;
        }
        let mut raw = Raw::try_connect(&self.address).ok()?;
        raw.set_patience(LIVE_PATIENCE);
        if let Some(password) = self.password() {
            raw.try_cmd(&["AUTH", password]).ok()?;
        }
        raw.try_cmd(args).ok()
    }

    /// Starts to record the commands that the server receives.
    #[must_use]
    pub fn monitor(&self) -> Monitor {
        Monitor::new(self.raw(), self.raw())
    }

    /// Stops the process (SIGSTOP) until the returned guard is dropped. Connections stay open, and
    /// new ones are accepted by the kernel, but nothing answers.
    #[must_use = "the server thaws when the guard is dropped"]
    pub fn freeze_process(&self) -> Frozen {
        Frozen::new(&self.process)
    }

    /// Kills the process (SIGKILL) and waits for its end. Does nothing if it is not running.
    pub fn kill(&self) {
        self.process().kill();
    }

    /// Restarts a killed server at the same address. Only servers with [`Builder::durable`] keep
    /// their data.
    ///
    /// # Panics
    /// If the server is running, or does not start.
    pub fn start_again(&self) {
        let mut process = self.process();
        process.start().unwrap_or_else(|e| panic!("{}: {e}", self.kind));
        let ready = builder::wait_until_ready(&mut process, &self.address, self.password());
        ready
            .unwrap_or_else(|e| panic!("{} did not come up again: {e}\n{}", self.kind, self.log()));
    }

    /// Kills the server, and restarts it at the same address without its data.
    pub fn restart_empty(&self) {
        self.kill();
        // The socket, the log and the lock are not data.
        for entry in fs::read_dir(self.dir.path()).expect("read the server's directory").flatten() {
            let name = entry.file_name();
            if name == "appendonlydir" {
                fs::remove_dir_all(entry.path()).expect("remove the append-only files");
            } else if entry.path().extension().is_some_and(|ext| ext == "rdb") {
                fs::remove_file(entry.path()).expect("remove the snapshot");
            }
        }
        self.start_again();
    }

    /// Waits until the server has written its append-only file, as after a full synchronisation.
    pub fn wait_for_append_only_file(&self) {
        eventually(LIMIT, "the append-only file is complete", || {
            let info = self.cmd(&["INFO", "persistence"]);
            let info = info.text().expect("the reply to INFO");
            info.contains("aof_rewrite_in_progress:0") && info.contains("aof_rewrite_scheduled:0")
        });
    }

    /// The log of all its runs.
    #[must_use]
    pub fn log(&self) -> String {
        process::log(self.dir.path())
    }

    fn process(&self) -> MutexGuard<'_, ServerProcess> {
        self.process.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
        if thread::panicking() {
            let log = self.log();
            let lines: Vec<_> = log.lines().collect();
            let tail = lines.get(lines.len().saturating_sub(TAIL)..).unwrap_or_default();
            #[expect(clippy::print_stderr, reason = "the test fails: its reader wants to know")]
            {
                eprintln!("--- end of the log of {} at {}", self.kind, self.address);
                eprintln!("{}", tail.join("\n"));
            }
        }
    }
}

/// Only matters if another thread freezes the server during a command.
const LIVE_PATIENCE: Duration = Duration::from_secs(5);
/// How many log lines a failing test prints.
const TAIL: usize = 40;
