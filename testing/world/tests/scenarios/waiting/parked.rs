//! Idle waiters: their cost, and that they miss nothing.

use std::time::Duration;

use tenure::{
    LockGuard,
    error::{AcquireError, NodeErrorKind},
};
use tenure_world::{Client, Received, Server, World};

use super::line::{AT_ONCE, Line, QUEUE, hold, lock, output_within, wait};
use crate::{ms, secs};

/// One call polls for at most 64.
const WAITERS: usize = 70;

/// The holder's TTL. The head of a queue polls whenever what it read of that has passed.
const TTL: Duration = secs(4);

fn hold_briefly(world: &World, client: &Client, key: &str) -> LockGuard {
    world.finish(client.lock(key).ttl(TTL).acquire()).unwrap()
}

/// The polls that the server receives during this time. Nobody may ask for a lock.
fn polls_during(world: &World, server: &Server, span: Duration) -> Vec<Received> {
    server.take_received();
    world.advance(span);
    assert!(!server.has_received(|it| it.runs("acquire")), "nobody has anything to ask for");
    server.take_received().into_iter().filter(|it| it.runs("poll")).collect()
}

#[test]
fn many_waiters_at_one_lock_cost_little_and_are_served_in_order() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    let guard = hold_briefly(&world, &alice, "k");
    let mut line = Line::at(&world, &server);
    (0..WAITERS).for_each(|_| line.ask(&bob));
    world.advance(AT_ONCE);
    assert!(server.waiters("k").len() <= 10, "the others wait in their client");

    let polls = polls_during(&world, &server, TTL * 3).len();

    assert!((3..WAITERS / 3).contains(&polls), "{polls} polls in three TTLs");
    world.finish(guard.release()).unwrap();
    line.is_served_in_order();
    assert!(server.members(QUEUE).is_empty());
}

/// Each is the first of its queue, so each polls once per TTL.
#[test]
fn waiters_at_many_locks_are_polled_together() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    let keys: Vec<_> = (0..WAITERS).map(|nth| format!("k{nth}")).collect();
    let guards: Vec<_> = keys.iter().map(|key| hold_briefly(&world, &alice, key)).collect();
    let mut waiters = Vec::new();
    for key in &keys {
        waiters.push(wait(&bob, bob.lock(key)));
        world.advance(ms(1));
    }

    let polls = polls_during(&world, &server, TTL * 3);

    for key in &keys {
        let of_key = polls.iter().filter(|poll| poll.keys.contains(&key.clone().into_bytes()));
        assert!(of_key.count() >= 3, "{key} was polled for in each TTL");
    }
    assert!(polls.len() < WAITERS / 3, "{} calls in three TTLs", polls.len());
    drop(guards);
    for waiting in waiters {
        drop(output_within(&world, AT_ONCE, waiting).unwrap());
    }
}

/// Two wait, and an operator damages their queue. Their next polls repair it.
fn is_restored_after(damage: impl Fn(&Server) -> i64) {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    let guard = hold_briefly(&world, &alice, "k");
    let mut line = Line::at(&world, &server);
    (0..2).for_each(|_| line.join(&bob));
    let before = server.members(QUEUE);

    assert_eq!(damage(&server), 1);

    // The second waiter polls a second after the TTL that it read.
    let limit = TTL + secs(1) + AT_ONCE;
    world.within(limit, "both stand where they stood", || server.members(QUEUE) == before);
    world.finish(guard.release()).unwrap();
    line.is_served_in_order();
}

#[test]
fn a_waiter_whose_entry_was_deleted_returns_to_its_place() {
    is_restored_after(|server| server.cmd(&["ZREMRANGEBYRANK", QUEUE, "0", "0"]).int());
}

#[test]
fn a_deleted_queue_is_restored_in_order() {
    is_restored_after(|server| server.cmd(&["DEL", QUEUE]).int());
}

/// One call polls for all of them, since they wait equally long.
#[test]
fn a_broken_lock_affects_no_waiter_of_another() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    let guards = ["a", "k", "z"].map(|key| hold_briefly(&world, &alice, key));
    let [first, broken, last] = ["a", "k", "z"].map(|key| wait(&bob, bob.lock(key)));
    world.advance(AT_ONCE);

    server.cmd(&["DEL", QUEUE]);
    server.cmd(&["HSET", QUEUE, "x", "y"]);

    let failed = output_within(&world, TTL, broken);
    let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
    assert_eq!(none.failed[0].kind(), NodeErrorKind::QueueUnusable);
    assert!(server.has_received(|it| it.runs("poll") && it.keys.len() == 3 * 2));
    assert!(!first.is_finished() && !last.is_finished());
    drop(guards);
    drop(output_within(&world, AT_ONCE, first).unwrap());
    drop(output_within(&world, AT_ONCE, last).unwrap());
}

/// Its release sends no message. If the server does not report changed keys, only a poll finds the
/// lock free.
#[test]
fn a_foreign_holder_is_polled_about_ten_times_a_second_without_tracking() {
    let world = World::new();
    let server = world.server();
    server.deny("client|tracking");
    assert!(server.cmd(&["SET", "k", "theirs"]).is_ok());
    let alice = world.client("alice", &server.url());
    let mut line = Line::at(&world, &server);
    line.join(&alice);

    let polls = polls_during(&world, &server, secs(2)).len();

    // A pause is between 50 and 150 ms.
    assert!((16..=24).contains(&polls), "{polls} polls in 2 s");
    server.cmd(&["DEL", "k"]);
    line.next_within(ms(150));
}

/// There is no message, and no poll is due, but the last attempt still happens.
#[test]
fn the_last_try_of_a_parked_waiter_acquires_a_free_lock() {
    let world = World::new();
    let server = world.server();
    server.deny("client|tracking");
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    let _guard = hold(&world, &alice);
    let lock = lock(&bob);
    let waiting = bob.start(async move { lock.acquire_within(secs(1)).await });
    // He has polled after 250 and 500 ms, and would do so again a second later.
    world.advance(ms(600));

    server.cmd(&["DEL", "k"]);

    world.throughout(ms(399), "he has not noticed", || !waiting.is_finished());
    drop(output_within(&world, AT_ONCE, waiting).unwrap());
}

/// It has polled before, and its next poll would be after the end of its wait.
#[test]
fn the_wait_of_a_parked_waiter_ends_at_its_deadline() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    let _guard = hold_briefly(&world, &alice, "k");
    let deadline = world.now() + TTL * 3 / 2;

    let missed = world.finish(lock(&bob).acquire_within(TTL * 3 / 2));

    assert!(matches!(missed, Err(AcquireError::TimedOut { .. })), "{missed:?}");
    assert!((deadline..deadline + ms(1)).contains(&world.now()), "{:?}", world.now());
    assert!(server.has_received(|it| it.runs("poll")));
    world.within(AT_ONCE, "he has left the queue", || server.waiters("k").is_empty());
}
