//! Waits for a job that another client runs.

use tenure::job::{Once, Period};
use tenure_world::Setup;

use crate::{in_each, ms, secs};

#[test]
fn a_wait_that_ends_during_the_run_names_the_runner() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url()).lock("k");
        let bob = world.client("bob", at.url()).lock("k");
        let period = Period::named("release 7").retries(1);
        let Once::Due(_run) = world.finish(alice.once(&period)).unwrap() else { panic!("not due") };
        let began = world.now();

        let once = world.finish(bob.once_within(&period, ms(200))).unwrap();

        assert!(matches!(once, Once::Running(Some(_))), "{once:?}");
        let passed = world.now() - began;
        assert!((ms(200)..ms(205)).contains(&passed), "{passed:?}");
    });
}

/// The lock is not handed over, so the waiter learns of the success by its last attempt.
#[test]
fn a_wait_that_ends_during_a_minimum_hold_finds_the_success() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url()).lock("k").min_hold(secs(120)).ttl(secs(120));
        let bob = world.client("bob", at.url()).lock("k");
        let period = || Period::named("release 7");
        let Once::Due(run) = world.finish(alice.once(&period())).unwrap() else {
            panic!("not due")
        };
        let lock = bob.clone();
        let waiting = world.start(async move { lock.once_within(&period(), secs(1)).await });
        world.throughout(ms(500), "bob waits", || !waiting.is_finished());

        world.finish(run.succeed()).unwrap();

        let once = world.finish(waiting).unwrap();
        assert!(matches!(once, Once::Done(_)), "{once:?}");
        let once = world.finish(bob.once_within(&period(), secs(1))).unwrap();
        assert!(matches!(once, Once::Done(_)), "{once:?}");
        let once = world.finish(bob.once(&Period::named("release 8"))).unwrap();
        assert!(matches!(once, Once::Running(_)), "{once:?}");
    });
}
