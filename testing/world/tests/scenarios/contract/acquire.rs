//! Waits, and their ends.

use tenure::{Wait, error::AcquireError};
use tenure_world::Setup;

use super::{is_held, wait_for};
use crate::{LONG, in_each, ms, secs};

/// A waiter that polls would miss the release, were it not for a last attempt.
#[test]
fn a_lock_free_at_the_last_moment_is_acquired_and_none_later() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url()).lock("k").ttl(LONG);
        let bob = world.client("bob", at.url()).lock("k").ttl(LONG);
        let release_after = |hold| {
            let guard = world.finish(alice.acquire()).unwrap();
            let bob = bob.clone();
            let waiting = world.start(async move { bob.acquire_within(ms(800)).await });
            world.advance(hold);
            world.finish(guard.release()).unwrap();
            world.finish(waiting)
        };

        let in_time = release_after(ms(795)).unwrap();
        world.finish(in_time.release()).unwrap();

        let too_late = release_after(ms(805));
        assert!(matches!(too_late, Err(AcquireError::TimedOut { .. })), "{too_late:?}");
        assert!(!is_held(world, &alice));
    });
}

#[test]
fn an_unlimited_wait_ends_with_the_release() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url());
        let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
        let waiting = wait_for(world, &bob, bob.lock("k").ttl(secs(1)).wait(Wait::Forever));

        world.throughout(secs(3), "bob waits", || !waiting.is_finished());
        world.finish(guard.release()).unwrap();

        world.within(ms(380), "bob has the lock", || waiting.is_finished());
        world.finish(world.finish(waiting).release()).unwrap();
    });
}

#[test]
fn a_wait_that_timed_out_reports_its_length_and_the_holder() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url());
        let _guard = world.finish(alice.lock("k").label("a b").acquire()).unwrap();
        let began = world.now();

        let missed = world.finish(bob.lock("k").wait(Wait::Within(ms(120))).acquire());

        let passed = world.now() - began;
        let Err(AcquireError::TimedOut { waited, holder, .. }) = missed else {
            panic!("{missed:?}")
        };
        assert!(ms(120) <= waited && waited <= passed, "{waited:?} of {passed:?}");
        assert!(passed < ms(122), "{passed:?}");
        assert_eq!(holder.to_string(), "a b");
    });
}

#[test]
fn a_set_whose_wait_times_out_leaves_its_other_keys_free() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url());
        let _last = world.finish(alice.lock("c").acquire()).unwrap();
        let set = bob.lock_all(["a", "b", "c"]);
        let waiting = bob.start(async move { set.acquire_within(ms(300)).await });
        world.advance(ms(100));
        assert!(is_held(world, &alice.lock("b")));

        let missed = world.finish(waiting);

        assert!(matches!(missed, Err(AcquireError::TimedOut { .. })), "{missed:?}");
        world.advance(ms(5));
        assert!(!is_held(world, &alice.lock("a")));
        assert!(!is_held(world, &alice.lock("b")));
    });
}
