//! A client that is paused at any step never blames a server that answers at once.

use std::time::Duration;

use tenure::error::AcquireError;
use tenure_world::{Client, Server, Task, World};

use crate::{ms, secs};

/// Tells a story once for each step at which its client can be paused.
fn at_each_step(story: impl Fn(&World, &Server, &Client, usize)) {
    for step in 0.. {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        server.cmd(&["SET", "held", "somebody", "PX", "600000"]);
        story(&world, &server, &alice, step);
        if !alice.has_paused() {
            return assert!(step > 20, "the story has only {step} steps");
        }
    }
}

fn start_waiting(client: &Client, wait: Duration) -> Task<Result<(), AcquireError>> {
    let lock = client.lock("held");
    client.start(async move { lock.acquire_within(wait).await.map(drop) })
}

#[track_caller]
fn assert_busy(world: &World, call: Task<Result<(), AcquireError>>, step: usize) {
    let result = world.finish(call);
    assert!(matches!(result, Err(AcquireError::TimedOut { .. })), "step {step}: {result:?}");
}

/// Its first connection is part of the story.
#[test]
fn a_single_caller_finds_the_lock_busy() {
    for pause in [ms(400), secs(3)] {
        at_each_step(|world, _, alice, step| {
            alice.pause_at_step(step, pause);
            assert_busy(world, start_waiting(alice, ms(100)), step);
        });
    }
}

/// The callers outside of the gate depend on the last try of another one.
#[test]
fn a_crowd_finds_the_lock_busy() {
    at_each_step(|world, _, alice, step| {
        let crowd = || (0..12).map(|_| start_waiting(alice, ms(600))).collect::<Vec<_>>();
        crowd().into_iter().for_each(|call| assert_busy(world, call, step));
        let calls = crowd();
        world.advance(ms(599));

        alice.pause_at_step(step, ms(400));

        calls.into_iter().for_each(|call| assert_busy(world, call, step));
    });
}

/// Its late answers look like those of a slow server, which would pause the next callers.
#[test]
fn callers_that_follow_a_pause_find_the_lock_busy() {
    at_each_step(|world, _, alice, step| {
        alice.pause_at_step(step, secs(3));
        for _ in 0..3 {
            let calls: Vec<_> = (0..2).map(|_| start_waiting(alice, ms(300))).collect();
            calls.into_iter().for_each(|call| assert_busy(world, call, step));
        }
    });
}

#[test]
fn a_reader_gets_a_free_lock_and_keeps_its_connection() {
    at_each_step(|world, server, alice, step| {
        world.finish(alice.lock("held").inspect()).unwrap();
        let reader = alice.rw_lock("free").read();

        alice.pause_at_step(step, secs(3));
        let result = world.finish(alice.start(async move { reader.try_acquire().await }));

        assert!(matches!(result, Ok(Some(_))), "step {step}: {result:?}");
        assert_eq!(alice.route_to(server).connects(), 1, "step {step}");
    });
}

/// The pause ends just before the limit would, and the server is far.
#[test]
fn a_time_limit_begins_when_the_request_is_written() {
    at_each_step(|world, server, alice, step| {
        world.finish(alice.lock("held").inspect()).unwrap();
        alice.route_to(server).delay(ms(100));
        let lock = alice.lock("free");

        alice.pause_at_step(step, ms(1_900));
        let result = world.finish(alice.start(async move { lock.try_acquire().await }));

        assert!(matches!(result, Ok(Some(_))), "step {step}: {result:?}");
    });
}
