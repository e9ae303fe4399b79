//! A server that may have lost a lock votes again when that lock must have expired.

use std::time::Duration;

use tenure::error::NodeErrorKind;
use tenure_world::{Server, World};

use crate::{
    ms,
    quorum::{KEY, acquire_and_release, all_vote, each, failures, flush, no_quorum},
    secs,
};

const TTL: Duration = secs(2);

/// How long a forgotten lock may last: its TTL, and 1 % and 2 ms for the drift.
const CLOSURE: Duration = ms(2_022);

/// Three servers without a marker, and their address.
fn new_servers(world: &World) -> ([Server; 3], String) {
    let servers = [(); 3].map(|()| world.server());
    let address = servers.each_ref().map(Server::url).join(",");
    (servers, address)
}

/// Each lock decides which servers may vote, by the longest TTL that any client uses for it.
#[test]
fn a_new_server_votes_once_every_lost_lock_has_expired() {
    let world = World::new();
    let (servers, address) = new_servers(&world);
    let alice = world.client("alice", &address);
    let long = alice.lock(KEY).max_ttl(secs(3_600));
    let short = alice.lock(KEY).ttl(TTL).max_ttl(TTL);

    let none = no_quorum(world.finish(long.try_acquire()));
    assert_eq!(failures(&none.failed), each(&servers, NodeErrorKind::Restarted));
    assert_eq!(none.failed[0].votes_in(), Some(ms(3_636_002)));

    // An endless wait continues here. It would end if a server had never been reached.
    acquire_and_release(&world, &short);
    assert!((CLOSURE..CLOSURE + secs(1)).contains(&world.now()), "{:?}", world.now());
    assert!(all_vote(&world, &short));
    assert_eq!(no_quorum(world.finish(long.try_acquire())).granted, 0);
}

/// Many short-lived clients, which share no knowledge.
#[test]
fn three_new_servers_vote_for_short_lived_clients_after_the_max_ttl() {
    let world = World::new();
    let (_, address) = new_servers(&world);
    let visit = || {
        let visitor = world.client("visitor", &address);
        world.finish(visitor.lock(KEY).ttl(TTL).max_ttl(TTL).try_acquire())
    };

    while world.now() < CLOSURE {
        let left = CLOSURE - world.now();
        let none = no_quorum(visit());
        assert_eq!(none.failed.len(), 3);
        for error in &none.failed {
            assert!(error.votes_in().unwrap().abs_diff(left) <= ms(1), "{left:?}: {error:?}");
        }
        world.advance(ms(505));
    }

    assert!(visit().unwrap().is_some());
}

/// Alice holds the lock on two of three servers, of which one forgets it. Bob can reach only that
/// one and the third.
#[test]
fn a_server_that_forgot_a_holder_votes_again_when_the_lease_has_ended() {
    let follow_an_empty_server = |world: &World, server: &Server| {
        server.replicate(&world.server());
        server.promote();
    };
    let ways_to_forget: [fn(&World, &Server); 3] =
        [|_, server| server.restart_empty(), |_, server| flush(server), follow_an_empty_server];
    for forget in ways_to_forget {
        let world = World::new();
        let servers = world.quorum(3);
        let alice = world.client("alice", &servers.url());
        let bob = world.client("bob", &servers.url());
        alice.route_to(&servers[2]).refuse();
        bob.route_to(&servers[0]).refuse();
        let hers = world.finish(alice.lock(KEY).ttl(TTL).max_ttl(TTL).acquire()).unwrap();
        // She is not told.
        alice.unplug();

        forget(&world, &servers[1]);
        assert!(!servers[1].exists(KEY));

        let lock = bob.lock(KEY).ttl(TTL).max_ttl(TTL);
        no_quorum(world.finish(lock.try_acquire()));
        world.advance(CLOSURE - ms(2));
        no_quorum(world.finish(lock.try_acquire()));
        world.advance(ms(3));
        let his = world.finish(lock.try_acquire()).unwrap().unwrap();
        assert!(hers.ensure_held().is_err());
        assert!(his.fencing_token() > hers.fencing_token());
    }
}

/// An ineligible and an unreachable server decide each attempt before the third one has answered.
#[test]
fn an_endless_wait_for_a_new_server_continues_beside_a_distant_one() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.volatile_url());
    alice.route_to(&servers[0]).delay_replies(ms(150));
    flush(&servers[1]);
    servers[2].kill();

    acquire_and_release(
        &world,
        &alice.lock(KEY).ttl(secs(5)).max_ttl(secs(5)).node_limit(secs(20)),
    );

    assert!(world.now() > secs(5), "{:?}", world.now());
}
