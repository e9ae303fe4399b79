//! The flaws of clusters and of primaries with sentinels.

use tenure::{
    LockOptions,
    doctor::{Guarantee, Report, Severity, Verdict},
};
use tenure_testkit::{Cluster, SentinelGroup, ServerKind, eventually};

use super::{assert_sound, deny, examine, ids, number, only, set};
use crate::{LIMIT, nodes::name, secs, servers};

const DURABLE: [&str; 4] = ["--appendonly", "yes", "--appendfsync", "always"];

/// With a TTL that outlasts a failover by the default time-outs.
fn with_long_ttl(address: &str) -> Report {
    let lock = servers::connect(address).lock("order:doctor");
    lock.with_options(LockOptions::new().ttl(secs(70))).doctor().unwrap()
}

#[test]
fn each_flaw_of_a_primary_with_sentinels_is_found() {
    let group = SentinelGroup::builder(ServerKind::Redis70).replicas(1).args(DURABLE).start();
    let primary = group.primary();
    let acknowledged = group.url() + "&replicas=1";
    let report = with_long_ttl(&acknowledged);
    assert_sound(&report);
    assert_eq!(report.guarantee, Guarantee::Acknowledged);

    let lock = servers::connect(&acknowledged).lock("order:doctor");
    let report = lock.with_options(LockOptions::new().ttl(secs(69))).doctor().unwrap();
    assert_eq!(number(only(&report, "failover_time", Severity::Warning), "needed_ttl_ms"), 70_000);
    let report = with_long_ttl(&group.url());
    assert_eq!(only(&report, "replica_loss", Severity::Warning).server, Some(name(primary)));
    let report = with_long_ttl(&(group.url() + "&replicas=2"));
    only(&report, "replicas_missing", Severity::Critical);
    assert_eq!(report.verdict(), Verdict::Unavailable);

    set(primary, "replica-read-only", "no");
    only(&with_long_ttl(&acknowledged), "writable_replica", Severity::Warning);
    set(primary, "replica-read-only", "yes");
    deny(primary, &["-wait"]);
    only(&with_long_ttl(&acknowledged), "permissions", Severity::Critical);

    group.replicas()[0].kill();
    let is_alone = || with_long_ttl(&group.url()).servers[0].replicas == Some(0);
    eventually(LIMIT, "the primary has lost its replica", is_alone);
    only(&with_long_ttl(&group.url()), "no_failover", Severity::Warning);
    group.sentinels()[0].kill();
    assert_eq!(ids(&with_long_ttl(&group.url()).findings), ["no_failover", "unreachable"]);
}

#[test]
fn a_flaw_of_any_primary_of_a_cluster_is_found() {
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0).args(DURABLE).start();
    assert_sound(&examine(&cluster.url()));
    for primary in cluster.servers() {
        deny(primary, &["-zpopmin"]);
        let report = examine(&cluster.url());
        assert_eq!(only(&report, "permissions", Severity::Critical).server, Some(name(primary)));
        assert_eq!(report.verdict(), Verdict::Threatened, "the other primaries grant locks");
        assert!(primary.cmd(&["ACL", "SETUSER", "default", "+zpopmin"]).is_ok());
    }
    let tagged = servers::connect(&cluster.url()).lock("{order}:doctor").doctor().unwrap();
    assert_eq!(ids(&tagged.unknowns), ["permissions"; 2], "{tagged}");
    let gone = &cluster.servers()[2];
    gone.kill();
    let report = examine(&cluster.url());
    assert_eq!(only(&report, "unreachable", Severity::Critical).server, Some(name(gone)));
}

#[test]
fn the_node_timeout_of_each_primary_is_compared_with_the_ttl() {
    let report = examine(&servers::shards().url());
    let slow = report.findings.iter().filter(|finding| finding.id == "failover_time");
    assert_eq!(slow.map(|it| number(it, "failover_ms")).collect::<Vec<_>>(), [15_000; 3]);
    assert_eq!(report.to_string().matches("failover_time").count(), 1, "they share one entry");
}
