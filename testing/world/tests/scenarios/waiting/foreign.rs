//! Holders of other libraries: their release sends no message, so the head of the queue has the
//! server report it.

use tenure::{Holder, TtlLeft, error::AcquireError};
use tenure_world::World;

use super::line::{AT_ONCE, Line, crowd, hold, lock, nothing_is_left};
use crate::{ms, secs};

/// A value without an "@", and one without a TTL.
#[test]
fn waiters_of_a_foreign_holder_are_idle() {
    let with_ttl = ["SET", "k", "6f1ed002ab5595859014ebf0951522d9", "PX", "600000"];
    for set in [&with_ttl[..], &["SET", "k", "walrus"]] {
        let world = World::new();
        let server = world.server();
        assert!(server.cmd(set).is_ok());
        let mut line = Line::at(&world, &server);
        crowd(&world, &server.url(), 4).iter().cycle().take(12).for_each(|it| line.join(it));

        let before = server.scripts();
        world.advance(secs(25));

        // The head polls once in case the holder's release preceded the watch.
        let polls = server.scripts() - before;
        assert!(polls <= 1, "{polls} polls: {set:?}");
        assert_eq!(server.cmd(&["DEL", "k"]).int(), 1);
        assert_eq!(line.next_within(AT_ONCE), 0);
        // Other libraries get their turns in between.
        assert!(line.all_within(secs(2)).is_sorted());
        assert!(nothing_is_left(&server));
    }
}

/// A foreign holder takes the lock while our clients wait. They wait for it, too, and keep their
/// order.
#[test]
fn a_foreign_holder_in_between_does_not_change_the_order() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = hold(&world, &alice);
    let mut line = Line::at(&world, &server);
    (0..5).for_each(|_| line.join(&alice));

    // By force, as an administrator might. It expires before the head's first poll.
    assert!(server.cmd(&["SET", "k", "theirs", "PX", "100"]).is_ok());
    world.finish(guard.release()).unwrap_err();
    world.until("it has expired", || !server.exists("k"));
    assert!(line.served().is_empty());
    // A new waiter finds the lock free, and hands it to the head.
    line.ask(&alice);

    line.is_served_in_order();
}

#[test]
fn a_foreign_holder_is_waited_for() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    assert!(server.cmd(&["SET", "k", "theirs", "NX", "PX", "600000"]).is_ok());
    let mut line = Line::at(&world, &server);
    line.join(&alice);

    world.throughout(secs(60), "she waits", || line.served().is_empty());
    assert_eq!(server.get("k").as_deref(), Some("theirs"));
    server.cmd(&["DEL", "k"]);

    line.is_served_in_order();
}

/// redis-py without a time-out and walrus set no TTL, so there is no expiry to wait for.
#[test]
fn a_holder_without_a_ttl_is_waited_for_and_left_alone() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let value = "5d2f3ab0a2c311eebe560242ac120002";
    assert!(server.cmd(&["SET", "k", value, "NX"]).is_ok());

    let held = world.finish(lock(&alice).inspect()).unwrap().held.unwrap();
    assert_eq!(held.ttl_left, TtlLeft::Never);
    assert_eq!(held.holder, Holder::Foreign(value.as_bytes().into()));
    let missed = world.finish(lock(&alice).acquire_within(secs(60)));
    assert!(matches!(missed, Err(AcquireError::TimedOut { .. })), "{missed:?}");
    assert_eq!(server.get("k").as_deref(), Some(value));
    assert_eq!(server.pttl("k"), -1);

    world.advance(ms(1));
    let mut line = Line::at(&world, &server);
    line.join(&alice);
    server.cmd(&["DEL", "k"]);
    line.is_served_in_order();
}

#[test]
fn a_key_without_a_ttl_is_logged_once_a_minute() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let warnings_after_tries = |keys: &[&str]| {
        for key in keys {
            server.cmd(&["SET", key, "theirs"]);
            assert!(world.finish(alice.lock(key).try_acquire()).unwrap().is_none());
        }
        world.logs().iter().filter(|it| it.message.contains("without a TTL")).count()
    };

    assert_eq!(warnings_after_tries(&["a", "a", "b", "a"]), 2);
    world.advance(secs(60));
    assert_eq!(warnings_after_tries(&["a", "a"]), 3);
}
