//! A job ends during an outage, and its result must still be recorded.

use std::time::Duration;

use tenure::{
    error::ReleaseError,
    job::{Once, Period, PeriodRun},
};
use tenure_world::{Client, Server, Setup, Trouble, World, now, timeout};

use super::jobs::{assert_done, due};
use crate::{in_each, secs};

const TTL: Duration = secs(70);

fn today() -> Period {
    Period::named("today").retries(1)
}

fn running(world: &World, ttl: Duration) -> (Server, Client, PeriodRun) {
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let run = due(world, &alice.lock("job").ttl(ttl), &today());
    (server, alice, run)
}

/// Lets the server refuse records, while it still renews the lease.
fn refuse_records(server: &Server) {
    server.refuse("set", Trouble::CannotSave);
}

#[test]
fn an_outage_within_the_lease_repeats_no_finished_job() {
    let setups = [Setup::Server, Setup::Cluster, Setup::AcknowledgedSentinel, Setup::Quorum(3)];
    in_each(setups, |world, deployment| {
        let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, deployment.url()));
        let [hers, his] = [&alice, &bob].map(|client| client.lock("job").ttl(TTL).max_ttl(TTL));
        // The servers of a quorum must be older than the TTL.
        drop(world.finish(hers.acquire()));
        let run = due(world, &hers, &today());
        let waiter = bob.start(async move { his.once_within(&today(), secs(600)).await });
        let routes = deployment.routes_of(&alice, "job");
        for route in &routes {
            route.refuse();
            route.cut();
        }

        let recording = alice.start(run.succeed());
        world.advance(secs(40));
        routes.iter().for_each(tenure_world::Route::heal);

        world.finish(recording).unwrap();
        assert!(matches!(world.finish(waiter), Ok(Once::Done(_))));
    });
}

#[test]
fn a_failover_of_half_a_minute_repeats_no_finished_job() {
    let world = World::new();
    let group = world.sentinel_group(2);
    let alice = world.client("alice", &group.url());
    let lock = alice.lock("job").ttl(TTL);
    let run = due(&world, &lock, &today());
    group.primary().kill();

    let recording = alice.start(run.succeed());
    world.advance(secs(31));
    group.fail_over_to(&group.replicas()[0]);

    world.finish(recording).unwrap();
    assert_done(&world, &lock, &today());
}

#[test]
fn only_a_success_is_tried_for_longer_than_ten_seconds() {
    type End = fn(&World, PeriodRun) -> Result<(), ReleaseError>;
    let succeed: End = |world, run| world.finish(run.succeed());
    let fail: End = |world, run| world.finish(run.fail(None));
    let withdraw: End = |world, run| world.finish(run.withdraw());
    let cases = [(TTL, succeed, 70), (secs(3), succeed, 10), (TTL, fail, 10), (TTL, withdraw, 10)];
    for (ttl, end, seconds) in cases {
        let world = World::new();
        let (server, _alice, run) = running(&world, ttl);
        refuse_records(&server);
        let began = now();

        let ended = end(&world, run);

        assert!(matches!(ended, Err(ReleaseError::Unconfirmed(_))), "{ended:?}");
        let took = now().saturating_sub(began);
        assert!((seconds..seconds + 3).contains(&took.as_secs()), "{took:?}");
    }
}

/// Her engine renews the lease while she is blocked, and she wakes up in a second short outage.
#[test]
fn a_caller_that_is_blocked_after_a_failed_try_still_records_its_result() {
    let world = World::new();
    let (server, alice, run) = running(&world, secs(10));
    refuse_records(&server);
    let mut recording = Box::pin(run.succeed());
    assert!(world.finish(timeout(secs(1), &mut recording)).is_none());
    world.advance(secs(60));

    let recording = alice.start(recording);
    world.advance(secs(3));
    server.permit("set");

    world.finish(recording).unwrap();
    assert_done(&world, &alice.lock("job"), &today());
}

#[test]
fn a_start_is_tried_for_ten_seconds() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("job").ttl(TTL);
    let call = alice.start(async move { lock.once(&today()).await });
    world.until("she has the lock", || server.exists("job"));

    refuse_records(&server);

    world.within(secs(15), "she gives up", || call.is_finished());
    assert!(world.finish(call).is_err());
}

#[test]
fn a_close_does_not_wait_a_ttl_for_a_result() {
    for is_bare in [false, true] {
        let world = World::new();
        let (server, alice, run) = running(&world, TTL);
        let run = if is_bare { run.without_work() } else { run };
        server.kill();
        let recording = alice.start(run.succeed());
        world.advance(secs(1));

        let client = tenure::Client::clone(&alice);
        let closing = alice.start(async move { client.shutdown().await });

        world.within(secs(3), "the client is closed", || closing.is_finished());
        world.within(secs(6), "the job gives up", || recording.is_finished());
        assert!(world.finish(recording).is_err());
    }
}
