//! Configures and starts servers.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::Server;
use super::process::{self, LOG, ServerProcess};
use crate::spawner::Program;
use crate::wait::poll;
use crate::{Certificate, Clock, Raw, ServerEndpoint, ServerKind, TempDir};

/// The configuration of a server that is not started yet.
#[derive(Clone, Debug)]
#[must_use = "a builder does nothing until it is started"]
pub struct Builder {
    kind: ServerKind,
    tcp: bool,
    durable: bool,
    has_own_session: bool,
    mode: Mode,
    password: Option<String>,
    clock: Option<Clock>,
    certificate: Option<Certificate>,
    args: Vec<OsString>,
    variables: Vec<(&'static str, OsString)>,
}

/// What the server is started as.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Mode {
    Standalone,
    /// A single server that starts from a configuration file with this text.
    Configured(String),
    /// A cluster of one shard.
    WholeCluster,
    /// A node of a cluster, without slots so far.
    ClusterNode,
    /// A sentinel, with the text of its configuration file.
    Sentinel(String),
}

impl Builder {
    pub(super) fn new(kind: ServerKind) -> Self {
        Self {
            kind,
            tcp: false,
            durable: false,
            has_own_session: false,
            mode: Mode::Standalone,
            password: None,
            clock: None,
            certificate: None,
            args: Vec::new(),
            variables: Vec::new(),
        }
    }

    /// Listens on a free port of 127.0.0.1 instead of a Unix socket.
    pub fn tcp(mut self) -> Self {
        self.tcp = true;
        self
    }

    /// Runs it in a session of its own. Linux may divide the processors equally among sessions, so
    /// a server in the test's session falls behind many clients that each have their own.
    pub fn own_session(mut self) -> Self {
        self.has_own_session = true;
        self
    }

    /// Makes it a cluster of one shard, which serves all slots. It listens on a port.
    pub fn cluster(mut self) -> Self {
        self.mode = Mode::WholeCluster;
        self.tcp()
    }

    /// Makes it a node of a cluster that has no slots, and knows no other node.
    pub(crate) fn cluster_node(mut self) -> Self {
        self.mode = Mode::ClusterNode;
        self.tcp()
    }

    /// Makes it a sentinel with this configuration file.
    pub(crate) fn sentinel(mut self, configuration: &str) -> Self {
        self.mode = Mode::Sentinel(configuration.to_owned());
        self.tcp()
    }

    /// Starts it from a configuration file with this text, so that `CONFIG REWRITE` works. The file
    /// alone decides about snapshots and the append-only file.
    pub fn configuration(mut self, text: &str) -> Self {
        self.mode = Mode::Configured(text.to_owned());
        self
    }

    /// Writes every change to disk before the reply (`appendfsync always`).
    pub fn durable(mut self) -> Self {
        self.durable = true;
        self
    }

    /// Requires a password.
    pub fn password(mut self, password: &str) -> Self {
        self.password = Some(password.to_owned());
        self
    }

    /// Gives the server its own wall clock: [`Server::clock`].
    pub fn shim(self) -> Self {
        self.clock(Clock::new())
    }

    /// Gives the server this wall clock, which other servers may share.
    pub fn clock(mut self, clock: Clock) -> Self {
        self.clock = Some(clock);
        self
    }

    /// Also listens for TLS, at [`Server::tls_port`]. Clients need no certificate, unless the
    /// argument `--tls-auth-clients yes` follows.
    pub fn tls(mut self, certificate: &Certificate) -> Self {
        self.certificate = Some(certificate.clone());
        self
    }

    /// Adds a command-line argument. It takes precedence over those of the testkit.
    pub fn arg(mut self, arg: impl Into<OsString>) -> Self {
        self.args.push(arg.into());
        self
    }

    /// Adds command-line arguments. They take precedence over those of the testkit.
    pub fn args<A: Into<OsString>>(mut self, args: impl IntoIterator<Item = A>) -> Self {
        self.args.extend(args.into_iter().map(Into::into));
        self
    }

    /// Sets an environment variable.
    pub fn env(mut self, name: &'static str, value: impl Into<OsString>) -> Self {
        self.variables.push((name, value.into()));
        self
    }

    /// Starts the server, and waits until it answers.
    ///
    /// # Panics
    /// If the program is missing, or does not start.
    #[must_use]
    pub fn start(self) -> Server {
        let binary = self.kind.binary().unwrap_or_else(|missing| panic!("{missing}"));
        let dir = TempDir::new();
        for _ in 0..PORTS_TO_TRY {
            let address = if self.tcp {
                ServerEndpoint::Tcp(free_port())
            } else {
                ServerEndpoint::Unix(dir.path().join("s"))
            };
            let tls_port = self.certificate.is_some().then(free_port);
            if let Mode::Sentinel(configuration) | Mode::Configured(configuration) = &self.mode {
                let file = dir.path().join(CONFIGURATION_FILE);
                fs::write(file, configuration).expect("write the configuration");
            }
            let program = Program {
                binary: binary.clone(),
                args: self.command_line(&address, tls_port, dir.path()),
                variables: self.variables(),
                dir: dir.path().to_owned(),
                has_own_session: self.has_own_session,
                refuses_root: false,
            };
            let mut process = ServerProcess::new(program);
            process.start().unwrap_or_else(|e| panic!("cannot start {}: {e}", self.kind));
            match wait_until_ready(&mut process, &address, self.password.as_deref()) {
                Ok(()) => {
                    let server = Server {
                        kind: self.kind,
                        address,
                        tls_port,
                        password: self.password,
                        clock: self.clock,
                        process: Arc::new(Mutex::new(process)),
                        dir,
                    };
                    if self.mode == Mode::WholeCluster {
                        serve_all_slots(&server);
                    }
                    return server;
                }
                // Another process took the port after we had found it free.
                Err(_) if process::log(dir.path()).contains("already in use") => {}
                Err(e) => {
                    let log = process::log(dir.path());
                    panic!("{} did not come up: {e}\n{log}", self.kind);
                }
            }
        }
        panic!("{}: {PORTS_TO_TRY} free ports in a row were taken at once", self.kind);
    }

    fn command_line(
        &self,
        address: &ServerEndpoint,
        tls_port: Option<u16>,
        dir: &Path,
    ) -> Vec<OsString> {
        let mut line: Vec<OsString> = Vec::new();
        if matches!(self.mode, Mode::Sentinel(_)) {
            line.extend([dir.join(CONFIGURATION_FILE).into(), "--sentinel".into()]);
        }
        let is_configured = matches!(self.mode, Mode::Configured(_));
        if is_configured {
            line.push(dir.join(CONFIGURATION_FILE).into());
        }
        let mut set = |name: &str, value: OsString| line.extend([name.into(), value]);
        match address {
            ServerEndpoint::Unix(path) => {
                set("--port", "0".into());
                set("--unixsocket", path.into());
                set("--unixsocketperm", "700".into());
            }
            ServerEndpoint::Tcp(port) => {
                set("--bind", "127.0.0.1".into());
                set("--port", port.to_string().into());
            }
        }
        set("--dir", dir.into());
        set("--logfile", dir.join(LOG).into());
        set("--daemonize", "no".into());
        if !self.kind.is_redis_6() {
            set("--enable-debug-command", "yes".into());
        }
        if !is_configured {
            set("--save", "".into());
            set("--appendonly", if self.durable { "yes" } else { "no" }.into());
        }
        if self.durable {
            set("--appendfsync", "always".into());
        }
        if self.clock.is_some() {
            // The allocator's thread sleeps until a time of the wall clock. If that clock is behind
            // the kernel's, each sleep ends at once, and the thread takes a whole processor.
            set("--jemalloc-bg-thread", "no".into());
        }
        if matches!(self.mode, Mode::WholeCluster | Mode::ClusterNode) {
            set("--cluster-enabled", "yes".into());
            // By default the bus has the server's port plus 10 000, which may not exist.
            set("--cluster-port", free_port().to_string().into());
        }
        if let Some(password) = &self.password {
            set("--requirepass", password.into());
        }
        if let (Some(certificate), Some(port)) = (&self.certificate, tls_port) {
            set("--tls-port", port.to_string().into());
            set("--tls-cert-file", certificate.cert.clone().into());
            set("--tls-key-file", certificate.key.clone().into());
            set("--tls-ca-cert-file", certificate.ca.clone().into());
            set("--tls-auth-clients", "no".into());
        }
        line.extend(self.args.iter().cloned());
        line
    }

    fn variables(&self) -> Vec<(&'static str, OsString)> {
        self.clock.iter().flat_map(Clock::variables).chain(self.variables.clone()).collect()
    }
}

/// Sends the password, if there is one.
pub(super) fn login(mut raw: Raw, password: Option<&str>) -> Raw {
    if let Some(password) = password {
        let reply = raw.cmd(&["AUTH", password]);
        assert!(reply.is_ok(), "AUTH was answered by {reply:?}");
    }
    raw
}

/// Waits until the server answers PING, even if it first has to load its data.
pub(super) fn wait_until_ready(
    process: &mut ServerProcess,
    address: &ServerEndpoint,
    password: Option<&str>,
) -> io::Result<()> {
    let mut last = String::from("no attempt yet");
    let outcome = poll(START_LIMIT, || {
        let answered = answering_process(address, password);
        if let Some(status) = process.ended() {
            return Some(Err(io::Error::other(format!("it ended by {status}"))));
        }
        match answered {
            Ok(pid) if pid == process.pid() => return Some(Ok(())),
            // This one will find the port in use, and end.
            Ok(_) => last = "another server answers on its port".to_owned(),
            Err(e) => last = e.to_string(),
        }
        None
    });
    outcome.unwrap_or_else(|| Err(io::Error::other(last)))
}

/// The process id of the server that answers PING at this address.
fn answering_process(address: &ServerEndpoint, password: Option<&str>) -> io::Result<Option<u32>> {
    let mut raw = Raw::try_connect(address)?;
    if let Some(password) = password {
        raw.try_cmd(&["AUTH", password])?;
    }
    let reply = raw.try_cmd(&["PING"])?;
    if reply.text() != Some("PONG") {
        return Err(io::Error::other(format!("it answers {reply:?}")));
    }
    let info = raw.try_cmd(&["INFO", "server"])?;
    let pid = info.text().and_then(|info| info.lines().find_map(|l| l.strip_prefix("process_id:")));
    Ok(pid.and_then(|pid| pid.trim().parse().ok()))
}

pub(crate) fn free_port() -> u16 {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("find a free port");
    listener.local_addr().expect("the address of a listener").port()
}

fn serve_all_slots(server: &Server) {
    let reply = server.cmd(&["CLUSTER", "ADDSLOTSRANGE", "0", "16383"]);
    assert!(reply.is_ok(), "{reply:?}");
    crate::eventually(START_LIMIT, "the cluster is up", || {
        server.cmd(&["CLUSTER", "INFO"]).text().is_some_and(|info| info.contains("state:ok"))
    });
}

/// This file of a server's directory also keeps the state of a sentinel.
const CONFIGURATION_FILE: &str = "server.conf";
/// Generous, since the machine may be compiling on all cores.
const START_LIMIT: Duration = Duration::from_secs(20);
/// Another process takes the port about once in a thousand starts, but never five times in a row.
pub(crate) const PORTS_TO_TRY: usize = 5;
