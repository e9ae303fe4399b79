//! Acquisitions and releases that are queued together share a script.

use std::{cell::RefCell, collections::BTreeSet, rc::Rc};

use tenure::{LockGuard, Wait, error::AcquireError};
use tenure_world::{Client, Instead, Server, Setup, Task, Value, World, sleep};

use super::line::{MAX_PAUSE, output_within, wait};
use crate::{LONG, in_each, ms, secs};

type Tried = Result<Option<LockGuard>, AcquireError>;

fn try_acquire(client: &Client, key: &str) -> Task<Tried> {
    let lock = client.lock(key).ttl(LONG);
    client.start(async move { lock.try_acquire().await })
}

/// Acquires free locks, whose requests are queued together.
fn hold_all<const N: usize>(world: &World, client: &Client, keys: [&str; N]) -> [LockGuard; N] {
    let tries = keys.map(|key| try_acquire(client, key));
    tries.map(|tried| world.finish(tried).unwrap().unwrap())
}

/// A client that has found out that this server can take batches.
fn batching(world: &World, server: &Server) -> Client {
    let client = world.client("alice", &server.url());
    for _ in 0..3 {
        drop(hold_all(world, &client, ["one", "two"]));
        world.advance(ms(10));
    }
    assert!(server.take_received().iter().any(|it| it.runs("acquire_batch")));
    client
}

/// A key has become forbidden while it was held, so the batch with its release is refused.
#[test]
fn no_request_overtakes_one_of_a_refused_batch() {
    const FORBIDDEN: &str =
        "NOPERM this user has no permissions to access one of the keys used as arguments";
    let world = World::new();
    let server = world.server();
    let alice = batching(&world, &server);
    let guards = hold_all(&world, &alice, ["a", "revoked", "b"]);
    let refusal = || Instead::Reply(Value::Error(FORBIDDEN.to_owned()));
    server.intercept(move |it| it.mentions("revoked").then(refusal));
    // So that the tries are queued before the refusal arrives.
    alice.route_to(&server).delay_replies(ms(20));

    drop(guards);
    world.advance(ms(1));
    let again = hold_all(&world, &alice, ["a", "b"]);

    assert!(server.has_received(|it| it.runs("release_batch") && it.reply.error().is_some()));
    for (key, guard) in ["a", "b"].iter().zip(&again) {
        assert_eq!(server.get(key).as_deref(), Some(guard.token().as_str()));
    }
}

#[test]
fn after_the_lost_reply_to_a_batch_waiters_hold_their_locks_and_tries_leave_none() {
    let world = World::new();
    let server = world.server();
    let alice = batching(&world, &server);
    let route = alice.route_to(&server);
    let tried = ["tried1", "tried2", "tried3"];
    let awaited = ["awaited1", "awaited2", "awaited3"];

    route.drop_replies();
    let tries = tried.map(|key| try_acquire(&alice, key));
    let waits = awaited.map(|key| wait(&alice, alice.lock(key).wait(Wait::Within(secs(20)))));
    world.advance(ms(1));
    for key in tried.iter().chain(&awaited) {
        assert!(server.exists(key));
        assert!(server.has_received(|it| it.runs("acquire_batch") && it.mentions(key)), "{key}");
    }
    route.cut();
    route.heal();

    for answer in tries.map(|it| world.finish(it)) {
        assert!(matches!(answer, Err(AcquireError::NoQuorum(_))), "{answer:?}");
    }
    world.within(MAX_PAUSE, "the tries are undone", || !tried.iter().any(|it| server.exists(it)));
    for waiting in waits {
        let guard = output_within(&world, MAX_PAUSE, waiting).unwrap();
        world.finish(guard.release()).unwrap();
    }
}

/// A batch would run on the server of its first key, and grant locks that another server holds.
#[test]
fn behind_a_proxy_that_divides_the_keys_many_tasks_never_overlap() {
    const KEYS: usize = 8;
    in_each([Setup::Proxy], |world, at| {
        let held = Rc::new(RefCell::new(BTreeSet::new()));
        let mut tasks = Vec::new();
        // The tasks of each client meet the keys in other orders.
        for (name, stride) in [("alice", 1), ("bob", 3)] {
            let client = world.client(name, at.url());
            for task in 0..KEYS {
                let held = Rc::clone(&held);
                let keys = (1..4).map(|round| format!("k{}", (task + round) * stride % KEYS));
                let locks: Vec<_> = keys.map(|key| (client.lock(&key), key)).collect();
                tasks.push(client.start(async move {
                    for (lock, key) in locks {
                        let guard = lock.acquire().await.unwrap();
                        assert!(held.borrow_mut().insert(key.clone()), "two tasks hold {key}");
                        sleep(ms(2)).await;
                        held.borrow_mut().remove(&key);
                        guard.release().await.unwrap();
                    }
                }));
            }
        }

        tasks.into_iter().for_each(|task| world.finish(task));

        for server in (0..KEYS).flat_map(|nth| at.servers_of(format!("k{nth}"))) {
            assert!(!server.has_received(|it| it.runs("acquire_batch")));
        }
    });
}
