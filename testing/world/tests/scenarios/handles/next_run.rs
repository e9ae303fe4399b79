//! Services that wait for the scheduled times of a calendar.

use std::time::{Duration, SystemTime};

use tenure::{
    error::AcquireError,
    job::{Calendar, Once, Period, PeriodRun},
};
use tenure_world::{Client, Server, Task, World};

use super::jobs::due;
use crate::{ms, secs};

/// 07:30 in New York on 13 March 2027. Summer time begins in the night after.
fn saturday() -> SystemTime {
    SystemTime::UNIX_EPOCH + secs(1_804_941_000)
}

fn sunday() -> SystemTime {
    saturday() + secs(23 * 3_600)
}

fn mornings() -> Period {
    Period::cron(Calendar::new("30 7 * * *", "America/New_York").unwrap())
}

/// Starts a server whose clock shows this time. The clocks of the clients are months behind.
fn server_at(world: &World, time: SystemTime) -> Server {
    let server = world.server();
    let ahead = time.duration_since(world.wall_clock()).unwrap();
    server.step_clock_ms(ahead.as_millis().try_into().unwrap());
    server
}

fn next_run(client: &Client, period: Period) -> Task<Result<PeriodRun, AcquireError>> {
    let lock = client.lock("job");
    client.start(async move { lock.next_run(&period).await })
}

#[test]
fn the_next_run_begins_at_its_time_and_a_passed_one_is_left_out() {
    let world = World::new();
    let server = server_at(&world, sunday() - secs(90));
    let alice = world.client("alice", &server.url());

    let call = next_run(&alice, mornings());

    // The tolerance for early callers is for calls of `once`.
    world.throughout(secs(90), "nothing is recorded", || server.keys().is_empty());
    world.within(ms(2), "the run begins", || call.is_finished());
    assert_eq!(world.finish(call).unwrap().scheduled(), Some(sunday()));
}

#[test]
fn the_next_run_outlasts_an_outage_at_its_time() {
    let world = World::new();
    let server = server_at(&world, saturday() - secs(5));
    let alice = world.client("alice", &server.url());
    let call = next_run(&alice, mornings());
    world.advance(secs(1));

    server.kill();
    world.throughout(secs(30), "she waits", || !call.is_finished());
    let once = world.finish(alice.lock("job").once(&mornings()));
    assert!(matches!(once, Err(AcquireError::NoQuorum(_))), "{once:?}");
    server.step_clock_ms(3_600_000);
    server.start_again();

    world.within(secs(2), "the run begins", || call.is_finished());
    assert_eq!(world.finish(call).unwrap().scheduled(), Some(saturday()));
}

#[test]
fn a_replica_stands_by_and_takes_over_and_a_failed_run_is_tried_again() {
    let world = World::new();
    let server = server_at(&world, saturday() - secs(5));
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let period = mornings().retries(2);
    let standby = next_run(&bob, period.clone());
    let first = due(&world, &alice.lock("job"), &period);
    world.within(secs(6), "bob stands by", || server.waiters("job").len() == 1);

    drop(first);

    let second = world.finish(standby).unwrap();
    assert_eq!(second.scheduled(), Some(saturday()));
    assert_eq!(second.attempt(), 2);
    world.finish(second.fail(None)).unwrap();
    assert_eq!(world.finish(next_run(&alice, period)).unwrap().attempt(), 3);
}

#[test]
fn a_replica_that_was_stopped_over_its_time_runs_the_job_late() {
    let world = World::new();
    let server = server_at(&world, saturday() - secs(5));
    let alice = world.client("alice", &server.url());
    let call = next_run(&alice, mornings());
    world.advance(secs(1));

    alice.stop();
    world.advance(secs(3_600));
    alice.go_on();

    world.within(ms(2), "the run begins", || call.is_finished());
    assert_eq!(world.finish(call).unwrap().scheduled(), Some(saturday()));
}

#[test]
fn a_waiter_stays_in_the_period_in_which_it_began() {
    let world = World::new();
    let server = server_at(&world, sunday() - secs(61));
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let run = due(&world, &alice.lock("job"), &mornings());
    assert_eq!(run.scheduled(), Some(saturday()));
    let lock = bob.lock("job");
    let waiting = bob.start(async move { lock.once_within(&mornings(), Duration::MAX).await });

    world.throughout(secs(62), "bob waits", || !waiting.is_finished());
    world.finish(run.succeed()).unwrap();

    assert!(matches!(world.finish(waiting), Ok(Once::Done(_))));
    assert_eq!(due(&world, &bob.lock("job"), &mornings()).scheduled(), Some(sunday()));
}

#[test]
fn a_withdrawn_retry_is_left_to_other_instances() {
    let world = World::new();
    let server = server_at(&world, saturday());
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let period = mornings().retries(1);
    // A failure that takes no time and has no code is no withdrawal, so alice gets the retry.
    world.finish(due(&world, &alice.lock("job"), &period).fail(None)).unwrap();
    let retry = world.finish(next_run(&alice, period.clone())).unwrap();
    assert_eq!(retry.scheduled(), Some(saturday()));

    world.finish(retry.withdraw()).unwrap();

    let again = next_run(&alice, period.clone());
    world.throughout(secs(120), "alice waits for Sunday", || !again.is_finished());
    let taken_over = world.finish(next_run(&bob, period)).unwrap();
    assert_eq!(taken_over.scheduled(), Some(saturday()));
    assert_eq!(taken_over.attempt(), 2);
}
