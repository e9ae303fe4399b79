//! Servers that refuse for a while: their troubles, a demotion, and a new password.

use tenure::{
    LossReason, Source,
    error::{InspectError, NodeErrorKind},
};
use tenure_world::{Server, Trouble, World};

use super::node_error;
use crate::{LONG, ms, secs};

#[test]
fn a_wait_outlasts_each_refusal_that_may_pass() {
    for (trouble, kind) in [
        (Trouble::Loading, NodeErrorKind::Loading),
        (Trouble::Busy, NodeErrorKind::Busy),
        (Trouble::OutOfMemory, NodeErrorKind::OutOfMemory),
        (Trouble::CannotSave, NodeErrorKind::CannotSave),
        (Trouble::NoReplicas, NodeErrorKind::NoReplicas),
        (Trouble::TooManyClients, NodeErrorKind::TooManyClients),
    ] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let lock = alice.lock("k").ttl(LONG);
        server.set_trouble(Some(trouble));
        let error = node_error(world.finish(lock.try_acquire()));
        assert_eq!(error.kind(), kind);
        assert!(error.is_retryable(), "{error}");
        let waiter = alice.start(async move { lock.acquire_within(secs(20)).await });
        world.throughout(secs(3), "she waits", || !waiter.is_finished());

        server.set_trouble(None);

        world.within(secs(1), "her wait is over", || waiter.is_finished());
        world.finish(world.finish(waiter).unwrap().release()).unwrap();
    }
}

/// A full server refuses new locks, and existing ones continue.
#[test]
fn holders_keep_their_locks_on_a_server_out_of_memory() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("held").ttl(secs(1)).acquire()).unwrap();

    server.set_trouble(Some(Trouble::OutOfMemory));

    let holds = || guard.ensure_held().is_ok() && server.exists("held");
    world.throughout(secs(5), "she holds the lock", holds);
    let keys = server.keys();
    let error = node_error(world.finish(alice.lock("new").try_acquire()));
    assert_eq!(error.kind(), NodeErrorKind::OutOfMemory);
    assert!(error.is_retryable());
    assert_eq!(server.keys(), keys, "a refused lock has left a key");
    world.finish(guard.release()).expect("a release needs no memory");
    assert!(!server.exists("held"));
}

/// Makes it a replica of a dead primary, so it refuses writes and keeps its data.
fn demote(world: &World, server: &Server) {
    let primary = world.server();
    primary.kill();
    server.replicate(&primary);
}

/// Background renewals get no valid reply, but that is not a loss.
#[test]
fn a_renewal_on_a_demoted_primary_loses_nothing() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("k").ttl(secs(6)).acquire()).unwrap();

    demote(&world, &server);
    world.throughout(secs(4), "she holds the lock", || guard.ensure_held().is_ok());
    assert_eq!(guard.renewal_failure().unwrap().errors.first().kind(), NodeErrorKind::ReadOnly);
    server.promote();

    world.throughout(secs(6), "she holds the lock", || guard.ensure_held().is_ok());
    world.finish(guard.release()).unwrap();
    assert!(!server.exists("k"));
}

/// The replica refuses one request, and so its connection ends. The read that accepts a replica is
/// behind it: on the first connection, which was refused too, and on an accepted one.
#[test]
fn a_stale_read_outlasts_a_connection_that_a_replica_refuses() {
    for is_accepted in [false, true] {
        let world = World::new();
        let server = world.server();
        demote(&world, &server);
        let alice = world.client("alice", &server.url());
        let route = alice.route_to(&server);
        if is_accepted {
            world.finish(alice.lock("k").inspect_stale()).unwrap();
        }

        route.hold_requests();
        let lock = alice.lock("k");
        let refused = alice.start(async move { lock.inspect().await });
        world.within(ms(1), "it is sent", || route.scripts_on_the_way() == 1);
        let lock = alice.lock("k");
        let stale = alice.start(async move { lock.inspect_stale().await });
        world.within(ms(1), "so is the other", || route.scripts_on_the_way() == 2);
        route.heal();

        let Err(InspectError::Unanswered(errors)) = world.finish(refused) else {
            panic!("answered by a replica")
        };
        assert_eq!(errors.first().kind(), NodeErrorKind::ReadOnly);
        assert_eq!(world.finish(stale).unwrap().source, Source::Replica);
    }
}

#[test]
fn a_loss_by_a_wrong_new_password_says_so() {
    let world = World::new();
    let server = world.server();
    server.require_password("one");
    let alice = world.client("alice", &format!("redis://:one@{}", server.address()));
    let guard = world.finish(alice.lock("k").ttl(secs(2)).acquire()).unwrap();

    server.require_password("two");
    server.kill_clients();

    assert_eq!(world.finish(guard.lost()), LossReason::Expired);
    let failure = guard.renewal_failure().unwrap();
    assert_eq!(failure.errors.first().kind(), NodeErrorKind::Denied, "{failure}");
    assert!(failure.is_refusal() && failure.to_string().contains("WRONGPASS"), "{failure}");
}
