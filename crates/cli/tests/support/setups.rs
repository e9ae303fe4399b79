//! The setups that the command supports, short ways to call it there, and the faults
//! that tests inject.

use std::{fs, sync::LazyLock};

use rustix::{fs::OFlags, io::Errno};
use tenure_testkit::{Cluster, SentinelGroup, Server, ServerKind, TempDir, eventually};

use crate::tool::{PATIENCE, TENURE, Tenure, opened, shared};

/// One server, three, and a store.
pub(crate) struct Setups {
    /// Their addresses, in the format of `TENURE_SERVERS`.
    pub(crate) urls: [String; 3],
    _servers: [Server; 3],
    pub(crate) dir: TempDir,
}

impl Setups {
    pub(crate) fn start() -> Self {
        let servers = ServerKind::ALL.map(|kind| Server::builder(kind).tcp().start());
        opened(&servers);
        let three = servers.each_ref().map(|one| format!("{}?durable=yes", one.url()));
        let dir = TempDir::new();
        let store = store_in(&dir);
        Self { urls: [shared().url(), three.join(","), store], _servers: servers, dir }
    }
}

/// Creates a store, which `status` and `list` would not do, and returns its address.
fn store_in(dir: &TempDir) -> String {
    let store = format!("file://{}", dir.path().join("locks.db").display());
    at(&store, "ping").run().code(0);
    store
}

/// One server, a quorum and a store, which tests share.
pub(crate) fn everywhere() -> [&'static str; 3] {
    static SETUPS: LazyLock<Setups> = LazyLock::new(Setups::start);
    SETUPS.urls.each_ref().map(String::as_str)
}

/// The shared server and, where the system has one, a shared store.
pub(crate) fn server_and_store() -> Vec<String> {
    static DIR: LazyLock<TempDir> = LazyLock::new(TempDir::new);
    static STORE: LazyLock<String> = LazyLock::new(|| store_in(&DIR));
    let mut urls = vec![shared().url()];
    if cfg!(all(target_os = "linux", not(tenure_portable))) {
        urls.push(STORE.clone());
    }
    urls
}

/// A cluster and a group of sentinels, which tests share.
pub(crate) fn routed() -> [&'static str; 2] {
    static CLUSTER: LazyLock<Cluster> =
        LazyLock::new(|| Cluster::builder(ServerKind::Redis70).replicas(0).start());
    static GROUP: LazyLock<SentinelGroup> =
        LazyLock::new(|| SentinelGroup::builder(ServerKind::Redis70).replicas(1).start());
    static URLS: LazyLock<[String; 2]> = LazyLock::new(|| [CLUSTER.url(), GROUP.url()]);
    URLS.each_ref().map(String::as_str)
}

/// A subcommand for these servers, with options that spaces separate. Its scripts call `$T`.
pub(crate) fn at(servers: &str, line: &str) -> Tenure {
    let mut words = line.split_whitespace();
    let tenure = Tenure::to(words.next().expect("a subcommand")).args(words);
    tenure.env("TENURE_SERVERS", servers).env("T", TENURE)
}

/// Acquires a lock or a share for a minute, and returns the token.
pub(crate) fn acquired(servers: &str, options: &str) -> String {
    at(servers, &format!("acquire -n --ttl 60 {options}")).run().code(0).words()
}

/// Waits until the status of a lock contains these words, and returns it.
pub(crate) fn until_status(servers: &str, key: &str, words: &str) -> String {
    let mut status = String::new();
    eventually(PATIENCE, words, || {
        status = at(servers, "status").args([key]).run().stdout;
        status.contains(words)
    });
    status
}

#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in {text}");
    }
}

/// Takes the lock from the holder whose token is in this file.
pub(crate) fn lose(servers: &str, key: &str, file: &std::path::Path) {
    let token = || fs::read_to_string(file).ok().filter(|token| token.ends_with('\n'));
    eventually(PATIENCE, "the token is written", || token().is_some());
    let release = Tenure::to("release").env("TENURE_SERVERS", servers);
    release.args(["--token", token().unwrap().trim(), key]).run().code(0).silent();
}

/// Ends the lease of a holder that has died, as its TTL would.
pub(crate) fn expire(servers: &str, key: &str) {
    at(servers, "release --force --yes").args([key]).run().code(0);
}

/// A full pipe that nobody reads.
pub(crate) fn full_pipe() -> (std::io::PipeReader, std::io::PipeWriter) {
    let (reader, writer) = std::io::pipe().unwrap();
    let flags = rustix::fs::fcntl_getfl(&writer).unwrap();
    rustix::fs::fcntl_setfl(&writer, flags | OFlags::NONBLOCK).unwrap();
    while rustix::io::write(&writer, &[b'x'; 4096]) != Err(Errno::AGAIN) {}
    rustix::fs::fcntl_setfl(&writer, flags).unwrap();
    (reader, writer)
}
