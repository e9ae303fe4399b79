//! Readers and permits, each with a TTL of its own.

use tenure::{
    LossReason,
    error::{AcquireError, ExtendError, ReleaseError},
    list::ListOptions,
};
use tenure_world::Setup;

use super::{for_a_second, is_held, loss_of, wait_for, without_quorums};
use crate::{LONG, in_each, ms, secs};

#[test]
fn waiting_readers_enter_together_when_the_lease_of_a_dead_writer_ends() {
    in_each(without_quorums(), |world, at| {
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url());
        let _dead = world.finish(for_a_second(alice.lock("k")).acquire()).unwrap().detach();

        let readers = [(); 3].map(|()| wait_for(world, &bob, bob.rw_lock("k").read().ttl(LONG)));

        world.within(secs(1), "all read", || readers.iter().all(|reader| reader.is_finished()));
        for reader in readers {
            world.finish(world.finish(reader).release()).unwrap();
        }
    });
}

#[test]
fn waiting_readers_enter_together_when_the_wait_of_a_writer_times_out() {
    in_each(without_quorums(), |world, at| {
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url());
        let _reading = world.finish(alice.rw_lock("k").read().ttl(LONG).acquire()).unwrap();
        let writer = alice.rw_lock("k").write();
        let writing = alice.start(async move { writer.acquire_within(ms(300)).await });
        world.advance(ms(50));
        let readers = [(); 3].map(|()| {
            let reader = bob.rw_lock("k").read().ttl(LONG);
            bob.start(async move { reader.acquire().await.unwrap() })
        });

        let missed = world.finish(writing);

        assert!(matches!(missed, Err(AcquireError::TimedOut { .. })), "{missed:?}");
        world.within(ms(380), "all read", || readers.iter().all(|reader| reader.is_finished()));
    });
}

#[test]
fn each_reader_has_a_ttl_of_its_own() {
    in_each(without_quorums(), |world, at| {
        let prices = world.client("alice", at.url()).rw_lock("k");
        let inspect = || world.finish(prices.write().inspect()).unwrap();
        let ttl_left = || inspect().held.unwrap().ttl_left.get().unwrap();
        let long = world.finish(prices.read().ttl(LONG).acquire()).unwrap();
        let renewed = world.finish(prices.read().ttl(secs(2)).acquire()).unwrap();
        let _dead = world.finish(for_a_second(prices.read()).acquire()).unwrap().detach();
        assert!(ttl_left() > LONG - ms(10), "a short reader has shortened a long one");

        world.finish(long.release()).unwrap();
        assert!(ttl_left() < ms(2_010), "a reader that has left prolongs the others");
        assert_eq!(inspect().shares.unwrap().count, 2);
        world.advance(ms(1_002));
        assert_eq!(inspect().shares.unwrap().count, 1);

        let refused = world.finish(prices.write().acquire_within(secs(2)));
        assert!(matches!(refused, Err(AcquireError::TimedOut { .. })), "{refused:?}");
        world.finish(renewed.release()).unwrap();
        assert!(!is_held(world, &prices.write()));
    });
}

#[test]
fn a_share_that_expires_frees_only_its_own_permit() {
    in_each(without_quorums(), |world, at| {
        let gpus = world.client("alice", at.url()).semaphore("k", 2);
        let available = || world.finish(gpus.available()).unwrap();
        let stays = world.finish(gpus.permit().ttl(LONG).acquire()).unwrap();
        let _dead = world.finish(for_a_second(gpus.permit()).acquire()).unwrap().detach();
        assert_eq!(available(), 0);
        world.advance(ms(1_002));
        assert_eq!(available(), 1);

        let expired = world.finish(for_a_second(gpus.permit()).acquire()).unwrap();
        let next = world.finish(gpus.permit().acquire()).unwrap();

        assert_eq!(loss_of(&expired), Some(LossReason::Expired));
        assert_eq!(next.lease().slots(), [1]);
        assert!(next.fencing_token() > expired.fencing_token());
        let late = world.finish(expired.extend(LONG));
        assert!(matches!(late, Err(ExtendError::NotHeld(_))), "{late:?}");
        let late = world.finish(expired.release());
        assert!(matches!(late, Err(ReleaseError::NotHeld(_))), "{late:?}");
        assert_eq!(available(), 0, "the late release has freed a permit");
        world.finish(stays.release()).unwrap();
    });
}

/// No script removes them meanwhile. The rows have more live or ended shares than are listed, or
/// than one reply holds.
#[test]
fn expired_permits_are_not_counted_however_many_they_are() {
    let setups = [Setup::Memory, Setup::Server];
    for (live, dead, each) in [(1, 150, 1), (1, 150, 2), (120, 110, 2), (1_030, 101, 2)] {
        in_each(setups, |world, at| {
            let alice = world.client("alice", at.url());
            let pool = alice.semaphore("k", 5_000);
            let take = |lock: tenure::Lock| world.finish(lock.acquire()).unwrap();
            let _live: Vec<_> = (0..live).map(|_| take(pool.permit().ttl(LONG))).collect();
            for _ in 0..dead {
                drop(take(pool.permits(each).ttl(secs(5))).detach());
            }
            world.advance(secs(6));

            let inspected = world.finish(pool.permit().inspect()).unwrap();
            let mut listing = alice.list(ListOptions::new());
            let listed = world.finish(listing.next()).unwrap().unwrap().inspection;

            assert_eq!(world.finish(pool.available()).unwrap(), 5_000 - live);
            for shares in [inspected.shares.unwrap(), listed.shares.unwrap()] {
                assert_eq!((shares.count, shares.permits_in_use), (live.into(), live.into()));
            }
        });
    }
}

/// A waiter that does not take its permit within a second loses its turn, so only virtual time can
/// show the order. Behind a proxy there is no queue.
#[test]
fn a_released_permit_goes_to_the_first_waiter() {
    in_each(without_quorums().filter(|setup| *setup != Setup::Proxy), |world, at| {
        let alice = world.client("alice", at.url());
        let permit = alice.semaphore("k", 2).permit().ttl(LONG);
        let _stays = world.finish(permit.acquire()).unwrap();
        let leaves = world.finish(permit.acquire()).unwrap();
        let first = wait_for(world, &alice, permit.clone());
        let second = wait_for(world, &alice, permit);

        world.finish(leaves.release()).unwrap();

        world.within(ms(5), "the first has a permit", || first.is_finished());
        world.throughout(secs(2), "the second waits", || !second.is_finished());
    });
}
