//! Several addresses that lead to one server.

use tenure::{
    LockOptions,
    blocking::Client,
    error::{AcquireError, NodeErrorKind},
};
use tenure_testkit::{Server, ServerKind, TempDir, eventually, scale, unique_key};

use super::unreachable;
use crate::{
    LIMIT, LONG,
    nodes::{all_catch_up, client_of, name, quorum, replicate},
    servers,
};

/// A server with a port and a socket, and the addresses of both.
fn twice(kind: ServerKind, dir: &TempDir) -> (Server, [String; 2]) {
    let socket = dir.path().join("s");
    let path = socket.to_str().unwrap().to_owned();
    let server = Server::builder(kind).tcp().args(["--unixsocket", &*path]).start();
    servers::open([&server]);
    let urls = [server.url(), format!("redis+unix://{path}")];
    (server, urls.map(|url| format!("{url}?durable=yes")))
}

#[test]
fn two_addresses_of_one_server_are_never_two_votes() {
    for round in 0..scale(6, 300) {
        let dir = TempDir::new();
        let key = unique_key("twice");
        let (server, [port, socket]) = twice(ServerKind::ALL[round % 3], &dir);
        for _ in 0..5 {
            let urls = [&*port, &*socket, &unreachable(0)].join(",");
            let lock = Client::connect(&urls)
                .unwrap()
                .lock(&key)
                .with_options(LockOptions::new().ttl(LONG).node_limit(LIMIT));
            let failed = lock.try_acquire();
            let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
            assert!(none.granted <= 1 && none.needed == 2, "{none:?}");
            let same = none.failed.iter().find(|e| e.kind() == NodeErrorKind::SameServer).unwrap();
            let node = same.node();
            let other = std::error::Error::source(same).unwrap().to_string();
            let names = [name(&server), dir.path().join("s").display().to_string()];
            let [second, first] = if node == names[0] { [0, 1] } else { [1, 0] };
            assert_eq!(node, names[second]);
            assert!(other.contains(&names[first]), "{other}");
            assert!(!same.is_retryable());
        }
        eventually(LIMIT, "nothing is left", || !servers::exists(&server, &key));
    }
}

/// Replies over the second address do not count. The real servers still decide.
#[test]
fn the_distinct_servers_decide_without_the_second_address() {
    let dir = TempDir::new();
    let key = unique_key("beside");
    let (server, [port, socket]) = twice(ServerKind::Redis70, &dir);
    let other = quorum(1);
    let client = Client::connect(&[port, other.url_with("durable=yes"), socket].join(",")).unwrap();
    let lock = client.lock(&key).ttl(LONG).node_limit(LIMIT);
    let guard = lock.acquire_within(LIMIT).unwrap();
    assert!(lock.try_acquire().unwrap().is_none());
    assert!(lock.inspect().unwrap().held.is_some());
    guard.extend(LONG).unwrap();
    guard.release().unwrap();
    let of_kind = |kind| {
        move |report: &&tenure::inspect::NodeReport| {
            report.trouble.as_ref().is_some_and(|trouble| trouble.kind() == kind)
        }
    };
    let reports = lock.nodes().unwrap();
    assert_eq!(reports.iter().filter(of_kind(NodeErrorKind::SameServer)).count(), 1);
    assert_eq!(reports.iter().filter(|report| report.trouble.is_none()).count(), 2);
    eventually(LIMIT, "nothing is left", || !servers::exists(&server, &key));
}

/// A release over this address would delete the key behind the address that counts.
#[test]
fn a_known_second_address_gets_no_requests() {
    let dir = TempDir::new();
    let key = unique_key("once");
    let (server, [port, socket]) = twice(ServerKind::Valkey91, &dir);
    let other = quorum(1);
    let client = Client::connect(&[port, other.url_with("durable=yes"), socket].join(",")).unwrap();
    let lock = client.lock(&key).ttl(LONG).node_limit(LIMIT);
    let troubles = || lock.nodes().unwrap().iter().filter(|one| one.trouble.is_some()).count();
    assert_eq!(troubles(), 1);
    let mut monitor = server.monitor();
    lock.acquire_within(LIMIT).unwrap().release().unwrap();
    assert_eq!(troubles(), 1, "whose clock was asked behind all else");
    let lines = monitor.so_far();
    let asked = lines.iter().filter(|line| line.contains("\"EVAL") && line.contains(&key));
    assert_eq!(asked.count(), 3, "an acquisition, a release and a look: {lines:?}");
}

/// A replica repeats the replies of its primary, and is not an independent server.
#[test]
fn a_replica_has_no_vote_and_is_named() {
    let nodes = quorum(3);
    let key = unique_key("role");
    replicate(&nodes.servers()[2], &nodes.servers()[0]);
    let lock = client_of(&nodes).lock(&key).ttl(LONG).node_limit(LIMIT);
    lock.acquire_within(LIMIT).unwrap().release().unwrap();
    all_catch_up(&lock);
    nodes.servers()[1].kill();
    let failed = lock.try_acquire();
    let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
    let why: Vec<_> = none.failed.iter().map(|error| (error.node(), error.kind())).collect();
    assert!(why.contains(&(&name(&nodes.servers()[2]), NodeErrorKind::ReadOnly)), "{why:?}");
    let reports = lock.nodes().unwrap();
    let kinds =
        reports.iter().map(|report| report.trouble.as_ref().map(tenure::error::NodeError::kind));
    let expected = [None, Some(NodeErrorKind::Unreachable), Some(NodeErrorKind::ReadOnly)];
    assert_eq!(kinds.collect::<Vec<_>>(), expected);
}
