//! What the servers of both topologies have in common.

use std::ffi::OsString;
use std::panic::resume_unwind;
use std::thread;
use std::time::Duration;

use crate::wait::poll;
use crate::{Builder, Certificate, Clock, Server, ServerKind, eventually};

/// The settings of every server that stores data.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) kind: ServerKind,
    pub(super) password: Option<String>,
    pub(super) certificate: Option<Certificate>,
    pub(super) clock: Option<Clock>,
    pub(super) args: Vec<OsString>,
}

impl Settings {
    pub(super) fn new(kind: ServerKind) -> Self {
        Self { kind, password: None, certificate: None, clock: None, args: Vec::new() }
    }

    /// A server that can be a primary or a replica. The caller's arguments override `own_args`.
    pub(super) fn server(&self, own_args: &[&str]) -> Builder {
        // By default, a primary waits 5 s for further replicas before it sends its data.
        let mut builder =
            Server::builder(self.kind).tcp().args(["--repl-diskless-sync-delay", "0"]);
        if let Some(password) = &self.password {
            builder = builder.password(password).args(["--masterauth", password]);
        }
        if let Some(certificate) = &self.certificate {
            builder = builder.tls(certificate).args(["--tls-replication", "yes"]);
        }
        if let Some(clock) = &self.clock {
            builder = builder.clock(clock.clone());
        }
        builder.args(own_args).args(&self.args)
    }
}

/// Starts this many servers at the same time.
pub(super) fn start_many(builder: &Builder, count: usize) -> Vec<Server> {
    thread::scope(|scope| {
        let starts: Vec<_> = (0..count).map(|_| scope.spawn(|| builder.clone().start())).collect();
        starts.into_iter().map(|start| start.join().unwrap_or_else(|e| resume_unwind(e))).collect()
    })
}

/// The port that the other servers use, and tell to clients.
pub(super) fn announced_port(server: &Server) -> u16 {
    server.tls_port().or_else(|| server.port()).expect("a member listens on a port")
}

/// An address that lists these servers, such as `redis-cluster://127.0.0.1:1,127.0.0.1:2`.
pub(super) fn url(topology: &str, servers: &[Server]) -> String {
    let has_tls = servers.iter().any(|server| server.tls_port().is_some());
    let scheme = if has_tls { "rediss" } else { "redis" };
    let hosts: Vec<_> = servers.iter().map(|s| format!("{HOST}:{}", announced_port(s))).collect();
    format!("{scheme}-{topology}://{}", hosts.join(","))
}

/// Sends a command that must succeed.
pub(super) fn order(server: &Server, command: &[&str]) {
    let reply = server.cmd(command);
    assert!(reply.error().is_none(), "{command:?} at {}: {reply:?}", server.address());
}

/// Waits until there is an answer, and panics with `what` if none comes.
pub(super) fn wait_for<T>(what: &str, ask: impl FnMut() -> Option<T>) -> T {
    poll(LIMIT, ask).unwrap_or_else(|| panic!("not within {LIMIT:?}: {what}"))
}

/// Waits until this many replicas acknowledge a write of a primary that is still empty.
pub(super) fn wait_for_replicas(primary: &Server, count: usize) {
    if count == 0 {
        return;
    }
    let mut raw = primary.raw();
    // The first write may precede the replicas, which then acknowledge the offset 0. Clients do not
    // count such a replica.
    for _ in 0..2 {
        eventually(LIMIT, "the replicas are in sync", || {
            // It needs no key, and is always replicated. A cluster also hides a replica from
            // clients until that has received a write.
            raw.cmd(&["FLUSHALL"]);
            let acknowledged = raw.cmd(&["WAIT", &count.to_string(), "100"]).int();
            usize::try_from(acknowledged) == Ok(count)
        });
    }
}

/// Where all members listen.
pub(super) const HOST: &str = "127.0.0.1";
/// Longer than a failover with the default times, of which Sentinel's 30 s is the longest.
pub(super) const LIMIT: Duration = Duration::from_secs(60);
