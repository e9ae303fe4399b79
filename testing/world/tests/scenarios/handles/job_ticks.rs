//! Calls whose period does not say whether the job has run: on a boundary, in another interval, or
//! after a wrong clock. `testing/jobs/records.txt` has the rule for each record.

use std::time::{Duration, SystemTime};

use tenure::{
    error::AcquireError,
    job::{Calendar, Once, Period},
};
use tenure_world::{Setup, World};

use super::jobs::{assert_done, due, run};
use crate::{in_each, lease::connected, ms, secs};

const HOUR: Duration = secs(3_600);
const SETUPS: [Setup; 3] = [Setup::Server, Setup::Cluster, Setup::Quorum(3)];

fn hourly() -> Period {
    Period::cron(Calendar::new("@hourly", "UTC").unwrap())
}

/// Lets time pass until this long after the next full hour.
fn advance_to(world: &World, past_the_hour: Duration) {
    let now = world.wall_clock().duration_since(SystemTime::UNIX_EPOCH).unwrap();
    world.advance(secs((now.as_secs() + 1).next_multiple_of(3_600)) + past_the_hour - now);
}

#[test]
fn a_tick_on_a_boundary_runs_once() {
    in_each(SETUPS, |world, deployment| {
        let job = world.client("alice", deployment.url()).lock("job");
        for _ in 0..2 {
            advance_to(world, HOUR / 2 - secs(2));
            run(world, &job, &Period::every(HOUR));
            world.advance(secs(4));
            assert_done(world, &job, &Period::every(HOUR));
        }
    });
}

#[test]
fn a_loop_that_catches_up_just_before_its_next_time_runs_both() {
    let world = World::new();
    let job = world.client("alice", &world.server().url()).lock("job");
    let period = Period::every(secs(120));
    advance_to(&world, Duration::ZERO);
    run(&world, &job, &period);
    world.advance(secs(239));
    let mut runs = job.scheduled_runs(&period).unwrap();

    let [missed, next] = [(); 2].map(|()| {
        let run = world.finish(runs.next()).unwrap().unwrap();
        let scheduled = run.scheduled().unwrap();
        world.finish(run.succeed()).unwrap();
        scheduled
    });

    assert_eq!(next, missed + secs(120));
}

#[test]
fn a_tick_that_has_run_in_another_interval_is_refused() {
    in_each(SETUPS, |world, deployment| {
        let job = world.client("alice", deployment.url()).lock("job");
        advance_to(world, Duration::ZERO);
        let running = due(world, &job, &Period::every(HOUR));

        // The lock is held, so these are refused before they ask for it.
        for period in [Period::every(HOUR / 2), hourly()] {
            let found = world.finish(job.once(&period));
            assert!(matches!(found, Err(AcquireError::OtherInterval { .. })), "{found:?}");
        }

        world.finish(running.succeed()).unwrap();
        run(world, &job, &hourly().force());
        world.advance(HOUR / 2);
        run(world, &job, &Period::every(HOUR / 2));
    });
}

#[test]
fn of_two_intervals_that_start_together_one_runs() {
    in_each(SETUPS, |world, deployment| {
        let hosts = [("alice", HOUR), ("bob", HOUR / 2)]
            .map(|(name, length)| (world.client(name, deployment.url()), Period::every(length)));
        advance_to(world, Duration::ZERO);

        let calls = hosts.each_ref().map(|(host, period)| {
            let (job, period) = (host.lock("job"), period.clone());
            host.start(async move {
                match job.once_within(&period, HOUR).await {
                    Ok(Once::Due(run)) => run.succeed().await.is_ok(),
                    Err(AcquireError::OtherInterval { .. }) => false,
                    other => panic!("{other:?}"),
                }
            })
        });

        let [hers, his] = calls.map(|call| world.finish(call));
        assert_ne!(hers, his);
    });
}

#[test]
fn a_run_that_begins_between_the_reads_is_not_in_another_interval() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|name| connected(&world, name, &server.url()));
    advance_to(&world, HOUR / 2 - ms(150));
    bob.route_to(&server).delay(ms(100));
    let job = bob.lock("job");
    let slow = bob.start(async move { job.once(&Period::every(HOUR)).await });

    world.advance(ms(160));
    run(&world, &alice.lock("job"), &Period::every(HOUR));

    let found = world.finish(slow);
    assert!(matches!(found, Ok(Once::Done(_))), "{found:?}");
}

#[test]
fn a_loop_reports_another_interval_once_and_runs_its_next_time() {
    let world = World::new();
    let job = world.client("alice", &world.server().url()).lock("job");
    advance_to(&world, HOUR - secs(5));
    run(&world, &job, &Period::every(HOUR));
    let mut runs = job.scheduled_runs(&Period::every(secs(120))).unwrap();

    let refused = world.finish(runs.next()).unwrap();

    assert!(matches!(refused, Err(AcquireError::OtherInterval { .. })), "{refused:?}");
    let next = world.finish(runs.next()).unwrap().unwrap();
    world.finish(next.succeed()).unwrap();
}

#[test]
fn a_call_fails_after_the_clocks_were_set_back_until_a_run_is_forced() {
    const MONTH_MS: i64 = 30 * 86_400_000;
    for period in [hourly(), Period::every(HOUR)] {
        let world = World::new();
        let server = world.server();
        let job = world.client("alice", &server.url()).lock("job");
        advance_to(&world, Duration::ZERO);
        server.step_clock_ms(MONTH_MS);
        run(&world, &job, &period);
        server.step_clock_ms(-MONTH_MS);

        let found = world.finish(job.once(&period));

        assert!(matches!(found, Err(AcquireError::ClockSetBack { .. })), "{found:?}");
        run(&world, &job, &period.clone().force());
        assert_done(&world, &job, &period);
        world.advance(HOUR);
        run(&world, &job, &period);
    }
}
