//! Servers whose wall clocks step. TTLs depend on these clocks, so a lock may expire long before
//! its time, or long after.

use std::time::Duration;

use tenure::{
    LockGuard,
    error::{AcquireError, NodeErrorKind},
    fence::FenceGate,
};
use tenure_world::{Client, Quorum, World};

use crate::{
    quorum::{
        KEY, all_vote, becomes_free, catch_up, cause, each, failures, no_quorum, warm_client,
    },
    secs,
};

const TTL: Duration = secs(30);

/// Longer than the TTL.
const STEP_MS: i64 = 40_000;

/// Acquires the lock with a new client, which knows no clock.
fn holder(world: &World, servers: &Quorum) -> LockGuard {
    let client = world.client("holder", &servers.url());
    let guard = world.finish(client.lock(KEY).ttl(TTL).try_acquire()).unwrap().unwrap();
    catch_up(world);
    guard
}

/// A majority still has the key, so no client gets the lock, whether it knows the clocks or not.
#[test]
fn a_clock_step_on_one_of_five_servers_costs_nothing() {
    for stepped in 0..5 {
        let world = World::new();
        let servers = world.quorum(5);
        let regular = warm_client(&world, "regular", &servers);
        let guard = holder(&world, &servers);

        servers[stepped].step_clock_ms(STEP_MS);

        assert!(!servers[stepped].exists(KEY));
        for client in [regular, world.client("newcomer", &servers.url())] {
            assert!(world.finish(client.lock(KEY).ttl(TTL).try_acquire()).unwrap().is_none());
        }
        assert!(guard.ensure_held().is_ok());
        world.finish(guard.release()).unwrap();
        becomes_free(&world, &servers);
    }
}

/// Alice holds the lock on only the first three of five servers, and the clock of the second steps
/// forward. Returns the result of Bob's attempt.
fn try_after_a_step(
    world: &World,
    servers: &Quorum,
    bob: &Client,
) -> Result<Option<LockGuard>, AcquireError> {
    let alice = world.client("alice", &servers.url());
    servers[3..].iter().for_each(|server| alice.route_to(server).refuse());
    let hers = world.finish(alice.lock(KEY).ttl(TTL).acquire()).unwrap();

    servers[1].step_clock_ms(STEP_MS);

    let tried = world.finish(bob.lock(KEY).ttl(TTL).try_acquire());
    assert!(hers.ensure_held().is_ok());
    tried
}

#[test]
fn a_server_whose_clock_stepped_has_no_vote() {
    let world = World::new();
    let servers = world.quorum(5);
    let bob = warm_client(&world, "bob", &servers);

    let none = no_quorum(try_after_a_step(&world, &servers, &bob));

    assert_eq!(none.granted, 2);
    assert_eq!(failures(&none.failed), each(&servers[1..2], NodeErrorKind::ClockStepped));
    let why = cause(&none.failed[0]);
    assert!(why.starts_with("by 40.0 s forward"), "{why}");
}

/// That is why the resource checks fencing tokens. It also shows that the test above can fail.
#[test]
fn a_new_client_cannot_know_of_a_clock_step() {
    let world = World::new();
    let servers = world.quorum(5);
    let bob = world.client("bob", &servers.url());

    assert!(try_after_a_step(&world, &servers, &bob).unwrap().is_some());
}

/// The leases overlap, and nobody can prevent that. The fencing tokens are still in order, so a
/// resource that checks them stays consistent.
#[test]
fn clock_steps_on_a_majority_leave_numbers_unique() {
    let world = World::new();
    let servers = world.quorum(5);
    let gate = FenceGate::new();
    let mut holders: Vec<LockGuard> = Vec::new();

    for round in 0..6 {
        let guard = holder(&world, &servers);
        gate.admit(guard.fencing_token(), guard.token()).unwrap();
        for earlier in &holders {
            assert!(earlier.fencing_token() < guard.fencing_token(), "in round {round}");
            assert!(gate.admit(earlier.fencing_token(), earlier.token()).is_err());
        }
        holders.push(guard);
        (round..round + 3).for_each(|index| servers[index % 5].step_clock_ms(STEP_MS));
    }

    let overlapping = holders.iter().filter(|holder| holder.ensure_held().is_ok()).count();
    assert!(overlapping > 1, "the clock steps had no effect");
}

#[test]
fn clocks_set_back_do_not_keep_a_released_lock() {
    let world = World::new();
    let servers = world.quorum(5);
    let lock = warm_client(&world, "alice", &servers).lock(KEY).ttl(TTL);
    let guard = world.finish(lock.acquire()).unwrap();
    let fencing_token = guard.fencing_token();

    servers.iter().for_each(|server| server.step_clock_ms(-3_600_000));

    world.finish(guard.extend(TTL)).unwrap();
    world.finish(guard.release()).unwrap();
    becomes_free(&world, &servers);
    assert!(holder(&world, &servers).fencing_token() > fencing_token);

    // A client that knew the clocks ignores the servers until every earlier lock has expired.
    let reports = world.finish(lock.nodes()).unwrap();
    for trouble in reports.iter().map(|report| report.trouble.as_ref().unwrap()) {
        assert_eq!(trouble.kind(), NodeErrorKind::ClockStepped);
        assert!(trouble.is_retryable());
    }
    world.advance(TTL);
    assert!(!all_vote(&world, &lock));
    world.advance(secs(1));
    assert!(all_vote(&world, &lock));
}
