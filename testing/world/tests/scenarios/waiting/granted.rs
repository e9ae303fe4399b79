//! A lock that is handed over has its full TTL before the work begins.

use std::time::Duration;

use tenure::{Lock, LockGuard, Renewal};
use tenure_world::{Client, Server, World};

use super::line::{AT_ONCE, hold, output_within, wait};
use crate::{ms, secs};

const TTL: Duration = secs(10);

/// Bob gets the lock from Alice, after waiting for this long.
fn hand_over(
    world: &World,
    server: &Server,
    bob: &Client,
    lock: Lock,
    after: Duration,
) -> LockGuard {
    let alice = world.client("alice", &server.url());
    let guard = hold(world, &alice);
    let waiting = wait(bob, lock);
    world.advance(after);
    server.take_received();
    world.finish(guard.release()).unwrap();
    output_within(world, AT_ONCE, waiting).unwrap()
}

/// The same in a new world, after a moment.
fn with_guard(story: impl FnOnce(&World, &Server, &Client, LockGuard)) {
    let world = World::new();
    let server = world.server();
    let bob = world.client("bob", &server.url());
    let guard = hand_over(&world, &server, &bob, bob.lock("k").ttl(TTL), AT_ONCE);
    story(&world, &server, &bob, guard);
}

#[test]
fn each_kind_of_lease_begins_with_its_full_ttl_after_any_wait() {
    type Kind = fn(&Client) -> Lock;
    let kinds: [(Kind, Duration, bool); 7] = [
        (|it| it.lock("k"), TTL, false),
        (|it| it.lock("k").max_hold(ms(500)), TTL, false),
        (|it| it.lock("k").min_hold(secs(60)), TTL, false),
        (|it| it.lock("k").ttl(secs(31)), secs(31), true),
        (|it| it.lock("k").renewal(Renewal::Manual), TTL, true),
        (|it| it.lock("k").min_validity(ms(1)), TTL, true),
        (|it| it.rw_lock("k").read(), TTL, true),
    ];
    for (nth, (kind, ttl, always_confirms)) in kinds.into_iter().enumerate() {
        for waited in [AT_ONCE, secs(3), secs(4), secs(11)] {
            let world = World::new();
            let server = world.server();
            let bob = world.client("bob", &server.url());

            let guard = hand_over(&world, &server, &bob, kind(&bob), waited);

            let case = format!("kind {nth}, after {waited:?}");
            assert!(ms(server.pttl("k").unsigned_abs()) > ttl - AT_ONCE, "{case}");
            assert!(guard.lease().key_valid_for() > Some(ttl * 65 / 100), "{case}");
            let has_confirmed =
                server.has_received(|it| it.runs("acquire") || it.runs("share_acquire"));
            assert_eq!(has_confirmed, always_confirms || waited > TTL / 3, "{case}");
        }
    }
}

#[test]
fn a_hand_over_is_renewed_no_sooner_than_any_lease() {
    with_guard(|world, server, _, _guard| {
        let before = server.scripts();
        world.advance(secs(3));
        assert_eq!(server.scripts(), before);
    });
}

#[test]
fn a_holder_that_cannot_renew_never_believes_in_a_key_that_has_ended() {
    with_guard(|world, server, bob, guard| {
        bob.route_to(server).black_hole();

        world.throughout(secs(9), "he holds the lock", || guard.valid_for().is_some());
        while server.exists("k") {
            world.advance(ms(1));
        }
        assert_eq!(guard.valid_for(), None);
    });
}

/// A planned failover with sentinels pauses writes for about this long.
#[test]
fn a_release_outlasts_a_write_pause_just_after_a_hand_over() {
    with_guard(|world, server, _, guard| {
        server.pause_writes(ms(1_300));
        world.finish(guard.release()).unwrap();
    });
}

#[test]
fn a_lock_that_is_detached_at_once_has_its_own_ttl() {
    with_guard(|world, server, _, guard| {
        let token = guard.detach();

        world.advance(AT_ONCE);
        assert!(server.pttl("k") > 9_990);
        assert_eq!(server.get("k").as_deref(), Some(token.as_str()));
    });
}

/// Her own next poll would be seconds later, since she has joined behind him.
#[test]
fn the_successor_watch_notices_a_deleted_key_long_before_the_grant_ends() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &alice);
    let first = wait(&bob, bob.lock("k"));
    world.advance(AT_ONCE);
    let second = wait(&carol, carol.lock("k"));
    world.advance(AT_ONCE);
    world.finish(guard.release()).unwrap();
    let _guard = output_within(&world, AT_ONCE, first).unwrap();

    server.cmd(&["DEL", "k"]);

    drop(output_within(&world, secs(1) + AT_ONCE, second).unwrap());
}
