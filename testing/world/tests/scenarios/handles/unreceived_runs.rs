//! A call for a job is cancelled before it has its run. The job is then as due as it was before.

use tenure::{
    Lock,
    job::{Once, Period, PeriodRun},
};
use tenure_world::{Client, Gated, Server, Setup, Task, World, drop_at};

use super::jobs::due;
use crate::{LONG, ms, secs};

const SETUPS: [Setup; 5] = [
    Setup::Server,
    Setup::Cluster,
    Setup::AcknowledgedSentinel,
    Setup::AcknowledgedCluster,
    Setup::Quorum(3),
];

fn today() -> Period {
    Period::named("today")
}

/// With this TTL and minimum hold, a lock that is not freed at once outlasts the story.
fn job(client: &Client) -> Lock {
    client.lock("job").ttl(LONG).min_hold(LONG / 2)
}

/// Lets alice call for `period`, and drops the call at each of its awaits in turn, each time in a
/// new world. `before` and `after` get bob's lock of the same job.
fn cancel_at_each_await(
    period: &Period,
    before: impl Fn(&World, &Lock),
    after: impl Fn(&World, &Lock),
) {
    for setup in SETUPS {
        let is_cancelled_at = |point: &usize| {
            let world = World::new();
            world.note(&format!("** {setup:?}, at point {point}"));
            let at = world.deploy(setup);
            let alice = world.client("alice", at.url());
            let bob = world.client("bob", at.url());
            before(&world, &bob.lock("job"));

            if world.finish(drop_at(*point, job(&alice).once(period))).is_some() {
                return false;
            }

            world.advance(ms(500));
            after(&world, &bob.lock("job"));
            true
        };
        // The call reads, acquires, reads again, and records its start.
        assert!((0..).take_while(is_cancelled_at).count() >= 8, "{setup:?}");
    }
}

#[test]
fn a_cancelled_call_leaves_the_period_due() {
    let is_first_attempt =
        |world: &World, lock: &Lock| assert_eq!(due(world, lock, &today()).attempt(), 1);
    cancel_at_each_await(&today(), |_, _| {}, is_first_attempt);
}

#[test]
fn a_cancelled_call_leaves_the_retry() {
    let period = today().retries(1);
    cancel_at_each_await(
        &period,
        |world, lock| world.finish(due(world, lock, &period).fail(Some(3))).unwrap(),
        |world, lock| assert_eq!(due(world, lock, &period).attempt(), 2),
    );
}

#[test]
fn a_cancelled_forced_call_leaves_the_earlier_success() {
    cancel_at_each_await(
        &today().force(),
        |world, lock| world.finish(due(world, lock, &today()).succeed()).unwrap(),
        |world, lock| {
            let once = world.finish(lock.once(&today().retries(5)));
            assert!(matches!(once, Ok(Once::Done(_))), "{once:?}");
        },
    );
}

/// Starts a call of alice, and returns once the server has recorded its start. The reply is lost.
fn call_until_started(world: &World, server: &Server, alice: &Client) -> Task<Option<PeriodRun>> {
    world.finish(alice.lock("job").inspect()).unwrap();
    alice.route_to(server).gate_replies(3, Gated::Swallowed);
    let lock = job(alice);
    let call = alice.start(async move {
        let Ok(Once::Due(run)) = lock.once(&today()).await else { return None };
        Some(run)
    });
    world.until("the start is recorded", || server.exists("{job}:tenure.run.period.today"));
    call
}

/// The start is repeated on a new connection, and must not replace its own withdrawal.
#[test]
fn a_withdrawal_follows_a_start_that_is_being_repeated() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let call = call_until_started(&world, &server, &alice);

    call.cancel();
    world.advance(ms(100));
    let route = alice.route_to(&server);
    route.cut();
    route.heal();

    let once = world.finish(bob.lock("job").once_within(&today(), secs(5)));
    let Ok(Once::Due(run)) = once else { panic!("{once:?}") };
    assert_eq!(run.attempt(), 1);
}

#[test]
fn closing_the_client_waits_for_a_withdrawal() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let call = call_until_started(&world, &server, &alice);
    let route = alice.route_to(&server);

    call.cancel();
    route.cut();
    route.heal();
    world.finish(alice.shutdown()).unwrap();
    alice.kill();

    assert_eq!(due(&world, &bob.lock("job"), &today()).attempt(), 1);
}

/// The process exits once its client is closed, so the release must have been sent by then.
#[test]
fn a_withdrawal_without_a_reply_does_not_keep_the_lock_beyond_the_close() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let call = call_until_started(&world, &server, &alice);

    call.cancel();
    world.finish(tenure::Client::clone(&alice).close()).unwrap_err();
    alice.kill();

    assert_eq!(due(&world, &bob.lock("job"), &today()).attempt(), 1);
}

#[test]
fn a_run_that_is_dropped_after_its_caller_has_received_it_has_failed() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("job");

    drop(due(&world, &lock, &today()));

    let once = world.finish(lock.once(&today()));
    assert!(matches!(once, Ok(Once::Failed(_))), "{once:?}");
}
