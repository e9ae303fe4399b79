//! Clean-up that a dropped future or a stopped process skips.

use tenure_world::World;

use crate::secs;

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
