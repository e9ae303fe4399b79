//! A future that is dropped at any moment leaves no key.

use tenure::error::{AcquireError, NodeErrorKind};
use tenure_world::{Client, Route, Server, World, drop_at, sleep, timeout};

use super::{acquiring, close, connected, has, hold, node_error};
use crate::{LONG, ms, secs};

/// Before the connection is open, while the request or the reply is in transit, and afterwards.
#[test]
fn an_acquisition_dropped_at_any_moment_leaves_no_key() {
    let mut grants_undone = 0;
    for patience in (0..).map(ms) {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        alice.route_to(&server).delay(ms(2));
        let lock = alice.lock("k").ttl(LONG);
        drop(lock.acquire());

        if world.finish(timeout(patience, lock.acquire())).is_some() {
            break;
        }

        world.advance(secs(1));
        assert!(!server.exists("k"), "dropped after {patience:?}");
        close(&world, &alice).unwrap();
        assert!(!server.exists("k"), "a key came later");
        grants_undone += usize::from(server.has_received(|it| it.runs("acquire")));
    }
    assert!(grants_undone >= 4, "{grants_undone}");
}

/// A caller that waits for another client's lock has set nothing, and never will.
#[test]
fn a_dropped_wait_acquires_nothing_later() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let guard = hold(&world, &alice.lock("k").ttl(LONG));

    for patience in [0, 1, 20, 2_000].map(ms) {
        assert!(world.finish(timeout(patience, bob.lock("k").ttl(LONG).acquire())).is_none());
    }
    world.advance(ms(1));
    assert!(has(&server, &guard));
    world.finish(guard.release()).unwrap();

    world.throughout(secs(10), "the lock is free", || !server.exists("k"));
}

/// The reply belongs to a future that nobody polls any more, so nobody holds the lock.
#[test]
fn a_grant_that_no_caller_receives_is_released() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());

    assert!(world.finish(drop_at(1, alice.lock("k").ttl(LONG).acquire())).is_none());

    assert!(server.exists("k"), "it was granted");
    world.within(ms(1), "it is released", || !server.exists("k"));
}

/// The lock is granted, but the reply is lost. Then the network fails, and the caller gives up.
fn give_up_in_an_outage(world: &World, server: &Server) -> (Client, Route) {
    let alice = connected(world, "alice", &server.url());
    let route = alice.route_to(server);
    route.drop_replies();
    let attempt = acquiring(&alice, alice.lock("k").ttl(LONG));
    world.until("it is granted", || server.exists("k"));
    route.black_hole();
    attempt.cancel();
    (alice, route)
}

/// While the server is unreachable, the release waits for it, longer than any single op would.
#[test]
fn a_key_dropped_during_an_outage_is_removed_after_it() {
    let world = World::new();
    let server = world.server();
    let (_alice, route) = give_up_in_an_outage(&world, &server);

    world.throughout(secs(30), "the key stays", || server.exists("k"));
    route.heal();

    world.within(secs(2), "it is released", || !server.exists("k"));
}

/// The key may stay on the server, so the caller must learn that no release was answered.
#[test]
fn closing_reports_an_undo_that_no_server_answered() {
    let world = World::new();
    let (alice, _) = give_up_in_an_outage(&world, &world.server());

    assert_eq!(close(&world, &alice).unwrap_err().unanswered, 1);
}

/// Reproduces: a request is cancelled while its lock is acquired, held or released. The lock stays
/// until its TTL ends, since the release uses the cancelled context.
#[test]
fn a_cancelled_caller_leaves_no_key() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(LONG);
    let request = async || {
        let guard = lock.acquire().await.unwrap();
        guard.extend(LONG * 2).await.unwrap();
        guard.release().await.unwrap();
        lock.run(async |_| sleep(ms(1)).await).await.unwrap();
    };

    let mut point = 0;
    while world.finish(drop_at(point, request())).is_none() {
        world.advance(ms(10));
        assert!(!server.exists("k"), "dropped at point {point}");
        point += 1;
    }

    assert!(point >= 12, "each of six awaits has two points, not {point} in all");
    close(&world, &alice).unwrap();
}

/// Reproduces: a busy lock, a cancelled wait and a dead server all return the same error.
#[test]
fn busy_cancelled_and_unreachable_are_three_results() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &alice.lock("k"));

    for patience in [ms(80), ms(0)] {
        let busy = world.finish(bob.lock("k").acquire_within(patience));
        let Err(AcquireError::TimedOut { holder, .. }) = busy else { panic!("{busy:?}") };
        assert_eq!(holder.to_string(), "alice");
    }

    let waiting = acquiring(&carol, carol.lock("k"));
    world.until("carol waits", || server.waiters("k").len() == 1);
    close(&world, &carol).unwrap();
    let closed = world.finish(waiting);
    assert!(matches!(closed, Err(AcquireError::EngineStopped { .. })), "{closed:?}");

    let route = bob.route_to(&server);
    let waiting = acquiring(&bob, bob.lock("k").max_wait(ms(700)));
    world.advance(ms(100));
    route.refuse();
    route.cut();
    let unreachable = node_error(world.finish(waiting));
    assert_eq!(unreachable.kind(), NodeErrorKind::Unreachable);

    route.heal();
    assert!(has(&server, &guard));
    world.finish(guard.release()).unwrap();
    close(&world, &bob).unwrap();
    assert!(!server.exists("k"));
}
