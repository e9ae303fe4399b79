//! What `doctor` and the trials find in time, and how long they take.

use tenure::{
    doctor::{Report, Verdict},
    error::NodeErrorKind,
};
use tenure_world::{Instead, Server, Value, World};

use crate::secs;

fn findings_at<'a>(report: &'a Report, server: &Server) -> Vec<&'a str> {
    let findings = report.findings.iter().filter(|it| it.server == Some(server.address()));
    findings.map(|finding| finding.id).collect()
}

#[test]
fn a_cluster_of_thirty_nodes_with_a_dead_one_is_examined_within_three_seconds() {
    for die in [Server::kill, Server::freeze, Server::unplug] {
        // The first seed, another primary, and a replica.
        for (shard, is_replica) in [(0, false), (14, false), (7, true)] {
            let world = World::new();
            let cluster = world.cluster(15, 1);
            let mut dead = cluster.primaries().remove(shard);
            if is_replica {
                dead = cluster.replicas_of(&dead).remove(0);
            }
            let alice = world.client("alice", &(cluster.url() + "?replicas=1"));
            die(&dead);

            let began = world.now();
            let report = world.finish(alice.doctor()).unwrap();
            let took = world.now().saturating_sub(began);

            assert!(took < secs(3), "{took:?} for {shard}, {is_replica}");
            assert_eq!(findings_at(&report, &dead), ["unreachable"], "{report}");
            assert!(report.to_string().contains("1 of 15 shards cannot be acquired"), "{report}");
        }
    }
}

#[test]
fn each_shard_is_tried_under_the_name_of_its_primary() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let primaries = cluster.primaries();
    let alice = world.client("alice", &cluster.url());
    for dead in &primaries {
        dead.freeze();
        let reports = world.finish(alice.lock("k").try_primaries()).unwrap();
        assert!(reports.len() == 3 && reports.iter().all(|report| report.is_shard), "{reports:?}");
        let failed = reports.iter().filter(|report| report.trouble.is_some());
        assert_eq!(failed.map(|it| it.node.clone()).collect::<Vec<_>>(), [dead.address()]);
        dead.thaw();
        world.advance(secs(10));
    }
}

#[test]
fn a_trial_counts_only_if_the_replicas_acknowledge_it_also_beside_another_trial() {
    let world = World::new();
    let primary = world.server();
    let replica = primary.add_replica();
    let alice = world.client("alice", &format!("{}?replicas=1", primary.url()));
    let lock = alice.lock("k");
    assert!(world.finish(lock.try_primaries()).unwrap()[0].trouble.is_none());

    replica.freeze();
    let other = lock.clone();
    let rival = world.start(async move { other.try_primaries().await });
    let trials = [world.finish(lock.try_primaries()), world.finish(rival)];

    for mut reports in trials.map(Result::unwrap) {
        let trouble = reports.remove(0).trouble.unwrap();
        assert_eq!(trouble.kind(), NodeErrorKind::NotAcknowledged, "{trouble}");
    }
    assert!(!primary.exists("k"));
    let report = world.finish(alice.doctor()).unwrap();
    assert_eq!(report.verdict(), Verdict::Unavailable, "{report}");
    assert_eq!(findings_at(&report, &primary), ["replicas_missing"]);
}

#[test]
fn restarted_servers_grant_locks_when_doctor_has_said_they_would() {
    let world = World::new();
    let servers = world.quorum(3);
    servers[..2].iter().for_each(Server::restart_empty);
    let alice = world.client("alice", &servers.volatile_url());
    let report = world.finish(alice.doctor()).unwrap();
    let promised = report.servers[0].trouble.as_ref().unwrap().votes_in().unwrap();

    world.advance(promised / 2);
    let report = world.finish(alice.doctor()).unwrap();
    assert_eq!(report.verdict(), Verdict::Unavailable, "{report}");
    world.advance(promised / 2);

    let bob = world.client("bob", &servers.volatile_url());
    assert!(world.finish(bob.lock("job").try_acquire()).unwrap().is_some());
    assert!(world.finish(alice.doctor()).unwrap().findings.is_empty());
}

/// Envoy puts all microseconds since 1970 where a server has those of the current second.
#[test]
fn the_time_of_a_proxy_is_not_taken_for_that_of_its_server() {
    let world = World::new();
    let server = world.server();
    let now = world.wall_clock().duration_since(std::time::UNIX_EPOCH).unwrap();
    let parts = [now.as_secs().to_string(), now.as_micros().to_string()];
    let reply = Value::Array(parts.map(|part| Value::Bulk(part.into())).into());
    server.intercept(move |it| (it.command == "time").then(|| Instead::Reply(reply.clone())));

    let alice = world.client("alice", &server.url());
    let _guard = world.finish(alice.lock("k").acquire()).unwrap();

    let report = world.finish(alice.doctor()).unwrap();
    let listed =
        world.finish(alice.list(tenure::list::ListOptions::new()).next()).unwrap().unwrap();

    assert!(report.findings.is_empty(), "{report}");
    assert!(report.unknowns.iter().any(|unknown| unknown.id == "clock_offset"), "{report}");
    let held_for = listed.inspection.held_for();
    assert!(held_for.is_some_and(|held_for| held_for.as_secs() < 10), "{held_for:?}");
}
