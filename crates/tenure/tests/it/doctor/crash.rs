//! Killing a server does what `doctor` has predicted.
//!
//! The tests order each failover, since a short detection time would misfire on a busy host.

use tenure::{
    blocking::Lock,
    doctor::{Crash, Outage},
};
use tenure_testkit::{Builder, Cluster, SentinelGroup, Server, ServerKind, eventually};

use super::{DURABLE, assert_sound, set, sound, with_long_ttl};
use crate::{
    LIMIT, LONG,
    nodes::{all_catch_up, quorum, quorum_with},
    servers,
};

const HELD: &str = "{crash}held";

/// A lock of a new client, which does not expire within a test.
fn lock(url: &str, key: &str) -> Lock {
    servers::connect(url).lock(key).ttl(LONG)
}

fn prediction(url: &str) -> Crash {
    with_long_ttl(url).crash.unwrap()
}

/// Whether a second client gets the held lock, as soon as the servers give an answer.
fn has_second_holder(url: &str) -> bool {
    let rival = lock(url, HELD);
    let mut answer = None;
    eventually(LIMIT, "the servers decide", || {
        answer = rival.try_acquire().ok();
        answer.is_some()
    });
    answer.flatten().is_some()
}

#[track_caller]
fn assert_grants(url: &str, key: &str, expected: bool) {
    let lock = lock(url, key);
    if expected {
        eventually(LIMIT, key, || matches!(lock.try_acquire(), Ok(Some(_))));
    } else {
        assert!(lock.try_acquire().is_err(), "{key}");
    }
}

/// Kills the server under a holder, and compares each stage of the recovery with the prediction.
fn check(url: &str, victim: &Server, fail_over: Option<&dyn Fn()>, restart: impl FnOnce()) {
    let Crash { second_holder, outage, .. } = prediction(url);
    assert_ne!(outage, Outage::Unknown);
    let held = lock(url, HELD);
    let _guard = held.acquire_within(LIMIT).unwrap();
    all_catch_up(&held);

    victim.kill();
    assert_grants(url, "{crash}down", outage == Outage::None);
    let mut is_shared = false;
    if let Some(fail_over) = fail_over {
        fail_over();
        is_shared = has_second_holder(url);
        assert_grants(url, "{crash}promoted", outage <= Outage::UntilFailover);
    }
    restart();
    assert_grants(url, "{crash}back", true);
    assert_eq!(Some(is_shared || has_second_holder(url)), second_holder);
}

#[test]
fn one_server_crashes_as_predicted() {
    let durable = sound().start();
    assert_sound(&with_long_ttl(&durable.url()));
    for server in [durable, servers::private().start()] {
        check(&server.url(), &server, None, || server.start_again());
    }
}

#[test]
fn a_server_of_a_sound_quorum_crashes_as_predicted() {
    let durable = quorum_with(3, Builder::durable);
    let forgetful = quorum(3);
    for (nodes, url) in [(&durable, durable.url_with("durable=yes")), (&forgetful, forgetful.url())]
    {
        assert_sound(&with_long_ttl(&url));
        let victim = &nodes.servers()[0];
        check(&url, victim, None, || victim.start_again());
    }
}

#[test]
fn a_sound_primary_with_sentinels_crashes_as_predicted() {
    let group = SentinelGroup::builder(ServerKind::Redis70).replicas(1).args(DURABLE).start();
    let [old, new] = group.servers() else { panic!("two servers") };
    let counted = prediction(&group.url());
    assert_eq!((counted.second_holder, counted.outage), (Some(false), Outage::UntilFailover));
    let unacknowledged = prediction(&(group.url() + "&replicas=0"));
    assert_eq!(unacknowledged.second_holder, Some(true));
    assert_eq!(unacknowledged.outage, Outage::UntilFailover);

    let url = group.url() + "&replicas=1";
    assert_sound(&with_long_ttl(&url));
    let fail_over = || {
        group.fail_over();
        assert_grants(&group.url(), "{crash}unacknowledged", true);
    };
    check(&url, old, Some(&fail_over), || {
        old.start_again();
        // The sentinels would take ten seconds to send this.
        let follow = ["REPLICAOF", "127.0.0.1", &new.port().unwrap().to_string()];
        eventually(LIMIT, "it has loaded its data", || old.cmd(&follow).error().is_none());
    });
}

#[test]
fn a_primary_whose_replica_is_counted_crashes_as_predicted() {
    let group = SentinelGroup::builder(ServerKind::Redis70).replicas(1).args(DURABLE).start();
    assert_sound(&with_long_ttl(&group.url()));
    let fail_over = || {
        group.fail_over();
    };
    check(&group.url(), group.primary(), Some(&fail_over), || {});
}

#[test]
fn a_replica_that_demands_a_replica_prolongs_the_outage() {
    let group = SentinelGroup::builder(ServerKind::Redis70).replicas(1).args(DURABLE).start();
    set(group.replicas()[0], "min-replicas-to-write", "1");
    assert_eq!(prediction(&group.url()).outage, Outage::UntilRestart);
}

#[test]
fn a_primary_of_a_sound_cluster_crashes_as_predicted() {
    let cluster = Cluster::builder(ServerKind::Redis70).args(DURABLE).start();
    let url = cluster.url() + "?replicas=1";
    assert_sound(&with_long_ttl(&url));
    assert_eq!(prediction(&cluster.url()).outage, Outage::UntilFailover);
    let old = cluster.primary_of(HELD);
    let new = cluster.replicas_of(HELD)[0];
    let fail_over = || {
        cluster.take_over(new);
        assert_grants(&cluster.url(), "{crash}unacknowledged", true);
    };
    check(&url, old, Some(&fail_over), || old.start_again());
}

#[test]
fn a_sound_shard_without_replicas_crashes_as_predicted() {
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0).args(DURABLE).start();
    assert_sound(&with_long_ttl(&cluster.url()));
    let victim = cluster.primary_of(HELD);
    check(&cluster.url(), victim, None, || victim.start_again());
}
