//! Errors name the true cause, and what may remain.

use tenure::{Holder, error::AcquireError};
use tenure_world::World;

use crate::ms;

#[test]
fn a_lost_reply_is_said_to_leave_a_key() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").node_limit(ms(100));
    world.finish(lock.inspect()).unwrap();

    alice.route_to(&server).drop_replies();
    let error = world.finish(lock.try_acquire()).unwrap_err().to_string();
    assert!(error.contains("its key may stay until its TTL ends"), "{error}");

    server.kill();
    let bob = world.client("bob", &server.url());
    let error = world.finish(bob.lock("k").try_acquire()).unwrap_err().to_string();
    assert!(!error.contains("may stay"), "nothing was sent: {error}");
}

#[test]
fn a_client_that_waits_for_its_own_lock_is_not_told_of_another() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let _guard = world.finish(alice.lock("k").acquire()).unwrap();

    let own = world.finish(alice.lock("k").acquire_within(ms(10))).unwrap_err().to_string();
    let other = world.finish(bob.lock("k").acquire_within(ms(10))).unwrap_err().to_string();

    assert!(own.contains("this client itself") && own.contains("not re-entrant"), "{own}");
    assert!(other.contains("another client"), "{other}");
}

#[test]
fn a_wait_for_a_hand_written_lock_runs_out_and_names_its_value() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    assert!(server.cmd(&["SET", "k", "theirs", "NX", "PX", "60000"]).is_ok());

    let missed = world.finish(alice.lock("k").acquire_within(ms(80)));

    let Err(AcquireError::TimedOut { holder, .. }) = missed else { panic!("{missed:?}") };
    assert_eq!(holder, Holder::Foreign(b"theirs"[..].into()));
    assert_eq!(world.now().as_millis(), 80);
    assert_eq!(server.get("k").unwrap(), "theirs");
}
