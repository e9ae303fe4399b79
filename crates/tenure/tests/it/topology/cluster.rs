//! A cluster: finding the primary of a lock, and following its failover.

use tenure::inspect::Level;
use tenure_testkit::{Cluster, ServerKind, TempDir, unique_key};

use super::{key_at, listen_at, lock};
use crate::{
    LIMIT,
    servers::{self, connect, with_each_kind},
    wait::line::Line,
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
fn holder_and_waiters_follow_cluster_failover() {
    with_each_kind(|kind| {
        let cluster = Cluster::start(kind);
        let key = unique_key("failover");
        let guard = lock(&cluster.url(), &key).acquire_within(LIMIT).unwrap();
        let mut line = Line::before(lock(&cluster.url(), &key));
        for _ in 0..3 {
            line.join(&lock(&cluster.url(), &key));
        }
        let replica = cluster.replicas_of(&key)[0];
        cluster.fail_over(replica);
        listen_at(replica, &key, 3);
        guard.revalidate().unwrap();
        guard.release().unwrap();
        line.was_served_in_order();
    });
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
    for key in ["lock:order:1", "lock:order:2", "lock:order:3", "lock:order:4"] {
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
