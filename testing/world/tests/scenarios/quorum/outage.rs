//! The failure of a minority has no effect, and the failure of a majority is reported.

use tenure::error::{InspectError, NodeErrorKind};
use tenure_world::{Client, Quorum, Route, Server, Trouble, World};

use super::{
    KEY, acquire_and_release, becomes_free, catch_up, each, failures, no_quorum, warm_client,
};
use crate::{LONG, ms, secs};

fn every_operation_works(world: &World, alice: &Client) {
    let lock = alice.lock(KEY).ttl(secs(20)).max_ttl(secs(60));
    let guard = world.finish(lock.acquire()).unwrap();
    let fencing_token = guard.fencing_token();
    assert!(world.finish(lock.try_acquire()).unwrap().is_none());

    world.finish(guard.extend(secs(60))).unwrap();
    assert!(guard.valid_for().unwrap() > secs(59));
    let seen = world.finish(lock.inspect()).unwrap();
    assert_eq!(seen.last_number, Some(fencing_token));
    let held = seen.held.unwrap();
    assert_eq!(held.holder.to_string(), "alice");
    assert!(held.ttl_left.get().unwrap() > secs(59));

    let guard = world.finish(lock.resume(guard.detach())).unwrap().unwrap();
    assert_eq!(guard.fencing_token(), fencing_token);
    world.finish(guard.release()).unwrap();
    assert!(world.finish(lock.inspect()).unwrap().held.is_none());

    let stolen = world.finish(lock.steal()).unwrap();
    assert!(stolen.fencing_token() > fencing_token);
    assert!(world.finish(lock.force_release()).unwrap().is_some());
    world.finish(stolen.release()).unwrap_err();
}

#[test]
fn with_one_of_three_down_two_decide() {
    let world = World::new();
    let servers = world.quorum(3);
    servers[1].kill();

    let alice = world.client("alice", &servers.url());
    every_operation_works(&world, &alice);

    servers[1].start_again();
    becomes_free(&world, &servers);
}

#[test]
fn with_one_of_three_hung_two_decide_and_the_third_keeps_nothing() {
    let world = World::new();
    let servers = world.quorum(3);
    servers[0].freeze();

    let alice = world.client("alice", &servers.url());
    every_operation_works(&world, &alice);

    servers[0].thaw();
    becomes_free(&world, &servers);
}

#[test]
fn with_one_of_three_refusing_two_decide() {
    let world = World::new();
    let servers = world.quorum(3);
    servers[2].set_trouble(Some(Trouble::OutOfMemory));

    let alice = world.client("alice", &servers.url());
    every_operation_works(&world, &alice);

    assert!(servers[2].has_received(|it| it.reply.error().is_some_and(|e| e.contains("OOM"))));
}

/// The second and the third of three servers fail in this way.
fn fails_and_names_two(world: &World, servers: &Quorum, kind: NodeErrorKind) {
    let alice = world.client("alice", &servers.url());
    let lock = alice.lock(KEY).ttl(LONG).node_limit(ms(200));

    let none = no_quorum(world.finish(lock.try_acquire()));

    assert_eq!((none.granted, none.needed), (1, 2));
    assert_eq!(failures(&none.failed), each(&servers[1..], kind));
    catch_up(world);
    assert!(!servers[0].exists(KEY), "the grant is undone");
    assert!(matches!(world.finish(lock.inspect()), Err(InspectError::Unanswered(_))));
}

#[test]
fn with_two_of_three_down_there_is_no_quorum_and_nothing_is_left() {
    let world = World::new();
    let servers = world.quorum(3);
    servers[1..].iter().for_each(Server::kill);

    fails_and_names_two(&world, &servers, NodeErrorKind::Unreachable);

    servers[1..].iter().for_each(Server::start_again);
    let bob = world.client("bob", &servers.url());
    let guard = world.finish(bob.lock(KEY).try_acquire()).unwrap().unwrap();
    world.finish(guard.release()).unwrap();
    becomes_free(&world, &servers);
}

#[test]
fn with_two_of_three_hung_there_is_no_quorum_and_nothing_is_left() {
    let world = World::new();
    let servers = world.quorum(3);
    servers[1..].iter().for_each(Server::freeze);

    fails_and_names_two(&world, &servers, NodeErrorKind::TimedOut);

    servers[1..].iter().for_each(Server::thaw);
    becomes_free(&world, &servers);
}

/// So many servers are down or hung that there is no quorum. A waiter gets that error when its wait
/// ends.
#[test]
fn without_a_majority_the_wait_ends_in_time_and_nothing_is_left() {
    let world = World::new();
    let servers = world.quorum(5);
    let lock = warm_client(&world, "alice", &servers).lock(KEY).ttl(secs(20));
    servers[0].freeze();
    servers[1..3].iter().for_each(Server::kill);

    let began = world.now();
    let none = no_quorum(world.finish(lock.acquire_within(secs(1))));

    // The last attempt of a wait has 250 ms.
    let took = world.now() - began;
    assert!((secs(1)..=ms(1_250)).contains(&took), "{took:?}");
    assert_eq!((none.granted, none.needed, none.failed.len()), (2, 3, 3), "{none:?}");
    servers[0].thaw();
    servers[1..3].iter().for_each(Server::start_again);
    acquire_and_release(&world, &lock);
    assert!(world.now() - began < secs(3), "no key of the failed attempts had to expire");
    becomes_free(&world, &servers);
}

/// Reproduces: one of three servers is down, and every call fails or waits, whatever the fault is.
#[test]
fn one_failed_server_of_three_changes_nothing_and_two_are_reported() {
    let faults = [Route::refuse, Route::black_hole, Route::partition];
    for (index, fault) in faults.iter().enumerate() {
        let world = World::new();
        let servers = world.quorum(3);
        let alice = world.client("alice", &servers.url());
        let lock = alice.lock(KEY).ttl(LONG).max_ttl(2 * LONG).node_limit(ms(500));

        fault(&alice.route_to(&servers[1]));
        for _ in 0..2 {
            let guard = world.finish(lock.try_acquire()).unwrap().unwrap();
            world.finish(guard.extend(2 * LONG)).unwrap();
            world.finish(guard.release()).unwrap();
        }
        assert!(world.now() < ms(5), "no call has waited");

        let bob = world.client("bob", &servers.url());
        fault(&bob.route_to(&servers[1]));
        faults[(index + 1) % 3](&bob.route_to(&servers[2]));
        let none = no_quorum(world.finish(bob.lock(KEY).node_limit(ms(500)).try_acquire()));
        assert_eq!((none.granted, none.needed, none.failed.len()), (1, 2, 2), "{none:?}");
    }
}

#[test]
fn an_address_that_leads_nowhere_is_one_failed_server() {
    let world = World::new();
    let servers = world.quorum(2);
    let alice = world.client("alice", &format!("redis://nowhere.invalid,{}", servers.url()));

    let guard = world.finish(alice.lock(KEY).try_acquire()).unwrap().unwrap();
    world.finish(guard.extend(secs(30))).unwrap();
    world.finish(guard.release()).unwrap();

    servers[1].kill();
    let none = no_quorum(world.finish(alice.lock(KEY).try_acquire()));
    assert_eq!((none.granted, none.needed, none.failed.len()), (1, 2, 2), "{none:?}");
}

#[test]
fn a_lease_outlasts_the_loss_of_one_node() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.url());
    let guard = world.finish(alice.lock(KEY).ttl(ms(1_500)).acquire()).unwrap();

    servers[1].kill();

    world.throughout(ms(4_500), "she holds the lock", || guard.ensure_held().is_ok());
    world.finish(guard.release()).unwrap();
}
