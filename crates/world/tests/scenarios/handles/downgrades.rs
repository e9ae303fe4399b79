//! A downgrade ends with a reader, or leaves nothing held.

use std::time::Duration;

use tenure::{AcquireError, LockOptions, LossReason, RwLock};
use tenure_core::wire;
use tenure_world::{Client, World, drop_at, timeout};

use crate::{
    LONG,
    lease::{acquiring, hold, loss_of},
    ms, secs,
};

fn prices(client: &Client, ttl: Duration) -> RwLock {
    client.rw_lock("prices").with_options(LockOptions::new().ttl(ttl))
}

#[test]
fn a_downgrade_that_is_cancelled_at_any_step_frees_the_lock() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    alice.route_to(&server).delay(ms(100));
    let lock = prices(&alice, LONG);
    let is_freed = || world.within(ms(101), "the lock is free", || !server.exists("prices"));
    let writer = || {
        world.advance(secs(1));
        hold(&world, &lock.write())
    };

    drop(lock.downgrade(writer()));
    is_freed();

    assert!(world.finish(timeout(ms(50), lock.downgrade(writer()))).is_none());
    is_freed();

    // The server has made her a reader, and she never learns that.
    assert!(world.finish(timeout(ms(150), lock.downgrade(writer()))).is_none());
    assert_eq!(server.get("prices").unwrap(), wire::SHARED);
    is_freed();

    assert!(world.finish(drop_at(1, lock.downgrade(writer()))).is_none());
    assert_eq!(server.get("prices").unwrap(), wire::SHARED);
    is_freed();
}

#[test]
fn a_downgrade_without_an_answer_is_unknown_and_frees_the_lock() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let writing = hold(&world, &prices(&alice, LONG).write());
    let lock =
        alice.rw_lock("prices").with_options(LockOptions::new().ttl(LONG).node_limit(ms(100)));

    alice.route_to(&server).drop_replies();
    let downgrading = alice.start(async move { lock.downgrade(writing).await });
    world.until("she is a reader", || server.get("prices").unwrap() == wire::SHARED);

    let error = world.finish(downgrading).unwrap_err();
    assert!(matches!(error, AcquireError::NoQuorum(_)), "{error}");
    world.within(ms(1), "the lock is free", || !server.exists("prices"));
}

#[test]
fn a_writer_that_was_replaced_gets_no_reader_and_frees_nothing() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let writing = hold(&world, &prices(&alice, LONG).write());
    let stolen = world.finish(bob.lock("prices").steal()).unwrap();

    let error = world.finish(prices(&alice, LONG).downgrade(writing)).unwrap_err();

    let AcquireError::Lost(loss) = error else { panic!("{error}") };
    assert!(matches!(loss.reason, LossReason::Taken { .. }), "{loss}");
    world.throughout(secs(5), "bob holds the lock", || {
        server.holders("prices") == [stolen.token().as_str()]
    });
    world.finish(stolen.release()).unwrap();
}

#[test]
fn a_downgraded_reader_is_renewed_and_notices_its_loss() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let lock = prices(&alice, secs(3));
    let writing = hold(&world, &lock.write());
    let waiting = acquiring(&bob, bob.lock("prices"));
    world.until("bob waits", || server.waiters("prices").len() == 1);

    let reading = world.finish(lock.downgrade(writing)).unwrap();
    world.throughout(secs(10), "she reads, and bob waits", || {
        loss_of(&reading).is_none() && !waiting.is_finished()
    });
    alice.route_to(&server).partition();

    assert_eq!(world.finish(reading.lost()), LossReason::Expired);
    assert!(!waiting.is_finished(), "she learns of it first");
    world.within(ms(200), "bob writes", || waiting.is_finished());
    assert!(world.finish(waiting).unwrap().fencing_token() > reading.fencing_token());
}

#[test]
fn a_writer_stopped_during_its_downgrade_never_reads_beside_the_next_writer() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let lock = prices(&alice, secs(3));
    let writing = hold(&world, &lock.write());
    let downgrading = alice.start(async move { lock.downgrade(writing).await });
    world.until("she is a reader", || server.get("prices").unwrap() == wire::SHARED);

    alice.stop();
    let next = hold(&world, &bob.lock("prices"));
    alice.go_on();

    world.finish(downgrading).unwrap_err();
    world.throughout(secs(5), "bob holds the lock alone", || {
        server.holders("prices") == [next.token().as_str()]
    });
}
