//! Closing a client waits for the replies to its releases, and counts those that are missing.

use tenure::{AcquireError, Client, LossReason, ReleaseError};
use tenure_world::World;

use crate::{LONG, ms};

/// The engine sees the release of a dropped guard and the close at the same moment.
///
/// Reproduces: a close right after a release found the release not yet started, and ended the
/// engine before it was sent. The key stayed for its TTL, but `close` reported that everything was
/// answered.
#[test]
fn a_close_right_after_a_release_waits_for_it() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
    alice.route_to(&server).delay(ms(10));

    drop(guard);
    world.finish(Client::clone(&alice).close()).unwrap();

    assert!(!server.exists("k"));
}

/// Missing replies are counted, not ignored.
#[test]
fn close_reports_how_many_releases_are_unanswered() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guards = ["a", "b", "c"].map(|key| world.finish(alice.lock(key).acquire()).unwrap());

    alice.route_to(&server).black_hole();
    drop(guards);

    assert_eq!(world.finish(Client::clone(&alice).close()).unwrap_err().unanswered, 3);
}

/// Remaining futures report the end of the client, and none of them hangs.
#[test]
fn after_close_every_handle_returns_engine_stopped() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(LONG);
    let guard = world.finish(lock.acquire()).unwrap();
    let waiting = lock.clone();
    let waiter = world.start(async move { waiting.acquire().await });
    let lease = guard.lease();
    let lost = world.start(async move { lease.lost().await });
    world.until("she also waits", || server.waiters("k").len() == 1);

    world.finish(Client::clone(&alice).close()).unwrap();

    assert!(matches!(world.finish(waiter), Err(AcquireError::EngineStopped { .. })));
    assert_eq!(world.finish(lost), LossReason::EngineStopped);
    assert_eq!(guard.valid_for(), None);
    assert_eq!(guard.ensure_held().unwrap_err().reason, LossReason::EngineStopped);
    assert!(matches!(world.finish(lock.try_acquire()), Err(AcquireError::EngineStopped { .. })));
    assert!(matches!(world.finish(guard.release()), Err(ReleaseError::EngineStopped { .. })));
    assert!(world.finish(lock.inspect()).is_err());
    world.finish(Client::clone(&alice).close()).unwrap();
    assert!(server.exists("k"), "a held lock keeps its TTL");
}
