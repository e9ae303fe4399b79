//! Ordinary administration costs no lock, and an operator can open a server that is closed.

use std::time::Duration;

use tenure::{
    LockOptions,
    blocking::Client,
    error::{InspectError, NodeErrorKind},
};
use tenure_testkit::{Deployment, Server, eventually, unique_key};

use super::replication::{back_up, expire_backlog, fail_over_and_back, field, promote};
use crate::{
    LIMIT,
    nodes::{all_catch_up, quorum},
    secs,
};

const DAY: Duration = secs(86_400);

/// A client that does not declare the servers durable.
fn client(nodes: &Deployment) -> Client {
    Client::connect(&nodes.url()).unwrap()
}

/// Each event changes the `master_replid` of every server while a lock is held.
fn costs_nothing(nodes: &Deployment, events: &[fn(&Server)]) {
    let client = client(nodes);
    let options = LockOptions::new().ttl(secs(600)).node_limit(LIMIT);
    let lock = client.lock(unique_key("kept")).with_options(options.clone());
    let guard = lock.acquire_within(LIMIT).unwrap();
    for (index, event) in events.iter().enumerate() {
        all_catch_up(&lock);
        for server in nodes.servers() {
            let before = field(server, "master_replid:");
            event(server);
            assert_ne!(field(server, "master_replid:"), before, "event {index}");
        }
        for report in lock.clone().node_limit(LIMIT).nodes().unwrap() {
            assert!(report.trouble.is_none(), "event {index}: {report:?}");
        }
        guard.extend(secs(600)).unwrap();
        let free = client.lock(unique_key("free")).with_options(options.clone());
        free.try_acquire().unwrap().unwrap().release().unwrap();
    }
    guard.release().unwrap();
}

fn backup(server: &Server) {
    drop(back_up(server));
}

/// Nothing can listen on port 0.
fn follow_nobody(server: &Server) {
    assert!(server.cmd(&["REPLICAOF", "127.0.0.1", "0"]).is_ok());
    promote(server);
}

#[test]
fn a_backup_an_expired_backlog_and_an_unreached_primary_cost_no_lock() {
    costs_nothing(&quorum(3), &[backup, follow_nobody, expire_backlog]);
}

#[test]
fn a_backup_of_a_former_replica_costs_no_lock() {
    let nodes = quorum(3);
    nodes.servers().iter().for_each(|server| fail_over_and_back(server, || {}));
    assert!(client(&nodes).reopen(secs(1)).unwrap().iter().all(|report| report.is_opened));
    costs_nothing(&nodes, &[expire_backlog, backup]);
}

fn restart_from_snapshots(nodes: &Deployment) {
    for server in nodes.servers() {
        assert!(server.cmd(&["SAVE"]).is_ok());
        server.kill();
        server.start_again();
        eventually(LIMIT, "it has loaded its data", || field(server, "loading:") == "0");
    }
}

/// For how long each server is closed for locks of this TTL.
fn closed_for(nodes: &Deployment, ttl: Duration) -> Vec<Option<Duration>> {
    let options = LockOptions::new().ttl(ttl).max_ttl(ttl);
    let reports =
        client(nodes).lock("any").with_options(options).node_limit(LIMIT).nodes().unwrap();
    reports.iter().map(|report| Some(report.trouble.as_ref()?.votes_in().unwrap())).collect()
}

#[test]
fn one_long_lock_does_not_close_servers_for_other_locks() {
    let nodes = quorum(3);
    let long = client(&nodes).lock(unique_key("long")).with_options(LockOptions::new().ttl(DAY));
    long.acquire_within(LIMIT).unwrap().release().unwrap();
    all_catch_up(&long);
    restart_from_snapshots(&nodes);
    assert!(closed_for(&nodes, secs(2)).iter().all(|left| left.unwrap() < secs(3)));
    assert!(closed_for(&nodes, DAY).iter().all(|left| left.unwrap() > DAY));
}

#[test]
fn reopening_opens_restarted_servers_and_replaces_the_declared_ttl() {
    let nodes = quorum(3);
    client(&nodes).open_new(DAY).unwrap();
    restart_from_snapshots(&nodes);
    assert!(closed_for(&nodes, secs(2)).iter().all(|left| left.unwrap() > DAY));
    let opened = || {
        let reports = client(&nodes).reopen(secs(60)).unwrap();
        reports.iter().map(|of| (of.is_opened, of.trouble.is_none())).collect::<Vec<_>>()
    };
    assert_eq!(opened(), [(true, true); 3]);
    assert_eq!(opened(), [(false, true); 3]);
    assert_eq!(closed_for(&nodes, DAY), [None; 3]);
    restart_from_snapshots(&nodes);
    let is_a_minute = |left: &Option<Duration>| left.unwrap().as_secs() == 60;
    assert!(closed_for(&nodes, secs(2)).iter().all(is_a_minute));
    let refused = client(&nodes).reopen(Duration::ZERO);
    assert!(matches!(refused, Err(InspectError::Config { .. })), "{refused:?}");
}

#[test]
fn a_server_that_cannot_write_its_marker_is_not_reported_as_opened() {
    let nodes = quorum(3);
    for server in nodes.servers() {
        assert!(server.cmd(&["FLUSHALL"]).is_ok());
        assert!(server.cmd(&["CONFIG", "SET", "maxmemory", "1"]).is_ok());
    }
    let client = client(&nodes);
    for report in [client.open_new(DAY).unwrap(), client.reopen(DAY).unwrap()].concat() {
        let kind = report.trouble.as_ref().map(tenure::error::NodeError::kind);
        assert!(!report.is_opened && kind == Some(NodeErrorKind::OutOfMemory), "{report:?}");
    }
}
