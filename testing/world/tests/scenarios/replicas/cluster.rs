//! Each primary of a cluster has its own count, and the cluster's map says which replicas have failed.

use tenure_world::World;

use super::{GAVE_UP, LOG, MOMENT, STALL, append, assert_no_grant_for, counting, timed, warnings};
use crate::{LONG, lease::hold, ms, secs};

#[test]
fn a_silent_replica_stops_its_shard_until_the_cluster_declares_it_failed() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let replica = cluster.replicas_of(&cluster.primary_of("k")).remove(0);
    let other = ["a", "b"].into_iter().find(|it| cluster.primary_of(it) != cluster.primary_of("k"));
    let alice = counting(&world, "alice", &cluster.url());
    replica.freeze();
    assert_no_grant_for(&world, &alice, secs(15));
    let (guard, took) = timed(&world, alice.lock(other.unwrap()).try_acquire());
    assert!(guard.unwrap().is_some());
    assert!(took < MOMENT, "{took:?}");

    cluster.declare_failed(&replica);

    let (guard, took) = timed(&world, alice.lock("k").try_acquire());
    assert!(guard.unwrap().is_some());
    assert!(took < STALL, "{took:?}");
    assert_eq!(warnings(&world, GAVE_UP).len(), 1);
}

#[test]
fn a_primary_that_is_cut_off_grants_nothing_until_its_replica_is_elected() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let primary = cluster.primary_of("k");
    let replica = cluster.replicas_of(&primary).remove(0);
    let alice = counting(&world, "alice", &cluster.url());
    primary.isolate();
    assert_no_grant_for(&world, &alice, secs(16));

    cluster.elect(&replica);

    let guard = world.finish(alice.lock("k").acquire_within(secs(2))).unwrap();
    assert_eq!(replica.holders("k"), [guard.token().as_str()]);
}

#[test]
fn a_commit_that_follows_its_slot_is_confirmed_by_the_replicas_of_the_target() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let target = cluster.add_primary();
    let replica = cluster.add_replica(&target);
    let alice = world.client("alice", &cluster.url());
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    append(&world, &guard, "a").unwrap();

    cluster.begin_migration("k", &target).finish();
    replica.set_lag(ms(50));

    append(&world, &guard, "b").unwrap();
    assert_eq!(replica.get(LOG).unwrap(), "ab");
}

#[test]
fn a_multi_lock_waits_for_the_replicas_of_each_shard() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let keys = ["a", "b", "c"];
    let replicas = keys.map(|key| cluster.replicas_of(&cluster.primary_of(key)).remove(0));
    for (replica, lag) in replicas.iter().zip([ms(10), ms(90), ms(200)]) {
        replica.set_lag(lag);
    }
    let alice = world.client("alice", &cluster.url());

    let _guard = world.finish(alice.lock_all(keys).acquire()).unwrap();

    assert!(replicas.iter().zip(keys).all(|(replica, key)| replica.exists(key)));
}
