//! A release reaches every server that may have the key, however late.

use tenure::{Lock, Token, error::ReleaseError};
use tenure_world::World;

use super::{
    FENCE, KEY, acquire_and_release, becomes_free, catch_up, delete_key, set, warm_client,
};
use crate::{LONG, ms, secs};

/// The server keeps its key over the restart, and no operation uses it any more.
#[test]
fn releases_that_a_server_missed_are_repeated_when_it_returns() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.url());
    let keys: Vec<_> = (0..20).map(|index| format!("k{index}")).collect();
    let acquire = |key| world.finish(alice.lock(key).ttl(LONG).acquire()).unwrap();
    let guards: Vec<_> = keys.iter().map(acquire).collect();
    catch_up(&world);

    servers[1].kill();
    guards.into_iter().for_each(|guard| world.finish(guard.release()).unwrap());
    // So long that every pending request has failed.
    world.advance(secs(3));
    servers[1].start_again();

    assert!(keys.iter().all(|key| servers[1].exists(key)));
    world.within(ms(1_250), "all are released", || keys.iter().all(|key| servers.is_free(key)));
}

/// A server that was down when the lock was granted cannot have the key, so it gets no request.
#[test]
fn a_release_is_repeated_only_for_a_server_that_may_have_the_key() {
    for has_key in [true, false] {
        let world = World::new();
        let servers = world.quorum(3);
        let alice = world.client("alice", &servers.url());
        if !has_key {
            servers[2].kill();
        }
        let guard = world.finish(alice.lock(KEY).ttl(secs(60)).acquire()).unwrap();
        catch_up(&world);
        if has_key {
            servers[2].kill();
        }

        world.finish(guard.release()).unwrap();

        world.advance(secs(3));
        servers[2].start_again();
        world.advance(secs(3));
        assert_eq!(servers[2].has_received(|it| it.runs("release")), has_key);
    }
}

/// The server has lost the script that requests the key. The release with its full text follows.
#[test]
fn a_request_refused_by_noscript_is_not_resent_after_its_undo() {
    let world = World::new();
    let servers = world.quorum(3);
    let lock = world.client("alice", &servers.url()).lock(KEY).ttl(LONG);
    servers.iter().for_each(|server| set(server, KEY, "another's"));
    assert!(world.finish(lock.try_acquire()).unwrap().is_none());
    catch_up(&world);
    let third = &servers[2];
    delete_key(third);
    assert!(third.cmd(&["SCRIPT", "FLUSH"]).is_ok());

    third.freeze();
    assert!(world.finish(lock.try_acquire()).unwrap().is_none(), "two of three refuse");
    catch_up(&world);
    third.take_received();
    third.thaw();

    world.advance(secs(3));
    let received = third.take_received();
    let request = received.iter().find(|it| it.runs("acquire")).unwrap();
    assert!(request.reply.error().unwrap().starts_with("NOSCRIPT"));
    assert!(!third.exists(KEY));
}

/// The replies of the two others decide, and the release to the third is in transit.
#[test]
fn a_hung_server_delays_neither_inspect_nor_a_release_by_token() {
    let world = World::new();
    let servers = world.quorum(3);
    let lock = world.client("alice", &servers.url()).lock(KEY).ttl(LONG);
    let token = world.finish(lock.acquire()).unwrap().detach();
    catch_up(&world);

    servers[1].freeze();
    let began = world.now();
    assert!(world.finish(lock.inspect()).unwrap().held.is_some());
    world.finish(lock.release(&token)).unwrap();
    assert!(world.finish(lock.inspect()).unwrap().held.is_none());

    assert!(world.now() - began < ms(2), "{:?}", world.now() - began);
    assert!(servers[1].exists(KEY));
    servers[1].thaw();
    becomes_free(&world, &servers);
}

/// The request for the key is still in transit when the lock is released.
#[test]
fn a_release_follows_the_request_for_the_key() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.url());

    servers[0].freeze();
    acquire_and_release(&world, &alice.lock(KEY).ttl(LONG));
    servers[0].thaw();

    catch_up(&world);
    assert!(servers[0].exists(FENCE), "it has granted the lock");
    assert!(servers.is_free(KEY));
}

/// The node already has the key, and is unreachable until the lock is released.
#[test]
fn a_resumed_lease_is_released_on_a_node_that_was_unreachable() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.url());
    let token = world.finish(alice.lock(KEY).ttl(LONG).acquire()).unwrap().detach();
    let bob = world.client("bob", &servers.url());
    let route = bob.route_to(&servers[2]);

    route.black_hole();
    let guard = world.finish(bob.lock(KEY).ttl(LONG).resume(token)).unwrap().unwrap();
    world.finish(guard.release()).unwrap();
    let connects = route.connects();
    world.until("he tries the third server again", || route.connects() > connects);
    assert!(servers[2].exists(KEY));
    route.heal();

    becomes_free(&world, &servers);
}

/// Alice detaches her lease before the third server has got her request, and Bob releases it.
fn released_elsewhere(release: impl AsyncFn(&Lock, Token)) {
    let world = World::new();
    let servers = world.quorum(3);
    let third = &servers[2];
    let alice = warm_client(&world, "alice", &servers);
    let bob = world.client("bob", &servers.url());

    alice.route_to(third).hold_requests();
    let token = world.finish(alice.lock(KEY).ttl(LONG).acquire()).unwrap().detach();
    world.finish(release(&bob.lock(KEY).ttl(LONG), token));
    catch_up(&world);
    third.take_received();
    alice.route_to(third).heal();

    world.throughout(secs(3), "the lock stays free", || servers.is_free(KEY));
    assert!(third.has_received(|it| it.runs("acquire")));
}

#[test]
fn a_late_request_of_a_detached_lease_creates_no_released_key() {
    released_elsewhere(async |lock, token| lock.release(&token).await.unwrap());
}

#[test]
fn a_late_request_of_a_resumed_lease_creates_no_released_key() {
    released_elsewhere(async |lock, token| {
        let guard = lock.resume(token).await.unwrap().unwrap();
        guard.release().await.unwrap();
    });
}

/// An earlier release that reached a majority proves that the lock is free, whatever the others
/// reply.
#[test]
fn a_majority_recognises_a_second_release_with_one_server_silent_or_behind() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.url());
    let lock = alice.lock(KEY).ttl(LONG);
    let token = world.finish(lock.acquire()).unwrap().detach();
    catch_up(&world);

    alice.route_to(&servers[2]).black_hole();
    world.finish(lock.release(&token)).unwrap();
    let again = world.finish(lock.release(&token));
    assert!(matches!(again, Err(ReleaseError::AlreadyReleased { .. })), "{again:?}");
    assert!(servers[2].exists(KEY), "the network has dropped both releases");

    alice.route_to(&servers[2]).heal();
    let again = world.finish(lock.release(&token));
    assert!(matches!(again, Err(ReleaseError::AlreadyReleased { .. })), "{again:?}");
    becomes_free(&world, &servers);
}
