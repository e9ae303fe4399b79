//! Queues that are longer than what one script examines: 16 or 4 096 entries for a successor watch,
//! and 64 dead waiters.

use std::time::{Duration, SystemTime};

use tenure_world::{Server, World};

use super::line::{
    AT_ONCE, GRANT_TTL, Line, QUEUE, channels, hold, is_granted_to, lock, nothing_is_left,
};
use crate::{ms, secs};

/// A channel without a subscriber, as that of a killed process.
const KILLED: &str = "tenure:killed";

/// Adds the entries of so many waiters behind all others, without running their clients.
fn add_entries(world: &World, server: &Server, channel: &str, waiters: usize) {
    let now_us = world.wall_clock().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_micros();
    for ticket in (now_us..).take(waiters) {
        let entry = format!("{ticket:032x}@bob {channel} 1000");
        assert_eq!(server.cmd(&["ZADD", QUEUE, &ticket.to_string(), &entry]).int(), 1);
    }
    world.advance(Duration::from_micros(waiters as u64));
}

#[test]
fn a_stopped_process_costs_one_provisional_grant_however_long_its_queue() {
    for [before, behind] in [[15, 1], [16, 1], [17, 0], [17, 17], [4_097, 0]] {
        println!("{before} before her, {behind} behind her");
        let world = World::new();
        let server = world.server();
        let [alice, bob, carol] =
            ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
        let guard = hold(&world, &alice);
        Line::confirming(&world, &server).join(&bob);
        bob.stop();
        let of_bob = channels(&server).remove(0);
        add_entries(&world, &server, &of_bob, before - 1);
        let mut line = Line::confirming(&world, &server);
        line.ask(&carol);
        world.advance(AT_ONCE);
        add_entries(&world, &server, &of_bob, behind);

        world.finish(guard.release()).unwrap();

        assert!(is_granted_to(&server, "bob"));
        // Each request removes 64 entries.
        line.next_within(GRANT_TTL + AT_ONCE + ms(before as u64 / 64));
    }
}

#[test]
fn a_killed_process_costs_nothing_however_long_its_queue_and_whoever_releases() {
    for release in ["by the guard", "by token", "by force"] {
        for before in [63, 64, 65, 300] {
            println!("{before} before her, released {release}");
            let world = World::new();
            let server = world.server();
            let [alice, carol] = ["alice", "carol"].map(|it| world.client(it, &server.url()));
            let guard = hold(&world, &alice);
            add_entries(&world, &server, KILLED, before);
            let mut line = Line::at(&world, &server);
            line.join(&carol);

            match release {
                "by the guard" => world.finish(guard.release()).unwrap(),
                "by token" => world.finish(lock(&alice).release(&guard.detach())).unwrap(),
                _ => drop(world.finish(lock(&alice).force_release()).unwrap()),
            }
            // As at the end of a command.
            world.finish(tenure::Client::clone(&alice).close()).unwrap();
            alice.kill();

            line.next_within(AT_ONCE);
        }
    }
}

/// No release serves the queue, so the waiter must ask by itself, although it is far behind.
#[test]
fn a_holder_that_dies_with_its_many_waiters_is_followed_soon() {
    let world = World::new();
    let server = world.server();
    let [alice, carol] = ["alice", "carol"].map(|it| world.client(it, &server.url()));
    let _guard = world.finish(lock(&alice).ttl(secs(2)).acquire()).unwrap();
    add_entries(&world, &server, KILLED, 200);
    let mut line = Line::at(&world, &server);
    line.join(&carol);

    alice.kill();

    // A client's first waiter polls half a second after the expiry at the latest.
    line.all_within(secs(2) + ms(500) + AT_ONCE);
    assert!(nothing_is_left(&server));
}
