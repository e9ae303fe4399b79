//! Proving that a lease was held without a gap although its validity expired locally.

use tenure::{LockGuard, LossReason, error::RevalidateError};
use tenure_world::{Setup, World};

use super::{for_a_second, is_held, loss_of};
use crate::{LONG, in_each, ms, secs};

/// Why a lease cannot be revalidated.
#[track_caller]
fn refusal(world: &World, guard: &LockGuard) -> LossReason {
    match world.finish(guard.revalidate()) {
        Err(RevalidateError::NotHeld(loss)) => loss.reason,
        other => panic!("{other:?}"),
    }
}

#[test]
fn an_expired_lease_that_kept_its_key_is_revalidated() {
    in_each(Setup::ALL, |world, at| {
        // Bob's lease soon expires by his clock, but the key has the TTL that alice gave it.
        let alice = world.client("alice", at.url()).lock("k").ttl(LONG);
        let bob = for_a_second(world.client("bob", at.url()).lock("k")).max_ttl(LONG);
        let token = world.finish(alice.acquire()).unwrap().detach();
        let guard = world.finish(bob.resume(token)).unwrap().unwrap();
        let fencing_token = guard.fencing_token();
        let lease = guard.lease();

        // The proof must succeed each time, since the lease may expire again.
        for _ in 0..3 {
            assert_eq!(world.finish(guard.lost()), LossReason::Expired);
            assert_eq!((guard.valid_for(), lease.valid_for()), (None, None));
            world.finish(guard.revalidate()).unwrap();
            assert!(guard.ensure_held().is_ok() && lease.ensure_held().is_ok());
        }

        assert_eq!(guard.fencing_token(), fencing_token);
        world.finish(guard.extend(secs(60))).unwrap();
        assert!(guard.valid_for() > Some(secs(58)) && lease.valid_for() > Some(secs(58)));
        world.finish(guard.release()).unwrap();
        assert!(!is_held(world, &alice));
        assert_eq!(lease.ensure_held().unwrap_err().reason, LossReason::Released);
    });
}

#[test]
fn an_expired_lease_that_lost_its_key_is_not_revalidated() {
    in_each(Setup::ALL, |world, at| {
        let alice = for_a_second(world.client("alice", at.url()).lock("k"));
        let bob = world.client("bob", at.url()).lock("k").label("other");
        let guard = world.finish(alice.acquire()).unwrap();
        world.advance(ms(1_002));
        let other = world.finish(bob.acquire()).unwrap();

        let reason = refusal(world, &guard);
        let LossReason::Taken { holder } = &reason else { panic!("{reason:?}") };
        assert_eq!(holder.to_string(), "other");

        world.finish(other.release()).unwrap();
        assert_eq!(refusal(world, &guard), LossReason::Gone);
        assert!(!is_held(world, &bob), "created again");
        // The first reason remains.
        assert_eq!(loss_of(&guard), Some(LossReason::Expired));
    });
}

#[test]
fn a_lease_beyond_its_max_hold_is_not_revalidated() {
    in_each(Setup::ALL, |world, at| {
        let lock = world.client("alice", at.url()).lock("k").ttl(LONG).max_hold(ms(200));
        let guard = world.finish(lock.acquire()).unwrap();
        assert_eq!(world.finish(guard.lost()), LossReason::MaxHold);

        assert_eq!(refusal(world, &guard), LossReason::MaxHold);

        assert_eq!(loss_of(&guard), Some(LossReason::MaxHold));
    });
}
