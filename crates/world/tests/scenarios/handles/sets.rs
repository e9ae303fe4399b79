//! A set that is not completed, or loses one of its locks, leaves nothing held.

use std::future::pending;

use tenure::{
    AcquireError, LockOptions, LockSet, LockSetGuard, LossReason, Renewal, RunError, Wait,
};
use tenure_world::{Client, Gated, Server, Task, World};

use crate::{
    LONG,
    lease::{connected, hold},
    ms, secs,
};

fn acquiring(client: &Client, set: LockSet) -> Task<Result<LockSetGuard, AcquireError>> {
    client.start(async move { set.acquire().await })
}

/// Which of the keys `a`, `b` and `c` are held.
fn held(server: &Server) -> Vec<&'static str> {
    ["a", "b", "c"].into_iter().filter(|key| server.exists(key)).collect()
}

#[test]
fn a_cancelled_set_releases_its_earlier_locks_and_leaves_the_queue() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let last = hold(&world, &bob.lock("c"));
    let set = alice.lock_all(["c", "b", "a"]).with_options(LockOptions::new().ttl(LONG));
    let waiting = acquiring(&alice, set);
    world.until("she waits for the last lock", || server.waiters("c").len() == 1);
    assert_eq!(held(&server), ["a", "b", "c"]);

    waiting.cancel();

    world.advance(ms(1));
    assert_eq!(held(&server), ["c"]);
    assert!(server.waiters("c").is_empty());
    world.finish(last.release()).unwrap();
    assert!(held(&server).is_empty());
}

#[test]
fn a_set_begins_again_if_an_earlier_lock_is_lost_while_it_waits() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let second = hold(&world, &bob.lock("b"));
    let waiting = acquiring(&alice, LockSet::of([alice.lock("a").ttl(secs(3)), alice.lock("b")]));
    world.until("she waits for the second lock", || server.waiters("b").len() == 1);

    let stolen = world.finish(bob.lock("a").steal()).unwrap();

    world.within(secs(1), "she waits for the first lock", || server.waiters("a").len() == 1);
    assert!(server.waiters("b").is_empty());
    let his = stolen.fencing_token();
    world.finish(second.release()).unwrap();
    world.finish(stolen.release()).unwrap();
    let guard = world.finish(waiting).unwrap();
    assert!(guard.lease("a").unwrap().fencing_token() > his);
    world.finish(guard.release()).unwrap();
}

#[test]
fn the_loss_of_one_lock_drops_the_work_and_releases_the_others() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let set = LockSet::of([alice.lock("a").ttl(LONG), alice.lock("b").max_hold(ms(200))]);

    let ran = world.finish(set.run(|_| pending::<()>()));

    let Err(RunError::Lost { loss, output: None }) = ran else { panic!("{ran:?}") };
    assert_eq!(loss.key.as_bytes(), b"b");
    assert_eq!(loss.reason, LossReason::MaxHold);
    world.within(ms(1), "the other lock is free", || !server.exists("a"));
}

#[test]
fn a_set_that_loses_a_lock_in_each_round_ends_at_its_deadline() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let _second = hold(&world, &bob.lock("b"));
    let first = alice.lock("a").ttl(ms(100)).renewal(Renewal::Manual);
    let set = LockSet::of([first, alice.lock("b")]);
    let began = world.now();

    let error = world.finish(set.acquire_within(secs(1))).unwrap_err();

    assert!(matches!(error, AcquireError::Lost(_) | AcquireError::TimedOut { .. }), "{error}");
    assert!((secs(1)..ms(1_005)).contains(&(world.now() - began)), "{:?}", world.now());
    let rounds =
        server.take_received().into_iter().filter(|it| it.runs("acquire") && it.keys[0] == b"a");
    assert!(rounds.count() >= 3);
}

#[test]
fn a_set_whose_reply_is_lost_is_held_whole_or_not_at_all() {
    for delivered in 0..3 {
        let world = World::new();
        let server = world.server();
        let alice = connected(&world, "alice", &server.url());
        let route = alice.route_to(&server);
        let set = alice.lock_all(["a", "b", "c"]).with_options(LockOptions::new().ttl(LONG));

        route.gate_replies(delivered, Gated::Cut);
        let unsure = world.finish(set.try_acquire());
        assert!(matches!(unsure, Err(AcquireError::NoQuorum(_))), "{unsure:?}");
        world.within(ms(100), "nothing is held", || held(&server).is_empty());

        world.advance(secs(1));
        route.gate_replies(delivered, Gated::Cut);
        let guard = world.finish(set.acquire_within(secs(5))).unwrap();
        assert!(route.gate_was_met());
        world.throughout(secs(5), "all are held", || {
            guard.ensure_held().is_ok() && held(&server).len() == 3
        });
        world.finish(guard.release()).unwrap();
        assert!(held(&server).is_empty());
    }
}

/// While she is stopped, her first lock expires and the second is handed to her.
#[test]
fn a_set_that_was_stopped_while_it_waited_does_not_count_an_expired_lock() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let second = hold(&world, &bob.lock("b"));
    let set = LockSet::of([alice.lock("a").ttl(secs(3)), alice.lock("b").ttl(LONG)]);
    let waiting = acquiring(&alice, set);
    world.until("she waits for the second lock", || server.waiters("b").len() == 1);

    alice.stop();
    let first = hold(&world, &bob.lock("a"));
    world.finish(second.release()).unwrap();
    world.advance(ms(1));
    assert_eq!(held(&server), ["a", "b"]);
    alice.go_on();

    world.throughout(secs(5), "she waits", || !waiting.is_finished());
    assert_eq!(held(&server), ["a"]);
    world.finish(first.release()).unwrap();
    world.finish(waiting).unwrap().ensure_held().unwrap();
}

#[test]
fn a_set_waits_as_long_as_its_least_patient_lock_and_says_how_long() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let first = hold(&world, &bob.lock("a"));
    let _second = hold(&world, &bob.lock("b"));
    let within = |key, limit| alice.lock(key).with_options(LockOptions::new().wait(limit));
    let set = LockSet::of([within("a", Wait::Within(secs(9))), within("b", Wait::Within(secs(5)))]);
    let waiting = acquiring(&alice, set);
    world.advance(secs(2));
    world.finish(first.release()).unwrap();

    let Err(AcquireError::TimedOut { waited, .. }) = world.finish(waiting) else {
        panic!("the wait has not timed out");
    };

    assert!((secs(5)..secs(5) + ms(10)).contains(&waited), "{waited:?}");
}

#[test]
fn a_set_with_an_unlimited_wait_ends_at_an_error_that_will_not_pass() {
    let world = World::new();
    let server = world.server();
    server.cmd(&["ZADD", "b", "1", "data"]);
    let alice = world.client("alice", &server.url());

    let waiting = acquiring(&alice, alice.lock_all(["a", "b"]));

    world.within(ms(10), "the wait has ended", || waiting.is_finished() && !server.exists("a"));
    assert!(matches!(world.finish(waiting), Err(AcquireError::NotALock { .. })));
}
