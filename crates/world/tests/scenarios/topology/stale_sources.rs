//! Sources that disagree about the topology.

use tenure_world::{Cluster, SentinelGroup, World};

use crate::{ms, secs};

/// valkey-io/valkey#2158. `SENTINEL MONITOR` resets the epoch, so only their number tells the
/// sentinels that were told from the one that was not.
#[test]
fn two_sentinels_outvote_one_within_an_epoch() {
    let world = World::new();
    let group = world.sentinel_group(0);
    let alice = world.client("alice", &group.url());
    let first = world.finish(alice.lock("k").ttl(secs(3)).acquire()).unwrap();

    let successor = group.primary().add_replica();
    successor.promote();
    group.monitor(&successor, &group.sentinels()[..2]);

    world.advance(secs(4));
    let bob = world.client("bob", &group.url());
    let second = world.finish(bob.lock("k").try_acquire()).unwrap();
    assert!(second.is_none() || first.ensure_held().is_err(), "there are two holders");
    assert!(first.ensure_held().is_ok(), "the successor has her key");
}

/// redis/node-redis#3237.
#[test]
fn a_discovered_sentinel_is_asked_again_after_its_restart() {
    let world = World::new();
    let group = world.sentinel_group(2);
    let sentinels = group.sentinels();
    let alice = world.client("alice", &SentinelGroup::url_of(&sentinels[..1]));
    let guard = world.finish(alice.lock("k").ttl(secs(24)).acquire()).unwrap();
    for discovered in &sentinels[1..] {
        world.advance(secs(1));
        discovered.restart();
    }

    world.advance(secs(4));
    sentinels[0].kill();
    group.primary().kill();
    group.fail_over_to(&group.replicas()[0]);

    world.throughout(secs(60), "she holds the lock", || guard.ensure_held().is_ok());
}

/// redis/redis#3138.
#[test]
fn a_stale_seed_does_not_hide_the_healthy_ones() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let primary = cluster.primary_of("k");
    let stale = cluster.replicas_of(&primary).remove(0);
    stale.isolate();
    cluster.forget(&stale);
    // All other nodes come back at new addresses, as pods do.
    for node in cluster.nodes() {
        node.change_address();
        cluster.meet(&node);
    }

    let seeds = [vec![stale], cluster.primaries()].concat();
    let alice = world.client("alice", &Cluster::url_of(&seeds));
    let acquired = world.finish(alice.lock("k").acquire_within(secs(15)));

    assert!(acquired.is_ok(), "she has not found the cluster: {acquired:?}");
}

/// Whichever sentinel answers first, or is the only one in its address.
#[test]
fn a_new_client_takes_no_lock_where_only_a_stale_sentinel_points() {
    for listed in [1, 3] {
        let world = World::new();
        let group = world.sentinel_group(0);
        let sentinels = group.sentinels();
        let old = group.primary();
        let successor = old.add_replica();
        successor.promote();
        group.monitor(&successor, &sentinels[1..]);

        let alice = world.client("alice", &SentinelGroup::url_of(&sentinels[..listed]));
        alice.route_to(&sentinels[2]).delay(ms(10));
        let _guard = world.finish(alice.lock("k").acquire()).unwrap();

        assert!(successor.exists("k"));
        assert_eq!(old.scripts(), 0);
    }
}
