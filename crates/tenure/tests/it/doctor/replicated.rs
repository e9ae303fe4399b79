//! The flaws of clusters and of primaries with sentinels.

use tenure::{
    LockOptions,
    doctor::{Guarantee, Severity, Verdict},
};
use tenure_testkit::{Cluster, SentinelGroup, ServerKind, eventually};

use super::{DURABLE, assert_sound, deny, examine, ids, number, only, set, text, with_long_ttl};
use crate::{LIMIT, nodes::name, secs, servers};

#[test]
fn each_flaw_of_a_primary_with_sentinels_is_found() {
    let group = SentinelGroup::builder(ServerKind::Redis70).replicas(1).args(DURABLE).start();
    let primary = group.primary();
    let acknowledged = group.url() + "&replicas=1";
    let report = with_long_ttl(&acknowledged);
    assert_sound(&report);
    assert_eq!(report.guarantee, Guarantee::Acknowledged);
    assert_eq!((report.replicas.len(), report.sentinels.len()), (1, 3), "{report}");

    let lock = servers::connect(&acknowledged).lock("order:doctor");
    let report = lock.with_options(LockOptions::new().ttl(secs(69))).doctor().unwrap();
    assert_eq!(number(only(&report, "failover_time", Severity::Warning), "needed_ttl_ms"), 70_000);
    let report = with_long_ttl(&(group.url() + "&replicas=0"));
    assert_eq!(report.guarantee, Guarantee::Failover);
    assert_eq!(only(&report, "replica_loss", Severity::Warning).server, Some(name(primary)));
    let report = with_long_ttl(&(group.url() + "&replicas=2"));
    only(&report, "replicas_missing", Severity::Critical);
    assert_eq!(report.verdict(), Verdict::Unavailable);

    set(primary, "replica-read-only", "no");
    only(&with_long_ttl(&acknowledged), "writable_replica", Severity::Warning);
    set(primary, "replica-read-only", "yes");
    let replica = group.replicas()[0];
    set(replica, "replica-priority", "0");
    only(&with_long_ttl(&acknowledged), "no_failover", Severity::Warning);
    set(replica, "replica-priority", "100");
    set(replica, "appendfsync", "no");
    let report = with_long_ttl(&acknowledged);
    assert_eq!(only(&report, "persistence", Severity::Warning).server, Some(name(replica)));
    deny(primary, &["-wait"]);
    assert_eq!(ids(&with_long_ttl(&acknowledged).findings), ["permissions", "persistence"]);

    group.replicas()[0].kill();
    let is_alone = || with_long_ttl(&group.url()).servers[0].replicas == Some(0);
    eventually(LIMIT, "the primary has lost its replica", is_alone);
    let report = with_long_ttl(&group.url());
    assert_eq!(ids(&report.findings), ["replica_loss", "no_failover", "unreachable"]);
    assert_eq!(report.findings[2].server, Some(name(replica)));
}

#[test]
fn a_disconnected_replica_counts_as_long_as_the_sentinels_know_it() {
    let group = SentinelGroup::builder(ServerKind::Redis70).args(DURABLE).start();
    let far = group.replicas()[0];
    set(far, "masterauth", "wrong");
    set(far, "masteruser", "nobody");
    far.cmd(&["CLIENT", "KILL", "TYPE", "master"]);
    let one = group.url() + "&replicas=1";
    eventually(LIMIT, "it is disconnected", || with_long_ttl(&one).servers[0].replicas == Some(1));

    let report = with_long_ttl(&one);
    assert_eq!(ids(&report.findings), ["replica_loss", "replica_link"], "{report}");
    assert_eq!(number(&report.findings[0], "replicas"), 2);
    assert!(report.findings[0].remedy.contains("`replicas=2`"), "{report}");
    assert_eq!(report.findings[1].server, Some(name(far)));
    let report = with_long_ttl(&group.url());
    assert_eq!(ids(&report.findings), ["replica_loss", "replica_link"], "{report}");
    assert_eq!(number(&report.findings[0], "acknowledged"), 1);
    assert_eq!(report.servers[0].counted_replicas, Some(vec![name(group.replicas()[1])]));
    let report = with_long_ttl(&(group.url() + "&replicas=2"));
    assert_eq!(ids(&report.findings), ["replicas_missing", "replica_link"], "{report}");
    assert!(!report.findings[0].remedy.contains("replicas=1"), "{report}");

    // The documented user of a sentinel learns only how many there are.
    group.sentinels().iter().for_each(|sentinel| deny(sentinel, &["-sentinel|replicas"]));
    let report = with_long_ttl(&one);
    assert_eq!(number(only(&report, "replica_loss", Severity::Warning), "replicas"), 2);
    assert_eq!(ids(&report.unknowns), ["replica_link"], "{report}");
}

#[test]
fn sentinels_that_the_address_omits_are_examined_and_counted() {
    let group = SentinelGroup::builder(ServerKind::Redis70).replicas(1).args(DURABLE).start();
    let [listed, second, third] = group.sentinels() else { panic!("three sentinels") };
    let url =
        format!("redis-sentinel://{}?master_name={}&replicas=1", name(listed), SentinelGroup::NAME);
    assert_sound(&with_long_ttl(&url));
    second.kill();
    let report = with_long_ttl(&url);
    assert_eq!(only(&report, "unreachable", Severity::Warning).server, Some(name(second)));
    third.kill();
    eventually(LIMIT, "one sentinel cannot elect a leader", || {
        ids(&with_long_ttl(&url).findings) == ["no_failover", "unreachable", "unreachable"]
    });
}

#[test]
fn the_replicas_of_a_cluster_are_examined_also_after_they_have_failed() {
    let cluster = Cluster::builder(ServerKind::Redis70).args(DURABLE).start();
    let acknowledged = cluster.url() + "?replicas=1";
    let report = with_long_ttl(&acknowledged);
    assert_sound(&report);
    assert_eq!(report.replicas.len(), 3, "{report}");

    let replica = &cluster.servers()[3];
    set(replica, "cluster-replica-no-failover", "yes");
    eventually(LIMIT, "its primary knows that it refuses", || {
        ids(&with_long_ttl(&acknowledged).findings) == ["no_failover"]
    });
    replica.kill();
    let report = with_long_ttl(&acknowledged);
    assert_eq!(ids(&report.findings), ["replicas_missing", "no_failover", "unreachable"]);
    assert_eq!(report.findings[2].server, Some(name(replica)));
    assert!(report.to_string().contains("1 of 3 shards cannot be acquired"), "{report}");
}

#[test]
fn a_cluster_that_may_move_a_replica_is_reported_and_uneven_shards_get_one_remedy() {
    let cluster = Cluster::builder(ServerKind::Redis70).primaries(2).replicas(2).args(DURABLE);
    let cluster = cluster.start();
    let acknowledged = cluster.url() + "?replicas=2";
    let migration = |address: &str| {
        let findings = with_long_ttl(address).findings.into_iter();
        findings.filter(|it| it.id == "replica_migration").collect::<Vec<_>>()
    };
    assert_eq!(migration(&acknowledged), []);
    let replica = &cluster.servers()[2];
    set(replica, "cluster-allow-replica-migration", "yes");
    let [finding] = &migration(&acknowledged)[..] else { panic!("one server allows it") };
    assert_eq!(finding.server, Some(name(replica)));
    assert!(finding.remedy.contains("CONFIG SET cluster-allow-replica-migration no"));
    assert_eq!(migration(&cluster.url()), [], "a counted replica that moves is given up");
    set(replica, "cluster-migration-barrier", "2");
    assert_eq!(migration(&acknowledged), [], "its shard has none to spare");

    let other = cluster.servers()[1].cmd(&["CLUSTER", "MYID"]);
    assert!(replica.cmd(&["CLUSTER", "REPLICATE", other.text().unwrap()]).is_ok());
    eventually(LIMIT * 3, "both shards are told to even out", || {
        let findings = with_long_ttl(&acknowledged).findings;
        ["replicas_missing", "replica_loss"].iter().all(|id| {
            let remedy = findings.iter().find(|it| it.id == *id).map_or("", |it| &it.remedy);
            remedy.contains("the same number of replicas") && !remedy.contains("`replicas=")
        })
    });
}

#[test]
fn without_the_list_of_nodes_a_cluster_is_not_called_sound() {
    let cluster = Cluster::builder(ServerKind::Redis70).args(DURABLE).start();
    cluster.servers().iter().for_each(|server| deny(server, &["-cluster|nodes"]));
    let report = with_long_ttl(&(cluster.url() + "?replicas=1"));
    assert_eq!(report.verdict(), Verdict::Incomplete, "{report}");
    let unknown = report.unknowns.iter().find(|it| it.id == "replica_loss").unwrap();
    assert_eq!(text(unknown, "reason"), "this user may not run CLUSTER NODES");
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
