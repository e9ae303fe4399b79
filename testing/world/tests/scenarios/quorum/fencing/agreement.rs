//! Servers whose fencing tokens differ or are lost, and the fencing token of a lease on them.

use tenure::Token;
use tenure_world::{Server, World};

use super::{ahead, next_fencing_token};
use crate::{
    LONG, ms,
    quorum::{FENCE, KEY, catch_up, delete_key, flush, no_quorum, open, set},
    secs,
};

const TOKEN: &str = "0123456789abcdef0123456789abcdef@me";

fn token() -> Token {
    TOKEN.parse().unwrap()
}

fn set_fencing_token(server: &Server, fencing_token: u64) {
    set(server, FENCE, &fencing_token.to_string());
}

/// It may have granted the lock before or after the two others agreed.
#[test]
fn a_node_that_granted_a_smaller_number_is_raised_to_the_number_of_the_lease() {
    for behind in 0..3 {
        for is_last in [false, true] {
            let world = World::new();
            let servers = world.quorum(3);
            let ahead = ahead(&world);
            servers.iter().for_each(|server| set_fencing_token(server, ahead));
            set_fencing_token(&servers[behind], ahead - 5);
            let alice = world.client("alice", &servers.url());
            let slow = if is_last { behind } else { (behind + 1) % 3 };
            alice.route_to(&servers[slow]).delay_replies(ms(1));

            let guard = world.finish(alice.lock(KEY).ttl(LONG).acquire()).unwrap();

            assert_eq!(guard.fencing_token().get(), ahead + 1);
            world.advance(ms(10));
            assert_eq!(servers.having(FENCE, &(ahead + 1).to_string()), 3);
        }
    }
}

/// The next attempt takes one round trip, although one of the servers had lost the counter.
#[test]
fn a_release_brings_the_number_to_every_node() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.url());
    let guard = world.finish(alice.lock(KEY).ttl(LONG).acquire()).unwrap();
    let fencing_token = guard.fencing_token().get();
    catch_up(&world);
    set_fencing_token(&servers[1], 7);

    world.finish(guard.release()).unwrap();

    catch_up(&world);
    assert_eq!(servers.having(FENCE, &fencing_token.to_string()), 3);
}

/// One of the two available servers is behind: its fencing token may belong to an earlier lease.
#[test]
fn a_resumed_lease_has_no_smaller_number() {
    let world = World::new();
    let servers = world.quorum(3);
    let fencing_token = ahead(&world);
    for server in servers.iter() {
        set(server, KEY, TOKEN);
        set_fencing_token(server, fencing_token);
    }
    set_fencing_token(&servers[0], fencing_token - 1);
    servers[2].kill();

    let alice = world.client("alice", &servers.url());
    let guard = world.finish(alice.lock(KEY).ttl(LONG).resume(token())).unwrap().unwrap();

    assert_eq!(guard.fencing_token().get(), fencing_token);
    assert_eq!(servers[0].get(FENCE), Some(fencing_token.to_string()));
    world.finish(guard.release()).unwrap();
}

/// One server with the fencing token is not enough, either.
#[test]
fn a_lease_without_a_majority_for_its_number_is_not_resumed() {
    let world = World::new();
    let servers = world.quorum(3);
    set(&servers[0], KEY, TOKEN);
    set_fencing_token(&servers[0], ahead(&world));
    servers[1..].iter().for_each(Server::kill);

    let alice = world.client("alice", &servers.url());
    let none = no_quorum(world.finish(alice.lock(KEY).ttl(LONG).resume(token())));

    assert_eq!(none.failed.len(), 2, "{none:?}");
}

#[test]
fn inspect_reports_the_number_that_a_majority_knows() {
    let world = World::new();
    let servers = world.quorum(3);
    let lock = world.client("alice", &servers.url()).lock(KEY).ttl(LONG);
    let guard = world.finish(lock.acquire()).unwrap();
    catch_up(&world);

    // It was ahead of the two others when they agreed, and then loses the key.
    set_fencing_token(&servers[1], ahead(&world));
    assert_eq!(world.finish(lock.inspect()).unwrap().last_number, Some(guard.fencing_token()));
    delete_key(&servers[1]);
    assert_eq!(world.finish(lock.inspect()).unwrap().last_number, Some(guard.fencing_token()));
    world.finish(guard.release()).unwrap();
}

/// Servers lose data, fail and fall behind in turn, but no fencing token is ever smaller than an
/// earlier one.
#[test]
fn numbers_grow_over_flushes_restarts_and_clock_steps() {
    let world = World::new();
    let servers = world.quorum(3);
    let lock = world.client("alice", &servers.url()).lock(KEY).ttl(secs(5));
    let mut last = next_fencing_token(&world, &lock);

    for round in 0..12 {
        let server = &servers[round % 3];
        match round % 4 {
            0 => {
                flush(server);
                open(&world, server);
            }
            1 => {
                server.restart_empty();
                open(&world, server);
            }
            2 => server.freeze(),
            // What a clock leaves behind that was 1 000 s ahead.
            _ => set_fencing_token(server, last.get() + 1_000_000_000),
        }
        let guard = match round % 5 {
            4 => world.finish(lock.steal()).unwrap(),
            _ => world.finish(lock.acquire()).unwrap(),
        };
        assert!(guard.fencing_token() > last, "in round {round}");
        last = guard.fencing_token();
        world.finish(guard.release()).unwrap();
        server.thaw();
    }
}
