//! `?replicas=N`: grants and renewals that count only once replicas have them.

use tenure::{data::cmd, error::AcquireError};
use tenure_testkit::{Proxy, Server, ServerKind, eventually};

use super::lock;
use crate::{
    LIMIT, LONG,
    servers::{self, with_each_kind},
};

/// A primary with a replica in sync, and the address that asks for it.
fn pair(kind: ServerKind) -> (Server, Server, String) {
    let primary = Server::builder(kind).tcp().args(["--repl-diskless-sync-delay", "0"]).start();
    let port = primary.port().unwrap().to_string();
    let replica = Server::builder(kind).tcp().args(["--replicaof", "127.0.0.1", &port]).start();
    let mut raw = primary.raw();
    raw.cmd(&["SET", "mark", ""]);
    eventually(LIMIT, "the replica follows", || raw.cmd(&["WAIT", "1", "100"]).int() == 1);
    let url = format!("{}?replicas=1", primary.url());
    (primary, replica, url)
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
