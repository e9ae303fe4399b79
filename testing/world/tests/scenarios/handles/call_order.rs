//! What one client does to one lock takes effect in the order of its calls, cancelled or not.

use std::{
    pin::pin,
    task::{Context, Waker},
};

use tenure::job::{Once, Period};
use tenure_world::{Setup, World};

use super::jobs::due;
use crate::{in_each, lease::connected, ms, secs};

const SETUPS: [Setup; 3] = [Setup::Server, Setup::Cluster, Setup::Quorum(3)];

/// The engine reads the command together with the caller's next one.
fn begin_and_cancel(call: impl Future) {
    assert!(pin!(call).poll(&mut Context::from_waker(Waker::noop())).is_pending());
}

#[track_caller]
fn a_cancelled_success_counts(world: &World, url: &str) {
    let lock = connected(world, "alice", url).lock("job");
    let period = Period::named("today");

    begin_and_cancel(due(world, &lock, &period).succeed());

    assert!(world.finish(lock.try_acquire()).unwrap().is_some(), "the try overtook the release");
    let once = world.finish(lock.once(&period));
    assert!(matches!(once, Ok(Once::Done(_))), "{once:?}");
}

#[test]
fn a_cancelled_success_is_recorded_before_the_release() {
    in_each(SETUPS, |world, at| a_cancelled_success_counts(world, at.url()));
}

#[test]
fn a_cancelled_success_is_recorded_over_the_connection_that_waits_for_replicas() {
    let world = World::new();
    let group = world.sentinel_group(1);
    a_cancelled_success_counts(&world, &format!("{}&replicas=1", group.url()));
}

#[test]
fn a_cancelled_success_is_repeated_before_the_release() {
    let world = World::new();
    let server = world.server();
    let alice = connected(&world, "alice", &server.url());
    let lock = alice.lock("job");
    let period = Period::named("today");
    let run = due(&world, &lock, &period);
    let route = alice.route_to(&server);
    route.black_hole();

    begin_and_cancel(run.succeed());
    world.advance(ms(300));
    route.cut();
    route.heal();

    world.within(secs(3), "the lock is free", || !server.exists("job"));
    let once = world.finish(lock.once(&period));
    assert!(matches!(once, Ok(Once::Done(_))), "{once:?}");
}

#[test]
fn a_try_follows_the_undo_of_a_cancelled_call() {
    in_each(SETUPS, |world, at| {
        let alice = connected(world, "alice", at.url());
        let lock = alice.lock("k");
        let mut context = Context::from_waker(Waker::noop());
        let mut cancelled = Box::pin(lock.acquire());
        assert!(cancelled.as_mut().poll(&mut context).is_pending());
        world.until("it is granted", || at.servers_of("k").iter().all(|it| it.exists("k")));
        // The engine finds the grant, the cancellation and the try together.
        alice.stop();
        world.advance(ms(5));
        drop(cancelled);
        let mut next = pin!(lock.try_acquire());
        assert!(next.as_mut().poll(&mut context).is_pending());
        alice.go_on();

        assert!(world.finish(next).unwrap().is_some());
    });
}

#[test]
fn a_cancelled_extension_precedes_a_detach() {
    in_each(SETUPS, |world, at| {
        let alice = connected(world, "alice", at.url());
        let guard = world.finish(alice.lock("k").ttl(secs(1)).acquire()).unwrap();

        begin_and_cancel(guard.extend(secs(20)));
        let _token = guard.detach();

        world.advance(secs(5));
        assert!(at.servers_of("k").iter().all(|server| server.exists("k")));
    });
}
