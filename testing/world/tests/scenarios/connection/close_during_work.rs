//! Closing a client never hands over a lock whose work is still running.

use std::{collections::HashMap, future::pending, pin::Pin, time::Duration};

use tenure::{
    Batcher, Client, LockOptions, LossReason, Owner,
    error::{ErrorKind, RunError},
    job::{Once, Period, PeriodRun},
};
use tenure_world::{Setup, World, sleep, timeout};

use crate::{LONG, in_each, ms, secs};

/// A call that does work under the lock `k`.
type Work = Pin<Box<dyn Future<Output = ()>>>;

type Kind = fn(Client) -> Work;

const RUN: Kind = |client| boxed(async move { client.lock("k").run(|_| pending::<()>()).await });

/// Each way to run work that every setup has.
const KINDS: [Kind; 5] = [
    RUN,
    |client| boxed(async move { client.lock_all(["j", "k"]).run(|_| pending::<()>()).await }),
    |client| boxed(async move { client.election("k").lead("me", |_| pending::<()>()).await }),
    |client| boxed(async move { Owner::new().run(&client.lock("k"), |_| pending::<()>()).await }),
    |client| {
        let serve = |_, (), _: Vec<(String, ())>| pending::<Result<HashMap<String, ()>, _>>();
        let lock_of = move |(): &()| client.lock("k");
        let (batcher, worker) = Batcher::pair(lock_of, serve, secs(5), None, sleep).unwrap();
        boxed(async move { tokio::join!(async move { batcher.submit((), "a", ()).await }, worker) })
    },
];

const SHARES: [Kind; 2] = [
    |client| boxed(async move { client.rw_lock("k").read().run(|_| pending::<()>()).await }),
    |client| boxed(async move { client.semaphore("k", 2).permit().run(|_| pending::<()>()).await }),
];

fn boxed(call: impl Future + 'static) -> Work {
    Box::pin(async { drop(call.await) })
}

/// Begins the work, and leaves it in the middle of a step: its task is not polled until the
/// scenario finishes it.
fn in_a_step(world: &World, client: &Client, kind: Kind, options: LockOptions) -> Work {
    let mut work = kind(client.with_options(options));
    assert!(world.finish(timeout(ms(100), &mut work)).is_none());
    work
}

fn long() -> LockOptions {
    LockOptions::new().ttl(LONG).max_ttl(LONG)
}

fn is_held(world: &World, client: &Client) -> bool {
    world.finish(client.lock("k").inspect()).unwrap().held.is_some()
}

fn begin_job(world: &World, client: &Client) -> PeriodRun {
    let once = world.finish(client.lock("k").once(&Period::named("today").retries(1))).unwrap();
    let Once::Due(run) = once else { panic!("it is not due: {once:?}") };
    run
}

/// Tells a story for each kind of work, in each setup that has that kind.
fn for_all_work(story: impl Fn(&World, &tenure_world::Deployment, Kind)) {
    for kind in KINDS {
        let setups = [Setup::Memory, Setup::Server, Setup::AcknowledgedCluster, Setup::Quorum(3)];
        in_each(setups, |world, at| story(world, at, kind));
    }
    for kind in SHARES {
        in_each([Setup::Memory, Setup::Server], |world, at| story(world, at, kind));
    }
}

#[test]
fn a_shutdown_waits_for_a_step_and_hands_the_lock_over_after_it() {
    for_all_work(|world, at, kind| {
        let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, at.url()));
        let work = in_a_step(world, &alice, kind, LockOptions::new());
        let _bare = world.finish(alice.lock("bare").acquire()).unwrap();
        let lock = bob.lock("k");
        let his = bob.start(async move { lock.acquire().await });

        let client = Client::clone(&alice);
        let closing = world.start(async move { client.shutdown().await });
        world.throughout(ms(1_500), "both wait", || !closing.is_finished() && !his.is_finished());
        assert!(world.finish(bob.lock("bare").try_acquire()).unwrap().is_some());

        world.finish(work);
        world.within(ms(50), "the close ends", || closing.is_finished());
        world.finish(closing).unwrap();
        world.within(secs(1), "he has the lock", || his.is_finished());
        assert!(world.finish(his).is_ok());
    });
}

#[test]
fn work_that_outlasts_the_close_releases_its_own_key() {
    for releases in [true, false] {
        for_all_work(|world, at, kind| {
            let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, at.url()));
            let work = in_a_step(world, &alice, kind, LockOptions::new());

            let began = world.now();
            let client = Client::clone(&alice);
            if releases { world.finish(client.shutdown()) } else { world.finish(client.close()) }
                .unwrap();
            assert!(world.now() <= began + secs(2));
            assert!(!alice.is_running());
            world.advance(secs(3));
            assert!(is_held(world, &bob));

            world.finish(work);
            world.advance(ms(50));
            assert!(!is_held(world, &bob));
        });
    }
}

#[test]
fn work_that_is_awaiting_ends_at_once_with_the_loss() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(LONG);
    let work = world.start(async move { lock.run(|_| pending::<()>()).await });
    world.advance(ms(100));

    let began = world.now();
    world.finish(alice.shutdown()).unwrap();

    assert!(world.now() < began + ms(50));
    assert!(!server.exists("k"));
    let Err(RunError::Lost { loss, .. }) = world.finish(work) else { panic!("it is not lost") };
    assert_eq!(loss.reason, LossReason::EngineStopped);
}

#[test]
fn work_that_closes_its_own_client_releases_its_key() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());

    let ran = world.finish(alice.lock("k").ttl(LONG).run(async |_| alice.shutdown().await));

    assert_eq!(ran.unwrap_err().kind(), ErrorKind::Lost);
    world.within(ms(50), "the key is gone", || !server.exists("k"));
}

#[test]
fn a_closed_client_renews_nothing_and_disconnects_although_its_work_hangs() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let _work = in_a_step(&world, &alice, RUN, LockOptions::new().ttl(secs(9)));

    world.finish(alice.shutdown()).unwrap();

    world.within(secs(8), "the key has expired", || !server.exists("k"));
    world.within(secs(10), "she has disconnected", || server.connections() == 0);
}

#[test]
fn a_client_whose_work_outlasts_the_close_ends_and_refuses_all_other_calls() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let work = in_a_step(&world, &alice, RUN, long());
    let mut runs = alice.lock("job").scheduled_runs(&Period::every(LONG)).unwrap();
    let sleeping = world.start(async move { runs.next().await.is_none() });
    let bare = world.finish(alice.lock("bare").acquire()).unwrap();
    let data = bare.lease();
    world.advance(ms(100));

    let client = Client::clone(&alice);
    let closing = world.start(client.close());
    world.within(ms(10), "the loop has ended", || sleeping.is_finished());
    world.finish(closing).unwrap();

    assert!(world.finish(sleeping));
    assert_eq!(data.ensure_held().unwrap_err().reason, LossReason::EngineStopped);
    let refused = world.finish(alice.lock("other").try_acquire());
    assert_eq!(refused.unwrap_err().kind(), ErrorKind::Closed);
    let refused = world.finish(alice.lock("k").force_release());
    assert_eq!(refused.unwrap_err().kind(), ErrorKind::Closed);
    let began = world.now();
    world.finish(alice.shutdown()).unwrap();
    assert!(world.now() < began + ms(10) && server.exists("k"), "a second close changes nothing");
    world.finish(work);
    world.within(ms(50), "she has disconnected", || server.connections() == 0);
}

#[test]
fn a_close_during_work_and_an_outage_takes_no_longer_than_before() {
    for step in [Duration::ZERO, ms(1_700), secs(5)] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let work = in_a_step(&world, &alice, RUN, long());
        let _bare = world.finish(alice.lock("bare").acquire()).unwrap();
        alice.route_to(&server).black_hole();
        let _ending = world.start(async move {
            sleep(step).await;
            work.await;
        });

        let began = world.now();
        let failure = world.finish(alice.shutdown()).unwrap_err();

        assert_eq!(failure.kind(), ErrorKind::Unavailable);
        assert!(world.now() <= began + ms(2_010), "{step:?}");
    }
}

#[test]
fn work_that_ends_at_the_last_moment_gets_time_for_its_release() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let work = in_a_step(&world, &alice, RUN, long());
    let client = Client::clone(&alice);
    let closing = world.start(async move { client.shutdown().await });
    world.advance(ms(1_700));

    server.kill();
    world.finish(work);
    assert!(world.finish(closing).is_err());
    server.start_again();

    assert!(server.exists("k"));
    world.within(secs(2), "the key is gone", || !server.exists("k"));
}

#[test]
fn a_late_release_follows_a_failover() {
    let world = World::new();
    let group = world.sentinel_group(2);
    let alice = world.client("alice", &group.url());
    let work = in_a_step(&world, &alice, RUN, long());
    world.finish(alice.shutdown()).unwrap();
    group.fail_over_to(&group.replicas()[0]);
    world.advance(secs(20));
    assert!(group.primary().exists("k"));

    world.finish(work);

    world.within(secs(2), "the key is gone", || !group.primary().exists("k"));
}

#[test]
fn work_that_a_close_has_interrupted_still_serves_its_minimum_hold() {
    in_each([Setup::Server, Setup::Quorum(3)], |world, at| {
        let alice = world.client("alice", at.url());
        let work = in_a_step(world, &alice, RUN, LockOptions::new().min_hold(secs(10)));
        world.finish(alice.shutdown()).unwrap();

        world.finish(work);
        world.advance(ms(50));

        assert!(at.servers_of("k").iter().all(|it| (7_000..9_000).contains(&it.pttl("k"))));
    });
}

#[test]
fn a_guard_whose_nested_work_has_ended_is_released_at_once() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let owner = Owner::new();
    let _outer = world.finish(owner.acquire(&alice.lock("k"))).unwrap();
    world.finish(owner.run(&alice.lock("k"), async |_| ())).unwrap();

    world.finish(alice.shutdown()).unwrap();

    assert!(!server.exists("k"));
}

#[test]
fn a_job_keeps_its_lock_through_a_close_and_records_its_result() {
    in_each([Setup::Server, Setup::Quorum(3)], |world, at| {
        let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, at.url()));
        let run = begin_job(world, &alice);
        let retry = || world.finish(bob.lock("k").once(&Period::named("today").retries(1)));

        world.finish(alice.shutdown()).unwrap();
        assert!(matches!(retry(), Ok(Once::Running(_))));

        world.finish(run.succeed()).unwrap();
        assert!(matches!(retry(), Ok(Once::Done(_))));
        assert!(!is_held(world, &bob));
    });
}

#[test]
fn a_job_whose_result_is_on_its_way_loses_nothing_at_a_close() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let run = begin_job(&world, &alice);
    alice.route_to(&server).delay(ms(50));
    let success = world.start(run.succeed());
    world.advance(ms(1));

    world.finish(alice.shutdown()).unwrap();

    world.finish(success).unwrap();
    assert!(world.logs().iter().all(|event| event.message != "lost"));
}

#[test]
fn the_exit_of_a_binding_releases_running_work_even_after_a_close() {
    for is_closed in [false, true] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let _work = in_a_step(&world, &alice, RUN, long());
        if is_closed {
            world.finish(alice.shutdown()).unwrap();
        }

        let began = world.now();
        world.finish(alice.shutdown_at_exit()).unwrap();

        assert!(world.now() < began + ms(50) && !server.exists("k"));
    }
}

#[test]
fn a_close_on_the_thread_of_the_work_does_not_wait_for_it() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
    let _running = guard.lease().begin_work().on_this_thread();

    let began = world.now();
    world.finish(alice.shutdown()).unwrap();

    assert!(world.now() < began + ms(10) && server.exists("k"));
}
