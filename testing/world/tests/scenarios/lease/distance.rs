//! Distant and slow servers: time limits follow the round trip, and errors name the limit.

use std::{error::Error, time::Duration};

use tenure::{
    Lock, Renewal,
    error::{NodeError, NodeErrorKind},
};
use tenure_world::{Client, Deployment, Instead, Route, Setup, World};

use super::{acquiring, connected, is_free, node_error};
use crate::{LONG, in_each, ms, secs};

const ONE_AND_THREE: [Setup; 2] = [Setup::Server, Setup::Quorum(3)];

/// A new client, which has not measured this round trip.
fn far_client(world: &World, at: &Deployment, round_trip: Duration) -> Client {
    let alice = world.client("alice", at.url());
    at.routes_of(&alice, "k").iter().for_each(|route| route.delay_replies(round_trip));
    alice
}

/// The lock of a new client, whose servers accept connections and then say nothing.
fn silent_lock(world: &World, at: &Deployment) -> Lock {
    let alice = world.client("alice", at.url());
    at.routes_of(&alice, "k").iter().for_each(Route::black_hole);
    alice.lock("k")
}

/// The error with its cause.
fn error_text(error: &NodeError) -> String {
    format!("{error}: {}", error.source().map(ToString::to_string).unwrap_or_default())
}

#[track_caller]
fn assert_says(error: &NodeError, kind: NodeErrorKind, parts: &[&str]) {
    let error_text = error_text(error);
    assert_eq!(error.kind(), kind, "{error_text}");
    assert!(parts.iter().all(|part| error_text.contains(part)), "{error_text}");
}

/// The round trip is longer than the limit that follows from the TTL alone: a quarter of it, or a
/// twentieth.
#[test]
fn a_free_lock_is_acquired_and_kept_over_a_slow_network() {
    for ttl in [800, 2_000, 4_000].map(ms) {
        in_each(ONE_AND_THREE, |world, at| {
            let alice = far_client(world, at, ms(200));

            let guard = world.finish(alice.lock("k").ttl(ttl).acquire_within(secs(5))).unwrap();

            world.throughout(2 * ttl, "she holds the lock", || guard.ensure_held().is_ok());
            world.finish(guard.release()).unwrap();
        });
    }
}

/// One attempt must be enough, too: each run of the command is a client that has measured nothing.
#[test]
fn a_single_try_reaches_a_distant_server() {
    in_each(ONE_AND_THREE, |world, at| {
        let alice = far_client(world, at, ms(150));

        let guard = world.finish(alice.lock("k").ttl(secs(1)).try_acquire()).unwrap().unwrap();

        world.finish(guard.release()).unwrap();
    });
}

/// No renewal could be answered in time, so the work would start and be stopped.
#[test]
fn a_ttl_too_short_for_the_network_is_refused_with_the_ttl_needed() {
    in_each(ONE_AND_THREE, |world, at| {
        let alice = far_client(world, at, ms(200));

        let error = node_error(world.finish(alice.lock("k").ttl(ms(300)).acquire_within(secs(20))));

        let advice = ["round trip", "TTL of 300ms", "use a TTL of at least"];
        assert_says(&error, NodeErrorKind::TooFar, &advice);
        assert!(!error.is_retryable());
        world.within(ms(1), "it is released", || is_free(&at.servers_of("k"), "k"));
    });
}

/// Nobody renews it, so the remaining time may be enough.
#[test]
fn a_lock_without_renewal_may_be_short_over_a_slow_network() {
    let world = World::new();
    let alice = far_client(&world, &world.deploy(Setup::Server), ms(200));
    let lock = alice.lock("k").ttl(ms(600)).renewal(Renewal::Manual);

    let guard = world.finish(lock.acquire_within(secs(5))).unwrap();

    assert!(guard.valid_for().unwrap() < ms(400), "{guard:?}");
}

#[test]
fn a_time_limit_that_expired_names_its_source() {
    in_each(ONE_AND_THREE, |world, at| {
        let lock = || silent_lock(world, at).ttl(ms(1_600));

        let by_ttl = node_error(world.finish(lock().try_acquire()));
        let by_setting = node_error(world.finish(lock().node_limit(ms(70)).try_acquire()));
        let by_wait = node_error(world.finish(lock().acquire_within(ms(260))));

        let advice = ["within 500ms", "TTL of 1.6s", "longer TTL or node limit"];
        assert_says(&by_ttl, NodeErrorKind::TimedOut, &advice);
        assert_says(
            &by_setting,
            NodeErrorKind::TimedOut,
            &["within 70ms", "configured node limit"],
        );
        assert_says(&by_wait, NodeErrorKind::TimedOut, &["the rest of the wait"]);
    });
}

/// A longer TTL would not raise the limit, and no setting changes how long a connection may take.
#[test]
fn a_time_limit_that_no_setting_raises_comes_without_advice() {
    in_each(ONE_AND_THREE, |world, at| {
        let by_ttl = silent_lock(world, at).ttl(secs(60));
        let by_setting = silent_lock(world, at).ttl(secs(60)).node_limit(secs(60));

        for lock in [by_ttl, by_setting] {
            let error = node_error(world.finish(lock.try_acquire()));

            let error_text = error_text(&error);
            assert_eq!(error.kind(), NodeErrorKind::TimedOut, "{error_text}");
            assert!(
                !error_text.contains("longer") && !error_text.contains("within 60s"),
                "{error_text}"
            );
        }
    });
}

/// The limit is the same for one server and for several.
#[test]
fn a_node_limit_that_was_set_is_kept_at_one_server() {
    let world = World::new();
    let alice = far_client(&world, &world.deploy(Setup::Server), ms(300));
    let lock = alice.lock("k").ttl(secs(60));

    let late = node_error(world.finish(lock.clone().node_limit(ms(100)).try_acquire()));

    assert_eq!(late.kind(), NodeErrorKind::TimedOut);
    assert_eq!(world.now(), ms(100));
    assert!(world.finish(lock.node_limit(secs(20)).try_acquire()).unwrap().is_some());
}

/// Reproduces: the lock is free, one spike of latency occurs, and the acquisition never ends.
#[test]
fn a_latency_spike_does_not_block_a_free_lock() {
    // The longest spike exceeds the limit of a request.
    for spike in [10, 60, 200, 3_000].map(ms) {
        for start in [World::client, connected] {
            let world = World::new();
            let server = world.server();
            let alice = start(&world, "alice", &server.url());

            server.freeze();
            let attempt = acquiring(&alice, alice.lock("k").ttl(LONG).max_wait(secs(20)));
            world.throughout(spike, "she waits", || !attempt.is_finished());
            server.thaw();

            world.within(ms(10), "she has the lock", || attempt.is_finished());
            let guard = world.finish(attempt).unwrap();
            world.finish(guard.release()).unwrap();
        }
    }
}

/// The server has granted the lock, and the client finds out whether it could renew the lease.
#[test]
fn a_caller_that_gives_up_while_the_distance_is_measured_leaves_no_lock() {
    let world = World::new();
    let server = world.server();
    server.intercept(|it| it.runs("clock").then_some(Instead::Nothing));
    let alice = world.client("alice", &server.url());
    alice.route_to(&server).delay_replies(ms(200));
    let attempt = acquiring(&alice, alice.lock("k").ttl(ms(300)));
    world.until("it is granted", || server.exists("k"));
    let token = server.get("k").unwrap();
    // Only a release can remove it from now on.
    server.cmd(&["PERSIST", "k"]);
    world.until("the distance is measured", || server.has_received(|it| it.runs("clock")));

    attempt.cancel();

    world.within(ms(1), "it is released", || !server.exists("k"));
    assert!(server.has_received(|it| it.runs("release") && it.mentions(&token)));
}
