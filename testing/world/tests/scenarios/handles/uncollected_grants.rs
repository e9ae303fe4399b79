//! The caller of a job is not polled for a while, as on a blocked event loop, while its engine runs.

use std::{future::poll_fn, pin::pin, task::Poll, time::Duration};

use tenure::{
    Lock, LossReason, Renewal,
    error::AcquireError,
    job::{Once, Period},
};
use tenure_world::{Client, Setup, World, drop_at, sleep};

use super::jobs::due;
use crate::{in_each, ms, secs};

const SETUPS: [Setup; 4] =
    [Setup::Server, Setup::Cluster, Setup::AcknowledgedSentinel, Setup::Quorum(3)];

const TTL: Duration = secs(3);
const HOUR: Duration = secs(3_600);

/// The key of the record of [`today`].
const RECORD: &str = "{job}:tenure.run.period.today";

fn today() -> Period {
    Period::named("today")
}

fn job(client: &Client) -> Lock {
    client.lock("job").ttl(TTL).max_ttl(TTL)
}

/// Polls a call until `is_blocked`, then not at all for `span`, and then to its end.
async fn blocked_for<F: Future>(
    span: Duration,
    is_blocked: impl Fn() -> bool,
    call: F,
) -> F::Output {
    let mut call = pin!(call);
    let early = poll_fn(|cx| {
        if is_blocked() {
            return Poll::Ready(None);
        }
        call.as_mut().poll(cx).map(Some)
    });
    if let Some(output) = early.await {
        return output;
    }
    sleep(span).await;
    call.await
}

async fn call(lock: Lock, wait: Duration) -> Result<Once, AcquireError> {
    lock.once_within(&today(), wait).await
}

#[track_caller]
fn assert_no_loss(world: &World) {
    assert!(world.logs().iter().all(|logged| logged.message != "lost"));
}

#[test]
fn a_blocked_waiter_keeps_a_job_from_the_others_for_only_a_ttl() {
    let variants: [fn(Lock) -> Lock; 4] = [
        |lock| lock,
        |lock| lock.max_hold(HOUR),
        |lock| lock.max_hold(secs(1)),
        |lock| lock.renewal(Renewal::Manual),
    ];
    for variant in variants {
        in_each(SETUPS, |world, deployment| {
            let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, deployment.url()));
            let holder = world.finish(job(&bob).acquire()).unwrap();
            let mut waiter = Box::pin(call(variant(job(&alice)), HOUR));
            assert!(world.finish(tenure_world::timeout(secs(1), &mut waiter)).is_none());
            world.finish(holder.release()).unwrap();
            world.advance(ms(500));
            assert!(matches!(world.finish(job(&bob).once(&today())), Ok(Once::Running(_))));

            world.advance(TTL);

            let run = due(world, &job(&bob), &today());
            assert_eq!(run.attempt(), 1);
            world.finish(run.succeed()).unwrap();
            assert!(matches!(world.finish(waiter), Ok(Once::Done(_))));
            assert_no_loss(world);
        });
    }
}

/// That is what happens to one of two jobs in a process while the other blocks it.
#[test]
fn a_call_that_is_blocked_at_any_step_still_gets_its_first_attempt() {
    for setup in SETUPS {
        for wait in [Duration::ZERO, secs(1), HOUR] {
            let is_blocked_at = |point: &usize| {
                let world = World::new();
                world.note(&format!("** {setup:?}, a wait of {wait:?}, at point {point}"));
                let alice = world.client("alice", world.deploy(setup).url());
                let mut call = Box::pin(call(job(&alice), wait));
                if world.finish(drop_at(*point, &mut call)).is_some() {
                    return false;
                }

                world.advance(2 * TTL);

                let once = world.finish(call);
                let Ok(Once::Due(run)) = once else { panic!("{once:?}") };
                assert_eq!(run.attempt(), 1);
                world.throughout(3 * TTL, "she holds the lock", || run.ensure_held().is_ok());
                world.finish(run.succeed()).unwrap();
                assert_no_loss(&world);
                true
            };
            assert!((0..).take_while(is_blocked_at).count() >= 8);
        }
    }
}

#[test]
fn a_call_that_is_blocked_before_its_start_leaves_the_job_to_the_others() {
    let is_blocked_at = |point: &usize| {
        let world = World::new();
        let server = world.server();
        let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, &server.url()));
        let mut blocked = Box::pin(call(job(&alice), HOUR));
        assert!(world.finish(drop_at(*point, &mut blocked)).is_none());
        world.advance(TTL + ms(100));
        if server.exists(RECORD) {
            return false;
        }

        // She must not take this run for a dead one, since her own lease has ended.
        let run = due(&world, &job(&bob), &today());
        let resumed = alice.start(blocked);
        world.throughout(secs(1), "she waits", || !resumed.is_finished());
        world.finish(run.succeed()).unwrap();

        assert!(matches!(world.finish(resumed), Ok(Once::Done(_))), "at point {point}");
        true
    };
    assert_eq!((0..).take_while(is_blocked_at).count(), 6);
}

#[test]
fn the_maximum_hold_counts_from_the_collection() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let call = call(job(&alice).max_hold(secs(10)), HOUR);

    let once = world.finish(blocked_for(secs(2), || server.exists("job"), call));

    let Ok(Once::Due(run)) = once else { panic!("{once:?}") };
    world.throughout(ms(9_900), "she holds the lock", || run.ensure_held().is_ok());
    assert_eq!(world.finish(run.guard().lost()), LossReason::MaxHold);
    assert!(world.logs().iter().any(|logged| logged.message == "lost"));
}

/// Her key outlasts the lease, so the server would accept the start.
#[test]
fn no_run_starts_under_a_lease_that_has_ended() {
    for key in ["job", RECORD] {
        for wait in [Duration::ZERO, HOUR] {
            let world = World::new();
            let server = world.server();
            let alice = world.client("alice", &server.url());
            let lock = alice.lock("job").max_hold(secs(1));

            let call = call(lock.clone(), wait);
            let once = world.finish(blocked_for(secs(2), || server.exists(key), call));

            let run = match once.unwrap() {
                Once::Due(run) if !wait.is_zero() => run,
                Once::Running(None) if wait.is_zero() => {
                    assert_eq!(server.exists(RECORD), key == RECORD);
                    due(&world, &lock, &today())
                }
                other => panic!("{other:?}"),
            };
            assert_eq!((run.attempt(), run.ensure_held().is_ok()), (1, true));
        }
    }
}

#[test]
fn slow_requests_do_not_forfeit_a_grant() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    world.finish(alice.lock("job").inspect()).unwrap();
    alice.route_to(&server).delay(ms(150));
    let lock = alice.lock("job").ttl(secs(1));
    let period = Period::every(HOUR);
    let mut call = Box::pin(lock.once_within(&period, HOUR));

    // Each of her steps takes most of a TTL.
    let once = (0..20).find_map(|_| {
        world.advance(ms(900));
        world.finish(drop_at(0, &mut call))
    });

    assert!(matches!(once, Some(Ok(Once::Due(_)))), "{once:?}");
}

#[test]
fn a_lone_caller_that_is_blocked_at_every_step_runs_its_job() {
    in_each(SETUPS, |world, deployment| {
        let alice = world.client("alice", deployment.url());
        let mut call = Box::pin(call(job(&alice), HOUR));

        let once = (0..30).find_map(|_| {
            world.advance(2 * TTL);
            world.finish(drop_at(0, &mut call))
        });

        let Some(Ok(Once::Due(run))) = once else { panic!("{once:?}") };
        assert_eq!((run.attempt(), run.ensure_held().is_ok()), (1, true));
        assert_no_loss(world);
    });
}

/// Polls a call at once for its first `prompt` requests, and is then blocked for one and a half TTLs
/// after each poll. Returns the call's result and the number of blocks.
fn count_blocks<F: Future>(world: &World, prompt: usize, call: F) -> Option<(F::Output, usize)> {
    let mut call = pin!(call);
    if world.finish(drop_at(2 * prompt, &mut call)).is_some() {
        return None;
    }
    let ended = (1..=30).find_map(|blocks| {
        world.advance(TTL * 3 / 2);
        Some((world.finish(drop_at(0, &mut call))?, blocks))
    });
    Some(ended.unwrap())
}

/// One block for each step that a start needs: a read, the lock, a read under it, and the record.
const MAX_BLOCKS: usize = 4;

#[test]
fn a_lone_caller_starts_within_four_blocks() {
    for setup in SETUPS {
        for wait in [TTL, HOUR] {
            let is_blocked_after = |prompt: &usize| {
                let world = World::new();
                world.note(&format!("** {setup:?}, a wait of {wait:?}, after {prompt} requests"));
                let alice = world.client("alice", world.deploy(setup).url());
                let lock = job(&alice);
                let period = Period::every(HOUR);
                let call = lock.once_within(&period, wait);

                let Some((once, blocks)) = count_blocks(&world, *prompt, call) else {
                    return false;
                };

                let Ok(Once::Due(run)) = once else { panic!("{once:?}") };
                assert!(blocks <= MAX_BLOCKS, "{blocks} blocks");
                assert_eq!((run.attempt(), run.ensure_held().is_ok()), (1, true));
                assert_no_loss(&world);
                true
            };
            assert!((0..).take_while(is_blocked_after).count() >= 4);
        }
    }
}

#[test]
fn a_lone_loop_starts_within_four_blocks() {
    in_each(SETUPS, |world, deployment| {
        let alice = world.client("alice", deployment.url());
        let mut runs = job(&alice).scheduled_runs(&Period::every(secs(30))).unwrap();
        let first = world.finish(runs.next()).unwrap().unwrap();
        let scheduled = first.scheduled().unwrap();
        world.finish(first.succeed()).unwrap();
        let mut next = pin!(runs.next());
        assert!(world.finish(tenure_world::timeout(secs(20), &mut next)).is_none());
        world.advance(secs(11));

        let (run, blocks) = count_blocks(world, 0, next).unwrap();

        assert!(blocks <= MAX_BLOCKS, "{blocks} blocks");
        assert_eq!(run.unwrap().unwrap().scheduled(), Some(scheduled + secs(30)));
    });
}

/// Her first read shows that the job is due, but he has run it by the time that she sees this.
#[test]
fn a_caller_that_is_blocked_again_takes_no_lock_for_a_finished_job() {
    in_each(SETUPS, |world, deployment| {
        let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, deployment.url()));
        let mut blocked = Box::pin(call(job(&alice), HOUR));
        assert!(world.finish(drop_at(1, &mut blocked)).is_none());
        world.finish(due(world, &job(&bob), &today()).succeed()).unwrap();
        world.advance(2 * TTL);

        assert!(world.finish(drop_at(0, &mut blocked)).is_none());

        world.advance(ms(500));
        let _next_run = due(world, &job(&bob), &Period::named("tomorrow"));
        assert!(matches!(world.finish(blocked), Ok(Once::Done(_))));
    });
}

#[test]
fn a_caller_that_is_blocked_again_does_not_wait_for_a_grant_to_keep() {
    in_each(SETUPS, |world, deployment| {
        let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, deployment.url()));
        let holder = world.finish(job(&bob).acquire()).unwrap();
        let mut blocked = Box::pin(call(job(&alice), HOUR));
        assert!(world.finish(drop_at(1, &mut blocked)).is_none());
        world.advance(2 * TTL);
        assert!(world.finish(drop_at(0, &mut blocked)).is_none());
        world.advance(TTL);

        world.finish(holder.release()).unwrap();

        world.advance(TTL + ms(500));
        assert_eq!(due(world, &job(&bob), &today()).attempt(), 1);
    });
}

#[test]
fn a_call_that_is_dropped_after_a_block_frees_the_lock_and_uses_no_attempt() {
    let is_dropped_at = |point: &usize| {
        let world = World::new();
        let server = world.server();
        let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, &server.url()));
        let mut blocked = Box::pin(call(job(&alice), HOUR));
        assert!(world.finish(drop_at(1, &mut blocked)).is_none());
        world.advance(2 * TTL);
        if world.finish(drop_at(*point, blocked)).is_some() {
            return false;
        }

        world.advance(ms(500));

        assert_eq!(due(&world, &job(&bob), &today()).attempt(), 1, "at point {point}");
        true
    };
    assert!((0..).take_while(is_dropped_at).count() >= 4);
}

/// Her key outlasts the lease, so the server would accept the start.
#[test]
fn no_start_is_recorded_if_a_lease_ends_during_a_second_block() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let mut blocked = Box::pin(call(job(&alice).max_hold(secs(1)), Duration::ZERO));
    assert!(world.finish(drop_at(1, &mut blocked)).is_none());
    world.advance(2 * TTL);

    let once = world.finish(blocked_for(secs(2), || server.exists("job"), blocked));

    assert!(matches!(once, Ok(Once::Running(None))), "{once:?}");
    assert!(!server.exists(RECORD));
}
