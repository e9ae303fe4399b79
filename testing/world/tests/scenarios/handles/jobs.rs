//! Jobs that run once per period, while servers fail, clocks step and processes stop.

use tenure::{
    JobState, Lock, LossReason,
    error::{AcquireError, ReleaseError},
    job::{Once, Period, PeriodRun},
};
use tenure_world::{Client, Gated, Quorum, Server, World};

use crate::{lease::connected, ms, secs};

/// The key of the record of [`today`].
const RECORD: &str = "{job}:tenure.run.period.today";

const MINUTE_MS: i64 = 60_000;

fn today() -> Period {
    Period::named("today")
}

fn job(client: &Client) -> Lock {
    client.lock("job").ttl(secs(3)).max_ttl(secs(3))
}

#[track_caller]
pub(super) fn due(world: &World, lock: &Lock, period: &Period) -> PeriodRun {
    let once = world.finish(lock.once(period)).unwrap();
    let Once::Due(run) = once else { panic!("it is not due: {once:?}") };
    run
}

/// Runs the job with success.
#[track_caller]
pub(super) fn run(world: &World, lock: &Lock, period: &Period) {
    world.finish(due(world, lock, period).succeed()).unwrap();
    world.advance(ms(1));
}

#[track_caller]
pub(super) fn assert_done(world: &World, lock: &Lock, period: &Period) {
    let once = world.finish(lock.once(period));
    assert!(matches!(once, Ok(Once::Done(_))), "{once:?}");
}

/// Three servers of which only the last has the record of a run: the first has lost its data, and
/// the second was not reached. All of them vote.
fn one_record_is_left(world: &World) -> Quorum {
    let quorum = world.quorum(3);
    let lock = job(&world.client("alice", &quorum.url()));
    run(world, &lock, &today());
    let [emptied, missed, _] = &*quorum else { unreachable!("there are three") };
    emptied.cmd(&["FLUSHALL"]);
    missed.cmd(&["DEL", RECORD]);
    // The first server waits from its first contact on.
    drop(world.finish(lock.acquire()));
    world.advance(secs(4));
    assert!(world.finish(lock.nodes()).unwrap().iter().all(|report| report.trouble.is_none()));
    quorum
}

#[test]
fn a_server_that_lost_its_data_does_not_show_that_a_job_has_not_run() {
    let world = World::new();
    let quorum = one_record_is_left(&world);
    let bob = world.client("bob", &quorum.url());

    quorum[2].kill();
    let error = world.finish(job(&bob).once(&today())).unwrap_err();

    assert!(matches!(error, AcquireError::NoQuorum(_)), "{error}");
    assert!(error.to_string().contains("may have run"), "{error}");
}

#[test]
fn a_late_server_is_waited_for_and_its_record_is_restored_on_the_others() {
    let world = World::new();
    let quorum = one_record_is_left(&world);
    let bob = world.client("bob", &quorum.url());

    bob.route_to(&quorum[2]).delay(ms(30));
    assert_done(&world, &job(&bob), &today());

    assert!(quorum.iter().all(|server| server.exists(RECORD)));
}

#[test]
fn restoring_an_old_record_keeps_the_last_run() {
    let world = World::new();
    let quorum = world.quorum(3);
    let alice = world.client("alice", &quorum.url());
    run(&world, &job(&alice), &today());
    let later = due(&world, &job(&alice), &Period::named("later"));
    let fencing_token = later.guard().fencing_token();
    world.finish(later.succeed()).unwrap();
    quorum[0].cmd(&["DEL", RECORD]);
    alice.route_to(&quorum[2]).delay(ms(30));

    assert_done(&world, &job(&alice), &today());

    assert!(quorum[0].exists(RECORD));
    assert_eq!(world.finish(job(&alice).last_run()).unwrap().unwrap().fencing_token, fencing_token);
}

/// Each host is near one of the two servers that are left, so each gets one vote at first.
#[test]
fn one_of_two_hosts_that_split_the_vote_runs_the_job() {
    for seed in 0..5 {
        let world = World::seeded(seed);
        let quorum = world.quorum(3);
        let [alice, bob] = ["alice", "bob"].map(|name| connected(&world, name, &quorum.url()));
        quorum[2].kill();
        alice.route_to(&quorum[1]).delay(ms(15));
        bob.route_to(&quorum[0]).delay(ms(15));

        let calls = [alice, bob].map(|host| {
            let lock = job(&host);
            host.start(async move {
                let Ok(Once::Due(run)) = lock.once(&today()).await else { return false };
                run.succeed().await.unwrap();
                true
            })
        });

        world.until("the vote is split", || {
            quorum[0].get("job").zip(quorum[1].get("job")).is_some_and(|(one, other)| one != other)
        });
        let [hers, his] = calls.map(|call| world.finish(call));
        assert_ne!(hers, his, "with seed {seed}");
    }
}

/// Lets a read, the acquisition and another read succeed, and loses all replies after them.
fn lose_replies_from_the_start(world: &World, server: &Server) -> Client {
    let alice = connected(world, "alice", &server.url());
    alice.route_to(server).gate_replies(3, Gated::Swallowed);
    alice
}

/// The outage is longer than the time limit of any request.
#[test]
fn a_job_begins_after_the_replies_to_its_start_were_lost_for_a_while() {
    let world = World::new();
    let server = world.server();
    let alice = lose_replies_from_the_start(&world, &server);
    let lock = alice.lock("job").ttl(secs(60));
    let call = alice.start(async move { lock.once(&today()).await });
    world.until("the start is recorded", || server.exists(RECORD));

    world.throughout(secs(3), "she waits", || !call.is_finished());
    alice.route_to(&server).heal();

    let Ok(Once::Due(run)) = world.finish(call) else { panic!("it is not due") };
    assert_eq!(run.attempt(), 1);
    world.finish(run.succeed()).unwrap();
}

#[test]
fn a_start_that_is_not_confirmed_says_what_may_remain() {
    let world = World::new();
    let alice = lose_replies_from_the_start(&world, &world.server());

    let error = world.finish(job(&alice).once(&today())).unwrap_err().to_string();

    assert!(error.contains("could not record the start") && error.contains("retry"), "{error}");
}

#[test]
fn a_success_whose_reply_is_lost_is_confirmed_and_the_job_is_done() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let period = today().retries(1);
    let run = due(&world, &job(&alice), &period);

    alice.route_to(&server).drop_next_replies_then_cut(1);
    world.finish(run.succeed()).unwrap();

    assert_eq!(alice.route_to(&server).connects(), 2, "the reply was lost");
    assert!(!server.exists("job"));
    assert_done(&world, &job(&bob), &period);
}

#[test]
fn a_run_that_was_stopped_does_not_replace_the_result_of_its_retry() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let period = today().retries(1);
    let first = due(&world, &job(&alice), &period);

    alice.stop();
    let once = world.finish(job(&bob).once_within(&period, secs(4)));
    let Ok(Once::Due(retry)) = once else { panic!("{once:?}") };
    assert_eq!(retry.attempt(), 2);
    world.finish(retry.fail(Some(3))).unwrap();
    alice.go_on();

    assert!(matches!(world.finish(first.guard().lost()), LossReason::Paused { .. }));
    let late = world.finish(first.succeed());
    assert!(matches!(late, Err(ReleaseError::NotHeld(_))), "{late:?}");
    let once = world.finish(job(&alice).once(&period));
    let Ok(Once::Failed(last)) = once else { panic!("{once:?}") };
    assert!(matches!(last.state, JobState::Failed { code: Some(3), .. }), "{last:?}");
}

/// Its client died, so only the lock shows that it has failed.
#[test]
fn a_call_that_does_not_run_the_job_leaves_no_minimum_hold() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let _run = due(&world, &job(&alice), &today());
    alice.kill();
    world.until("her lock ends", || !server.exists("job"));

    let once = world.finish(bob.lock("job").min_hold(secs(600)).once(&today()));

    assert!(matches!(once, Ok(Once::Failed(_))), "{once:?}");
    world.within(ms(1), "the lock is free", || !server.exists("job"));
}

/// A world at a full minute, which is the middle of the period of a job that runs every minute.
fn in_mid_period() -> World {
    let world = World::new();
    world.advance(secs(40));
    world
}

/// Whichever servers answer first, the median of all clocks decides.
#[test]
fn a_clock_step_on_one_of_three_servers_changes_no_period() {
    let minute = Period::every(secs(60));
    for far in 0..3 {
        for minutes in [1_200, -1_200] {
            let world = in_mid_period();
            let quorum = world.quorum(3);
            let alice = world.client("alice", &quorum.url());
            let bob = world.client("bob", &quorum.url());
            bob.route_to(&quorum[far]).delay(ms(5));
            run(&world, &job(&alice), &minute);

            quorum[0].step_clock_ms(minutes * MINUTE_MS);

            assert_done(&world, &job(&bob), &minute);
            world.advance(secs(60));
            run(&world, &job(&bob), &minute);
            assert_done(&world, &job(&bob), &minute);
        }
    }
}

/// The job's client finds out only when it renews the lease.
#[test]
fn a_server_clock_set_forward_past_a_lease_begins_no_second_run() {
    let world = in_mid_period();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let minute = Period::every(secs(60));
    let run = due(&world, &job(&alice), &minute);

    server.step_clock_ms(15_000);
    let once = world.finish(job(&bob).once(&minute));

    let Ok(Once::Failed(record)) = once else { panic!("{once:?}") };
    assert_eq!(record.state, JobState::Started);
    assert!(matches!(world.finish(run.succeed()), Err(ReleaseError::NotHeld(_))));
}

/// The lease of the run ends before the run, but nobody else has had the lock. So the result is
/// recorded for as long as the key lasts.
#[test]
fn the_result_of_a_run_is_true_after_a_loss() {
    for key_has_ended in [false, true] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let run = due(&world, &job(&alice).max_hold(ms(100)), &today());
        assert_eq!(world.finish(run.guard().lost()), LossReason::MaxHold);
        if key_has_ended {
            world.until("the key ends", || !server.exists("job"));
        }

        let is_recorded = world.finish(run.succeed()).is_ok();

        let once = world.finish(job(&alice).once(&today())).unwrap();
        assert_eq!(is_recorded, matches!(once, Once::Done(_)), "{once:?}");
        assert_eq!(is_recorded, !key_has_ended);
    }
}
