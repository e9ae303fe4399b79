//! Slots that move under holders and waiters.

use tenure::{
    LossReason,
    error::{AcquireError, NodeErrorKind},
};
use tenure_world::{Cluster, Server, World};

use super::{Contender, Line, MOMENT, fence_key, has_refused, heard_at, hold, queue_key};
use crate::{LONG, ms, secs};

/// A cluster, the primary of the lock `a`, and another primary.
fn shards(world: &World) -> (Cluster, Server, Server) {
    let cluster = world.cluster(3, 0);
    let source = cluster.primary_of("a");
    let target = cluster.primary_of("b");
    (cluster, source, target)
}

/// redisson/redisson#612
#[test]
fn a_lease_outlasts_a_stuck_migration_and_its_release_arrives_afterwards() {
    let world = World::new();
    let (cluster, source, target) = shards(&world);
    let alice = world.client("alice", &cluster.url());
    let guard = hold(&world, &alice, "a", secs(4));
    let fencing_token = guard.fencing_token();
    let line = Line::of(&world, 1, &cluster.url(), "a");

    let migration = cluster.begin_migration("a", &target);
    world.finish(guard.extend(secs(5))).unwrap();
    migration.move_key("a");
    // This renewal declares the fence key, too, which is still at the source.
    world.finish(guard.extend(secs(6))).unwrap();
    assert!(has_refused(&source, "TRYAGAIN"));
    world.throughout(secs(18), "she holds the lock", || guard.ensure_held().is_ok());

    // Only the release can free the lock within the story.
    world.finish(guard.extend(LONG)).unwrap();
    drop(guard);
    world.advance(MOMENT);
    assert!(source.has_received(|it| it.runs("release") && it.reply.error().is_some()));
    assert!(line.is_waiting());
    migration.finish();
    line.serve_within(&world, ms(300), fencing_token);
}

/// Pitfall: a grant that declares fewer keys follows `ASK`, and misses the holder at the source.
#[test]
fn a_migration_keeps_one_holder_its_lease_and_its_waiter() {
    let keys = ["a".to_owned(), queue_key("a"), fence_key("a")];
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        let world = World::new();
        let (cluster, source, target) = shards(&world);
        let alice = world.client("alice", &cluster.url());
        let bob = world.client("bob", &cluster.url());
        let guard = hold(&world, &alice, "a", secs(1));
        let line = Line::of(&world, 1, &cluster.url(), "a");

        for to in [&target, &source] {
            let migration = cluster.begin_migration("a", to);
            for key in order.map(|index| keys.get(index).unwrap()) {
                migration.move_key(key);
                assert!(to.exists(key), "{key}");
                let tried = world.finish(bob.lock("a").ttl(secs(1)).try_acquire());
                assert!(!matches!(tried, Ok(Some(_))), "bob has the lock, too");
                world.throughout(secs(1), "alice holds the lock alone", || {
                    guard.ensure_held().is_ok() && line.is_waiting()
                });
            }
            migration.finish();
            world.advance(secs(1));
        }

        line.serve_after(&world, guard);
    }
}

/// Pitfall: a grant that declares only the lock's key follows `ASK`, and misses the fence key.
#[test]
fn a_grant_during_a_migration_follows_the_last_fencing_token() {
    let world = World::new();
    let (cluster, _, target) = shards(&world);
    // Without the fence key, the target would take a lower fencing token from its clock.
    target.step_clock_ms(-60_000);
    let alice = world.client("alice", &cluster.url());
    let bob = world.client("bob", &cluster.url());
    let first = hold(&world, &alice, "a", LONG);
    let last = first.fencing_token();
    world.finish(first.release()).unwrap();

    let migration = cluster.begin_migration("a", &target);
    let second = Contender::start(&bob, bob.lock("a"));
    world.advance(secs(1));
    migration.finish();

    world.within(ms(300), "bob has the lock", || second.holds());
    assert!(second.guard().unwrap().fencing_token() > last);
}

#[test]
fn a_free_lock_in_a_stuck_migration_is_not_granted_and_the_error_says_why() {
    let world = World::new();
    let (cluster, _, target) = shards(&world);
    let alice = world.client("alice", &cluster.url());
    let migration = cluster.begin_migration("a", &target);

    let error = world.finish(alice.lock("a").try_acquire()).unwrap_err();

    let AcquireError::NoQuorum(none) = error else { panic!("{error}") };
    let failure = none.failed.first().unwrap();
    assert_eq!(failure.kind(), NodeErrorKind::Migrating, "{none}");
    assert!(failure.is_retryable() && none.aftermath().is_none(), "{none}");

    let waiter = Contender::start(&alice, alice.lock("a"));
    world.throughout(secs(1), "she waits", || !waiter.holds());
    migration.finish();
    world.within(ms(300), "she has the lock", || waiter.holds());
}

/// The target would call the second lock gone, if the client went there for it, too.
#[test]
fn an_ask_concerns_only_its_own_lease() {
    let world = World::new();
    let (cluster, source, target) = shards(&world);
    let alice = world.client("alice", &cluster.url());
    let guards = ["{a}:moved", "{a}:stays"].map(|key| hold(&world, &alice, key, secs(3)));

    cluster.begin_migration("a", &target).move_key("{a}:moved");

    world.throughout(secs(9), "she holds both locks", || {
        guards.iter().all(|guard| guard.ensure_held().is_ok())
    });
    assert!(has_refused(&source, "ASK"));
    assert!(!target.has_received(|it| it.mentions("{a}:stays")));
}

/// Pitfall: a classic channel outlives the slot, so its waiters stay at the wrong server.
#[test]
fn the_end_of_its_sharded_channel_leads_a_waiter_to_the_new_primary() {
    let world = World::new();
    let (cluster, _, target) = shards(&world);
    let alice = world.client("alice", &cluster.url());
    let guard = hold(&world, &alice, "a", LONG);
    let line = Line::of(&world, 4, &cluster.url(), "a");
    world.advance(ms(200));

    cluster.begin_migration("a", &target).finish();
    world.advance(MOMENT);

    assert_eq!(heard_at(&target, "a").len(), 4);
    line.serve_after(&world, guard);
}

#[test]
fn a_key_is_watched_at_its_new_primary() {
    let world = World::new();
    let (cluster, source, target) = shards(&world);
    let alice = world.client("alice", &cluster.url());
    let guard = hold(&world, &alice, "a", LONG);
    world.within(secs(2), "it is watched", || source.calls("client|caching") > 0);

    cluster.begin_migration("a", &target).finish();
    world.within(secs(2), "it is watched again", || target.calls("client|caching") > 0);
    world.advance(MOMENT);
    guard.ensure_held().unwrap();
    target.cmd(&["DEL", "a"]);

    world.within(MOMENT, "the loss is reported", || guard.ensure_held().is_err());
    assert_eq!(world.finish(guard.lost()), LossReason::Gone);
}

/// Pitfall: in a migrating slot, a script fails at the set of shares that it has just emptied.
#[test]
fn the_last_reader_hands_the_lock_over_while_its_slot_migrates() {
    let world = World::new();
    let (cluster, _, target) = shards(&world);
    let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, &cluster.url()));
    let reader = world.finish(alice.rw_lock("a").read().ttl(LONG).acquire()).unwrap();
    let writer = Contender::start(&bob, bob.lock("a"));
    world.advance(MOMENT);
    let _migration = cluster.begin_migration("a", &target);

    world.finish(reader.release()).unwrap();

    world.within(MOMENT, "bob has the lock", || writer.holds());
}

/// Pitfall: the script fails at the emptied queue after its hand-over, and is sent again.
#[test]
fn a_forced_release_in_a_migrating_slot_spares_the_next_holder() {
    let world = World::new();
    let (cluster, _, target) = shards(&world);
    let [alice, bob, carol] =
        ["alice", "bob", "carol"].map(|name| world.client(name, &cluster.url()));
    let _guard = hold(&world, &alice, "a", LONG);
    let next = Contender::start(&bob, bob.lock("a"));
    world.advance(MOMENT);
    let migration = cluster.begin_migration("a", &target);

    let lock = carol.lock("a");
    let forced = carol.start(async move { lock.force_release().await });
    world.within(MOMENT, "bob has the lock", || next.holds());
    migration.finish();

    world.throughout(secs(2), "bob holds the lock", || next.holds());
    world.finish(forced).unwrap();
}

/// Pitfall: the release pops the last tombstone, and cannot put it back.
#[test]
fn a_release_in_a_migrating_slot_keeps_the_last_tombstone() {
    let world = World::new();
    let (cluster, source, target) = shards(&world);
    let alice = world.client("alice", &cluster.url());
    let guard = hold(&world, &alice, "a", LONG);
    let queue = queue_key("a");
    source.cmd(&["ZADD", queue.as_str(), "9000000000000000", "!late"]);
    let _migration = cluster.begin_migration("a", &target);

    world.finish(guard.release()).unwrap();

    assert!(!source.exists("a"));
    assert_eq!(source.members(&queue).len(), 1);
}

/// Pitfall: the script shortens the fence key after the lock is gone, which such a slot refuses.
#[test]
fn a_long_lease_is_released_in_a_migrating_slot() {
    let world = World::new();
    let (cluster, source, target) = shards(&world);
    let alice = world.client("alice", &cluster.url());
    let guard = hold(&world, &alice, "a", 2 * LONG);
    source.cmd(&["ZADD", queue_key("a").as_str(), "9000000000000000", "!late"]);
    let _migration = cluster.begin_migration("a", &target);

    world.finish(guard.release()).unwrap();

    assert!(!source.exists("a"));
}

/// Pitfall: the script deletes the shares of an earlier group, and fails after it has begun its own.
#[test]
fn a_downgrade_in_a_migrating_slot_leaves_no_empty_group() {
    let world = World::new();
    let (cluster, source, target) = shards(&world);
    let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, &cluster.url()));
    let _reader = world.finish(alice.rw_lock("a").read().ttl(LONG).acquire()).unwrap();
    source.cmd(&["DEL", "a"]);
    let writer = hold(&world, &bob, "a", LONG);
    let _line = Line::of(&world, 1, &cluster.url(), "a");
    let migration = cluster.begin_migration("a", &target);

    let lock = bob.rw_lock("a");
    let downgrade = bob.start(async move { lock.downgrade(writer).await });
    world.advance(MOMENT);
    migration.finish();

    world.finish(downgrade).unwrap().ensure_held().unwrap();
}
