//! Connections that deliver nothing any more, while new ones work.

use tenure::error::NodeErrorKind;
use tenure_world::{Route, Setup, World};

use super::kind_of;
use crate::{LONG, in_each, ms, secs};

/// Reproduces: a firewall forgets a connection, and a short lease is lost before TCP notices.
#[test]
fn a_lease_outlives_connections_that_die_silently() {
    for ttl in [ms(500), secs(3), secs(20)] {
        in_each([Setup::Server, Setup::Quorum(3)], |world, at| {
            let alice = world.client("alice", at.url());
            let bob = world.client("bob", at.url());
            let routes = at.routes_of(&alice, "k");
            let guard = world.finish(alice.lock("k").ttl(ttl).acquire()).unwrap();

            routes.iter().for_each(Route::silence);

            world.throughout(ttl * 2, "she holds the lock", || guard.ensure_held().is_ok());
            assert!(routes.iter().all(|route| route.connects() > 1));
            world.finish(guard.release()).unwrap();

            // A release that is lost would block the next caller.
            let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
            routes.iter().for_each(Route::silence);
            drop(guard);
            world.finish(bob.lock("k").max_wait(ms(1_200)).run(async |_| ())).unwrap();
        });
    }
}

/// Reproduces: a waiter misses its turn, since nothing tells it that its connection is dead. It
/// would poll after 30 s.
#[test]
fn a_waiter_outlives_connections_that_die_silently() {
    // With RESP2, notifications arrive over a connection of their own.
    let setups = [Setup::Server, Setup::OldProtocol, Setup::Quorum(3)];
    for ttl in [ms(500), secs(3), LONG] {
        in_each(setups, |world, at| {
            let alice = world.client("alice", at.url());
            let bob = world.client("bob", at.url());
            let guard = world.finish(alice.lock("k").ttl(ttl).acquire()).unwrap();
            // Bob waits behind another caller, since the first polls soon after it has joined.
            let first = alice.lock("k").ttl(ttl);
            let first = alice.start(async move { first.run(async |_| ()).await });
            world.advance(ms(10));
            let second = bob.lock("k").ttl(ttl);
            let second = bob.start(async move { second.acquire().await });
            world.advance(ms(10));

            let routes = at.routes_of(&bob, "k");
            let connects = || routes.iter().map(Route::connects).sum::<usize>();
            let before = connects();
            routes.iter().for_each(Route::silence);
            world.finish(guard.release()).unwrap();

            // He checks his connections once a second, and gives a request up to half a second.
            world.within(ms(1_700), "bob has the lock", || second.is_finished());
            assert!(connects() > before);
            world.finish(world.finish(second).unwrap().release()).unwrap();
            world.finish(first).unwrap();
        });
    }
}

/// Reproduces: of two failures within a second, only the first is noticed, and the second caller
/// waits for its time limit.
#[test]
fn a_second_silence_is_noticed_like_the_first() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(LONG).node_limit(secs(60));

    // She gives a request half a second, and looks for a silence at most once a second.
    for limit in [ms(600), ms(1_110)] {
        world.finish(lock.run(async |_| ())).unwrap();
        alice.route_to(&server).silence();
        let began = world.now();
        assert_eq!(kind_of(world.finish(lock.try_acquire())), NodeErrorKind::TimedOut);
        assert!(world.now() - began < limit, "{:?}", world.now() - began);
    }
}

/// TCP sends a lost packet again after 200 ms, and the server answers new connections meanwhile.
#[test]
fn one_late_reply_fails_no_single_try() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let route = alice.route_to(&server);
    world.finish(alice.lock("k").inspect()).unwrap();
    world.advance(secs(1));

    route.delay_replies(ms(300));
    let lock = alice.lock("k");
    let trying = alice.start(async move { lock.try_acquire().await });
    world.until("the server has granted it", || server.exists("k"));
    route.delay_replies(ms(0));

    assert!(world.finish(trying).unwrap().is_some());
    assert_eq!(route.connects(), 1);
}

/// Reproduces: only the check of a waiter's connection is unanswered, so the client looks for a
/// silence at once. It ends the connection although a try has joined since, which has time to wait.
#[test]
fn a_late_check_fails_no_try_that_follows_it() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let _held = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
    let waiter = bob.lock("k").ttl(LONG);
    let _waiting = bob.start(async move { waiter.acquire().await });
    // Before the first heartbeat of the holder, which is the same command.
    world.advance(secs(2));
    let route = bob.route_to(&server);

    route.delay_replies(ms(300));
    let checks = server.calls("hello");
    world.until("he checks his connection", || server.calls("hello") > checks);
    route.delay_replies(ms(0));
    world.until("he looks for a silence", || route.connects() > 1);
    let tried = world.finish(bob.lock("free").try_acquire());

    assert!(tried.unwrap().is_some());
}
