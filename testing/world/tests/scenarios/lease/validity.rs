//! How long a lease is valid, on the server and by the holder's clock.

use std::time::Duration;

use tenure::{
    LossReason, Renewal,
    error::{AcquireError, NodeErrorKind},
};
use tenure_world::{Server, World};

use super::{acquiring, connected, hold, loss_of};
use crate::{LONG, ms, secs};

/// The server set this TTL within the last round trip.
#[track_caller]
fn assert_fresh(server: &Server, key: &str, ttl: Duration) {
    let left = time_left(server, key);
    assert!(ttl - ms(1) <= left && left <= ttl, "{left:?} of {ttl:?}");
}

#[track_caller]
fn time_left(server: &Server, key: &str) -> Duration {
    ms(server.pttl(key).try_into().unwrap())
}

/// What a holder may rely on: the TTL less 1 % and 2 ms for the drift of clocks.
fn validity(ttl: Duration) -> Duration {
    ttl - ttl / 100 - ms(2)
}

/// Pitfall: without a setting, the lock of the recipe lives 500 ms.
#[test]
fn a_lock_without_settings_has_a_sane_ttl() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());

    let _guard = world.finish(alice.lock("k").acquire()).unwrap();

    assert_fresh(&server, "k", secs(10));
}

/// Pitfall: a setter on a shared lock races with an acquisition in progress.
#[test]
fn a_ttl_set_for_one_call_affects_no_other() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let shared = alice.lock("k").ttl(secs(20));
    let first = hold(&world, &shared);
    let waiting = acquiring(&alice, shared.clone());
    world.until("the second call waits", || server.waiters("k").len() == 1);

    assert!(world.finish(shared.ttl(LONG).try_acquire()).unwrap().is_none());
    world.finish(first.release()).unwrap();

    let second = world.finish(waiting).unwrap();
    world.throughout(secs(20), "it has its own TTL", || time_left(&server, "k") <= secs(20));
    world.finish(second.extend(LONG)).unwrap();
    assert_fresh(&server, "k", LONG);
}

#[test]
fn the_ttl_on_the_server_is_the_one_that_was_set() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());

    for ttl in [ms(1_500), secs(7), ms(12_345), secs(3_600)] {
        let guard = world.finish(alice.lock("k").ttl(ttl).acquire()).unwrap();

        assert_fresh(&server, "k", ttl);
        world.finish(guard.release()).unwrap();
    }
}

/// Reproduces: a crash between SETNX and EXPIRE. Here both are one command, as
/// `value_and_ttl_are_set_in_one_command_of_one_script` shows. This test checks that the key has a
/// TTL at every moment, and expires when its holder is disconnected.
#[test]
fn a_disconnected_holder_leaves_a_key_that_expires() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let first = world.finish(alice.lock("k").ttl(secs(1)).acquire()).unwrap();
    assert_fresh(&server, "k", secs(1));
    world.finish(first.extend(secs(2))).unwrap();
    assert_fresh(&server, "k", secs(2));

    alice.route_to(&server).black_hole();
    let waiting = acquiring(&bob, bob.lock("k"));

    world.throughout(ms(1_990), "her key has a TTL", || {
        server.pttl("k") > 0 && !waiting.is_finished()
    });
    world.within(ms(50), "bob has the lock", || waiting.is_finished());
    assert!(server.pttl("k") > 0);
    let second = world.finish(waiting).unwrap();
    world.finish(second.release()).unwrap();
    assert!(!server.exists("k"));
}

/// A pause of the whole process makes no difference: the holder reads the clock at each call.
#[test]
fn validity_is_read_from_the_clock_and_not_from_a_timer() {
    let world = World::new();
    let alice = world.client("alice", &world.server().url());
    let guard = hold(&world, &alice.lock("k").ttl(ms(300)).renewal(Renewal::Manual));
    let first = guard.valid_for().unwrap();
    assert!(first < validity(ms(300)), "{first:?}");

    // None of her timers fires from now on.
    alice.stop();

    world.advance(ms(50));
    assert_eq!(guard.valid_for(), Some(first - ms(50)));
    world.advance(first - ms(50));
    assert_eq!(guard.valid_for(), None);
    assert_eq!(loss_of(&guard), Some(LossReason::Expired));
}

/// Reproduces: SETNX, a crash, no EXPIRE, and a lock that never expires. Here the client dies at
/// any moment of an acquisition, and the remaining key must expire.
#[test]
fn a_client_that_dies_while_acquiring_leaves_a_key_that_expires() {
    let mut locks_left = 0;
    // A packet travels for 100 µs.
    for lifetime in (0..12).map(|packets| packets * Duration::from_micros(100)) {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        acquiring(&alice, alice.lock("k").ttl(secs(60)));

        world.advance(lifetime);
        alice.kill();
        world.advance(ms(1));

        locks_left += usize::from(server.exists("k"));
        for key in server.keys() {
            assert!(server.pttl(&key) > 0, "{key}, after a life of {lifetime:?}");
        }
    }
    assert!((1..12).contains(&locks_left), "she dies before and after the grant: {locks_left}");
}

/// Reproduces: when the reply arrives, too little validity is left, or none, but the caller gets
/// the lock.
#[test]
fn a_grant_with_too_little_validity_left_is_undone() {
    let world = World::new();
    let server = world.server();
    let alice = connected(&world, "alice", &server.url());
    alice.route_to(&server).delay_replies(ms(200));
    let demanding = |less| alice.lock("k").ttl(LONG).min_validity(validity(LONG) - less);

    let late = world.finish(demanding(ms(199)).try_acquire());

    let Err(AcquireError::NoQuorum(none)) = late else { panic!("{late:?}") };
    assert_eq!(none.failed[0].kind(), NodeErrorKind::TimedOut);
    assert!(none.to_string().contains("configured min_validity"), "{none}");
    assert!(server.exists("k"), "it was granted");
    world.within(ms(1), "it is undone", || !server.exists("k"));
    assert!(world.finish(demanding(ms(201)).try_acquire()).unwrap().is_some());
}

/// Reproduces: the client sends the expiry as a time of day by its own clock. A slow clock acquires
/// an expired key, and a fast one holds it for too long. This library sends only durations, so a
/// difference between the clocks changes nothing.
#[test]
fn clocks_that_differ_change_no_ttl() {
    const HOUR_MS: i64 = 3_600_000;
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let mut last = None;

    for hours in [1, -2, -24, 365 * 24] {
        server.step_clock_ms(hours * HOUR_MS);

        let guard = world.finish(alice.lock("k").ttl(secs(30)).acquire()).unwrap();
        assert_fresh(&server, "k", secs(30));
        assert!(guard.valid_for().unwrap() > validity(secs(30)) - ms(1));
        world.finish(guard.extend(secs(60))).unwrap();
        assert_fresh(&server, "k", secs(60));
        assert!(Some(guard.fencing_token()) > last, "after a step of {hours} h");
        last = Some(guard.fencing_token());
        world.finish(guard.release()).unwrap();
    }
}

/// Reproduces: the remaining validity is counted from the replies, or from the first of many
/// attempts.
#[test]
fn validity_counts_from_before_the_round_that_succeeded() {
    let world = World::new();
    let quorum = world.quorum(5);
    let alice = connected(&world, "alice", &quorum.url());
    let bob = connected(&world, "bob", &quorum.url());
    quorum.routes_of(&alice).iter().for_each(|route| route.delay_replies(ms(300)));

    let asked = world.now();
    let first = world.finish(alice.lock("k").ttl(secs(10)).node_limit(secs(5)).acquire()).unwrap();
    assert!(world.now() - asked > ms(300));
    assert_eq!(world.now() + first.valid_for().unwrap(), asked + validity(secs(10)));

    // Bob waits far longer than his TTL, but his lease has its full validity.
    let waiting = acquiring(&bob, bob.lock("k").ttl(secs(2)));
    world.advance(secs(3));
    drop(first);
    let second = world.finish(waiting).unwrap();
    assert!(second.valid_for().unwrap() > validity(secs(2)) - ms(1), "{second:?}");
}

/// However long a reply takes, the holder never believes in the lease longer than the server does.
#[test]
fn validity_counts_from_before_the_request_is_queued() {
    let world = World::new();
    let server = world.server();
    let alice = connected(&world, "alice", &server.url());
    alice.route_to(&server).delay_replies(ms(700));
    let lock = alice.lock("k").ttl(secs(10)).renewal(Renewal::Manual);

    let asked = world.now();
    let guard = world.finish(lock.acquire()).unwrap();
    assert_eq!(world.now() + guard.valid_for().unwrap(), asked + validity(secs(10)));
    assert!(guard.valid_for().unwrap() < time_left(&server, "k"));

    let asked = world.now();
    world.finish(guard.extend(secs(10))).unwrap();
    assert_eq!(world.now() + guard.valid_for().unwrap(), asked + validity(secs(10)));
    assert!(guard.valid_for().unwrap() < time_left(&server, "k"));
}
