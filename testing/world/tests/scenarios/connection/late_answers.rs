//! An answer is late, but the server is not slow: the process was stopped, or the trouble is over.

use std::time::Duration;

use tenure::error::{AcquireError, NodeErrorKind};
use tenure_world::{Client, Route, Server, World, timeout};

use super::kind_of;
use crate::{ms, secs};

fn warm_client(world: &World, server: &Server) -> Client {
    let alice = world.client("alice", &server.url());
    assert!(acquire(world, &alice, "warm", secs(1)).is_ok());
    alice
}

fn acquire(world: &World, client: &Client, key: &str, wait: Duration) -> Result<(), AcquireError> {
    let lock = client.lock(key);
    world.finish(client.start(async move { lock.acquire_within(wait).await.map(drop) }))
}

/// redis/ioredis#1183
#[test]
fn a_freeze_during_an_answer_keeps_no_dead_connection() {
    let world = World::new();
    let server = world.server();
    let alice = warm_client(&world, &server);
    let route = alice.route_to(&server);
    let lock = alice.lock("k");
    let _inspecting = alice.start(async move { lock.inspect().await });
    world.until("the request is on its way", || route.scripts_on_the_way() > 0);

    alice.stop();
    world.advance(secs(20));
    route.silence();
    alice.go_on();
    world.advance(ms(1));

    acquire(&world, &alice, "free", secs(2)).unwrap();
}

#[test]
fn a_connection_that_dies_after_a_stall_costs_no_lease() {
    let world = World::new();
    let server = world.server();
    let alice = warm_client(&world, &server);
    let guard = world.finish(alice.lock("k").ttl(secs(10)).acquire()).unwrap();
    world.advance(secs(3));
    server.freeze();
    world.advance(ms(2_200));
    server.thaw();
    world.advance(ms(1));
    let route = alice.route_to(&server);
    let connects = route.connects();

    route.silence();
    acquire(&world, &alice, "free", secs(3)).unwrap();

    assert!(route.connects() > connects);
    world.throughout(secs(20), "alice holds the lock", || guard.ensure_held().is_ok());
}

#[test]
fn a_starved_process_calls_no_server_slow() {
    let world = World::new();
    let server = world.server();
    let alice = warm_client(&world, &server);
    server.cmd(&["SET", "k", "somebody", "PX", "600000"]);
    let route = alice.route_to(&server);
    route.delay(ms(2));

    for _ in 0..20 {
        let lock = alice.lock("k");
        let call = alice.start(async move { lock.acquire_within(ms(500)).await.map(drop) });
        while !call.is_finished() {
            world.advance(ms(3));
            alice.stop();
            world.advance(ms(400));
            alice.go_on();
        }
        if let Err(error @ AcquireError::NoQuorum(_)) = world.finish(call) {
            assert_ne!(kind_of(Err::<(), _>(error)), NodeErrorKind::Overloaded);
        }
    }

    let has_backed_off = server.has_received(|it| it.command == "exists" && it.keys == [b"k"]);
    assert!(!has_backed_off);
}

/// A round trip takes from 0.2 to 0.5 s. Each call is cancelled after `patience`, while `k` is held.
fn give_up_on_a_congested_route(wait: Duration, patience: Duration) -> (World, Client) {
    let world = World::new();
    let server = world.server();
    let alice = warm_client(&world, &server);
    server.cmd(&["SET", "k", "somebody", "PX", "600000"]);
    alice.route_to(&server).delay_replies(ms(200));
    alice.route_to(&server).jitter(ms(150));
    for _ in 0..30 {
        let lock = alice.lock("k");
        let call = async move { timeout(patience, lock.acquire_within(wait)).await.is_some() };
        world.finish(alice.start(call));
        world.advance(ms(600));
    }
    server.cmd(&["DEL", "k"]);
    (world, alice)
}

#[test]
fn cancelled_calls_delay_no_call_with_a_long_timeout() {
    let (world, alice) = give_up_on_a_congested_route(secs(30), ms(700));
    let lock = alice.lock("k");

    let call = alice.start(async move { lock.acquire_within(secs(30)).await.map(drop) });

    world.within(secs(1), "alice has the lock", || call.is_finished());
    world.finish(call).unwrap();
}

#[test]
fn a_lock_that_is_found_free_ends_the_backoff() {
    let (world, alice) = give_up_on_a_congested_route(secs(1), secs(60));

    let failures = (0..60).take_while(|_| acquire(&world, &alice, "k", secs(1)).is_err()).count();

    // The client asks every four seconds.
    assert!(failures <= 5, "{failures} calls have failed at a free lock");
}

#[test]
fn the_first_calls_after_an_outage_get_a_free_lock() {
    let hang = |route: &Route| route.hold_requests();
    for outage in [Route::black_hole, Route::refuse, hang] {
        let world = World::new();
        let server = world.server();
        let alice = warm_client(&world, &server);
        let route = alice.route_to(&server);
        outage(&route);
        route.silence();
        for _ in 0..40 {
            assert_ne!(kind_of(acquire(&world, &alice, "k", secs(1))), NodeErrorKind::Overloaded);
        }

        route.heal();

        let failures = (0..60).take_while(|_| acquire(&world, &alice, "k", secs(1)).is_err());
        let failures = failures.count();
        assert!(failures <= 2, "{failures} calls have failed after the outage");
    }
}
