//! The tasks of one owner share one lease, and its fate.

use tenure::{
    Lock, LossReason, Owner, ReentrantGuard,
    error::{AcquireError, ReleaseError},
};
use tenure_world::{Client, Task, World};

use crate::{
    LONG,
    lease::{connected, hold},
    ms, secs,
};

/// Starts a task that acquires the lock for this owner.
fn entering(
    client: &Client,
    owner: &Owner,
    lock: &Lock,
) -> Task<Result<ReentrantGuard, AcquireError>> {
    let owner = owner.clone();
    let lock = lock.clone();
    client.start(async move { owner.acquire(&lock).await })
}

#[test]
fn waiting_tasks_of_one_owner_enter_together_although_the_first_is_cancelled() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let held = hold(&world, &bob.lock("order"));
    let owner = Owner::new();
    let lock = alice.lock("order").ttl(LONG);
    let [first, second, third] = [(); 3].map(|()| entering(&alice, &owner, &lock));
    world.until("all three wait", || server.waiters("order").len() == 3);

    first.cancel();
    world.finish(held.release()).unwrap();

    let one = world.finish(second).unwrap();
    let other = world.finish(third).unwrap();
    assert_eq!(one.depth(), 2);
    assert_eq!(one.lease().fencing_token(), other.lease().fencing_token());
    world.within(ms(1), "nobody waits", || server.waiters("order").is_empty());
    drop(one);
    world.finish(other.release()).unwrap();
    assert!(!server.exists("order"));
}

#[test]
fn tasks_of_one_owner_that_each_get_a_permit_keep_one() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let permit = alice.semaphore("gpu", 2).permit().ttl(LONG);
    let owner = Owner::new();

    let tasks = [(); 2].map(|()| entering(&alice, &owner, &permit));
    world.until("both are granted", || server.holders("gpu").len() == 2);

    let [one, other] = tasks.map(|task| world.finish(task).unwrap());
    assert_eq!(one.lease().slot(), other.lease().slot());
    world.within(ms(1), "one is given back", || server.holders("gpu").len() == 1);
    assert!(world.finish(permit.try_acquire()).unwrap().is_some());
}

#[test]
fn an_owner_whose_grant_is_lost_holds_nothing_and_may_try_again() {
    let world = World::new();
    let server = world.server();
    let alice = connected(&world, "alice", &server.url());
    let lock = alice.lock("order").ttl(LONG);
    let owner = Owner::new();

    alice.route_to(&server).drop_next_replies_then_cut(1);
    let unsure = world.finish(owner.try_acquire(&lock));

    assert!(matches!(unsure, Err(AcquireError::NoQuorum(_))), "{unsure:?}");
    assert!(server.exists("order"), "it was granted");
    world.within(ms(100), "the attempt is undone", || !server.exists("order"));
    let guard = world.finish(owner.try_acquire(&lock)).unwrap().unwrap();
    assert_eq!(guard.depth(), 1);
    world.finish(guard.release()).unwrap();
    assert!(!server.exists("order"));
}

#[test]
fn every_guard_of_an_owner_learns_of_the_loss() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("order").ttl(secs(3));
    let owner = Owner::new();
    let outer = world.finish(owner.acquire(&lock)).unwrap();
    let inner = world.finish(owner.acquire(&lock)).unwrap();
    let lost = outer.lease().fencing_token();

    server.cmd(&["DEL", "order"]);

    assert_eq!(world.finish(inner.lease().lost()), LossReason::Gone);
    for guard in [inner, outer] {
        let again = world.finish(owner.acquire(&lock));
        assert!(matches!(again, Err(AcquireError::Lost(_))), "{again:?}");
        let late = world.finish(guard.release());
        assert!(matches!(late, Err(ReleaseError::NotHeld(_))), "{late:?}");
    }
    let fresh = world.finish(owner.acquire(&lock)).unwrap();
    assert_eq!(fresh.depth(), 1);
    assert!(fresh.lease().fencing_token() > lost);
}

/// Re-entry asks no server, so only the clock can refuse it.
#[test]
fn an_owner_that_was_stopped_does_not_enter_beside_the_next_holder() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let lock = alice.lock("order").ttl(secs(3));
    let owner = Owner::new();
    let outer = world.finish(owner.acquire(&lock)).unwrap();

    alice.stop();
    let next = hold(&world, &bob.lock("order"));
    alice.go_on();

    let refused = world.finish(owner.acquire(&lock));
    let Err(AcquireError::Lost(loss)) = refused else { panic!("{refused:?}") };
    assert!(matches!(loss.reason, LossReason::Paused { .. }), "{loss}");
    drop(outer);
    world.throughout(secs(5), "bob holds the lock", || {
        server.holders("order") == [next.token().as_str()]
    });
}

#[test]
fn an_owner_enters_the_part_of_a_set_that_it_holds_and_acquires_the_rest() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let owner = Owner::new();
    let outer = world.finish(owner.acquire(&alice.lock("b"))).unwrap();

    let set = world.finish(owner.acquire_all(&alice.lock_all(["c", "b", "a"]))).unwrap();

    assert_eq!(set.leases()[1].token(), outer.token());
    assert_eq!(outer.depth(), 2);
    assert_eq!(world.finish(owner.acquire(&alice.lock("a"))).unwrap().depth(), 2);
    world.finish(set.release()).unwrap();
    assert_eq!(["a", "b", "c"].map(|key| server.exists(key)), [false, true, false]);
}

#[test]
fn an_owner_whose_set_times_out_or_is_cancelled_keeps_only_what_it_held() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let _held = hold(&world, &bob.lock("c"));
    let owner = Owner::new();
    let outer = world.finish(owner.acquire(&alice.lock("b"))).unwrap();
    let set = alice.lock_all(["a", "b", "c"]).ttl(LONG).max_wait(secs(1));

    let missed = world.finish(owner.acquire_all(&set));
    assert!(matches!(missed, Err(AcquireError::TimedOut { .. })), "{missed:?}");
    assert!(!server.exists("a"));

    let waiting = alice.start(async move { owner.acquire_all(&set).await });
    world.until("she waits for the last key", || server.waiters("c").len() == 1);
    waiting.cancel();
    world.within(ms(10), "the first key is free", || !server.exists("a"));
    assert_eq!(outer.depth(), 1);
    assert!(server.exists("b"));
}

#[test]
fn a_set_does_not_wait_for_a_key_that_its_owner_acquires_meanwhile() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let held = hold(&world, &bob.lock("b"));
    let owner = Owner::new();
    let single = entering(&alice, &owner, &alice.lock("b"));
    world.until("one task waits", || server.waiters("b").len() == 1);
    let set = alice.lock_all(["a", "b"]).max_wait(secs(5));
    let both = alice.start(async move { owner.acquire_all(&set).await });
    world.until("the set waits behind it", || server.waiters("b").len() == 2);

    world.finish(held.release()).unwrap();

    let single = world.finish(single).unwrap();
    let both = world.finish(both).unwrap();
    assert_eq!(both.lease("b").unwrap().token(), single.token());
}

#[test]
fn an_owner_refuses_a_set_that_asks_for_more_than_it_holds() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let gpus = alice.semaphore("gpu", 4);
    let owner = Owner::new();
    let _one = world.finish(owner.acquire(&gpus.permit())).unwrap();
    let two = tenure::LockSet::of([alice.lock("a"), gpus.permit(), gpus.permit()]);

    let refused = world.finish(owner.acquire_all(&two));

    assert!(matches!(refused, Err(AcquireError::WouldDeadlock { .. })), "{refused:?}");
    assert!(!server.exists("a"));
}

#[test]
fn a_loss_stops_the_work_of_an_owner_and_ends_its_set() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let owner = Owner::new();
    let lock = alice.lock("b").max_hold(secs(1));
    let _outer = world.finish(owner.acquire(&lock)).unwrap();
    let set = world.finish(owner.acquire_all(&alice.lock_all(["a", "b"]))).unwrap();

    let ran = world.finish(owner.run(&lock, |_| std::future::pending::<()>()));

    let Err(tenure::error::RunError::Lost { loss, .. }) = ran else { panic!("{ran:?}") };
    assert_eq!(loss.reason, LossReason::MaxHold);
    assert_eq!(world.finish(set.lost()).reason, LossReason::MaxHold);
    assert!(matches!(world.finish(set.release()), Err(ReleaseError::NotHeld(_))));
}
