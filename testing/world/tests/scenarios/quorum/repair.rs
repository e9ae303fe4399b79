//! Nodes that lost the key of a lease get it again, and count from then on.

use tenure::{
    LockGuard, LossReason, Renewal,
    error::{ExtendError, Loss},
};
use tenure_world::{Quorum, Server, World};

use super::{KEY, all_vote, becomes_free, catch_up, copies, delete_key, flush, set};
use crate::{LONG, secs};

/// Between two renewals another client may have had this node, and the next one that loses its key.
#[test]
fn a_node_that_was_just_repaired_does_not_count_yet() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.url());
    let guard = world.finish(alice.lock(KEY).ttl(secs(6)).acquire()).unwrap();
    catch_up(&world);

    // The markers stay, so both servers are eligible throughout.
    delete_key(&servers[0]);
    world.until("the first server has the key again", || copies(&servers, &guard) == 3);
    assert!(guard.ensure_held().is_ok());
    delete_key(&servers[1]);

    world.within(secs(2), "the next renewal ends the lease", || guard.ensure_held().is_err());
    assert_eq!(world.finish(guard.lost()), LossReason::Gone);
}

#[test]
fn two_empty_restarts_between_two_renewals_lose_the_lease() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.url());
    let guard = world.finish(alice.lock(KEY).ttl(secs(6)).acquire()).unwrap();
    catch_up(&world);

    servers[0].restart_empty();
    world.until("the first server has the key again", || copies(&servers, &guard) == 3);
    assert!(guard.ensure_held().is_ok());
    servers[1].restart_empty();

    world.within(secs(6), "the lease ends", || guard.ensure_held().is_err());
    assert_eq!(world.finish(guard.lost()), LossReason::Expired);
}

/// A holder keeps its lock when a minority loses the key. The client restores the key where it is
/// free, and leaves it alone where another client has it.
#[test]
fn a_key_deleted_from_a_minority_is_repaired() {
    let world = World::new();
    let servers = world.quorum(5);
    let alice = world.client("alice", &servers.url());
    let guard = world.finish(alice.lock(KEY).ttl(secs(3)).acquire()).unwrap();
    catch_up(&world);

    delete_key(&servers[0]);
    set(&servers[1], KEY, "another's");

    world.within(secs(1), "a renewal restores the key", || copies(&servers, &guard) == 4);
    world.throughout(secs(4), "she holds the lock", || guard.ensure_held().is_ok());
    world.finish(guard.release()).unwrap();
    catch_up(&world);
    assert_eq!(servers.having(KEY, "another's"), 1);
    delete_key(&servers[1]);
    assert!(servers.is_free(KEY));
}

/// Reproduces: servers without persistence restart one after another, extensions only raise TTLs,
/// and finally no majority has the key.
#[test]
fn a_lease_outlives_servers_that_restart_empty_one_by_one() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.url());
    let lock = alice.lock(KEY).ttl(secs(3)).max_ttl(secs(3));
    let guard = world.finish(lock.acquire()).unwrap();
    catch_up(&world);

    for server in servers.iter().rev() {
        server.restart_empty();
        world.until("it has the key again", || copies(&servers, &guard) == 3);
        assert!(!all_vote(&world, &lock));
        // It counts once every lock that it may have lost has expired, and renewals have seen that.
        world.throughout(secs(3 + 2), "she holds the lock", || guard.ensure_held().is_ok());
        assert!(all_vote(&world, &lock));
    }

    world.finish(guard.release()).unwrap();
    becomes_free(&world, &servers);
}

/// The price without repair, and its reason: a missing key stays missing.
#[test]
fn without_repair_the_second_restart_loses_the_lease() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.url());
    let lock = alice.lock(KEY).ttl(LONG).max_ttl(2 * LONG).repair(false);
    let guard = world.finish(lock.acquire()).unwrap();
    catch_up(&world);

    servers[2].restart_empty();
    for _ in 0..2 {
        world.finish(guard.extend(2 * LONG)).unwrap();
        world.advance(secs(1));
    }
    assert_eq!(copies(&servers, &guard), 2);
    servers[1].restart_empty();
    world.advance(secs(1));

    let extended = world.finish(guard.extend(2 * LONG));
    let Err(ExtendError::NotHeld(Loss { reason, .. })) = extended else { panic!("{extended:?}") };
    assert_eq!(reason, LossReason::Gone);
    assert_eq!(copies(&servers, &guard), 1);
    world.finish(guard.release()).unwrap_err();
    becomes_free(&world, &servers);
}

/// A lease that three of five servers have granted while two were down. These are back, without a
/// key.
fn held_by_three(world: &World, servers: &Quorum, repair: bool) -> LockGuard {
    servers[3..].iter().for_each(Server::kill);
    let alice = world.client("alice", &servers.url());
    let lock = alice.lock(KEY).ttl(secs(3)).max_ttl(secs(3)).repair(repair);
    let guard = world.finish(lock.acquire()).unwrap();
    servers[3..].iter().for_each(Server::start_empty);
    guard
}

/// Reproduces: three of five servers have granted the lock, one of them loses it, and the three
/// servers without a key grant it to another client.
#[test]
fn a_lease_granted_by_three_of_five_is_soon_on_all() {
    let world = World::new();
    let servers = world.quorum(5);
    let guard = held_by_three(&world, &servers, true);
    world.within(secs(1), "a renewal brings the key to all", || copies(&servers, &guard) == 5);
    // They count once every lock that they may have lost has expired, and renewals have seen that.
    world.advance(secs(3 + 2));

    flush(&servers[0]);

    let bob = world.client("bob", &servers.url());
    assert!(
        world.finish(bob.lock(KEY).ttl(secs(3)).max_ttl(secs(3)).try_acquire()).unwrap().is_none()
    );
    world.throughout(secs(4), "she holds the lock", || guard.ensure_held().is_ok());
    assert_eq!(copies(&servers, &guard), 5);
    world.finish(guard.release()).unwrap();
}

/// The control: without repair another client gets it. Its fencing token is larger, and the first
/// holder is notified.
#[test]
fn without_repair_the_loss_of_one_more_server_gives_the_lock_away() {
    let world = World::new();
    let servers = world.quorum(5);
    let hers = held_by_three(&world, &servers, false);
    world.advance(secs(6));
    assert_eq!(copies(&servers, &hers), 3);

    flush(&servers[0]);

    let bob = world.client("bob", &servers.url());
    let his = world.finish(bob.lock(KEY).ttl(secs(3)).max_ttl(secs(3)).acquire()).unwrap();
    assert!(his.fencing_token() > hers.fencing_token());
    let lost = world.finish(hers.lost());
    assert!(matches!(lost, LossReason::Taken { .. } | LossReason::Gone), "{lost}");
    drop(hers);
    world.throughout(secs(4), "he holds the lock", || his.ensure_held().is_ok());
    world.finish(his.release()).unwrap();
}

#[test]
fn a_server_that_returns_empty_gets_the_key_long_before_the_next_renewal() {
    for renewal in [Renewal::default(), Renewal::Manual] {
        let world = World::new();
        let servers = world.quorum(3);
        let lock = world.client("alice", &servers.url()).lock(KEY).ttl(LONG).renewal(renewal);
        let guard = world.finish(lock.acquire()).unwrap();
        world.advance(secs(1));

        servers[0].kill();
        world.advance(secs(3));
        servers[0].start_empty();

        world.within(secs(1), "it has the key again", || copies(&servers, &guard) == 3);
    }
}
