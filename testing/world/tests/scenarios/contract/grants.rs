//! A lease that is handed over begins with a short TTL, and is as good as any other.

use tenure::{Lock, LockGuard};
use tenure_world::{Client, Deployment, Setup, World};

use super::wait_for;
use crate::{in_each, ms, secs};

/// Has another client hold the lock, and release it while this one waits.
pub(super) fn handed_over(
    world: &World,
    at: &Deployment,
    client: &Client,
    lock: Lock,
) -> LockGuard {
    let earlier = world.client("earlier", at.url()).lock(lock.key().unwrap().as_bytes());
    let guard = world.finish(earlier.acquire()).unwrap();
    let waiting = wait_for(world, client, lock);
    world.finish(guard.release()).unwrap();
    world.finish(waiting)
}

#[test]
fn a_detached_lease_keeps_its_ttl_after_its_client_is_closed() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url()).lock("k");
        let guard = handed_over(world, at, &alice, alice.lock("k").ttl(secs(30)));
        let fencing_token = guard.fencing_token();
        let granted = world.now();

        let token = guard.detach();
        world.finish(tenure::Client::clone(&alice).close()).unwrap();

        let held = world.finish(bob.inspect()).unwrap().held.unwrap();
        let least = ms(29_990) - (world.now() - granted);
        assert!(held.ttl_left.get() > Some(least), "{held:?}");
        let resumed = world.finish(bob.resume(token)).unwrap().unwrap();
        assert_eq!(resumed.fencing_token(), fencing_token);
    });
}

#[test]
fn a_minimum_hold_does_not_depend_on_how_the_lock_came() {
    in_each(Setup::ALL, |world, at| {
        let alice = world.client("alice", at.url());
        let lock = alice.lock("k").ttl(secs(30)).min_hold(secs(30));

        let guard = handed_over(world, at, &alice, lock.clone());

        assert!(guard.valid_for() > Some(secs(29)), "a crash would cut it short");
        world.finish(guard.release()).unwrap();
        let held = world.finish(lock.inspect()).unwrap().held.unwrap();
        assert!(held.ttl_left.get() > Some(ms(29_990)), "{held:?}");
    });
}
