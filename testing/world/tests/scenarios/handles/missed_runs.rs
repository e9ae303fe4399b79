//! A job's loop says why it got no run.

use std::{cell::RefCell, rc::Rc, time::Duration};

use tenure::{
    Lock,
    job::{Once, Period},
};
use tenure_world::{Client, Setup, Task, Trouble, World, now, sleep};

use super::jobs::due;
use crate::{in_each, ms, secs};

const HELD: &str = "a scheduled time had no run: the job's lock was held, or not confirmed";
const PASSED: &str = "a scheduled time passed without a run on this instance";
const UNFINISHED: &str = "the job's last attempt did not finish, and no retry is left";
const STALL: &str = "its requests to the servers were slow, or it was paused or blocked during one";

const SETUPS: [Setup; 4] =
    [Setup::Server, Setup::Cluster, Setup::AcknowledgedSentinel, Setup::Quorum(3)];

const MINUTE: Duration = secs(60);
const HOUR: Duration = secs(3_600);
const NONE: [&str; 0] = [];

/// The loop of one instance.
struct Instance {
    client: Client,
    task: Task<()>,
    /// The attempt of each run that has begun.
    attempts: Rc<RefCell<Vec<u32>>>,
    /// When each error was reported.
    errors: Rc<RefCell<Vec<Duration>>>,
}

impl Instance {
    fn start(world: &World, name: &str, url: &str, period: &Period, work: Duration) -> Self {
        let client = world.client(name, url);
        let mut runs = job(&client, name).scheduled_runs(period).unwrap();
        let attempts = Rc::<RefCell<Vec<u32>>>::default();
        let errors = Rc::<RefCell<Vec<Duration>>>::default();
        let (begun, reported) = (Rc::clone(&attempts), Rc::clone(&errors));
        let task = client.start(async move {
            while let Some(run) = runs.next().await {
                let Ok(run) = run else {
                    reported.borrow_mut().push(now());
                    continue;
                };
                begun.borrow_mut().push(run.attempt());
                sleep(work).await;
                drop(run.succeed().await);
            }
        });
        Self { client, task, attempts, errors }
    }

    /// Checks that an outage that began at `began`, and still lasts, was reported every 10 s.
    #[track_caller]
    fn assert_reports_since(&self, began: Duration) {
        let errors = self.errors.take();
        let times = [&[began], &errors[..]].concat();
        let gaps: Vec<_> =
            times.iter().zip(&errors).map(|(before, at)| at.saturating_sub(*before)).collect();
        assert!(gaps.iter().all(|gap| (secs(10)..secs(20)).contains(gap)), "{gaps:?}");
        assert!(times.last().is_some_and(|last| now() < *last + secs(20)), "{gaps:?}");
    }
}

fn job(client: &Client, label: &str) -> Lock {
    client.lock("job").label(label).ttl(secs(6))
}

/// Lets time pass until `early` before a full hour, so that logged times count from minute 0.
fn before_full_hour(world: &World, early: Duration) {
    let now = world.wall_clock().duration_since(std::time::UNIX_EPOCH).unwrap();
    let hour = secs((now + early).as_secs().next_multiple_of(3_600));
    world.advance(hour.saturating_sub(now + early));
}

/// The warnings with this message, as their client and these fields. Times show as `MM:SS`.
fn warnings(world: &World, message: &str, fields: &[&str]) -> Vec<String> {
    let logs = world.logs();
    let lines = logs.iter().filter(|logged| logged.message == message).map(|logged| {
        let field = |name: &str| logged.fields.get(name).unwrap().as_str();
        assert_eq!((logged.level, field("key")), (tracing::Level::WARN, "job"));
        let values = fields.iter().map(|name| match *name {
            "first" | "last" | "scheduled" => field(name).get(14..19).unwrap(),
            _ => field(name),
        });
        [&*logged.client].into_iter().chain(values).collect::<Vec<_>>().join(" ")
    });
    lines.collect()
}

fn held(world: &World) -> Vec<String> {
    warnings(world, HELD, &["first", "last", "holder"])
}

fn passed(world: &World) -> Vec<String> {
    warnings(world, PASSED, &["first", "last", "cause"])
}

fn unfinished(world: &World) -> Vec<String> {
    warnings(world, UNFINISHED, &["scheduled", "attempt", "holder"])
}

#[test]
fn a_normal_run_on_another_instance_logs_nothing() {
    for (retries, work) in [(0, ms(1)), (0, secs(55)), (1, secs(55))] {
        in_each(SETUPS, |world, deployment| {
            before_full_hour(world, secs(1));
            let period = Period::every(MINUTE).retries(retries);
            let start = |name| Instance::start(world, name, deployment.url(), &period, work);
            let early = ["alice", "bob"].map(start);
            world.advance(secs(20));
            let late = start("carol");

            world.advance(3 * MINUTE);

            let runs = early.iter().chain([&late]).map(|it| it.attempts.borrow().len());
            assert_eq!(runs.sum::<usize>(), 4);
            assert_eq!([held(world), passed(world), unfinished(world)].concat(), NONE);
        });
    }
}

#[test]
fn a_lock_that_is_held_for_a_whole_period_is_reported_with_its_holder() {
    in_each(SETUPS, |world, deployment| {
        before_full_hour(world, secs(1));
        let bob = world.client("bob", deployment.url());
        let guard = world.finish(job(&bob, "backup").acquire()).unwrap();
        let alice =
            Instance::start(world, "alice", deployment.url(), &Period::every(MINUTE), ms(1));

        world.advance(secs(150));
        world.finish(guard.release()).unwrap();
        world.advance(secs(5));

        assert_eq!(held(world), ["alice 00:00 00:00 backup", "alice 01:00 01:00 backup"]);
        assert_eq!(passed(world), NONE);
        assert_eq!((alice.attempts.take(), alice.errors.take()), (vec![1], vec![]));
    });
}

#[test]
fn each_warning_names_the_holder_of_its_own_period() {
    let world = World::new();
    let url = world.server().url();
    before_full_hour(&world, secs(5));
    let [bob, carol] = ["bob", "carol"].map(|name| world.client(name, &url));
    let guard = world.finish(job(&bob, "backup").acquire()).unwrap();
    // Carol joins the queue before Alice, so the lock changes hands without a run.
    let restore = job(&carol, "restore");
    let restoring = carol.start(async move { restore.acquire().await });
    let _alice = Instance::start(&world, "alice", &url, &Period::every(MINUTE), ms(1));

    world.advance(secs(90));
    world.finish(guard.release()).unwrap();
    let _guard = world.finish(restoring).unwrap();
    world.advance(MINUTE);

    assert_eq!(held(&world), ["alice 00:00 00:00 backup", "alice 01:00 01:00 restore"]);
}

#[test]
fn an_overrun_is_reported_by_its_instance_and_by_those_that_wait() {
    let world = World::new();
    let url = world.server().url();
    before_full_hour(&world, secs(1));
    let _alice = Instance::start(&world, "alice", &url, &Period::every(MINUTE), secs(190));
    world.advance(secs(2));
    let _bob = Instance::start(&world, "bob", &url, &Period::every(MINUTE), ms(1));

    world.advance(secs(200));

    assert_eq!(held(&world), ["bob 01:00 01:00 alice", "bob 02:00 02:00 alice"]);
    assert_eq!(passed(&world), ["alice 01:00 02:00 its previous run had not ended"]);
}

#[test]
fn one_line_covers_the_times_of_ten_seconds_and_the_end_of_a_loop_logs_the_rest() {
    let world = World::new();
    let url = world.server().url();
    before_full_hour(&world, ms(500));
    let alice = Instance::start(&world, "alice", &url, &Period::every(secs(1)), ms(3_050));

    world.advance(secs(22));
    // The scenario drops the loop, and so counts as the author of its last line.
    alice.task.cancel();

    let lines = warnings(&world, PASSED, &["first", "last"]);
    assert_eq!(lines, ["alice 00:01 00:02", "alice 00:04 00:14", "scenario 00:16 00:20"]);
}

#[test]
fn a_warning_that_was_held_back_is_logged_after_the_trouble_has_ended() {
    let world = World::new();
    let url = world.server().url();
    before_full_hour(&world, ms(500));
    let bob = world.client("bob", &url);
    let guard = world.finish(job(&bob, "backup").acquire()).unwrap();
    let _alice = Instance::start(&world, "alice", &url, &Period::every(secs(1)), ms(1));

    world.advance(secs(5));
    world.finish(guard.release()).unwrap();
    world.advance(secs(10));

    assert_eq!(held(&world), ["alice 00:00 00:00 backup", "alice 00:01 00:03 backup"]);
}

#[test]
fn a_server_that_refuses_writes_is_reported_every_ten_seconds() {
    for period in [secs(1), HOUR] {
        for trouble in [Trouble::OutOfMemory, Trouble::CannotSave, Trouble::NoReplicas] {
            let world = World::new();
            let server = world.server();
            before_full_hour(&world, ms(500));
            let alice =
                Instance::start(&world, "alice", &server.url(), &Period::every(period), ms(1));
            world.advance(ms(400));
            let began = now();

            server.set_trouble(Some(trouble));
            world.advance(MINUTE);

            alice.assert_reports_since(began);
            server.set_trouble(None);
            world.within(secs(3), "she runs the job", || !alice.attempts.borrow().is_empty());
        }
    }
}

#[test]
fn an_outage_during_the_wait_for_the_lock_is_reported_every_ten_seconds() {
    in_each(SETUPS, |world, deployment| {
        before_full_hour(world, secs(1));
        let bob = world.client("bob", deployment.url());
        let guard = world.finish(job(&bob, "backup").acquire()).unwrap();
        let alice = Instance::start(world, "alice", deployment.url(), &Period::every(HOUR), ms(1));
        world.advance(MINUTE);
        let began = now();

        let routes = deployment.routes_of(&alice.client, "job");
        for route in &routes {
            route.refuse();
            route.cut();
        }
        world.advance(MINUTE);

        alice.assert_reports_since(began);
        routes.iter().for_each(tenure_world::Route::heal);
        world.finish(guard.release()).unwrap();
        world.within(secs(10), "she runs the job", || !alice.attempts.borrow().is_empty());
    });
}

#[test]
fn a_waiting_loop_keeps_its_place_in_the_queue_and_reports_no_restart() {
    let world = World::new();
    let server = world.server();
    before_full_hour(&world, secs(1));
    let bob = world.client("bob", &server.url());
    let guard = world.finish(job(&bob, "backup").ttl(MINUTE).acquire()).unwrap();
    let alice = Instance::start(&world, "alice", &server.url(), &Period::every(HOUR), ms(1));
    world.advance(secs(2));
    let later = job(&bob, "later");
    let _later = bob.start(async move { later.acquire().await });

    for _ in 0..2 {
        world.advance(MINUTE);
        server.kill();
        world.advance(secs(5));
        server.start_again();
    }
    world.advance(MINUTE);
    world.finish(guard.release()).unwrap();

    world.within(secs(1), "she runs the job", || !alice.attempts.borrow().is_empty());
    assert!(alice.errors.borrow().is_empty());
}

#[test]
fn times_that_pass_in_an_outage_or_a_pause_are_reported_with_their_cause() {
    let world = World::new();
    let server = world.server();
    before_full_hour(&world, secs(30));
    let period = Period::every(MINUTE);
    world
        .finish(due(&world, &world.client("bob", &server.url()).lock("job"), &period).withdraw())
        .unwrap();
    server.kill();
    let alice = Instance::start(&world, "alice", &server.url(), &period, ms(1));

    world.advance(3 * MINUTE);
    server.start_again();
    world.advance(secs(10));
    alice.client.stop();
    world.advance(2 * MINUTE);
    alice.client.go_on();
    world.advance(secs(10));

    let lines = [
        "alice 00:00 01:00 its requests to the servers failed",
        "alice 03:00 03:00 it was paused or blocked, or the server's clock jumped",
    ];
    assert_eq!(passed(&world), lines);
    assert_eq!(alice.attempts.take(), [1, 1]);
}

#[test]
fn a_stall_is_blamed_neither_on_a_pause_nor_on_an_overrun() {
    // The stall hits the result, the read or the start, and ends within a request's time limit.
    for state in ["succeeded", "", "started"] {
        let world = World::new();
        let server = world.server();
        before_full_hour(&world, ms(50));
        let alice =
            Instance::start(&world, "alice", &server.url(), &Period::every(secs(1)), ms(300));
        let route = alice.client.route_to(&server);
        let record = || server.get("{job}:tenure.run.every.1000").unwrap_or_default();
        world.until("the record has that state", || record().contains(state));
        if state.is_empty() {
            world.advance(ms(950));
        }

        route.hold_replies();
        world.advance(ms(1_900));
        route.heal();
        world.advance(secs(3));

        assert_eq!(warnings(&world, PASSED, &["cause"]), [format!("alice {STALL}")], "{state}");
    }
}

#[test]
fn a_silent_replica_is_blamed_neither_on_a_pause_nor_on_an_overrun() {
    let world = World::new();
    let primary = world.server();
    let replica = primary.add_replica();
    let period = Period::every(secs(1));
    let _instances =
        ["alice", "bob"].map(|name| Instance::start(&world, name, &primary.url(), &period, ms(1)));
    world.advance(secs(5));

    replica.freeze();
    world.advance(secs(4));
    replica.thaw();
    world.advance(secs(15));

    let lines = passed(&world);
    let blames_servers = |line: &String| line.contains("its requests to the servers");
    assert!(!lines.is_empty() && lines.iter().all(blames_servers), "{lines:?}");
}

#[test]
fn an_overrun_is_not_blamed_on_a_shorter_stall_or_an_earlier_wait() {
    let world = World::new();
    let server = world.server();
    before_full_hour(&world, secs(1));
    let bob = world.client("bob", &server.url());
    let guard = world.finish(job(&bob, "backup").acquire()).unwrap();
    let alice = Instance::start(&world, "alice", &server.url(), &Period::every(MINUTE), secs(70));
    alice.client.route_to(&server).delay_replies(ms(200));

    world.advance(secs(55));
    world.finish(guard.release()).unwrap();
    world.advance(secs(80));

    assert_eq!(passed(&world), ["alice 01:00 01:00 its previous run had not ended"]);
}

#[test]
fn a_waiter_that_finds_only_a_later_run_reports_its_own_time() {
    let world = World::new();
    let url = world.server().url();
    before_full_hour(&world, secs(1));
    let period = Period::every(MINUTE);
    let bob = world.client("bob", &url);
    let guard = world.finish(job(&bob, "backup").acquire()).unwrap();
    let alice = Instance::start(&world, "alice", &url, &period, ms(1));
    world.advance(secs(10));

    alice.client.stop();
    world.advance(MINUTE);
    world.finish(guard.release()).unwrap();
    let once = world.finish(job(&bob, "bob").once_within(&period, secs(15)));
    let Ok(Once::Due(run)) = once else { panic!("{once:?}") };
    world.finish(run.succeed()).unwrap();
    alice.client.go_on();
    world.advance(secs(5));

    assert_eq!(warnings(&world, PASSED, &["first", "last"]), ["alice 00:00 00:00"]);
}

#[test]
fn a_killed_run_without_a_retry_is_reported_once() {
    // Bob waits for the lock, starts after the kill, or gets the lock only in the next period.
    for (seconds, is_waiting) in [(600, true), (600, false), (4, true)] {
        in_each(SETUPS, |world, deployment| {
            before_full_hour(world, secs(1));
            let period = Period::every(secs(seconds));
            let start = |name, work| Instance::start(world, name, deployment.url(), &period, work);
            let alice = start("alice", HOUR);
            let waiter = is_waiting.then(|| start("bob", ms(1)));
            world.advance(ms(500));
            waiter.iter().for_each(|bob| bob.client.stop());
            world.advance(secs(1));
            waiter.iter().for_each(|bob| bob.client.go_on());
            world.advance(secs(1));
            assert_eq!(unfinished(world), NONE);

            alice.client.kill();
            let _bob = waiter.unwrap_or_else(|| start("bob", ms(1)));

            world.advance(if is_waiting { secs(10) } else { secs(70) });
            assert_eq!(unfinished(world), ["bob 00:00 1 alice"]);
            world.advance(secs(seconds + 1));
            assert_eq!(unfinished(world).len(), 1);
        });
    }
}

#[test]
fn a_killed_run_that_is_retried_logs_nothing() {
    let world = World::new();
    let url = world.server().url();
    before_full_hour(&world, secs(1));
    let period = Period::every(HOUR).retries(1);
    let alice = Instance::start(&world, "alice", &url, &period, HOUR);
    world.advance(secs(2));
    let bob = Instance::start(&world, "bob", &url, &period, ms(1));

    alice.client.kill();
    world.advance(2 * MINUTE);

    assert_eq!(bob.attempts.take(), [2]);
    assert_eq!(unfinished(&world), NONE);
}

/// The start arrives, and its withdrawal may not. Each report ends a call, but not what it knew.
#[test]
fn an_outage_during_the_start_is_reported_and_uses_up_no_attempt() {
    for retries in [0, 1] {
        for loses_requests in [false, true] {
            let world = World::new();
            let server = world.server();
            before_full_hour(&world, secs(1));
            let period = Period::every(HOUR).retries(retries);
            if retries > 0 {
                world.advance(20 * MINUTE);
                let lock = world.client("bob", &server.url()).lock("job");
                world.finish(due(&world, &lock, &period).fail(None)).unwrap();
            }
            let alice = Instance::start(&world, "alice", &server.url(), &period, ms(1));
            let route = alice.client.route_to(&server);
            let record = || server.get("{job}:tenure.run.every.3600000").unwrap_or_default();
            world.until("the start is recorded", || record().contains("started"));

            route.hold_replies();
            if loses_requests {
                route.refuse();
                route.cut();
            }
            world.advance(MINUTE);
            assert!(alice.attempts.borrow().is_empty() && alice.errors.borrow().len() >= 3);
            route.heal();
            world.advance(MINUTE);

            assert_eq!(alice.attempts.take(), [retries + 1]);
            assert_eq!(unfinished(&world), NONE);
        }
    }
}
