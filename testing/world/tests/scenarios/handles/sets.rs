//! A set is acquired whole, in few round trips, or leaves nothing held.

use std::{
    future::{pending, poll_fn},
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Wake, Waker},
};

use tenure::{
    LockOptions, LockSet, LockSetGuard, LossReason, Renewal, Wait,
    error::{AcquireError, ExtendError, RunError},
};
use tenure_world::{Client, Gated, Server, Setup, Task, World, drop_at};

use crate::{
    LONG, in_each,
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

#[test]
fn a_set_that_is_cancelled_while_it_waits_serves_no_minimum_hold() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let _second = world.finish(bob.lock("b").acquire()).unwrap();
    let set = alice.lock_all(["a", "b"]).with_options(LockOptions::new().min_hold(LONG));
    let waiting = alice.start(async move { set.acquire().await });
    world.until("she waits for the second key", || server.waiters("b").len() == 1);

    waiting.cancel();

    world.within(secs(1), "the first key is free", || !server.exists("a"));
}

/// The answer of the engine has arrived, but the caller never takes it.
#[test]
fn an_acquisition_that_is_dropped_at_any_await_serves_no_minimum_hold() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let is_free = |key| world.finish(alice.lock(key).inspect()).unwrap().held.is_none();
        let options = LockOptions::new().min_hold(secs(20));
        let lock = alice.lock("a").with_options(options.clone());
        assert!(world.finish(drop_at(1, lock.acquire())).is_none());
        world.advance(ms(10));
        assert!(is_free("a"));

        let set = alice.lock_all(["a", "b", "c"]).with_options(options);
        let mut nth = 0;
        while world.finish(drop_at(nth, set.acquire())).is_none() {
            world.advance(ms(10));
            assert!(["a", "b", "c"].into_iter().all(is_free), "dropped at point {nth}");
            nth += 1;
        }
        assert!(nth > 2);
    });
}

#[test]
fn both_holds_of_a_set_run_from_the_complete_set() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url());
        let is_held = |key| world.finish(bob.lock(key).inspect()).unwrap().held.is_some();
        let after_a_wait = |options| {
            let second = hold(world, &bob.lock("b"));
            let waiting = acquiring(&alice, alice.lock_all(["a", "b"]).with_options(options));
            world.advance(ms(2_800));
            world.finish(second.release()).unwrap();
            world.finish(waiting).unwrap()
        };

        let guard = after_a_wait(LockOptions::new().max_hold(secs(3)));
        world.throughout(ms(2_990), "she holds both", || guard.ensure_held().is_ok());
        world.advance(ms(20));
        for lease in guard.leases() {
            assert_eq!(lease.ensure_held().unwrap_err().reason, LossReason::MaxHold);
        }
        drop(guard);

        let guard = after_a_wait(LockOptions::new().min_hold(secs(2)));
        world.finish(guard.release()).unwrap();
        world.advance(ms(1_900));
        assert!(is_held("a") && is_held("b"));
        world.advance(ms(200));
        assert!(!is_held("a") && !is_held("b"));
    });
}

#[test]
fn max_hold_frees_an_incomplete_set_only_when_its_caller_hangs() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url());
        let is_held = |key| world.finish(bob.lock(key).inspect()).unwrap().held.is_some();
        let second = hold(world, &bob.lock("b"));
        let options = LockOptions::new().ttl(secs(2)).max_hold(secs(3)).wait(Wait::Forever);
        let set = alice.lock_all(["a", "b"]).with_options(options);
        let mut waiting = Box::pin(set.acquire());
        for _ in 0..40 {
            let poll = async { waiting.as_mut().poll(&mut Context::from_waker(Waker::noop())) };
            assert!(world.finish(poll).is_pending());
            world.advance(ms(200));
            assert!(is_held("a"));
        }

        world.finish(second.release()).unwrap();
        world.advance(secs(1));
        assert!(is_held("b"));
        world.advance(secs(3 + 2));

        assert!(!is_held("a") && !is_held("b"));
    });
}

#[test]
fn a_set_adds_up_the_permits_of_one_semaphore() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let host = alice.semaphore("host", 4);
    let set = LockSet::of([host.permit(), alice.lock("a"), host.permits(2)]);

    let guard = world.finish(set.acquire()).unwrap();

    assert_eq!(guard.leases()[2].slots(), [0, 1, 2]);
    assert!(world.finish(host.permits(2).try_acquire()).unwrap().is_none());
    assert!(world.finish(host.permit().try_acquire()).unwrap().is_some());
}

#[test]
fn a_set_with_more_permits_than_the_limit_is_refused() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let host = alice.semaphore("host", 4);
    let set = LockSet::of([alice.lock("a"), host.permits(3), host.permits(3)]);

    let refused = world.finish(set.try_acquire());

    let Err(error @ AcquireError::Config { .. }) = refused else { panic!("{refused:?}") };
    assert!(error.to_string().contains("6, with a limit of 4"), "{error}");
    assert_eq!(server.scripts(), 0);
}

#[test]
fn a_set_has_a_lease_for_each_lock_that_was_given() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());

    let guard = world.finish(alice.lock_all(["b", "a", "b"]).acquire()).unwrap();

    let keys: Vec<_> = guard.leases().iter().map(|lease| lease.key().to_string()).collect();
    assert_eq!(keys, ["b", "a", "b"]);
    let keys: Vec<_> = guard.into_guards().iter().map(|guard| guard.key().to_string()).collect();
    assert_eq!(keys, ["b", "a"]);
}

fn numbered(client: &Client, count: usize) -> LockSet {
    client.lock_all((0..count).map(|nth| format!("k{nth:04}")))
}

#[test]
fn a_thousand_free_keys_take_a_few_round_trips_and_share_scripts() {
    let world = World::new();
    let server = world.server();
    let alice = connected(&world, "alice", &server.url());
    alice.route_to(&server).delay_replies(ms(5));
    let cost = |count| {
        let began = world.now();
        let scripts = server.scripts();
        let guard = world.finish(numbered(&alice, count).try_acquire()).unwrap().unwrap();
        let round_trips = (world.now() - began).as_millis() / 5;
        let cost = (round_trips, server.scripts() - scripts);
        world.finish(guard.release()).unwrap();
        cost
    };
    // The client learns that the server takes batches.
    cost(100);

    let (few_trips, few_scripts) = cost(100);
    let (trips, scripts) = cost(1_000);

    assert!(few_trips <= 4 && trips <= 5, "{few_trips} and {trips} round trips");
    assert!(scripts <= 12 * few_scripts && scripts < 100, "{few_scripts} and {scripts} scripts");
}

/// A waker that counts its wake-ups, and passes them on.
struct Counting {
    wakes: Arc<AtomicUsize>,
    inner: Waker,
}

impl Wake for Counting {
    fn wake(self: Arc<Self>) {
        self.wakes.fetch_add(1, Ordering::Relaxed);
        self.inner.wake_by_ref();
    }
}

/// Returns the output of a future, and how often it was woken.
async fn with_wakes<T>(future: impl Future<Output = T>) -> (T, usize) {
    let wakes = Arc::new(AtomicUsize::new(0));
    let mut future = pin!(future);
    let output = poll_fn(|cx| {
        let counting = Counting { wakes: Arc::clone(&wakes), inner: cx.waker().clone() };
        future.as_mut().poll(&mut Context::from_waker(&Arc::new(counting).into()))
    });
    (output.await, wakes.load(Ordering::Relaxed))
}

/// Each wake-up costs Node.js and Python a turn of their event loop.
#[test]
fn a_set_wakes_its_caller_once_for_each_round_trip() {
    let world = World::new();
    let server = world.server();
    let alice = connected(&world, "alice", &server.url());
    alice.route_to(&server).delay_replies(ms(5));
    for (count, round_trips) in [(25, 3), (500, 4)] {
        let (guard, acquiring) = world.finish(with_wakes(numbered(&alice, count).acquire()));
        let (released, releasing) = world.finish(with_wakes(guard.unwrap().release()));
        released.unwrap();
        assert_eq!((acquiring, releasing), (round_trips, 1), "{count} keys");
    }
}

#[test]
fn a_set_waits_in_line_and_holds_no_later_key_meanwhile() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let middle = hold(&world, &bob.lock("b"));
    let waiting = acquiring(&alice, alice.lock_all(["a", "b", "c"]));
    world.until("she waits", || server.waiters("b").len() == 1);
    assert_eq!(held(&server), ["a", "b"]);
    let later = acquiring(&carol, carol.lock_all(["b", "c"]));
    world.until("carol waits", || server.waiters("b").len() == 2);

    world.finish(middle.release()).unwrap();

    let guard = world.finish(waiting).unwrap();
    assert!(!later.is_finished());
    drop(guard);
    world.finish(later).unwrap().ensure_held().unwrap();
}

#[test]
fn a_set_keeps_its_deadline_if_the_server_falls_silent_between_two_keys() {
    let world = World::new();
    let server = world.server();
    let alice = connected(&world, "alice", &server.url());
    let set = numbered(&alice, 100);
    let began = world.now();
    let waiting = alice.start(async move { set.acquire_within(ms(500)).await });
    world.until("she has the first key", || server.exists("k0000"));

    server.freeze();

    assert!(matches!(world.finish(waiting), Err(AcquireError::NoQuorum(_))));
    assert!(world.now() - began < ms(510), "{:?}", world.now() - began);
}

#[test]
fn a_set_is_extended_and_valid_as_a_whole() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let manual = |key, ttl| alice.lock(key).ttl(ttl).renewal(Renewal::Manual);
        let set = LockSet::of([manual("a", secs(9)), manual("b", secs(3))]);
        let guard = world.finish(set.acquire()).unwrap();
        assert!((secs(2)..secs(3)).contains(&guard.valid_for().unwrap()));

        world.finish(guard.extend(secs(20))).unwrap();

        world.throughout(secs(19), "she holds both", || guard.ensure_held().is_ok());
        world.finish(alice.lock("b").force_release()).unwrap();
        let refused = world.finish(guard.extend(secs(20)));
        assert!(matches!(refused, Err(ExtendError::NotHeld(_))), "{refused:?}");
        assert_eq!(guard.valid_for(), None);
        assert_eq!(guard.ensure_held().unwrap_err().key.as_bytes(), b"b");
    });
}

#[test]
fn a_set_says_why_its_renewals_fail_and_is_revalidated() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let set = LockSet::of([alice.lock("a").ttl(LONG), alice.lock("b").ttl(secs(3))]);
    let guard = world.finish(set.acquire()).unwrap();
    assert!(guard.renewal_failure().is_none());
    let route = alice.route_to(&server);

    route.drop_replies();
    assert_eq!(world.finish(guard.lost()).key.as_bytes(), b"b");
    assert!(guard.renewal_failure().is_some());
    route.heal();
    route.cut();
    world.advance(ms(200));

    world.finish(guard.revalidate()).unwrap();
    world.throughout(secs(10), "she holds both", || guard.ensure_held().is_ok());
}
