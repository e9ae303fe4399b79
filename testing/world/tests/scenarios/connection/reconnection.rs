//! Connections that end, hang and return.

use std::mem;

use tenure::error::{NodeErrorKind, ReleaseError};
use tenure_world::{Instead, Route, World};

use super::{at_once, kind_of, last_words};
use crate::{LONG, ms, secs};

/// The same client works as soon as the server does.
#[test]
fn a_server_that_comes_up_later_is_found() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k");
    server.kill();
    assert_eq!(kind_of(world.finish(lock.try_acquire())), NodeErrorKind::Unreachable);
    let attempt = alice.start(async move { lock.acquire_within(secs(20)).await });
    world.throughout(secs(3), "she waits", || !attempt.is_finished());

    server.start_again();

    world.within(secs(1), "she has found it", || attempt.is_finished());
    world.finish(world.finish(attempt).unwrap().release()).unwrap();
}

/// After each fault the same client works again, and its leases are unchanged.
#[test]
fn the_connection_is_reopened_after_each_failure() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let route = alice.route_to(&server);
    let held = world.finish(alice.lock("held").ttl(LONG).acquire()).unwrap();
    let refuse = |route: &Route| {
        route.refuse();
        route.cut();
    };

    for begin in [Route::cut, Route::half_open, Route::black_hole, Route::drop_replies, refuse] {
        let connects = route.connects();
        begin(&route);
        // Whatever the error is, it does not say that another client holds the lock.
        let attempt = world.finish(alice.lock("in trouble").ttl(ms(400)).try_acquire());
        assert!(!matches!(attempt, Ok(None)));
        drop(attempt);
        route.heal();

        let guard = world.finish(alice.lock("k").ttl(LONG).acquire_within(secs(3))).unwrap();
        world.finish(guard.release()).unwrap();
        world.finish(held.extend(LONG * 2)).unwrap();
        held.ensure_held().unwrap();
        assert!(route.connects() > connects);
    }

    assert_eq!(server.holders("held"), [held.token().as_str()]);
    world.finish(held.release()).unwrap();
}

/// The first connection accepts scripts and never replies. The peer is alive, so the system does
/// not close it.
#[test]
fn two_time_outs_in_a_row_end_a_connection() {
    let world = World::new();
    let server = world.server();
    // Without an answer to PING, the client does not take the connection for a forgotten one.
    server.intercept(|it| {
        if it.command == "ping" {
            return Some(Instead::HangUp);
        }
        (it.connection == 0 && it.is_script()).then_some(Instead::Nothing)
    });
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(ms(200));

    assert_eq!(kind_of(world.finish(lock.try_acquire())), NodeErrorKind::TimedOut);
    assert_eq!(kind_of(world.finish(lock.try_acquire())), NodeErrorKind::TimedOut);

    assert!(world.finish(lock.try_acquire()).unwrap().is_some());
}

/// A single timeout may be caused by a slow script.
#[test]
fn one_time_out_ends_no_connection() {
    for wait in [secs(0), secs(20)] {
        let world = World::new();
        let server = world.server();
        let mut is_first = true;
        server.corrupt_replies(move |command, reply| {
            if command.runs("acquire") && mem::take(&mut is_first) {
                // Just after the time limit.
                return vec![(ms(2_010), Instead::Bytes(reply))];
            }
            // Without an answer to PING, the client does not take the connection for a forgotten one.
            if command.command == "ping" { vec![] } else { at_once(reply) }
        });
        let alice = world.client("alice", &server.url());
        let lock = alice.lock("k").ttl(secs(40)).max_wait(wait);

        if wait.is_zero() {
            assert_eq!(kind_of(world.finish(lock.acquire())), NodeErrorKind::TimedOut);
        }
        world.finish(lock.run(async |_| ())).unwrap();

        assert_eq!(server.calls("hello"), 1, "{wait:?}");
    }
}

/// A server that accepts connections and never greets. Ops that wait for the greeting are never
/// sent, so none of them times out on the wire.
///
/// Reproduces: only ops that had been sent counted as time-outs. A client with a password, or with
/// a connection to kill, waited for such a greeting forever.
#[test]
fn a_connection_without_a_greeting_is_closed() {
    let world = World::new();
    let server = world.server();
    server.require_password("secret");
    server.intercept(|it| (it.connection == 0 || it.command == "ping").then_some(Instead::Nothing));
    let alice = world.client("alice", &format!("redis://:secret@{}", server.address()));

    let guard = world.finish(alice.lock("k").ttl(LONG).acquire_within(secs(20))).unwrap();

    assert_eq!(server.take_received().iter().filter(|it| it.command == "hello").count(), 2);
    assert_eq!(alice.route_to(&server).connections(), 1);
    world.finish(guard.release()).unwrap();
}

/// Each connection ends after its first reply. Later requests use the next one, and the client
/// repeats there all requests without a reply.
#[test]
fn a_request_during_a_blip_is_sent_over_the_next_connection() {
    let world = World::new();
    let server = world.server();
    server.corrupt_replies(|command, reply| {
        let has_run = command.script.is_some() && command.reply.error().is_none();
        if has_run { last_words(&reply) } else { at_once(reply) }
    });
    let alice = world.client("alice", &server.url());

    for _ in 0..5 {
        let guard = world.finish(alice.lock("k").ttl(LONG).acquire_within(secs(20))).unwrap();
        match world.finish(guard.release()) {
            Ok(()) => {}
            Err(ReleaseError::Unconfirmed(errors)) => {
                assert_eq!(errors.first().kind(), NodeErrorKind::Disconnected);
            }
            Err(error) => panic!("a blip is no loss: {error}"),
        }
        world.within(secs(2), "it is released", || !server.exists("k"));
    }

    assert!(alice.route_to(&server).connects() >= 10);
}

/// Pitfalls: a release with a value that was never set, and 6 s of work under a TTL of 5 s.
#[test]
fn a_lock_in_a_private_database_with_a_password() {
    let world = World::new();
    let server = world.server();
    server.require_password("p@ss/w:rd");
    let alice = world.client("alice", &format!("redis://:p%40ss%2Fw%3Ard@{}/2", server.address()));
    let guard = world.finish(alice.lock("k").ttl(secs(5)).acquire()).unwrap();

    world.throughout(secs(6), "database 0 is empty", || server.keys().is_empty());

    assert!(server.cmd(&["SELECT", "2"]).is_ok());
    assert_eq!(server.cmd(&["GET", "k"]).text(), Some(guard.token().as_str()));
    world.finish(guard.release()).unwrap();
    assert_eq!(server.cmd(&["EXISTS", "k"]).int(), 0);
}
