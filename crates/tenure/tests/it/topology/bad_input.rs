//! Addresses that do not fit their servers. Each error shows the one to write.

use tenure::{
    Client,
    error::{AcquireError, ConfigError},
};
use tenure_testkit::{Cluster, SentinelGroup, Server, ServerKind, unique_key};

use super::lock;
use crate::{LIMIT, servers};

const OF_SENTINELS: &str = "redis-sentinel://";
const OF_CLUSTER: &str = "redis-cluster://";

/// Checks that a single try and a long wait both fail as bad input, and leave no lock.
fn assert_refused(url: &str, servers: &[Server], instead: &str) {
    let key = unique_key("bad");
    let single = lock(url, &key).try_acquire().unwrap_err();
    let waiting = lock(url, &key).acquire_within(LIMIT).unwrap_err();
    for error in [single, waiting] {
        let is_address = |error: &_| matches!(error, ConfigError::Address { .. });
        assert!(
            matches!(&error, AcquireError::Config { error, .. } if is_address(error)),
            "{error}"
        );
        assert!(error.to_string().contains(instead), "{url}: {error}");
    }
    for server in servers {
        tenure_testkit::eventually(LIMIT, "no lock is left", || {
            server.cmd(&["KEYS", &key]).array().is_empty()
        });
    }
}

fn list(servers: &[Server]) -> String {
    servers.iter().map(Server::url).collect::<Vec<_>>().join(",")
}

/// symfony/symfony#39755
#[test]
fn the_members_of_a_group_or_a_cluster_are_no_quorum() {
    let group = servers::group();
    assert_refused(&list(group.servers()), group.servers(), OF_SENTINELS);
    assert_refused(&list(group.sentinels()), group.servers(), OF_SENTINELS);
    let nodes = servers::shards().servers();
    assert_refused(&list(&nodes[..3]), nodes, OF_CLUSTER);
}

#[test]
fn a_scheme_for_another_kind_of_server_is_refused() {
    let group = servers::group();
    let as_cluster = |server: &Server| server.url().replace("redis://", OF_CLUSTER);
    let as_sentinel =
        |server: &Server| server.url().replace("redis://", OF_SENTINELS) + "?master_name=m";
    let sentinel = &group.sentinels()[0];
    let primary = group.primary();
    let node = &servers::shards().servers()[0];
    let instead = format!("{}?master_name=NAME", sentinel.url().replace("redis://", OF_SENTINELS));
    assert_refused(&sentinel.url(), &[], &instead);
    assert_refused(&as_cluster(sentinel), &[], &instead);
    assert_refused(&as_cluster(primary), &[], &format!("`{}`", primary.url()));
    assert_refused(&as_sentinel(primary), &[], &format!("`{}`", primary.url()));
    assert_refused(&as_sentinel(node), &[], &as_cluster(node));
}

#[test]
fn a_cluster_has_only_the_databases_that_its_servers_offer() {
    let start = |kind| Cluster::builder(kind).primaries(1).replicas(0);
    let redis = start(ServerKind::Redis70).start();
    assert_refused(&format!("{}/3", redis.url()), redis.servers(), "without a database");

    let valkey = start(ServerKind::Valkey91).args(["--cluster-databases", "4"]).start();
    assert_refused(&format!("{}/4", valkey.url()), valkey.servers(), "without a database");
    let guard = lock(&format!("{}/3", valkey.url()), "k").acquire_within(LIMIT).unwrap();
    let mut raw = valkey.primary_of("k").raw();
    raw.cmd(&["SELECT", "3"]);
    assert_eq!(raw.cmd(&["GET", "k"]).bytes(), Some(guard.token().as_bytes()));
}

#[test]
fn an_unknown_master_name_is_bad_input() {
    let name = format!("master_name={}", SentinelGroup::NAME);
    let url = servers::group().url().replace(&name, "master_name=typo");
    assert_refused(&url, &[], "no master_name \"typo\"");
}

#[test]
fn the_forms_of_other_clients_are_answered_with_ours() {
    for (address, instead) in [
        ("redis://a,b", OF_CLUSTER),
        ("redis://a:7000,b:7000", OF_SENTINELS),
        ("redis-cluster://a?node=b", "`redis-cluster://h1,h2`"),
        ("redis://a?addr=b", OF_CLUSTER),
        ("redis+cluster://a", "`redis-cluster://h1,h2`"),
        ("redis-cluster://a,redis-cluster://b", "`redis-cluster://h1,h2`"),
        ("redis://a?addr=b&master_name=m", OF_SENTINELS),
        ("redis://a?master_name=m", OF_SENTINELS),
        ("redis-sentinel://a?sentinelServiceName=m", "?master_name=NAME"),
        ("redis-sentinel://a,b/0#m", "?master_name=NAME"),
        ("redis-sentinel://a,b", "?master_name=NAME"),
        ("sentinel://a;sentinel://b", OF_SENTINELS),
        ("redis:?host[a]&host[b]&redis_sentinel=m", OF_SENTINELS),
        ("redis://a,redis-sentinel://b?master_name=m", "cannot be part of a quorum"),
        ("redis://a?replicas=1,redis://b,redis://c", "no effect in a quorum"),
        ("redis://a?replicas=all", "`replicas=1`"),
        ("redis-sentinel://a?master_name=m&sentinel_username=u", "sentinel_password_file"),
    ] {
        let error = Client::connect(address).map(drop).unwrap_err().to_string();
        assert!(error.contains(instead), "{address}: {error}");
    }
}
