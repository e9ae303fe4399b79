//! A waiting acquisition is cancelled at each of its awaits, while each of the server's replies
//! arrives, is late, is lost, or ends with its connection.

use std::{cell::RefCell, rc::Rc, time::Duration};

use tenure::{LockGuard, Wait, error::AcquireError};
use tenure_world::{Gated, Route, Task, World, sleep, timeout};

use super::line::{AT_ONCE, GRANT_TTL, Line, hold, lock, nothing_is_left, output_within, wait};
use crate::{LONG, ms, secs};

/// The server's replies to a waiter that gets the lock, in this order.
const REPLIES: [&str; 7] = [
    "it is subscribed",
    "its place in the queue",
    "its own message",
    "the proof",
    "it has the lock",
    "the confirmation",
    "the release",
];
const HAS_THE_LOCK: usize = 4;
const RELEASE: usize = 6;

/// Enough to connect again after the first pause, and to repeat a request.
const RECONNECT: Duration = ms(50);

#[test]
fn the_next_waiter_is_served_whatever_reply_a_cancelled_one_loses() {
    each_reply(true);
}

#[test]
fn all_waiters_are_served_whatever_reply_one_of_them_loses() {
    each_reply(false);
}

fn each_reply(gives_up: bool) {
    for fate in [Gated::Held, Gated::Swallowed, Gated::Cut] {
        for (reply, words) in REPLIES.iter().enumerate() {
            let world = World::new();
            world.note(&format!("** the reply \"{words}\" is {fate:?}"));
            Case { reply, fate, gives_up }.run(&world);
        }
    }
}

/// Alice holds the lock, Bob waits and misses one reply, and Carol waits behind him.
struct Case {
    reply: usize,
    fate: Gated,
    /// Whether Bob gives up while he waits for that reply.
    gives_up: bool,
}

impl Case {
    fn run(&self, world: &World) {
        let server = world.server();
        let [alice, bob, carol] =
            ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
        let guard = hold(world, &alice);
        // He is greeted, and his permissions are checked. So his next reply is the first one above.
        assert!(world.finish(lock(&bob).try_acquire()).unwrap().is_none());
        // The count that follows his greeting is answered, too.
        world.advance(AT_ONCE);
        let route = bob.route_to(&server);
        if self.reply < RELEASE {
            route.gate_replies(self.reply, self.fate);
        }
        // A waiter that needs some validity confirms its grant, and that reply may be lost, too.
        let waiting =
            wait(&bob, lock(&bob).ttl(LONG).min_validity(LONG / 2).wait(Wait::Within(LONG)));
        world.advance(AT_ONCE);
        assert_eq!(server.waiters("k").len(), 1);
        assert_eq!(route.gate_was_met(), self.reply < HAS_THE_LOCK);

        let mut line = Line::at(world, &server);
        if self.reply < HAS_THE_LOCK && self.gives_up {
            waiting.cancel();
            route.heal();
            // At once, and not only at his turn.
            world.within(RECONNECT, "he has left the queue", || server.waiters("k").is_empty());
            line.join(&carol);
            world.finish(guard.release()).unwrap();
        } else {
            line.join(&carol);
            world.finish(guard.release()).unwrap();
            if self.reply < RELEASE {
                self.miss_a_reply_to_the_wait(world, &route, waiting);
            } else {
                let guard = output_within(world, AT_ONCE, waiting).unwrap();
                self.miss_the_reply_to_the_release(world, &route, guard);
            }
        }

        assert_eq!(line.all_within(RECONNECT), [0]);
        world.finish(tenure::Client::clone(&bob).close()).unwrap();
        assert!(nothing_is_left(&server));
    }

    fn miss_a_reply_to_the_wait(
        &self,
        world: &World,
        route: &Route,
        waiting: Task<Result<LockGuard, AcquireError>>,
    ) {
        world.within(AT_ONCE, "the reply is at the gate", || route.gate_was_met());
        route.heal();
        if self.gives_up {
            return waiting.cancel();
        }
        let guard = output_within(world, RECONNECT, waiting).unwrap();
        world.finish(guard.release()).unwrap();
    }

    fn miss_the_reply_to_the_release(&self, world: &World, route: &Route, guard: LockGuard) {
        world.advance(AT_ONCE);
        route.gate_replies(0, self.fate);
        let releasing = world.start(guard.release());
        world.within(AT_ONCE, "the reply is at the gate", || route.gate_was_met());
        route.heal();
        if self.gives_up {
            return releasing.cancel();
        }
        // A lost reply is reported. The next waiter is served in either case.
        let released = world.finish(releasing);
        assert!(released.is_ok() || self.fate != Gated::Held, "{released:?}");
    }
}

/// On a slow network, a waiter that gives up before, at or after its turn never delays the next.
#[test]
fn a_wait_dropped_at_any_moment_blocks_nobody() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    bob.route_to(&server).delay(ms(2));
    let mut guard = hold(&world, &alice);
    let mut outcomes = Vec::new();

    for release_at in [0, 3, 7].map(ms) {
        for patience in (0..12).map(ms) {
            let releasing = alice.start(async move {
                sleep(release_at).await;
                guard.release().await.unwrap();
            });
            outcomes.push(world.finish(timeout(patience, lock(&bob).acquire())).is_some());
            world.finish(releasing);
            guard = output_within(&world, GRANT_TTL / 50, wait(&alice, lock(&alice))).unwrap();
        }
    }

    assert!(outcomes.contains(&true) && outcomes.contains(&false), "{outcomes:?}");
    world.finish(guard.release()).unwrap();
    world.finish(tenure::Client::clone(&bob).close()).unwrap();
    assert!(nothing_is_left(&server));
}

#[test]
fn a_closed_client_removes_its_waiters_from_the_queue() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &alice);
    let of_bob = [(); 10].map(|()| wait(&bob, lock(&bob)));
    world.until("ten wait", || server.waiters("k").len() == 10);
    let mut line = Line::at(&world, &server);
    line.join(&carol);

    world.finish(tenure::Client::clone(&bob).close()).unwrap();

    for waiting in of_bob {
        let ended = output_within(&world, AT_ONCE, waiting);
        assert!(matches!(ended, Err(AcquireError::EngineStopped { .. })), "{ended:?}");
    }
    assert_eq!(server.waiters("k").len(), 1);
    world.finish(guard.release()).unwrap();
    line.is_served_in_order();
    assert!(nothing_is_left(&server));
}

/// Reproduces: Alice's callers join late, and each takes Bob's last waiter along.
#[test]
fn an_overload_changes_no_place_of_callers_that_came_before_it() {
    const WASTED: u64 = 3;
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &carol);
    let served = Rc::new(RefCell::new(Vec::new()));
    let call = |nth: u64| {
        let client = if nth < 32 { &alice } else { &bob };
        let lock = lock(client).max_wait(secs(20));
        let served = Rc::clone(&served);
        let (work, limit) = if nth < WASTED { (LONG, ms(500 + 100 * nth)) } else { (ms(5), LONG) };
        let task = client.start(async move {
            let run = lock.run(async |_| {
                served.borrow_mut().push(nth);
                sleep(work).await;
            });
            timeout(limit, run).await;
        });
        world.advance(ms(10));
        task
    };
    let calls: Vec<_> = (0..40).map(call).collect();

    world.finish(guard.release()).unwrap();
    world.until("all calls have ended", || calls.iter().all(Task::is_finished));

    assert_eq!(*served.borrow(), Vec::from_iter(0..40));
}
