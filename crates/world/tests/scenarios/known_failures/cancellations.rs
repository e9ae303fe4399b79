//! Clean-up that a dropped future or a stopped process skips.

use tenure::LockOptions;
use tenure_world::World;

use crate::{LONG, ms, secs};

#[test]
#[should_panic(expected = "that the first key is free")]
fn a_set_that_is_cancelled_while_it_waits_serves_no_minimum_hold() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let _second = world.finish(bob.lock("b").acquire()).unwrap();
    let set = alice.lock_all(["a", "b"]).with_options(LockOptions::new().min_hold(LONG));
    let waiting = alice.start(async move { set.acquire().await });
    world.until("she waits for the second key", || server.waiters("b").len() == 1);

    waiting.cancel();

    world.within(secs(1), "the first key is free", || !server.exists("a"));
}

#[test]
#[should_panic(expected = "that the lock is free")]
fn a_dropped_downgrade_leaves_no_reader() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.rw_lock("k").with_options(LockOptions::new().ttl(LONG));
    let writing = world.finish(lock.write().acquire()).unwrap();
    let route = alice.route_to(&server);

    route.hold_replies();
    let downgrade = alice.start(async move { lock.downgrade(writing).await });
    world.until("the server has made her a reader", || route.gate_was_met());
    route.hold_requests();
    downgrade.cancel();
    world.advance(ms(1));
    route.cut();
    route.heal();

    world.within(secs(5), "the lock is free", || !server.exists("k"));
}

#[test]
#[should_panic(expected = "given up a valid lock")]
fn a_downgrade_outlasts_one_slow_reply() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.rw_lock("k").with_options(LockOptions::new().ttl(ms(600)));
    let writing = world.finish(lock.write().acquire()).unwrap();

    alice.route_to(&server).stall(ms(250));
    let reading = world.finish(lock.downgrade(writing));

    assert!(reading.is_ok(), "she has given up a valid lock: {reading:?}");
}

/// golang/go#37852.
#[test]
#[should_panic(expected = "the second reader is kept out")]
fn a_stopped_writer_does_not_keep_readers_out_after_its_deadline() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let carol = world.client("carol", &server.url());
    let _reading = world.finish(alice.rw_lock("k").read().acquire()).unwrap();
    let writer = bob.rw_lock("k").write();
    let _waiting = bob.start(async move { writer.acquire_within(secs(2)).await });
    world.until("he waits", || server.waiters("k").len() == 1);

    bob.stop();
    world.advance(secs(3));

    let entered = world.finish(carol.rw_lock("k").read().acquire_within(secs(30)));
    assert!(entered.is_ok(), "the second reader is kept out: {entered:?}");
}
