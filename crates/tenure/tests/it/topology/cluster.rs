//! A cluster: finding the primary of a lock, and following its failover.

use std::sync::atomic::{AtomicUsize, Ordering};

use tenure::{AcquireError, Level, LossReason, NodeErrorKind};
use tenure_testkit::{
    Cluster, Refusal, RefusingProxy, Server, ServerKind, TempDir, eventually, unique_key,
};

use super::{TTL, is_renewed, key_at, listen_at, lock, outlast};
use crate::{
    LIMIT, secs,
    servers::{self, connect, with_each_kind},
    wait::line::{Line, channels},
};

#[test]
fn the_address_of_any_node_leads_to_every_lock() {
    let cluster = servers::shards();
    for node in cluster.servers() {
        let client = connect(&node.url());
        for primary in cluster.primaries() {
            let key = key_at(cluster, primary);
            let guard = client.lock(&key).acquire_within(LIMIT).unwrap();
            assert_eq!(servers::get(primary, &key).bytes(), Some(guard.token().as_bytes()));
            guard.release().unwrap();
        }
    }
}

#[test]
fn a_seed_that_is_down_does_not_matter() {
    let gone = servers::private().start();
    gone.kill();
    let seeds = format!("://127.0.0.1:{},", gone.port().unwrap());
    let url = servers::shards().url().replace("://", &seeds);
    lock(&url, &unique_key("seed")).acquire_within(LIMIT).unwrap().release().unwrap();
}

#[test]
fn a_free_lock_needs_no_channel_and_a_busy_one_a_sharded_one() {
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0).start();
    let key = unique_key("channel");
    let primary = cluster.primary_of(&key);
    let sharded = || primary.cmd(&["PUBSUB", "SHARDCHANNELS"]).array().len();
    let guard = lock(&cluster.url(), &key).acquire_within(LIMIT).unwrap();
    assert_eq!(sharded(), 0);
    let waiter = lock(&cluster.url(), &key);
    let mut line = Line::before(lock(&cluster.url(), &key));
    line.join(&waiter);
    line.join(&waiter);
    assert_eq!(sharded(), 1);
    assert_eq!(cluster.slot_of(&channels(primary, &key)[0]), cluster.slot_of(&key));
    let classic = servers::calls(primary, "publish");
    guard.release().unwrap();
    line.was_served_in_order();
    assert!(servers::calls(primary, "spublish") >= 2);
    // Only the test of the channel may have gone to all nodes.
    assert!(servers::calls(primary, "publish") <= classic + 1);
    eventually(LIMIT, "the subscription ends", || {
        waiter.inspect().unwrap();
        sharded() == 0
    });
    waiter.try_acquire().unwrap().unwrap().release().unwrap();
}

#[test]
fn holder_and_waiters_follow_a_planned_failover() {
    with_each_kind(|kind| {
        let cluster = Cluster::start(kind);
        let key = unique_key("failover");
        let guard = lock(&cluster.url(), &key).ttl(2 * TTL).acquire_within(LIMIT).unwrap();
        let mut line = Line::before(lock(&cluster.url(), &key));
        for _ in 0..3 {
            line.join(&lock(&cluster.url(), &key));
        }
        let replica = cluster.replicas_of(&key)[0];
        cluster.fail_over(replica);
        listen_at(replica, &key, 3);
        is_renewed(&guard);
        guard.release().unwrap();
        line.was_served_in_order();
    });
}

/// The client knows only the address of the primary that fails.
#[test]
fn a_waiter_finds_the_successor_of_a_killed_or_frozen_primary() {
    for is_killed in [true, false] {
        let cluster = Cluster::start(ServerKind::Redis70);
        let key = unique_key("crash");
        let primary = cluster.primary_of(&key);
        let replica = cluster.replicas_of(&key)[0];
        let holder = lock(&cluster.url(), &key);
        let guard = holder.acquire_within(LIMIT).unwrap();
        // This client has its map already, so the next read is the waiter's.
        let mut line = Line::before(holder);
        let reads = servers::calls(primary, "cluster|slots");
        line.join(&lock(&primary.url(), &key));
        eventually(LIMIT, "it has the map", || servers::calls(primary, "cluster|slots") > reads);
        is_replicated(primary);
        let frozen = primary.freeze_process();
        if is_killed {
            primary.kill();
        }
        cluster.take_over(replica);
        listen_at(replica, &key, 1);
        drop(guard);
        line.next();
        drop(frozen);
    }
}

/// Without the map, the client could not find the successor of the only node that it knows.
#[test]
fn a_client_with_one_address_asks_until_it_has_the_map() {
    let server = Server::builder(ServerKind::Redis70).cluster().start();
    let reads = AtomicUsize::new(0);
    let proxy = RefusingProxy::to(&server, move |command| {
        let is_refused = command[0] == b"CLUSTER" && reads.fetch_add(1, Ordering::Relaxed) < 2;
        is_refused.then(|| Refusal::Error("BUSY Redis is busy running a script".into()))
    });
    let _guard = lock(&proxy.url(), "idle").acquire_within(LIMIT).unwrap();
    eventually(LIMIT, "it has the map", || servers::calls(&server, "cluster|slots") > 0);
}

/// Waits until the replica has all writes so far.
fn is_replicated(primary: &Server) {
    let mut raw = primary.raw();
    let key = raw.cmd(&["RANDOMKEY"]);
    raw.cmd(&["PEXPIRE", key.text().unwrap(), "600000"]);
    assert_eq!(raw.cmd(&["WAIT", "1", "9000"]).int(), 1);
}

#[test]
fn a_lock_that_the_new_primary_lacks_is_reported_as_lost() {
    let cluster = Cluster::start(ServerKind::Redis70);
    let key = unique_key("lost");
    let primary = cluster.primary_of(&key);
    let replica = cluster.replicas_of(&key)[0];
    // It cannot log in again, so it misses all further writes.
    assert!(replica.cmd(&["CONFIG", "SET", "masterauth", "x", "masteruser", "nobody"]).is_ok());
    primary.cmd(&["CLIENT", "KILL", "TYPE", "replica"]);
    let guard = lock(&cluster.url(), &key).ttl(2 * TTL).acquire_within(LIMIT).unwrap();
    cluster.take_over(replica);
    assert_eq!(guard.lost(), LossReason::Gone);
}

#[test]
fn a_frozen_shard_costs_only_its_own_locks() {
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0).start();
    let client = connect(&cluster.url());
    let hold = |primary| {
        let keys = std::iter::repeat_with(|| key_at(&cluster, primary)).take(5);
        keys.map(|key| client.lock(key).ttl(TTL).acquire_within(LIMIT).unwrap()).collect::<Vec<_>>()
    };
    // It has the key that a script without a lock declares.
    let hung = cluster.primary_of("tenure:marker");
    let healthy = cluster.primaries().into_iter().find(|it| it.port() != hung.port()).unwrap();
    let free = key_at(&cluster, healthy);
    let lost = hold(hung);
    let kept = hold(healthy);
    let _frozen = hung.freeze_process();
    lost.iter().for_each(|guard| assert_eq!(guard.lost(), LossReason::Expired));
    kept.iter().for_each(is_renewed);
    client.lock(free).acquire_within(LIMIT).unwrap().release().unwrap();
}

#[test]
fn one_shard_works_at_an_address_that_it_does_not_announce() {
    let closed = servers::private().start();
    closed.kill();
    let port = closed.port().unwrap().to_string();
    let announces = ["--cluster-announce-ip", "127.0.0.1", "--cluster-announce-port", &port];
    let server = Server::builder(ServerKind::Redis70).cluster().args(announces).start();
    let guard = lock(&server.url(), "k").ttl(TTL).acquire_within(LIMIT).unwrap();
    server.cmd(&["CLIENT", "KILL", "TYPE", "normal"]);
    outlast(TTL + secs(1));
    guard.release().unwrap();

    let seed = server.url().replace("redis:", "redis-cluster:");
    let AcquireError::NoQuorum(none) = lock(&seed, "k").acquire().unwrap_err() else { panic!() };
    assert_eq!(none.failed[0].kind(), NodeErrorKind::Unreachable);
    let text = AcquireError::NoQuorum(none).to_string();
    let announcer = format!("127.0.0.1:{} has announced this address", server.port().unwrap());
    for part in [&format!("127.0.0.1:{port} cannot be reached"), &announcer, "cluster-announce-ip"]
    {
        assert!(text.contains(part), "{text}");
    }
}

/// The first is the user of docs/cluster.md, and the second that of a single server.
#[test]
fn restricted_users_share_a_queue_in_order() {
    let permissions = |page: &str| {
        let (_, rest) = page.split_once("ACL SETUSER app ").unwrap();
        rest.split("```").next().unwrap().split_whitespace().map(str::to_owned).collect::<Vec<_>>()
    };
    let of_server = permissions(include_str!("../../../../../docs/acl.md"));
    let of_cluster = permissions(include_str!("../../../../../docs/cluster.md"));
    let cluster = Cluster::builder(ServerKind::Valkey91).replicas(0).start();
    for server in cluster.servers() {
        for (user, more) in [("new", &of_cluster[..]), ("old", &[])] {
            let head = ["ACL", "SETUSER", user].map(str::to_owned);
            assert!(server.cmd(&[&head[..], &of_server, more].concat()).is_ok());
        }
    }
    let dir = TempDir::new();
    let file = dir.path().join("password");
    std::fs::write(&file, "password").unwrap();
    let new = format!("{}?password_file={}", cluster.url().replace("//", "//new@"), file.display());
    let old = cluster.servers()[0].url().replace("//", "//old:password@");
    for key in ["order:1", "order:2", "order:3", "order:4"] {
        let guard = lock(&old, key).acquire_within(LIMIT).unwrap();
        let mut line = Line::before(lock(&new, key));
        for url in [&new, &old, &old, &new] {
            line.join(&lock(url, key));
        }
        listen_at(cluster.primary_of(key), key, 4);
        guard.release().unwrap();
        line.was_served_in_order();
        assert_eq!(lock(&new, key).nodes().unwrap()[0].level, Some(Level::A));
    }
}

#[cfg(feature = "tls")]
#[test]
fn an_announced_ip_may_have_the_name_of_the_seed_or_its_own() {
    let authority = tenure_testkit::Authority::new();
    for name in ["localhost", "127.0.0.1"] {
        let certificate = authority.sign(&[name]);
        let cluster = Cluster::builder(ServerKind::Redis70).replicas(0).tls(&certificate).start();
        let port = cluster.servers()[0].tls_port().unwrap();
        // The first seed gives the name. The second one serves if no certificate has that.
        let hosts = format!("localhost:{port},127.0.0.1:{port}");
        let url = format!("rediss-cluster://{hosts}?ca={}", authority.ca().display());
        for primary in cluster.primaries() {
            let key = key_at(&cluster, primary);
            lock(&url, &key).acquire_within(LIMIT).unwrap().release().unwrap();
        }
    }
}
