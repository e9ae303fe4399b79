//! A waiter asks for a short hand-over while replicas count, and for its full TTL otherwise. The
//! count may change while it waits.

use std::time::Duration;

use tenure_world::{Client, Server, Task, World};

use super::{GAVE_UP, MOMENT, PATIENCE, Pair, STALL, counting, timed, warnings, with_each_pair};
use crate::{
    LONG,
    lease::{acquiring, hold, loss_of},
    ms, secs,
};

/// The longest stall of a whole queue: [`STALL`], after the second until a waiter's next look.
const QUEUE_STALL: Duration = STALL.saturating_add(secs(1));

#[test]
fn a_hand_over_counts_only_once_the_replica_has_it() {
    with_each_pair(|world, pair| {
        let [alice, bob] = ["alice", "bob"].map(|name| counting(world, name, &pair.url));
        let guard = hold(world, &alice.lock("k"));
        let waiter = acquiring(&bob, bob.lock("k"));
        world.advance(MOMENT);
        pair.replica.set_lag(ms(80));

        world.finish(guard.release()).unwrap();

        let guard = world.finish(waiter).unwrap();
        assert_eq!(pair.replica.holders("k"), [guard.token().as_str()]);
    });
}

#[test]
fn waiters_keep_their_order_while_a_dead_replica_is_given_up() {
    for ttl in [ms(150), secs(10)] {
        with_each_pair(|world, pair| {
            let [holder, clients @ ..] =
                ["holder", "alice", "bob", "carol"].map(|name| counting(world, name, &pair.url));
            let guard = hold(world, &holder.lock("k"));
            let mut waiters = Vec::new();
            for client in &clients {
                let lock = client.lock("k").ttl(ttl);
                waiters.push(client.start(async move { drop(lock.acquire().await.unwrap()) }));
                world.advance(MOMENT);
            }

            pair.replica.kill();
            world.finish(guard.release()).unwrap();

            world.throughout(PATIENCE - MOMENT, "all wait", || !waiters[0].is_finished());
            let are_served = || waiters.iter().all(Task::is_finished);
            world.within(QUEUE_STALL - PATIENCE, "all were served", are_served);
            assert!(waiters.is_sorted_by_key(Task::finished_at), "with a TTL of {ttl:?}");
        });
    }
}

#[test]
fn a_replica_that_fails_during_a_wait_delays_no_later_hand_over() {
    for (has_resp3, fail) in [(true, Server::kill as fn(&Server)), (false, Server::freeze)] {
        with_each_pair(|world, pair| {
            let failing = pair.primary.add_replica();
            if !has_resp3 {
                pair.primary.remove_command("hello");
            }
            let [alice, bob] = ["alice", "bob"].map(|name| counting(world, name, &pair.url));
            let guard = hold(world, &alice.lock("k").ttl(LONG));
            let waiter = acquiring(&bob, bob.lock("k"));
            world.advance(secs(5));
            assert_eq!(warnings(world, GAVE_UP), [""; 0]);

            fail(&failing);
            // A frozen replica counts as heard for two seconds more.
            world.advance(QUEUE_STALL + secs(2));
            pair.replica.set_lag(ms(80));
            world.finish(guard.release()).unwrap();

            let (guard, took) = timed(world, waiter);
            assert_eq!(pair.replica.holders("k"), [guard.unwrap().token().as_str()]);
            // At a single address, he has the grant confirmed again on a new connection.
            assert!(took < ms(300), "{took:?}");
            assert_eq!(warnings(world, GAVE_UP).len(), 1);
        });
    }
}

#[test]
fn a_hand_over_just_before_the_end_of_a_wait_outlasts_a_dead_replica() {
    with_each_pair(|world, pair| {
        let [alice, bob] = ["alice", "bob"].map(|name| counting(world, name, &pair.url));
        let guard = hold(world, &alice.lock("k"));
        let lock = bob.lock("k");
        let waiter = bob.start(async move { lock.acquire_within(secs(1)).await });
        world.advance(ms(900));

        pair.replica.kill();
        world.finish(guard.release()).unwrap();

        let (guard, took) = timed(world, waiter);
        assert_eq!(pair.primary.holders("k"), [guard.unwrap().token().as_str()]);
        assert!(took < STALL, "{took:?}");
    });
}

#[test]
fn a_short_hand_over_is_renewed_although_no_replica_counts_any_more() {
    with_each_pair(|world, pair| {
        let [alice, bob] = ["alice", "bob"].map(|name| counting(world, name, &pair.url));
        let guard = hold(world, &alice.lock("k").ttl(LONG));
        let waiter = acquiring(&bob, bob.lock("k").ttl(secs(30)));
        world.advance(MOMENT);
        pair.replica.kill();
        drop(hold(world, &bob.lock("{k}other")));
        assert_eq!(warnings(world, GAVE_UP).len(), 1);

        world.finish(guard.release()).unwrap();

        let guard = world.finish(waiter).unwrap();
        assert!(pair.primary.pttl("k") > 29_000, "{}", pair.primary.pttl("k"));
        bob.route_to(&pair.primary).partition();
        world.throughout(secs(31), "his key outlasts his lease", || {
            pair.primary.exists("k") || loss_of(&guard).is_some()
        });
    });
}

/// Gives a primary its first replica, and lets a client see that.
fn join_replica(world: &World, primary: &Server, client: &Client) -> Server {
    let replica = primary.add_replica();
    world.advance(secs(1));
    drop(hold(world, &client.lock("other")));
    replica
}

#[test]
fn a_full_hand_over_is_confirmed_by_a_replica_that_has_joined_during_the_wait() {
    let world = World::new();
    let primary = world.server();
    let [alice, bob] = ["alice", "bob"].map(|name| counting(&world, name, &primary.url()));
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    let waiter = acquiring(&bob, bob.lock("k").ttl(secs(30)));
    let replica = join_replica(&world, &primary, &bob);
    replica.set_lag(ms(80));

    world.finish(guard.release()).unwrap();

    let guard = world.finish(waiter).unwrap();
    assert_eq!(replica.holders("k"), [guard.token().as_str()]);
}

#[test]
fn a_waiter_without_a_limit_outlasts_a_long_partition() {
    let world = World::new();
    let Pair { url, primary, replica } = Pair::at_one_address(&world);
    primary.isolate();
    let alice = world.client("alice", &url);
    let waiter = acquiring(&alice, alice.lock("k"));
    world.throughout(secs(35), "she waits", || !waiter.is_finished());

    primary.rejoin();

    let guard = world.finish(waiter).unwrap();
    assert_eq!(replica.holders("k"), [guard.token().as_str()]);
}
