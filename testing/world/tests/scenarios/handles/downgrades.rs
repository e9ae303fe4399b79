//! A downgrade ends with a reader, or leaves nothing held.

use std::time::Duration;

use tenure::{LockOptions, LossReason, RwLock, error::AcquireError};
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
    let writing = hold(&world, &prices(&alice, secs(3)).write());
    let lock =
        alice.rw_lock("prices").with_options(LockOptions::new().ttl(LONG).node_limit(ms(100)));

    alice.route_to(&server).drop_replies();
    let downgrading = alice.start(async move { lock.downgrade(writing).await });
    world.until("she is a reader", || server.get("prices").unwrap() == wire::SHARED);

    world.throughout(ms(2_900), "she tries while her lease lasts", || !downgrading.is_finished());
    let error = world.finish(downgrading).unwrap_err();
    assert!(matches!(error, AcquireError::NoQuorum(_)), "{error}");
    // Her new connection cannot log in without replies. The share would last far longer than this.
    alice.route_to(&server).heal();
    world.within(secs(5), "the lock is free", || !server.exists("prices"));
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

#[test]
fn a_dropped_downgrade_leaves_no_reader() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.rw_lock("k").with_options(LockOptions::new().ttl(LONG));
    let writing = world.finish(lock.write().acquire()).unwrap();
    let route = alice.route_to(&server);

    route.hold_replies();
    let downgrade = alice.start(async move { lock.downgrade(writing).await });
    world.until("the server has made her a reader", || route.gate_was_met());
    route.hold_requests();
    downgrade.cancel();
    world.advance(ms(1));
    route.cut();
    route.heal();

    world.within(secs(5), "the lock is free", || !server.exists("k"));
}

#[test]
fn a_downgrade_outlasts_one_slow_reply() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.rw_lock("k").with_options(LockOptions::new().ttl(ms(600)));
    let writing = world.finish(lock.write().acquire()).unwrap();

    alice.route_to(&server).stall(ms(250));
    let reading = world.finish(lock.downgrade(writing));

    assert!(reading.is_ok(), "she has given up a valid lock: {reading:?}");
}

#[test]
fn a_writer_with_a_minimum_hold_is_not_downgraded_and_serves_it() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = prices(&alice, secs(3));
    let writing = hold(&world, &lock.write().min_hold(secs(60)));

    let refused = world.finish(lock.downgrade(writing));

    let Err(error @ AcquireError::Config { .. }) = refused else { panic!("{refused:?}") };
    assert!(error.to_string().contains("min_hold"), "{error}");
    world.throughout(secs(59), "the lock cools down", || server.exists("prices"));
}

#[test]
fn a_downgrade_does_not_prolong_the_maximum_hold_of_the_writer() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = prices(&alice, secs(3));
    let writing = hold(&world, &lock.write().max_hold(secs(5)));
    world.advance(secs(4));

    let reading = world.finish(lock.downgrade(writing)).unwrap();

    world.throughout(ms(990), "she reads", || loss_of(&reading).is_none());
    world.advance(ms(20));
    assert_eq!(loss_of(&reading), Some(LossReason::MaxHold));
    let message = reading.ensure_held().unwrap_err().to_string();
    assert!(message.contains("max_hold of 5s"), "{message}");
}
