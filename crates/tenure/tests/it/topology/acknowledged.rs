//! Grants, renewals and commits that count only once replicas have them: by default, and with
//! `?replicas=N`.

use std::thread;

use tenure::{data::cmd, error::AcquireError};
use tenure_testkit::{Proxy, Server, ServerKind, TempDir, eventually};

use super::lock;
use crate::{
    LIMIT, LONG,
    servers::{self, with_each_kind},
};

/// A primary with a replica in sync, and the address that asks for it.
fn pair(kind: ServerKind) -> (Server, Server, String) {
    let primary = Server::builder(kind).tcp().args(["--repl-diskless-sync-delay", "0"]).start();
    let replica = replica_of(&primary);
    let url = format!("{}?replicas=1", primary.url());
    (primary, replica, url)
}

fn replica_of(primary: &Server) -> Server {
    let port = primary.port().unwrap().to_string();
    let replica =
        Server::builder(primary.kind()).tcp().args(["--replicaof", "127.0.0.1", &port]).start();
    let mut raw = primary.raw();
    eventually(LIMIT, "the replica follows", || raw.cmd(&["WAIT", "1", "100"]).int() == 1);
    // By default, a replica counts only once it has acknowledged a write.
    raw.cmd(&["SET", "mark", ""]);
    eventually(LIMIT, "the replica has a write", || raw.cmd(&["WAIT", "1", "100"]).int() == 1);
    replica
}

/// The number of `WAIT`s that a server has run.
fn waits(server: &Server) -> u64 {
    let stats = server.cmd(&["INFO", "commandstats"]);
    let (_, calls) = stats.text().unwrap().split_once("cmdstat_wait:calls=").unwrap();
    calls.split(',').next().unwrap().parse().unwrap()
}

/// Such a connection cannot die silently, so only the replica calls for a heartbeat.
#[test]
fn a_waiter_at_a_unix_socket_watches_the_replica_too() {
    let directory = TempDir::new();
    let socket = directory.path().join("socket").display().to_string();
    let options = ["--repl-diskless-sync-delay", "0", "--unixsocket", &socket];
    let primary = Server::builder(ServerKind::any()).tcp().args(options).start();
    let _replica = replica_of(&primary);
    let url = format!("redis+unix://{socket}");
    let guard = lock(&format!("{url}?replicas=0"), "k").acquire_within(LIMIT).unwrap();
    let before = servers::calls(&primary, "hello");

    thread::scope(|scope| {
        let waiter = scope.spawn(|| lock(&url, "k").acquire_within(LIMIT));
        // One `HELLO` is the waiter's greeting, and each further one is a heartbeat.
        eventually(LIMIT, "two heartbeats", || servers::calls(&primary, "hello") >= before + 3);
        drop(guard);
        drop(waiter.join().unwrap().unwrap());
    });
}

#[test]
fn by_default_the_replica_has_each_grant_and_commit_when_it_is_reported() {
    with_each_kind(|kind| {
        let (primary, replica, _) = pair(kind);
        let before = waits(&primary);
        let guard = lock(&primary.url(), "k").acquire_within(LIMIT).unwrap();
        assert_eq!(servers::get(&replica, "k").bytes(), Some(guard.token().as_bytes()));
        let after_grant = waits(&primary);
        assert!(after_grant > before, "{kind:?}");
        guard.data().commit([cmd("INCR", "{k}:sold")]).unwrap();
        assert_eq!(servers::get(&replica, "{k}:sold").text(), Some("1"));
        assert!(waits(&primary) > after_grant, "{kind:?}");
    });
}

#[test]
fn zero_replicas_waits_for_none() {
    let (primary, replica, _) = pair(ServerKind::ALL[0]);
    let before = waits(&primary);
    let _frozen = replica.freeze_process();
    let guard = lock(&format!("{}?replicas=0", primary.url()), "k").try_acquire().unwrap().unwrap();
    guard.data().commit([cmd("INCR", "{k}:sold")]).unwrap();
    assert_eq!(waits(&primary), before);
}

#[test]
fn by_default_the_end_of_a_replica_fails_no_call() {
    let (primary, replica, _) = pair(ServerKind::ALL[0]);
    let lock = lock(&primary.url(), "k");
    lock.acquire_within(LIMIT).unwrap().release().unwrap();
    drop(replica);
    let guard = lock.try_acquire().unwrap().unwrap();
    // A replica is expected back for as long as the primary keeps its backlog.
    assert!(primary.cmd(&["CONFIG", "SET", "repl-backlog-ttl", "1"]).is_ok());
    eventually(LIMIT, "a commit needs no WAIT", || {
        let before = waits(&primary);
        guard.data().commit([cmd("INCR", "{k}:sold")]).unwrap();
        waits(&primary) == before
    });
}

#[test]
fn a_user_that_may_not_wait_is_told_before_its_first_grant() {
    with_each_kind(|kind| {
        let (primary, _replica, _) = pair(kind);
        let working = lock(&primary.url(), "other");
        working.acquire_within(LIMIT).unwrap().release().unwrap();
        primary.cmd(&["ACL", "SETUSER", "default", "-wait"]);

        let error = lock(&primary.url(), "k").acquire().unwrap_err().to_string();
        assert!(error.contains("+wait") && error.contains("replicas=0"), "{error}");
        servers::eventually_free(&primary, "k");
        working.acquire_within(LIMIT).unwrap().release().unwrap();
    });
}

/// redisson/redisson#4822
#[test]
fn a_grant_counts_only_once_wait_has_counted_the_replica() {
    with_each_kind(|kind| {
        let (primary, replica, url) = pair(kind);
        let first = lock(&url, "k");
        first.acquire_within(LIMIT).unwrap().release().unwrap();
        let frozen = replica.freeze_process();
        let error = first.try_acquire().unwrap_err();
        assert!(matches!(error, AcquireError::NoQuorum(_)), "{error}");
        servers::eventually_free(&primary, "k");
        drop(frozen);
        let guard = lock(&url, "k").acquire_within(LIMIT).unwrap();
        assert_eq!(servers::get(&replica, "k").bytes(), Some(guard.token().as_bytes()));
    });
}

/// Valkey and Redis 8 answer a `WAIT` at once if its connection has written nothing.
#[test]
fn a_resent_commit_is_not_confirmed_while_the_replica_lacks_it() {
    with_each_kind(|kind| {
        let (primary, replica, _) = pair(kind);
        let proxy = Proxy::to(&primary);
        let lock = lock(&format!("{}?replicas=1", proxy.url()), "k");
        let guard = lock.acquire_within(LIMIT).unwrap();
        let sell = || guard.data().commit([cmd("INCR", "{k}:sold")]);
        sell().unwrap();
        assert_eq!(servers::get(&replica, "{k}:sold").text(), Some("1"));

        let _frozen = replica.freeze_process();
        proxy.drop_next_replies_then_cut(1);
        let error = sell().expect_err(&format!("{kind:?}")).to_string();

        assert!(error.contains("may have been applied"), "{error}");
        assert_eq!(servers::get(&primary, "{k}:sold").text(), Some("2"));
    });
}

/// redisson/redisson#5586
#[test]
fn a_server_without_wait_serves_the_default_and_refuses_the_setting() {
    let server = servers::private().args(["--rename-command", "WAIT", ""]).start();
    let guard = lock(&server.url(), "k").acquire().unwrap();
    guard.extend(2 * LONG).unwrap();
    guard.release().unwrap();
    assert!(!server.cmd(&["INFO", "errorstats"]).text().unwrap().contains("errorstat_"));
    let error =
        lock(&format!("{}?replicas=1", server.url()), "k").acquire_within(LIMIT).unwrap_err();
    assert!(error.to_string().contains("refuses WAIT, which ?replicas=N needs"), "{error}");
    servers::eventually_free(&server, "k");
}
