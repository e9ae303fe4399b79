//! An attempt without a majority, or with a late one, is undone on every server.

use tenure::error::NodeErrorKind;
use tenure_world::{Quorum, Route, Server, World};

use super::{KEY, becomes_free, catch_up, copies, each, failures, no_quorum, set, warm_client};
use crate::{LONG, ms, secs};

#[test]
fn a_majority_within_the_validity_holds_the_lock() {
    let world = World::new();
    let servers = world.quorum(5);
    let alice = warm_client(&world, "alice", &servers);
    servers[3..].iter().for_each(Server::kill);

    let began = world.now();
    let guard = world.finish(alice.lock(KEY).ttl(secs(60)).acquire()).unwrap();

    // The TTL, less 1 % and 2 ms for the drift, from the moment of the request.
    assert_eq!(guard.valid_for(), Some(ms(60_000 - 602) - (world.now() - began)));
    assert_eq!(copies(&servers, &guard), 3);
    for server in &servers[..3] {
        assert!((59_999..=60_000).contains(&server.pttl(KEY)), "{}", server.pttl(KEY));
    }
    world.finish(guard.release()).unwrap();
    becomes_free(&world, &servers);
}

/// Pitfall: a failed attempt releases the lock only on the servers that are known to have granted
/// it.
#[test]
fn a_failed_acquisition_is_released_on_every_server() {
    let world = World::new();
    let servers = world.quorum(5);
    let alice = warm_client(&world, "alice", &servers);
    // Two servers have granted the lock to another client, and one sets the key without a reply.
    servers[..2].iter().for_each(|server| set(server, KEY, "another's"));
    servers[2].freeze();

    let none = no_quorum(world.finish(alice.lock(KEY).ttl(LONG).try_acquire()));
    assert_eq!((none.granted, none.failed.len()), (2, 1), "{none:?}");
    servers[2].thaw();

    assert!(servers[2].exists(KEY));
    catch_up(&world);
    assert!(servers[2..].iter().all(|server| !server.exists(KEY)));
    assert_eq!(servers.having(KEY, "another's"), 2);
}

/// All of them grant the lock, but so late that too little validity is left. The client does not
/// hold it, and all keys are deleted long before the TTL ends.
#[test]
fn a_lock_that_is_granted_too_late_is_undone_everywhere() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = warm_client(&world, "alice", &servers);
    let routes = servers.routes_of(&alice);
    // 600 s, less 1 % and 2 ms: 198 ms are left for the replies.
    let lock = alice.lock(KEY).ttl(secs(600)).min_validity(ms(593_800)).node_limit(secs(5));

    routes.iter().for_each(|route| route.delay_replies(ms(197)));
    let guard = world.finish(lock.try_acquire()).unwrap().unwrap();
    world.finish(guard.release()).unwrap();

    routes.iter().for_each(|route| route.delay_replies(ms(198)));
    let none = no_quorum(world.finish(lock.try_acquire()));
    assert_eq!(failures(&none.failed), each(&servers, NodeErrorKind::TimedOut));
    assert!(servers.iter().all(|server| server.exists(KEY)));
    becomes_free(&world, &servers);
}

/// Waits until every server has the key, and raises its TTL. If it disappears, somebody deleted it.
fn prolong(world: &World, servers: &Quorum) {
    world.until("all have granted the lock", || servers.iter().all(|server| server.exists(KEY)));
    for server in servers.iter() {
        assert_eq!(server.cmd(&["PEXPIRE", KEY, "600000"]).int(), 1);
    }
}

/// Each server grants the lock, but every reply arrives after the TTL. The client does not hold it,
/// and each key is deleted instead of expiring.
#[test]
fn a_grant_that_five_servers_report_too_late_is_undone() {
    let world = World::new();
    let servers = world.quorum(5);
    let alice = warm_client(&world, "alice", &servers);
    let lock = alice.lock(KEY).ttl(secs(2)).node_limit(secs(60));
    servers.routes_of(&alice).iter().for_each(|route| route.delay_replies(secs(3)));

    let attempt = alice.start(async move { lock.try_acquire().await });
    prolong(&world, &servers);

    no_quorum(world.finish(attempt));
    becomes_free(&world, &servers);
}

/// Two of the five grants have reached the client when it is stopped, and the others have arrived
/// when it continues. By then they are worthless.
#[test]
fn a_client_stopped_between_grants_gets_an_error_and_no_lease() {
    let world = World::new();
    let servers = world.quorum(5);
    let alice = warm_client(&world, "alice", &servers);
    let lock = alice.lock(KEY).ttl(secs(2)).node_limit(secs(60));
    let late = &servers.routes_of(&alice)[2..];
    late.iter().for_each(Route::hold_replies);
    let attempt = alice.start(async move { lock.try_acquire().await });
    prolong(&world, &servers);
    catch_up(&world);
    assert!(late.iter().all(Route::gate_was_met));

    alice.stop();
    late.iter().for_each(Route::heal);
    world.advance(secs(6));
    alice.go_on();

    no_quorum(world.finish(attempt));
    becomes_free(&world, &servers);
}
