//! A job that keeps its own schedule. `testing/jobs/loops.txt` has the rule for each record.

use std::{
    cell::RefCell,
    rc::Rc,
    time::{Duration, SystemTime},
};

use tenure::{
    error::AcquireError,
    job::{Calendar, Once, Period, PeriodRun, ScheduledRuns},
};
use tenure_world::{Client, Server, Setup, Task, World, drop_at, sleep};

use super::jobs::due;
use crate::{in_each, ms, secs};

const MINUTE: Duration = secs(60);
const HOUR: Duration = secs(3_600);
const NONE: [u64; 0] = [];

/// The setups that keep records in different ways.
const SETUPS: [Setup; 6] = [
    Setup::Server,
    Setup::Cluster,
    Setup::Sentinel,
    Setup::AcknowledgedCluster,
    Setup::AcknowledgedSentinel,
    Setup::Quorum(3),
];

/// What the loops of all instances have seen.
#[derive(Clone)]
struct Log {
    /// The time from which scheduled times are counted.
    origin: SystemTime,
    /// The minute and the attempt of each run that has begun.
    runs: Rc<RefCell<Vec<(u64, u32)>>>,
    errors: Rc<RefCell<Vec<AcquireError>>>,
}

impl Log {
    fn since(origin: SystemTime) -> Self {
        Self { origin, runs: Rc::default(), errors: Rc::default() }
    }

    /// Lets time pass until half a minute after a full hour, from which the minutes count.
    fn at_full_hour(world: &World) -> Self {
        let now = world.wall_clock().duration_since(SystemTime::UNIX_EPOCH).unwrap();
        let hour = secs(now.as_secs().next_multiple_of(3_600));
        world.advance(hour + secs(30) - now);
        Self::since(SystemTime::UNIX_EPOCH + hour)
    }

    fn start(&self, client: &Client, period: &Period) -> Task<()> {
        let runs = client.lock("job").scheduled_runs(period).unwrap();
        client.start(self.clone().repeat(runs, secs(1)))
    }

    async fn repeat(self, mut runs: ScheduledRuns, work: Duration) {
        while let Some(run) = runs.next().await {
            match run {
                Ok(run) => {
                    let scheduled = run.scheduled().unwrap().duration_since(self.origin).unwrap();
                    self.runs.borrow_mut().push((scheduled.as_secs() / 60, run.attempt()));
                    sleep(work).await;
                    drop(run.succeed().await);
                }
                Err(error) => self.errors.borrow_mut().push(error),
            }
        }
    }

    /// Lets time pass, and returns the minutes of the runs since the last call. None is a retry.
    #[track_caller]
    fn after(&self, world: &World, span: Duration) -> Vec<u64> {
        world.advance(span);
        let runs = self.runs.take();
        assert!(runs.iter().all(|(_, attempt)| *attempt == 1), "{runs:?}");
        runs.into_iter().map(|(minute, _)| minute).collect()
    }
}

fn cron(expression: &str) -> Period {
    Period::cron(Calendar::new(expression, "UTC").unwrap())
}

fn even_minutes() -> Period {
    Period::every(2 * MINUTE)
}

fn instances(world: &World, url: &str) -> [Client; 3] {
    ["alice", "bob", "carol"].map(|name| world.client(name, url))
}

fn step_clock(server: &Server, minutes: i64) {
    server.step_clock_ms(minutes * 60_000);
}

#[test]
fn one_instance_runs_the_job_at_each_time() {
    for period in [cron("*/2 * * * *"), even_minutes()] {
        in_each(SETUPS, |world, deployment| {
            let log = Log::at_full_hour(world);
            let all = instances(world, deployment.url());
            let _loops = all.each_ref().map(|client| log.start(client, &period));

            assert_eq!(log.after(world, secs(89)), NONE);
            assert_eq!(log.after(world, secs(2)), [2]);
            assert_eq!(log.after(world, 4 * MINUTE + secs(5)), [4, 6]);
            assert!(matches!(world.finish(all[0].lock("job").once(&period)), Ok(Once::Done(_))));
            assert!(log.errors.borrow().is_empty());
        });
    }
}

#[test]
fn no_run_is_missed_or_repeated_when_daylight_saving_time_begins_or_ends() {
    // Midnight in New York, on the day before each change in 2027.
    let spring = SystemTime::UNIX_EPOCH + secs(1_804_914_000);
    let autumn = SystemTime::UNIX_EPOCH + secs(1_825_473_600);
    let hourly: Vec<_> = (0..72).map(|hour| hour * 60 + 30).collect();
    for (midnight, expression, minutes) in [
        (spring, "30 2 * * *", vec![150, 24 * 60 + 120, 47 * 60 + 150]),
        (autumn, "30 1 * * *", vec![90, 24 * 60 + 90, 49 * 60 + 90]),
        (spring, "30 * * * *", hourly.clone()),
        (autumn, "30 * * * *", hourly),
    ] {
        let world = World::new();
        let server = world.server();
        let ahead = midnight.duration_since(world.wall_clock()).unwrap();
        server.step_clock_ms(ahead.as_millis().try_into().unwrap());
        let period = Period::cron(Calendar::new(expression, "America/New_York").unwrap());
        let log = Log::since(midnight);
        let all = instances(&world, &server.url());
        let _loops = all.each_ref().map(|client| log.start(client, &period));

        // The loops read the server's clock each minute, so it can run twenty times as fast.
        for _ in 0..72 * 3 - 1 {
            world.advance(MINUTE);
            step_clock(&server, 19);
        }
        assert_eq!(log.after(&world, MINUTE), minutes, "{expression}");
    }
}

#[test]
fn after_an_outage_the_latest_time_is_run_and_a_long_outage_is_reported() {
    in_each(SETUPS, |world, deployment| {
        let log = Log::at_full_hour(world);
        let all = instances(world, deployment.url());
        let _loops = all.each_ref().map(|client| log.start(client, &even_minutes()));
        world.advance(secs(88));

        all.iter().for_each(Client::unplug);
        assert_eq!(log.after(world, secs(5)), NONE);
        all.iter().for_each(Client::plug_in);
        assert_eq!(log.after(world, secs(7)), [2]);
        assert!(log.errors.borrow().is_empty());

        all.iter().for_each(Client::unplug);
        assert_eq!(log.after(world, 7 * MINUTE), NONE);
        assert!(matches!(log.errors.borrow()[0], AcquireError::NoQuorum(_)));
        all.iter().for_each(Client::plug_in);
        assert_eq!(log.after(world, MINUTE), [8, 10]);
    });
}

#[test]
fn a_failover_at_the_scheduled_time_or_in_the_job_repeats_no_run() {
    for delay in [ms(89_990), ms(90_500)] {
        let world = World::new();
        let group = world.sentinel_group(2);
        let log = Log::at_full_hour(&world);
        let all = instances(&world, &group.url());
        let _loops = all.each_ref().map(|client| log.start(client, &even_minutes()));
        world.advance(delay);

        group.fail_over_to(&group.replicas()[0]);

        assert_eq!(log.after(&world, 3 * MINUTE), [2, 4]);
    }
}

#[test]
fn the_loop_follows_the_servers_clock_and_warns_if_that_was_set_back() {
    let world = World::new();
    let server = world.server();
    let log = Log::at_full_hour(&world);
    let _loop = log.start(&world.client("alice", &server.url()), &cron("0 * * * *"));
    world.advance(secs(1));

    step_clock(&server, 260);
    assert_eq!(log.after(&world, 2 * MINUTE), [240]);

    step_clock(&server, -172);
    assert_eq!(log.after(&world, 3 * HOUR), NONE);
    assert!(world.logs().iter().any(|it| it.message.contains("clock was set back")));
    assert_eq!(log.after(&world, HOUR), [300]);
}

#[test]
fn a_starting_instance_catches_up_only_on_a_recent_time_of_a_job_that_has_run() {
    in_each(SETUPS, |world, deployment| {
        let log = Log::at_full_hour(world);
        let alice = world.client("alice", deployment.url());
        let period = cron("*/20 * * * *");
        let restart_after = |minutes: u32| {
            world.advance(minutes * MINUTE);
            let started = log.start(&alice, &period);
            let runs = log.after(world, MINUTE);
            started.cancel();
            runs
        };
        assert_eq!(restart_after(0), NONE);
        world.finish(due(world, &alice.lock("job"), &period).succeed()).unwrap();
        assert_eq!(restart_after(0), NONE);
        assert_eq!(restart_after(28), NONE);
        assert_eq!(restart_after(38), [60]);
    });
}

#[test]
fn a_record_that_goes_back_repeats_no_run() {
    let world = World::new();
    let server = world.server();
    let log = Log::at_full_hour(&world);
    let alice = world.client("alice", &server.url());
    let period = cron("0 * * * *");
    world.finish(due(&world, &alice.lock("job"), &period).succeed()).unwrap();
    let snapshot = server.get("{job}:tenure.run.cron").unwrap();
    world.advance(HOUR);
    let _loop = log.start(&alice, &period);
    assert_eq!(log.after(&world, secs(5)), [60]);

    server.cmd(&["SET", "{job}:tenure.run.cron", &snapshot]);
    assert_eq!(log.after(&world, MINUTE), NONE);
    server.deny("getrange");
    assert_eq!(log.after(&world, MINUTE), NONE);
    server.permit("getrange");
    assert_eq!(log.after(&world, MINUTE), NONE);
    assert!(!log.errors.borrow().is_empty());
}

#[test]
fn the_run_of_a_killed_instance_is_retried_only_if_the_period_permits_it() {
    for (retries, runs) in [(0, vec![(2, 1), (4, 1)]), (1, vec![(2, 1), (2, 2), (4, 1)])] {
        in_each(SETUPS, |world, deployment| {
            let log = Log::at_full_hour(world);
            let [alice, bob, _] = instances(world, deployment.url());
            let period = even_minutes().retries(retries);
            let _first = log.start(&alice, &period);
            world.advance(ms(90_500));
            let _second = log.start(&bob, &period);

            alice.kill();

            world.advance(3 * MINUTE);
            assert_eq!(log.runs.take(), runs);
        });
    }
}

#[test]
fn a_deploy_that_moves_a_job_retries_the_run_that_it_has_killed() {
    for (expression, next) in [("50 * * * *", 110), ("20 * * * *", 80)] {
        let world = World::new();
        let log = Log::at_full_hour(&world);
        let [alice, bob, _] = instances(&world, &world.server().url());
        let _old = log.start(&alice, &cron("0 * * * *").retries(1));
        world.advance(HOUR - ms(29_500));
        alice.kill();

        let was = Calendar::new("0 * * * *", "UTC").unwrap();
        let _new = log.start(&bob, &cron(expression).retries(1).was(was));

        world.advance(55 * MINUTE);
        assert_eq!(log.runs.take(), [(60, 1), (60, 2), (next, 1)]);
    }
}

/// Begins the run for minute 0 of an hourly job. At minute 30, another instance is deployed, by
/// whose schedule the job runs at minute 20.
fn deploy_past_the_new_time(
    world: &World,
    [old, new]: [&Client; 2],
    retries: u32,
) -> (Log, PeriodRun, Task<()>) {
    let log = Log::at_full_hour(world);
    let run = due(world, &old.lock("job"), &cron("0 * * * *").retries(retries));
    world.advance(30 * MINUTE);
    let was = Calendar::new("0 * * * *", "UTC").unwrap();
    let moved = log.start(new, &cron("20 * * * *").retries(retries).was(was));
    assert_eq!(log.after(world, secs(5)), NONE);
    (log, run, moved)
}

fn count_unfinished(world: &World) -> usize {
    world.logs().iter().filter(|logged| logged.message.contains("did not finish")).count()
}

#[test]
fn a_deploy_past_the_new_time_retries_or_reports_the_run_that_it_has_killed() {
    for (retries, runs, unfinished) in [(1, vec![(0, 2)], 0), (0, vec![], 1)] {
        in_each([Setup::Server, Setup::Quorum(3)], |world, deployment| {
            let [alice, bob, _] = instances(world, deployment.url());
            let (log, _run, _moved) = deploy_past_the_new_time(world, [&alice, &bob], retries);

            alice.kill();

            world.advance(2 * MINUTE);
            assert_eq!(log.runs.take(), runs);
            assert_eq!(count_unfinished(world), unfinished);
            assert_eq!(log.after(world, 50 * MINUTE), [80]);
            assert_eq!(count_unfinished(world), unfinished);
            assert!(log.errors.borrow().is_empty());
        });
    }
}

#[test]
fn a_deploy_past_the_new_time_repeats_no_run_that_finishes() {
    let world = World::new();
    let [alice, bob, _] = instances(&world, &world.server().url());
    let (log, run, _moved) = deploy_past_the_new_time(&world, [&alice, &bob], 1);

    world.finish(run.succeed()).unwrap();

    assert_eq!(log.after(&world, 52 * MINUTE), [80]);
    assert_eq!(count_unfinished(&world), 0);
}

#[test]
fn a_run_that_outlasts_its_period_delays_the_latest_time() {
    for count in [1, 3] {
        let world = World::new();
        let log = Log::at_full_hour(&world);
        for client in &instances(&world, &world.server().url())[..count] {
            let runs = client.lock("job").scheduled_runs(&even_minutes()).unwrap();
            client.start(log.clone().repeat(runs, 5 * MINUTE));
        }
        assert_eq!(log.after(&world, 7 * MINUTE), [2, 6]);
    }
}

#[test]
fn a_lasting_error_is_reported_every_ten_seconds_and_leaves_the_time_open() {
    let world = World::new();
    let server = world.server();
    let log = Log::at_full_hour(&world);
    let _loop = log.start(&world.client("alice", &server.url()), &even_minutes());
    server.deny("set");

    assert_eq!(log.after(&world, secs(90 + 25)), NONE);
    assert_eq!(log.errors.borrow().len(), 3);

    server.permit("set");
    assert_eq!(log.after(&world, secs(10)), [2]);
}

#[test]
fn a_changed_schedule_is_reported_once_for_each_time_unless_it_names_the_old_one() {
    let world = World::new();
    let log = Log::at_full_hour(&world);
    let [alice, bob, _] = instances(&world, &world.server().url());
    world.finish(due(&world, &alice.lock("job"), &cron("0 * * * *")).succeed()).unwrap();
    let period = cron("*/10 * * * *");
    let _unaware = log.start(&alice, &period);

    assert_eq!(log.after(&world, 21 * MINUTE), NONE);
    let errors = log.errors.take();
    assert!(matches!(errors[..], [AcquireError::OtherCalendar { .. }, _]), "{errors:?}");
    assert!(errors[0].to_string().contains("Rolling back a schedule"));

    let _moved = log.start(&bob, &period.was(Calendar::new("0 * * * *", "UTC").unwrap()));
    assert_eq!(log.after(&world, 10 * MINUTE), [30]);
}

#[test]
fn a_stop_at_any_step_loses_and_repeats_no_run() {
    for setup in SETUPS {
        for is_resumed in [false, true] {
            let is_stopped_at = |point: &usize| {
                let world = World::new();
                world.note(&format!("** {setup:?}, at point {point}"));
                let deployment = world.deploy(setup);
                let [alice, bob, _] = instances(&world, deployment.url());
                let period = Period::every(MINUTE);
                let first = due(&world, &bob.lock("job"), &period);
                let log = Log::since(first.scheduled().unwrap());
                world.finish(first.succeed()).unwrap();
                let next = (log.origin + MINUTE).duration_since(world.wall_clock()).unwrap();
                world.advance(next - secs(1));

                let mut runs = alice.lock("job").scheduled_runs(&period).unwrap();
                if world.finish(drop_at(*point, runs.next())).is_some() {
                    return false;
                }

                if is_resumed {
                    alice.start(log.clone().repeat(runs, secs(1)));
                } else {
                    world.advance(secs(5));
                    log.start(&bob, &period);
                }
                assert_eq!(log.after(&world, secs(20)), [1]);
                true
            };
            assert!((0..).take_while(is_stopped_at).count() >= 10);
        }
    }
}

#[test]
fn an_idle_job_sends_one_request_a_minute_and_ends_with_its_client() {
    let world = World::new();
    let server = world.server();
    let log = Log::at_full_hour(&world);
    let alice = world.client("alice", &server.url());
    let idle = log.start(&alice, &cron("0 * * * *"));
    world.advance(secs(1));
    drop(server.take_received());

    world.advance(10 * MINUTE);
    // Each request takes a look along, and a count of the replicas that have left.
    let (looks, requests): (Vec<_>, Vec<_>) =
        server.take_received().into_iter().partition(|it| it.command == "info");
    assert_eq!((requests.len(), looks.len()), (10, 20));

    world.finish(alice.shutdown()).unwrap();
    world.within(ms(1), "the loop has ended", || idle.is_finished());
    assert!(log.errors.borrow().is_empty());
}

#[test]
fn a_job_without_scheduled_times_is_refused_at_once() {
    let world = World::new();
    let alice = world.client("alice", &world.server().url());
    for (lock, period) in [
        (alice.lock("job"), Period::named("v7")),
        (alice.lock("job"), even_minutes().force()),
        (alice.lock("job"), Period::every(ms(1))),
        (alice.lock(""), even_minutes()),
        (alice.rw_lock("job").read(), even_minutes()),
    ] {
        assert!(matches!(lock.scheduled_runs(&period), Err(AcquireError::Config { .. })));
    }
}
