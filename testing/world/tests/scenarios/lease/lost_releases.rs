//! Releases that a failover loses: the old primary has confirmed them, and the new one has never
//! seen them.

use tenure::{LockOptions, LossReason, error::ReleaseError};
use tenure_world::{Client, SentinelGroup, Server, World};

use super::{acquiring, connected, has, hold};
use crate::{LONG, ms, secs};

/// A client that hears of a failover half a second late.
fn uninformed(world: &World, name: &str, group: &SentinelGroup) -> Client {
    uninformed_with(world, name, group, "")
}

/// Like [`uninformed`], but the old primary also grants it locks, since it waits for no replica.
fn careless(world: &World, name: &str, group: &SentinelGroup) -> Client {
    uninformed_with(world, name, group, "&replicas=0")
}

fn uninformed_with(world: &World, name: &str, group: &SentinelGroup, setting: &str) -> Client {
    let client = connected(world, name, &(group.url() + setting));
    for sentinel in group.sentinels() {
        client.route_to(&sentinel).delay(ms(500));
    }
    client
}

/// Promotes the replica. The old primary goes on taking writes.
fn fail_over(group: &SentinelGroup) -> Server {
    let successor = group.replicas().remove(0);
    group.fail_over_to(&successor);
    successor
}

/// redis/redis#6062.
#[test]
fn a_release_that_reached_only_the_old_primary_is_repeated_at_the_new_one() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let alice = uninformed(&world, "alice", &group);
    let exclusive = hold(&world, &alice.lock("k").ttl(LONG));
    let reading = hold(&world, &alice.rw_lock("share").read().ttl(LONG));
    let token = hold(&world, &alice.lock("by token").ttl(LONG)).detach();

    let successor = fail_over(&group);
    world.finish(exclusive.release()).unwrap();
    drop(reading);
    world.finish(alice.lock("by token").release(&token)).unwrap();

    let keys = ["k", "share", "by token"];
    assert!(keys.iter().all(|key| successor.exists(key)), "the control: they have missed it");
    world.within(secs(5), "the locks are free", || !keys.iter().any(|key| successor.exists(key)));
}

#[test]
fn a_release_that_a_crashed_primary_had_not_replicated_is_repeated() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let primary = cluster.primary_of("k");
    let successor = cluster.replicas_of(&primary).remove(0);
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &cluster.url()));
    let guard = hold(&world, &alice.lock("k").ttl(LONG));

    primary.isolate();
    world.finish(guard.release()).unwrap();
    primary.kill();
    world.advance(secs(15));
    cluster.elect(&successor);
    assert!(successor.exists("k"), "the control: the release has missed it");

    let next = acquiring(&bob, bob.lock("k"));
    world.within(secs(15), "he has the lock", || next.is_finished());
    drop(world.finish(next).unwrap());
}

#[test]
fn the_undo_of_a_cancelled_attempt_is_repeated_too() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let alice = uninformed(&world, "alice", &group);
    let old = group.primary();
    let route = alice.route_to(&old);
    route.delay_replies(ms(100));
    let attempt = acquiring(&alice, alice.lock("k").ttl(LONG));
    world.until("the replica has her key", || group.replicas()[0].exists("k"));

    let successor = fail_over(&group);
    attempt.cancel();
    world.until("the old primary has undone it", || !old.exists("k"));

    assert!(successor.exists("k"), "the control: the undo has missed it");
    world.within(secs(5), "the lock is free", || !successor.exists("k"));
}

#[test]
fn a_repeated_release_serves_the_rest_of_a_minimum_hold() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let alice = uninformed(&world, "alice", &group);
    let options = LockOptions::new().ttl(LONG).min_hold(secs(20));
    let guard = hold(&world, &alice.lock("k").with_options(options));

    let successor = fail_over(&group);
    world.finish(guard.release()).unwrap();

    world.throughout(secs(18), "the lock stays held", || successor.exists("k"));
    world.within(secs(3), "the lock is free", || !successor.exists("k"));
}

#[test]
fn a_repeated_release_takes_the_lock_from_no_later_holder() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let alice = world.client("alice", &group.url());
    let lock = alice.lock("k").ttl(LONG);
    world.finish(hold(&world, &lock).release()).unwrap();
    let again = hold(&world, &lock);

    let successor = fail_over(&group);

    world.throughout(secs(15), "she keeps the lock", || has(&successor, &again));
    assert!(successor.has_received(|it| it.runs("release")), "the control: it was repeated");
    world.finish(again.release()).unwrap();
}

/// The first release after the promotion is the one that the new primary lacks.
#[test]
fn a_busy_lock_is_used_again_soon_after_a_planned_failover() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let alice = careless(&world, "alice", &group);
    let lock = alice.lock("k").ttl(LONG);
    let first = hold(&world, &lock);

    let successor = fail_over(&group);
    drop(first);
    for _ in 0..500 {
        drop(world.finish(lock.acquire()).unwrap());
    }

    assert!(successor.exists("k"), "the control: all releases have missed it");
    world.within(secs(5), "the lock is free", || !successor.exists("k"));
}

/// The old primary has released the writer and admitted the reader, and the new one knows neither.
/// The reader finishes before its next renewal, so only its release tells it of the loss.
#[test]
fn waiters_go_on_after_a_failover_has_lost_a_release_and_the_next_grant() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let alice = uninformed(&world, "alice", &group);
    let bob = careless(&world, "bob", &group);
    let carol = world.client("carol", &group.url());
    let first = hold(&world, &alice.rw_lock("k").read().ttl(LONG));

    let successor = fail_over(&group);
    world.finish(first.release()).unwrap();
    let second = hold(&world, &bob.rw_lock("k").read().ttl(LONG));
    let writer = acquiring(&carol, carol.rw_lock("k").write());
    bob.route_to(&successor).delay(ms(20));
    world.until("he has turned to the new primary", || bob.route_to(&successor).connects() > 0);
    assert!(second.ensure_held().is_ok(), "the control: he has had no signal");

    let released = world.finish(second.release());
    let Err(ReleaseError::NotHeld(loss)) = released else { panic!("{released:?}") };
    assert!(matches!(loss.reason, LossReason::Gone | LossReason::Taken { .. }), "{loss}");
    world.within(secs(5), "the writer has the lock", || writer.is_finished());
}
