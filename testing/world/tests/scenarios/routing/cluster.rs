//! A cluster: finding the primary of a lock, and following its failover.

use tenure::{
    LossReason,
    error::{AcquireError, NodeErrorKind},
};
use tenure_core::topology::Slot;
use tenure_world::{Instead, Server, Trouble, Value, World};

use super::{Contender, Line, MOMENT, heard_at, hold};
use crate::{LONG, secs};

#[test]
fn a_free_lock_needs_no_channel_and_a_busy_one_a_sharded_one() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let primary = cluster.primary_of("k");
    let sharded = || primary.cmd(&["PUBSUB", "SHARDCHANNELS"]).array().len();
    let alice = world.client("alice", &cluster.url());
    let bob = world.client("bob", &cluster.url());
    let guard = hold(&world, &alice, "k", LONG);
    assert_eq!(sharded(), 0);

    let mut line = Line(Vec::new());
    line.join(&world, &bob, "k");
    line.join(&world, &bob, "k");
    assert_eq!(sharded(), 1);
    let channel = heard_at(&primary, "k").remove(0);
    assert_eq!(Slot::of(channel.as_bytes()), Slot::of(b"k"));

    let classic = primary.calls("publish");
    line.serve_after(&world, guard);
    assert!(primary.calls("spublish") >= 2);
    assert_eq!(primary.calls("publish"), classic, "a message has gone to all nodes");

    // The first request after a while ends the subscription.
    world.advance(secs(10));
    world.finish(bob.lock("k").inspect()).unwrap();
    world.advance(MOMENT);
    assert_eq!(sharded(), 0);
    world.finish(hold(&world, &bob, "k", LONG).release()).unwrap();
}

#[test]
fn holder_and_waiters_follow_a_planned_failover() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let replica = cluster.replicas_of(&cluster.primary_of("k")).remove(0);
    let alice = world.client("alice", &cluster.url());
    let guard = hold(&world, &alice, "k", secs(3));
    let line = Line::of(&world, 3, &cluster.url(), "k");

    cluster.fail_over_to(&replica);
    world.advance(MOMENT);

    assert_eq!(heard_at(&replica, "k").len(), 3);
    world.throughout(secs(6), "she holds the lock", || guard.ensure_held().is_ok());
    line.serve_after(&world, guard);
}

/// The client knows only the address of the primary that fails.
#[test]
fn a_waiter_finds_the_successor_of_a_killed_or_frozen_primary() {
    for fail in [Server::kill, Server::freeze] {
        let world = World::new();
        let cluster = world.cluster(3, 1);
        let primary = cluster.primary_of("k");
        let replica = cluster.replicas_of(&primary).remove(0);
        let alice = world.client("alice", &cluster.url());
        let bob = world.client("bob", &primary.url());
        let guard = hold(&world, &alice, "k", LONG);
        let waiter = Contender::start(&bob, bob.lock("k"));
        world.advance(MOMENT);
        assert_eq!(heard_at(&primary, "k").len(), 1);

        fail(&primary);
        cluster.elect(&replica);

        world.within(secs(20), "bob has found it", || replica.calls("ssubscribe") > 0);
        world.advance(MOMENT);
        assert_eq!(heard_at(&replica, "k").len(), 1);
        drop(guard);
        world.within(secs(5), "bob has the lock", || waiter.holds());
    }
}

/// Without the map, the client could not find the successor of the only node that it knows.
#[test]
fn a_client_with_one_address_asks_until_it_has_the_map() {
    let world = World::new();
    let node = world.cluster(1, 0).primary_of("k");
    let mut refusals = 0..2;
    node.intercept(move |command| {
        let is_refused = command.command == "cluster|slots" && refusals.next().is_some();
        is_refused.then(|| Instead::Reply(Value::Error(Trouble::Busy.error_text().to_owned())))
    });
    let alice = world.client("alice", &node.url());
    let _guard = hold(&world, &alice, "k", LONG);

    world.within(secs(3), "she has the map", || node.calls("cluster|slots") > 0);

    let reads = node.take_received().iter().filter(|it| it.command == "cluster|slots").count();
    assert_eq!(reads, 3);
}

#[test]
fn a_lock_that_the_new_primary_lacks_is_reported_as_lost() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let replica = cluster.replicas_of(&cluster.primary_of("k")).remove(0);
    replica.set_lag(LONG);
    let alice = world.client("alice", &cluster.url());
    let guard = hold(&world, &alice, "k", secs(6));

    cluster.elect(&replica);

    world.within(secs(3), "her next renewal fails", || guard.ensure_held().is_err());
    assert_eq!(world.finish(guard.lost()), LossReason::Gone);
}

#[test]
fn a_frozen_shard_costs_only_its_own_locks() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let alice = world.client("alice", &cluster.url());
    // It has the key that a script without a lock declares.
    let hung = cluster.primary_of("tenure:marker");
    let keys = (0..15).map(|index| format!("k{index}"));
    let (lost, kept): (Vec<_>, Vec<_>) = keys.partition(|key| cluster.primary_of(key) == hung);
    let (free, kept) = kept.split_first().unwrap();
    let lost: Vec<_> = lost.iter().map(|key| hold(&world, &alice, key, secs(3))).collect();
    let kept: Vec<_> = kept.iter().map(|key| hold(&world, &alice, key, secs(3))).collect();
    assert!(lost.len() > 1 && kept.len() > 1);

    hung.freeze();

    world.throughout(secs(6), "she holds the locks of the other shards", || {
        kept.iter().all(|guard| guard.ensure_held().is_ok())
    });
    for guard in lost {
        assert_eq!(world.finish(guard.lost()), LossReason::Expired);
    }
    world.finish(hold(&world, &alice, free, secs(3)).release()).unwrap();
}

#[test]
fn one_shard_works_at_an_address_that_it_does_not_announce() {
    let world = World::new();
    let cluster = world.cluster(1, 0);
    let node = cluster.primary_of("k");
    let reachable = node.address();
    // The node announces an address, which then leads to a closed port.
    let closed = world.server();
    closed.kill();
    node.take_address_of(&closed);
    cluster.meet(&node);
    closed.take_address_of(&node);

    let alice = world.client("alice", &format!("redis://{reachable}"));
    let guard = hold(&world, &alice, "k", secs(3));
    world.advance(MOMENT);
    node.kill_clients();
    world.throughout(secs(6), "she holds the lock", || guard.ensure_held().is_ok());
    world.finish(guard.release()).unwrap();

    let bob = world.client("bob", &format!("redis-cluster://{reachable}"));
    let error = world.finish(bob.lock("k").acquire()).unwrap_err();
    let text = error.to_string();
    let AcquireError::NoQuorum(none) = error else { panic!("{text}") };
    assert_eq!(none.failed.first().unwrap().kind(), NodeErrorKind::Unreachable);
    assert!(text.contains(&format!("{} cannot be reached", closed.address())), "{text}");
    assert!(text.contains(&format!("{reachable} has announced this address")), "{text}");
    assert!(text.contains("cluster-announce-ip"), "{text}");
}
