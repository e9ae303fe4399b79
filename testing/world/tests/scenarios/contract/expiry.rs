//! Leases and keys that nobody renews.

use tenure::{
    LossReason,
    error::{ExtendError, Loss, ReleaseError},
};
use tenure_world::Setup;

use super::{for_a_second, is_held, loss_of};
use crate::{LONG, in_each, ms, secs};

#[test]
fn a_lease_without_renewal_is_lost_before_its_ttl_ends() {
    in_each(Setup::ALL, |world, at| {
        let lock = for_a_second(world.client("alice", at.url()).lock("k"));
        let began = world.now();
        let guard = world.finish(lock.acquire()).unwrap();
        let granted = world.now();

        assert_eq!(world.finish(guard.lost()), LossReason::Expired);

        // A second, less 12 ms for drift, less a margin of 50 ms for late timers.
        assert!((began..=granted).contains(&(world.now() - ms(938))), "{:?}", world.now());
        assert_eq!(loss_of(&guard), Some(LossReason::Expired));
        assert_eq!(guard.valid_for(), None);
        // It is too late to extend the lease, although the key still exists.
        let refused = world.finish(guard.extend(secs(20)));
        let Err(ExtendError::NotHeld(loss)) = refused else { panic!("{refused:?}") };
        assert_eq!(loss.reason, LossReason::Expired);
        assert!(is_held(world, &lock));
        world.advance(ms(65));
        assert!(!is_held(world, &lock));
    });
}

#[test]
fn a_grant_after_an_expiry_has_a_larger_number() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url());
        let expired = world.finish(for_a_second(alice.lock("k")).acquire()).unwrap();

        let next = world.finish(bob.lock("k").acquire()).unwrap();

        assert_eq!(loss_of(&expired), Some(LossReason::Expired));
        assert!(next.fencing_token() > expired.fencing_token());
    });
}

#[test]
fn a_lease_that_has_ended_is_not_resumed() {
    in_each(Setup::ALL, |world, at| {
        let lock = world.client("alice", at.url()).lock("k");
        let token = world.finish(for_a_second(lock.clone()).acquire()).unwrap().detach();

        world.advance(ms(1_002));

        assert!(world.finish(lock.resume(token)).unwrap().is_none());
        assert!(!is_held(world, &lock), "acquired again");
    });
}

#[test]
fn releasing_an_expired_lease_is_reported() {
    in_each(Setup::ALL, |world, at| {
        let lock = for_a_second(world.client("alice", at.url()).lock("k"));
        let guard = world.finish(lock.acquire()).unwrap();
        world.advance(ms(1_002));

        let late = world.finish(guard.release());

        let Err(ReleaseError::NotHeld(loss)) = late else { panic!("{late:?}") };
        assert_eq!(loss.reason, LossReason::Expired);
        let again = world.finish(lock.try_acquire()).unwrap().unwrap();
        world.finish(again.release()).unwrap();
    });
}

#[test]
fn a_release_after_a_takeover_names_the_new_holder_and_leaves_it_alone() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url());
        let expired = world.finish(for_a_second(alice.lock("k")).acquire()).unwrap();
        world.advance(ms(1_002));
        let next = world.finish(bob.lock("k").label("next").ttl(LONG).acquire()).unwrap();

        let late = world.finish(expired.release());

        let Err(ReleaseError::NotHeld(Loss { reason: LossReason::Taken { holder }, .. })) = late
        else {
            panic!("{late:?}")
        };
        assert_eq!(holder.to_string(), "next");
        let held = world.finish(alice.lock("k").inspect()).unwrap().held.unwrap();
        assert!(held.ttl_left.get() > Some(LONG - ms(10)), "{held:?}");
        assert!(world.finish(alice.lock("k").try_acquire()).unwrap().is_none());
        world.finish(next.release()).unwrap();
    });
}

/// Each of several servers keeps it for an hour longer.
#[test]
fn the_last_number_is_forgotten_after_its_retention() {
    in_each(Setup::ALL, |world, at| {
        let lock = for_a_second(world.client("alice", at.url()).lock("k")).fence_retention(secs(1));
        let last_fencing_token = || world.finish(lock.inspect()).unwrap().last_number;
        let guard = world.finish(lock.acquire()).unwrap();
        let first = guard.fencing_token();
        let _token = guard.detach();

        world.advance(ms(1_990));
        assert_eq!(last_fencing_token(), Some(first));
        world.advance(ms(20));

        let is_quorum = matches!(at.setup(), Setup::Quorum(_));
        assert_eq!(last_fencing_token(), is_quorum.then_some(first));
        assert!(world.finish(lock.acquire()).unwrap().fencing_token() > first);
    });
}

#[test]
fn the_retention_of_a_long_lease_begins_at_its_release() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let is_quorum = matches!(at.setup(), Setup::Quorum(_));
        let long = 2 * LONG;
        // The servers of a quorum grant no longer TTL than they have run for.
        world.advance(long + secs(60));
        let mut locks = vec![
            (alice.lock("long").ttl(long), None),
            (alice.lock("extended").ttl(ms(900)).max_ttl(long), Some(long)),
            (alice.lock("cooling").ttl(long).min_hold(ms(300)), None),
        ];
        if !is_quorum {
            locks.push((alice.rw_lock("read").read().ttl(long), None));
        }
        for (lock, extension) in locks {
            let lock = lock.fence_retention(secs(1));
            let last_fencing_token = || world.finish(lock.inspect()).unwrap().last_number;
            let guard = world.finish(lock.acquire()).unwrap();
            let fencing_token = guard.fencing_token();
            if let Some(ttl) = extension {
                world.finish(guard.extend(ttl)).unwrap();
            }

            world.finish(guard.release()).unwrap();

            world.advance(ms(900));
            assert_eq!(last_fencing_token(), Some(fencing_token), "{lock:?}");
            world.advance(if is_quorum { secs(3_601) } else { ms(500) });
            assert_eq!(last_fencing_token(), None, "{lock:?}");
        }
    });
}

#[test]
fn the_locks_of_a_closed_client_expire() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let witness = world.client("bob", at.url()).lock("k");
        let guard = world.finish(alice.lock("k").ttl(secs(1)).acquire()).unwrap();

        world.finish(tenure::Client::clone(&alice).close()).unwrap();

        assert_eq!(loss_of(&guard), Some(LossReason::EngineStopped));
        world.advance(ms(1_002));
        assert!(!is_held(world, &witness));
    });
}
