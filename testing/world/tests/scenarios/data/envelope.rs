//! The two edges of the limit on guarded calls: a client floods no nearby server, and keeps up at a
//! distant one. A change that mends one edge easily breaks the other, so never ease these loads.
//! The tests use no constant of the client. `go/data_envelope_test.go` has the same two for Go.

use std::time::Duration;

use tenure::LockGuard;
use tenure_world::{Client, Server, World, timeout};

use super::{LOG, append, get};
use crate::{LONG, lease::hold, ms, secs};

/// Returns 300 holders of one client at this distance, whose connections for data are open.
fn holders(world: &World, server: &Server, round_trip: Duration) -> (Client, Vec<LockGuard>) {
    let alice = world.client("alice", &server.url());
    let route = alice.route_to(server);
    route.delay_replies(round_trip);
    let locks = (0..300).map(|index| alice.lock(format!("{{k}}{index}")).ttl(LONG));
    let guards: Vec<_> = locks.map(|lock| hold(world, &lock)).collect();
    world.finish(append(guards.first().unwrap().data(), "a")).unwrap();
    // Reads that overlap open the connections.
    route.delay_replies(ms(20));
    for guard in &guards {
        world.start(get(guard.data(), LOG));
        world.advance(ms(1));
    }
    world.advance(secs(1));
    route.delay_replies(round_trip);
    (alice, guards)
}

/// Lets all commit at once, each with a deadline of 100 ms. Returns how many have failed.
fn commit_together(world: &World, guards: &[LockGuard]) -> usize {
    let start = |guard: &LockGuard| world.start(timeout(ms(100), append(guard.data(), "b")));
    let commits: Vec<_> = guards.iter().map(start).collect();
    let results = commits.into_iter().map(|commit| world.finish(commit));
    results.filter(|result| !result.as_ref().is_some_and(Result::is_ok)).count()
}

#[test]
fn a_burst_floods_no_nearby_server() {
    let world = World::new();
    let server = world.server();
    let (_alice, guards) = holders(&world, &server, Duration::from_micros(500));

    server.freeze();
    assert_eq!(commit_together(&world, &guards), guards.len());
    server.thaw();
    world.advance(secs(1));

    let applied = server.get(LOG).unwrap().matches('b').count();
    assert!((1..=100).contains(&applied), "{applied} commits were applied after a stall");
}

#[test]
fn a_burst_misses_no_deadline_at_a_distant_server() {
    let world = World::new();
    let server = world.server();
    let (_alice, guards) = holders(&world, &server, ms(20));

    assert_eq!(commit_together(&world, &guards), 0);
}
