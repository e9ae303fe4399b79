//! Several servers that vote, which a test may disturb.

use std::convert::identity;

use tenure::blocking::{Client, Lock, LockGuard};
use tenure_testkit::{Builder, Server, ServerKind, eventually};

use crate::{
    LIMIT,
    reports::no_one_is_late,
    servers::{self, scripts},
};

/// Servers that a test may disturb.
pub(crate) struct Nodes(pub(crate) Vec<Server>);

impl Nodes {
    /// This many servers of all kinds in turn. They use ports, so clients find them again after a
    /// restart.
    pub(crate) fn start(count: usize) -> Self {
        Self::start_with(count, identity)
    }

    /// Starts them with this setting.
    pub(crate) fn start_with(count: usize, with: fn(Builder) -> Builder) -> Self {
        let kinds = ServerKind::ALL.into_iter().cycle().take(count);
        Self::of(kinds.map(|kind| with(Server::builder(kind).tcp()).start()))
    }

    /// Uses these new servers. Nobody holds a lock on them.
    pub(crate) fn of(servers: impl Iterator<Item = Server>) -> Self {
        let servers: Vec<_> = servers.collect();
        servers::open(&servers);
        Self(servers)
    }

    pub(crate) fn urls(&self) -> String {
        servers::quorum(&self.0)
    }

    pub(crate) fn client(&self) -> Client {
        Client::connect(&self.urls()).unwrap()
    }

    /// Waits until this many servers have the lease's key.
    pub(crate) fn until_had_by(&self, guard: &LockGuard, count: usize) {
        let key = guard.key().to_string();
        let token = guard.token().as_bytes();
        eventually(LIMIT, "so many have its key", || self.having(&key, token) == count);
    }

    /// The number of servers with this value at the key.
    pub(crate) fn having(&self, key: &str, token: &[u8]) -> usize {
        self.0.iter().filter(|node| servers::get(node, key).bytes() == Some(token)).count()
    }

    /// The number of scripts that they have received so far.
    pub(crate) fn scripts(&self) -> i64 {
        self.0.iter().map(scripts).sum()
    }

    pub(crate) fn becomes_free(&self, key: &str) {
        for node in &self.0 {
            eventually(LIMIT, "no key is left", || !servers::exists(node, key));
        }
    }
}

/// Waits until every server has finished all requests of the lock's client. The client got its
/// reply from a majority.
pub(crate) fn all_catch_up(lock: &Lock) {
    eventually(LIMIT, "all servers have caught up", || no_one_is_late(&lock.nodes().unwrap()));
}

/// The name of a server with a port in errors.
pub(crate) fn name(node: &Server) -> String {
    format!("127.0.0.1:{}", node.port().unwrap())
}

/// Makes a server the replica of another, and waits until the primary has its new identity. It may
/// have granted locks under the old one.
pub(crate) fn replicate(replica: &Server, primary: &Server) {
    let replid = || {
        let info = primary.cmd(&["INFO", "replication"]);
        let line = info.text().unwrap().lines().find(|line| line.starts_with("master_replid:"));
        line.unwrap().to_owned()
    };
    let before = replid();
    let port = primary.port().unwrap().to_string();
    assert!(replica.cmd(&["REPLICAOF", "127.0.0.1", &port]).is_ok());
    eventually(LIMIT, "its primary has another identity", || replid() != before);
}
