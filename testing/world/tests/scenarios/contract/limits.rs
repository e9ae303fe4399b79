//! The shortest and the longest hold, and the shortest TTLs.

use std::time::Duration;

use tenure::{
    Lease, LockOptions, LossReason, Renewal,
    error::{AcquireError, ExtendError},
};
use tenure_world::Setup;

use super::is_held;
use crate::{in_each, ms, secs};

#[test]
fn a_minimum_hold_outlasts_the_release() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url()).lock("k");
        let began = world.now();
        let guard = world.finish(alice.lock("k").label("me").min_hold(ms(500)).acquire()).unwrap();
        let fencing_token = guard.fencing_token();

        world.finish(guard.release()).unwrap();

        let missed = world.finish(bob.acquire_within(Duration::ZERO));
        let Err(AcquireError::TimedOut { holder, .. }) = missed else { panic!("{missed:?}") };
        assert_eq!(holder.to_string(), "me, cooling down");
        let next = world.finish(bob.acquire()).unwrap();
        let passed = world.now() - began;
        assert!((ms(500)..ms(600)).contains(&passed), "{passed:?}");
        assert!(next.fencing_token() > fencing_token);
    });
}

#[test]
fn max_hold_ends_the_lease_and_its_renewal() {
    in_each(Setup::ALL, |world, at| {
        let lock = world.client("alice", at.url()).lock("k").ttl(secs(1)).max_hold(ms(1_500));
        let began = world.now();
        let guard = world.finish(lock.acquire()).unwrap();
        let granted = world.now();

        assert_eq!(world.finish(guard.lost()), LossReason::MaxHold);

        assert!((began..=granted).contains(&(world.now() - ms(1_500))), "{:?}", world.now());
        assert_eq!(guard.valid_for(), None);
        let refused = world.finish(guard.extend(secs(20)));
        let Err(ExtendError::NotHeld(loss)) = refused else { panic!("{refused:?}") };
        assert_eq!(loss.reason, LossReason::MaxHold);
        // The guard exists, but nobody renews the lease.
        world.advance(secs(1));
        assert!(!is_held(world, &lock));
    });
}

#[test]
fn no_validity_reaches_beyond_max_hold() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let guard = world.finish(alice.lock("k").max_hold(secs(3)).acquire()).unwrap();
        let set = world.finish(alice.lock_all(["a", "b"]).max_hold(secs(3)).acquire()).unwrap();
        world.advance(secs(1));

        world.finish(guard.extend(secs(20))).unwrap();

        for left in [guard.valid_for(), set.valid_for()] {
            assert!((ms(1_900)..=secs(2)).contains(&left.unwrap()), "{left:?}");
        }
    });
}

#[test]
fn a_leader_whose_term_ends_by_max_hold_leads_again() {
    in_each(Setup::ALL, |world, at| {
        let limited = LockOptions::new().ttl(secs(1)).max_hold(ms(200));
        let election = world.client("alice", at.url()).election("k").with_options(limited);
        let mut terms = Vec::new();
        let work = |lease: Lease| {
            terms.push(lease.fencing_token());
            let is_first = terms.len() == 1;
            async move {
                if is_first {
                    std::future::pending::<()>().await;
                }
                lease.fencing_token()
            }
        };

        let led = world.finish(election.lead("alice", work)).unwrap();

        assert!(matches!(*terms, [first, second] if first < second && second == led), "{terms:?}");
        assert_eq!(world.finish(election.leader()).unwrap(), None);
    });
}

#[test]
fn the_shortest_ttls_are_granted() {
    in_each(Setup::ALL, |world, at| {
        let lock = world.client("alice", at.url()).lock("k");

        let renewed = world.finish(lock.clone().ttl(ms(100)).acquire()).unwrap();
        world.throughout(ms(300), "she holds the lock", || renewed.ensure_held().is_ok());
        world.finish(renewed.release()).unwrap();

        let manual = world.finish(lock.ttl(ms(10)).renewal(Renewal::Manual).acquire()).unwrap();
        world.finish(manual.release()).unwrap();
    });
}
