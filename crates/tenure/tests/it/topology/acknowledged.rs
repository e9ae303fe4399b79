//! `?replicas=N`: grants and renewals that count only once replicas have them.

use tenure::{AcquireError, LossReason, NodeErrorKind, Period};
use tenure_testkit::{SentinelGroup, Server, ServerKind, eventually};

use super::{TTL, lock};
use crate::{
    LIMIT,
    servers::{self, with_each_kind},
    wait::line::Line,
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

fn assert_unacknowledged(error: &AcquireError) {
    let AcquireError::NoQuorum(none) = error else { panic!("{error}") };
    assert_eq!(none.failed[0].kind(), NodeErrorKind::NotAcknowledged, "{error}");
}

/// redisson/redisson#4822
#[test]
fn a_grant_that_no_replica_acknowledges_is_undone() {
    with_each_kind(|kind| {
        let (primary, replica, url) = pair(kind);
        let first = lock(&url, "k");
        first.acquire_within(LIMIT).unwrap().release().unwrap();
        let frozen = replica.freeze_process();
        for _ in 0..10 {
            assert_unacknowledged(&first.try_acquire().unwrap_err());
            servers::eventually_free(&primary, "k");
        }
        drop(frozen);
        let guard = lock(&url, "k").acquire_within(LIMIT).unwrap();
        assert_eq!(servers::get(&replica, "k").bytes(), Some(guard.token().as_bytes()));
    });
}

#[test]
fn no_way_to_a_lease_avoids_the_replicas() {
    let (primary, replica, url) = pair(ServerKind::Redis88);
    let unacknowledged = lock(&primary.url(), "k");
    let acknowledged = lock(&url, "k");
    let token = unacknowledged.acquire().unwrap().detach();
    let frozen = replica.freeze_process();
    assert_unacknowledged(&acknowledged.resume(token.clone()).unwrap_err());
    assert_eq!(servers::get(&primary, "k").bytes(), Some(token.as_bytes()));

    let mut line = Line::before(unacknowledged.clone());
    line.join(&acknowledged);
    let waits = servers::calls(&primary, "wait");
    unacknowledged.release(&token).unwrap();
    // A waiter that had accepted the hand-over would not ask again.
    eventually(LIMIT, "it asks again", || servers::calls(&primary, "wait") > waits + 1);
    drop(frozen);
    assert_eq!(line.all().len(), 1);

    let _frozen = replica.freeze_process();
    let _holder = unacknowledged.acquire().unwrap();
    assert_unacknowledged(&acknowledged.steal().unwrap_err());
}

#[test]
fn a_renewal_counts_only_if_it_is_acknowledged_and_a_release_does_not_wait() {
    let (primary, replica, url) = pair(ServerKind::Valkey91);
    let client = servers::connect(&url);
    let [renewed, released] =
        ["a", "b"].map(|key| client.lock(key).ttl(TTL).acquire_within(LIMIT).unwrap());
    let _frozen = replica.freeze_process();
    released.release().unwrap();
    assert_eq!(renewed.lost(), LossReason::Expired);
    let text = renewed.ensure_held().unwrap_err().to_string();
    assert!(text.contains("too few acknowledgements") || text.contains("in time"), "{text}");
    assert!(servers::exists(&primary, "a"), "the primary has renewed it");
}

#[test]
fn the_start_of_a_job_is_on_the_replica_before_the_job_begins() {
    let (primary, replica, url) = pair(ServerKind::Redis70);
    let mut monitor = primary.monitor();
    let _run = lock(&url, "job").once(&Period::named("today")).unwrap();
    assert!(servers::exists(&replica, "{job}:tenure.run.period.today"));
    let lines = monitor.so_far();
    let record = lines.iter().rposition(|line| line.contains("tenure.run.last")).unwrap();
    assert!(lines[record..].iter().any(|line| line.contains("\"WAIT\"")), "{lines:#?}");
}

/// redisson/redisson#5586
#[test]
fn a_server_without_wait_serves_the_default_and_refuses_the_setting() {
    let server = servers::private().args(["--rename-command", "WAIT", ""]).start();
    let guard = lock(&server.url(), "k").acquire().unwrap();
    guard.extend(TTL).unwrap();
    guard.release().unwrap();
    assert!(!server.cmd(&["INFO", "errorstats"]).text().unwrap().contains("errorstat_"));
    let error =
        lock(&format!("{}?replicas=1", server.url()), "k").acquire_within(LIMIT).unwrap_err();
    assert!(error.to_string().contains("refuses WAIT, which ?replicas=N needs"), "{error}");
    servers::eventually_free(&server, "k");
}

/// The old primary has lost a replica, so it gives no lock that the new one would lack.
#[test]
fn a_replaced_primary_grants_nothing_to_a_client_that_asks_for_all_replicas() {
    let group = SentinelGroup::start(ServerKind::Redis70);
    let old = group.primary();
    assert!(old.cmd(&["ACL", "SETUSER", "default", "-slaveof", "-replicaof"]).is_ok());
    group.fail_over();
    assert_unacknowledged(
        &lock(&format!("{}?replicas=2", old.url()), "k").try_acquire().unwrap_err(),
    );
    lock(&old.url(), "control").try_acquire().unwrap().unwrap().release().unwrap();
}
