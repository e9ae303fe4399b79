//! Entries of the queue that are lost, late or left over.

use tenure::error::AcquireError;
use tenure_world::{Gated, World};

use super::line::{
    AT_ONCE, FENCE, Line, MAX_PAUSE, QUEUE, hold, lock, nothing_is_left, output_within, wait,
};
use crate::{LONG, ms, secs};

/// Reproduces: short waits that expired moved the deadlines in the queue hours ahead, and a patient
/// waiter is stuck behind them.
#[test]
fn waits_that_timed_out_leave_nothing_in_the_queue() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &alice);

    for _ in 0..5 {
        let hasty = [lock(&bob), lock(&bob), lock(&bob)]
            .map(|lock| bob.start(async move { lock.acquire_within(ms(20)).await }));
        world.until("three wait", || server.waiters("k").len() == 3);
        for waiting in hasty {
            let missed = world.finish(waiting);
            assert!(matches!(missed, Err(AcquireError::TimedOut { .. })), "{missed:?}");
        }
        world.within(AT_ONCE, "they are gone", || server.waiters("k").is_empty());
    }

    let mut line = Line::at(&world, &server);
    line.join(&carol);
    world.finish(guard.release()).unwrap();
    line.is_served_in_order();
    assert!(nothing_is_left(&server));
}

/// Reproduces: the server replies slowly, the acquisition fails, and its entry stays in the queue.
#[test]
fn a_join_whose_reply_is_lost_leaves_no_entry() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &alice);
    world.finish(lock(&bob).inspect()).unwrap();

    bob.route_to(&server).drop_replies();
    let waiting = wait(&bob, lock(&bob).wait(tenure::Wait::Within(ms(300))));
    world.within(AT_ONCE, "he has joined", || server.waiters("k").len() == 1);
    let failed = world.finish(waiting);
    assert!(matches!(failed, Err(AcquireError::NoQuorum(_))), "{failed:?}");
    bob.route_to(&server).heal();

    world.within(MAX_PAUSE, "his entry is gone", || server.waiters("k").is_empty());
    world.finish(guard.release()).unwrap();
    world.throughout(secs(5), "nothing is left", || nothing_is_left(&server));
}

/// Reproduces: one of the keys disappears during a wait, and scripts fail from then on.
#[test]
fn a_key_deleted_under_its_waiters_recovers() {
    for key in [QUEUE, FENCE] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let guard = world.finish(lock(&alice).ttl(secs(2)).acquire()).unwrap();
        let mut line = Line::at(&world, &server);
        (0..3).for_each(|_| line.join(&alice));

        assert_eq!(server.cmd(&["DEL", key]).int(), 1);
        world.finish(guard.release()).unwrap();

        // They poll when the TTL that they read is over, each a second after the one before it.
        assert_eq!(line.all_within(secs(2 + 2) + AT_ONCE), [0, 1, 2], "{key}");
    }
}

/// Reproduces: the acquisition timed out but holds the lock. The next acquisition of the same
/// client enters it a second time, and one release leaves it held. Here the confirmation of a
/// hand-over is lost.
#[test]
fn a_waiter_whose_confirmation_is_lost_holds_the_lock_once() {
    for fate in [Gated::Swallowed, Gated::Cut] {
        let world = World::new();
        let server = world.server();
        let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
        let guard = hold(&world, &alice);
        // A waiter that needs some validity confirms its grant.
        let waiting = wait(&bob, lock(&bob).ttl(LONG).min_validity(LONG / 2));
        world.advance(AT_ONCE);

        // He is notified of his turn, and the next reply is lost.
        let route = bob.route_to(&server);
        route.gate_replies(1, fate);
        world.finish(guard.release()).unwrap();
        world.within(AT_ONCE, "the reply is at the gate", || route.gate_was_met());
        assert!(server.pttl("k") > 1_000, "he has confirmed the grant");
        route.heal();

        let guard = output_within(&world, MAX_PAUSE, waiting).unwrap();
        assert_eq!(server.get("k").as_deref(), Some(guard.token().as_str()));
        let inspection = world.finish(lock(&alice).inspect()).unwrap();
        assert_eq!(inspection.last_number, Some(guard.fencing_token()));
        world.finish(guard.release()).unwrap();
        assert!(!server.exists("k"), "he holds it a second time");
    }
}
