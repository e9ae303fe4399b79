//! Which leases are renewed: all that are held, and no others.

use tenure::{
    LossReason, Renewal,
    error::{Loss, ReleaseError},
};
use tenure_world::World;

use super::{acquiring, has, hold, loss_of};
use crate::{ms, secs};

/// Reproduces: many cycles of acquire and release, some with the key deleted in between, leave a
/// renewal task behind each time.
#[test]
fn a_released_lock_is_never_renewed() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(secs(1));

    for _ in 0..5 {
        world.finish(hold(&world, &lock).release()).unwrap();

        let guard = hold(&world, &lock);
        server.cmd(&["DEL", "k"]);
        let gone = world.finish(guard.release());
        assert!(
            matches!(gone, Err(ReleaseError::NotHeld(Loss { reason: LossReason::Gone, .. }))),
            "{gone:?}"
        );

        drop(hold(&world, &lock));
    }
    world.within(ms(1), "the last one is released", || !server.exists("k"));

    server.take_received();
    world.throughout(secs(10), "she sends nothing", || !server.has_received(|_| true));
    assert_eq!(alice.route_to(&server).connects(), 1, "one connection for all of it");
}

/// Reproduces: the first lock's renewals fail during an outage, and it expires. Later the same name
/// is acquired again, but never renewed, since the state of the dead renewal was stored by name.
#[test]
fn after_a_loss_the_next_lease_of_the_same_name_is_renewed() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(secs(3));
    let first = hold(&world, &lock);
    alice.route_to(&server).black_hole();
    assert_eq!(world.finish(first.lost()), LossReason::Expired);
    world.until("the key ends", || !server.exists("k"));
    alice.route_to(&server).heal();

    let second = hold(&world, &lock);

    // The first guard still exists, with everything that could be confused with the second.
    let holds = || loss_of(&second).is_none() && has(&server, &second);
    world.throughout(secs(10), "she holds the second lease", holds);
    assert_eq!(loss_of(&first), Some(LossReason::Expired));
    drop(first);
    world.throughout(secs(10), "she holds the second lease", holds);
    world.finish(second.release()).unwrap();
    assert!(!server.exists("k"));
}

/// Reproduces: a lock that is acquired on a retry is never renewed, since the clean-up of the
/// failed attempt has cancelled the signal that the renewal uses.
#[test]
fn a_lock_acquired_after_failed_attempts_is_renewed() {
    let world = World::new();

    is_renewed_after_a_wait(&world, &world.server().url());
}

/// The same, while the attempts also fail on a dead server.
#[test]
fn a_lock_on_several_servers_acquired_after_failed_attempts_is_renewed() {
    let world = World::new();
    let quorum = world.quorum(5);
    quorum[4].kill();

    is_renewed_after_a_wait(&world, &quorum.url());
}

fn is_renewed_after_a_wait(world: &World, address: &str) {
    let alice = world.client("alice", address);
    let lock = alice.lock("k").ttl(secs(3));
    let first = hold(world, &lock);
    let waiting = acquiring(&alice, lock);
    world.throughout(secs(1), "the second call waits", || !waiting.is_finished());
    world.finish(first.release()).unwrap();

    let second = world.finish(waiting).unwrap();

    world.throughout(secs(10), "she holds the lock", || second.ensure_held().is_ok());
    world.finish(second.release()).unwrap();
}

/// Reproduces: renewals or polls continue after everything has ended.
#[test]
fn after_the_last_release_nothing_is_sent() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(ms(600));
    let mut guard = hold(&world, &lock);
    let waiters = [(); 3].map(|()| acquiring(&alice, lock.clone()));
    world.until("all three wait", || server.waiters("k").len() == 3);

    for waiter in waiters {
        world.finish(guard.release()).unwrap();
        guard = world.finish(waiter).unwrap();
    }
    world.finish(guard.release()).unwrap();
    world.advance(ms(1));

    server.take_received();
    world.throughout(secs(10), "she sends nothing", || !server.has_received(|_| true));
}

/// Reproduces: a renewal is in progress while the lock is released, and creates the key again.
#[test]
fn a_renewal_concurrent_with_a_release_leaves_no_key() {
    // The renewal is on its way, carried out, or answered.
    for head_start in [0, 3, 5].map(ms) {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let route = alice.route_to(&server);
        let guard = hold(&world, &alice.lock("k").ttl(ms(300)));
        route.delay(ms(2));
        world.until("a renewal is sent", || route.scripts_on_the_way() == 1);

        world.advance(head_start);
        world.finish(guard.release()).unwrap();

        assert!(server.has_received(|it| it.runs("renew")));
        world.throughout(secs(5), "the lock is free", || !server.exists("k"));
    }
}

/// Reproduces: A's renewals are in transit when its lease expires. B acquires the lock, and then
/// the renewals arrive. Without an ownership check they overwrite B's value, or raise B's TTL
/// forever.
#[test]
fn a_late_renewal_leaves_the_next_holder_alone() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let first = hold(&world, &alice.lock("k").ttl(secs(2)));
    alice.route_to(&server).hold_requests();
    assert_eq!(world.finish(first.lost()), LossReason::Expired);
    // Shorter than her TTL, so that her renewal would raise it.
    let second = hold(&world, &bob.lock("k").ttl(secs(1)).renewal(Renewal::Manual));
    let left = server.pttl("k");
    server.take_received();

    alice.route_to(&server).heal();
    world.advance(ms(10));

    assert!(server.has_received(|it| it.runs("renew") && it.mentions(first.token().as_bytes())));
    assert_eq!(server.pttl("k"), left - 10);
    let late = world.finish(first.release());
    assert!(matches!(late, Err(ReleaseError::NotHeld(_))), "{late:?}");
    assert!(has(&server, &second));
    assert_eq!(world.finish(second.lost()), LossReason::Expired);
    world.within(ms(100), "his key ends", || !server.exists("k"));
}
