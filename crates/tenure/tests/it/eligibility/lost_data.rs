//! Servers that lose data in ways that neither their uptime nor a connection reveals, and clients
//! that are new to them.

use std::time::Duration;

use tenure::{
    LockOptions,
    blocking::{Client, LockGuard},
    error::{AcquireError, InspectError, NodeErrorKind},
};
use tenure_testkit::{Builder, Deployment, Server, ServerKind, eventually, unique_key};

use super::{
    replication::{expire_backlog, fail_over_and_back, field, follow, promote},
    unreachable,
};
use crate::{
    LIMIT, LONG,
    nodes::{client_of, name, quorum, quorum_of, quorum_with},
    results::without_late,
    secs,
    servers::eventually_free,
};

/// A client holds the lock on the first two of three servers, and cannot reach the third.
fn holder(nodes: &Deployment, key: &str) -> LockGuard {
    // Not `?durable=yes`: a holder reconnects at once, and would vouch for a restored snapshot.
    let urls =
        format!("{},{},{}", nodes.servers()[0].url(), nodes.servers()[1].url(), unreachable(0));
    let client = Client::connect(&urls).unwrap();
    let lock = client.lock(key).with_options(LockOptions::new().ttl(LONG));
    let guard = lock.acquire_within(LIMIT).unwrap();
    eventually(LIMIT, "both have its key", || nodes.having(key, guard.token().as_bytes()) == 2);
    guard
}

/// The second of three servers loses the lock, but keeps or gets everything that would make clients
/// trust it. Later clients must not get the lock while it is held, however often they request it.
fn nobody_else_gets_in(with: fn(Builder) -> Builder, forget: impl Fn(&Deployment)) {
    let nodes = quorum_with(3, with);
    let key = unique_key("forgets");
    let guard = holder(&nodes, &key);
    forget(&nodes);
    stays_out(&nodes, &key, guard);
}

/// Requires that the second server has no vote on the lock, which it has forgotten.
fn stays_out(nodes: &Deployment, key: &str, guard: LockGuard) {
    for visit in 0..3 {
        // Runs without `?durable=yes`, and with it: deleted data is gone in both cases.
        for urls in [nodes.url(), nodes.url_with("durable=yes")] {
            let lock = Client::connect(&urls)
                .unwrap()
                .lock(key)
                .with_options(LockOptions::new().ttl(LONG).node_limit(LIMIT));
            let failed = lock.try_acquire();
            let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{visit}: {failed:?}") };
            let failed = without_late(&none);
            let why: Vec<_> = failed.iter().map(|of| (of.node(), of.kind())).collect();
            assert_eq!(
                why,
                [(&*name(&nodes.servers()[1]), NodeErrorKind::Restarted)],
                "visit {visit}"
            );
            let left = failed[0].votes_in().unwrap();
            // The TTL, and 1 % for the drift.
            assert!(left > LONG / 2 && left <= LONG + secs(7), "visit {visit}: {left:?}");
            let state = lock.inspect();
            assert!(matches!(state, Err(InspectError::Unanswered(_))), "not free: {state:?}");
        }
    }
    assert_eq!(
        guard.ensure_held().map_err(|loss| loss.reason),
        Ok(()),
        "the test took longer than a lease"
    );
    assert!(guard.release().is_err(), "a majority has forgotten it");
}

#[test]
fn a_new_client_does_not_trust_an_uptime_raised_by_a_clock_step() {
    nobody_else_gets_in(Builder::shim, |nodes| {
        nodes.servers()[1].kill();
        nodes.servers()[1].restart_empty();
        nodes.servers()[1].clock().step_ms(3_600_000);
        let uptime =
            || field(&nodes.servers()[1], "uptime_in_seconds:").parse::<i64>().unwrap() > 3_600;
        eventually(LIMIT, "its uptime is an hour", uptime);
    });
}

fn replicate(server: &Server, primary: &Server) {
    let run = field(server, "run_id:");
    follow(server, primary);
    promote(server);
    assert_eq!(field(server, "run_id:"), run, "the same run");
}

#[test]
fn a_former_replica_of_an_empty_server_has_no_vote() {
    nobody_else_gets_in(
        |of| of,
        |nodes| {
            let empty = Server::builder(nodes.servers()[1].kind()).tcp().start();
            replicate(&nodes.servers()[1], &empty);
        },
    );
}

/// The primary has its own marker, which the replica receives with the data.
#[test]
fn a_former_replica_of_another_voter_has_no_vote_by_its_marker() {
    nobody_else_gets_in(
        |of| of,
        |nodes| {
            // Both servers are of one kind, since not every server accepts the data of the others.
            let other = quorum_of([Server::builder(nodes.servers()[1].kind()).tcp().start()]);
            replicate(&nodes.servers()[1], &other.servers()[0]);
            assert!(
                nodes.servers()[1].cmd(&["EXISTS", "tenure:marker"]).int() == 1,
                "it came along"
            );
        },
    );
}

/// The marker returns with the server's own run, and the expired backlog clears `master_replid2`.
#[test]
fn a_failover_and_back_is_noticed_after_the_backlog_has_expired() {
    for forgets_in in ServerKind::ALL {
        let kinds = [ServerKind::Redis70, forgets_in, ServerKind::Redis70];
        let nodes = quorum_of(kinds.into_iter().map(|kind| Server::builder(kind).tcp().start()));
        let key = unique_key("failed-back");
        let mut guard = None;
        fail_over_and_back(&nodes.servers()[1], || guard = Some(holder(&nodes, &key)));
        expire_backlog(&nodes.servers()[1]);
        stays_out(&nodes, &key, guard.unwrap());
    }
}

/// It has the marker of another run and no second id, as a durable server has after a restart.
#[test]
fn a_former_replica_whose_backlog_expired_has_no_vote_even_if_durable() {
    let nodes = quorum(3);
    let key = unique_key("not-restarted");
    let guard = holder(&nodes, &key);
    let other = quorum_of([Server::builder(nodes.servers()[1].kind()).tcp().start()]);
    replicate(&nodes.servers()[1], &other.servers()[0]);
    expire_backlog(&nodes.servers()[1]);
    let reports = client_of(&nodes).nodes().unwrap();
    let kind = reports[1].trouble.as_ref().map(tenure::error::NodeError::kind);
    assert_eq!(kind, Some(NodeErrorKind::Restarted));
    stays_out(&nodes, &key, guard);
}

#[test]
fn a_flushed_server_has_no_vote() {
    nobody_else_gets_in(
        |of| of,
        |nodes| {
            assert!(nodes.servers()[1].cmd(&["FLUSHALL"]).is_ok());
        },
    );
}

/// A server that evicts one key without an expiry may have evicted others.
#[test]
fn a_server_whose_marker_and_key_were_evicted_has_no_vote() {
    nobody_else_gets_in(
        |of| of,
        |nodes| {
            for key in nodes.servers()[1].cmd(&["KEYS", "*"]).array() {
                nodes.servers()[1].cmd(&[b"DEL", key.bytes().unwrap()]);
            }
        },
    );
}

#[test]
fn a_server_whose_databases_were_swapped_has_no_vote() {
    nobody_else_gets_in(
        |of| of,
        |nodes| {
            // The other database also contained locks.
            let other = Client::connect(&format!("{}/1", nodes.servers()[1].url())).unwrap();
            assert!(other.open_new(LONG).unwrap()[0].is_opened);
            assert!(nodes.servers()[1].cmd(&["SWAPDB", "0", "1"]).is_ok());
        },
    );
}

/// The snapshot contains the marker, but not the lock.
#[test]
fn a_server_restored_from_an_older_snapshot_has_no_vote() {
    let nodes = quorum(3);
    let key = unique_key("restored");
    assert!(nodes.servers()[1].cmd(&["SAVE"]).is_ok());
    let guard = holder(&nodes, &key);
    nodes.servers()[1].kill();
    nodes.servers()[1].start_again();
    assert_eq!(
        nodes.servers()[1].cmd(&["EXISTS", "tenure:marker", &key]).int(),
        1,
        "the marker alone"
    );
    let lock = Client::connect(&nodes.url())
        .unwrap()
        .lock(&key)
        .with_options(LockOptions::new().ttl(LONG));
    let failed = lock.with_options(lock.options().clone().node_limit(LIMIT)).try_acquire();
    let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
    assert_eq!(none.failed[0].node(), name(&nodes.servers()[1]));
    assert!(guard.release().is_err(), "a majority has forgotten it");
}

/// No lock was ever held, so nobody has to wait: an operator declares that once.
#[test]
fn servers_opened_by_hand_vote_at_once_and_one_that_forgot_is_not_opened() {
    let new = ServerKind::ALL.map(|kind| Server::builder(kind).tcp().start());
    let urls: Vec<_> = new.iter().map(Server::url).collect();
    let client = Client::connect(&urls.join(",")).unwrap();
    let opened = |client: &Client| {
        let reports = client.open_new(LONG).unwrap();
        reports.iter().map(|of| (of.is_opened, of.trouble.is_none())).collect::<Vec<_>>()
    };
    assert_eq!(opened(&client), [(true, true); 3]);
    assert_eq!(opened(&client), [(false, true); 3]);
    let lock = client.lock(unique_key("opened")).ttl(LONG).node_limit(LIMIT);
    lock.try_acquire().unwrap().unwrap().release().unwrap();
    // The server has a marker, and was a replica after it was written.
    fail_over_and_back(&new[2], || {});
    assert_eq!(opened(&client), [(false, true), (false, true), (false, false)]);
    assert!(matches!(
        Client::connect(&urls[0]).unwrap().open_new(Duration::ZERO),
        Err(InspectError::Config { .. })
    ));
}

/// A value that is not a marker belongs to somebody, and stays.
#[test]
fn an_invalid_marker_is_left_alone_and_named() {
    let nodes = quorum(3);
    let key = unique_key("unusable");
    for node in &nodes.servers()[1..] {
        assert_eq!(node.cmd(&["DEL", "tenure:marker"]).int(), 1);
        assert_eq!(node.cmd(&["RPUSH", "tenure:marker", "x"]).int(), 1);
    }
    let failed =
        client_of(&nodes).lock(&key).with_options(LockOptions::new().node_limit(LIMIT)).acquire();
    let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
    let unusable = without_late(&none);
    assert_eq!(unusable.len(), 2, "{none:?}");
    assert!(unusable.iter().all(|of| of.kind() == NodeErrorKind::MarkerUnusable), "{none:?}");
    assert_eq!(nodes.servers()[1].cmd(&["LLEN", "tenure:marker"]).int(), 1);
    nodes.servers().iter().for_each(|node| eventually_free(node, &key));
}

#[test]
fn only_servers_are_opened_by_hand() {
    let one_of_two = format!("{},memory://{}", unreachable(0), unique_key("opened"));
    let local = cfg!(feature = "sqlite").then_some("local:");
    for addresses in ["memory://", &one_of_two].into_iter().chain(local) {
        let refused = Client::connect(addresses).unwrap().open_new(LONG);
        let Err(InspectError::Config { error, .. }) = refused else { panic!("{refused:?}") };
        assert!(error.to_string().contains("only servers"), "{error}");
    }
}
