//! A user who may not run `INFO`, as with the rule `+@all -@dangerous`.

use tenure_world::{Client, World};

use super::{
    GAVE_UP, LOG, MOMENT, PATIENCE, Pair, STALL, append, counting, timed, warnings, with_each_pair,
};
use crate::{lease::hold, ms, secs};

fn blind(world: &World, pair: &Pair) -> Client {
    pair.primary.deny("info");
    counting(world, "alice", &pair.url)
}

#[test]
fn each_commit_waits_for_the_replica() {
    with_each_pair(|world, pair| {
        let alice = blind(world, pair);
        let guard = hold(world, &alice.lock("k"));
        pair.replica.set_lag(ms(50));

        append(world, &guard, "a").unwrap();

        assert_eq!(pair.replica.get(LOG).unwrap(), "a");
    });
}

#[test]
fn the_first_grant_of_a_client_with_a_password_waits_for_the_replica() {
    let world = World::new();
    let Pair { primary, replica, .. } = Pair::at_one_address(&world);
    primary.deny("info");
    primary.require_password("secret");
    replica.set_lag(ms(50));
    let alice = world.client("alice", &format!("redis://:secret@{}", primary.address()));

    let guard = hold(&world, &alice.lock("k"));

    assert_eq!(replica.holders("k"), [guard.token().as_str()]);
}

#[test]
fn a_frozen_replica_stalls_one_call() {
    with_each_pair(|world, pair| {
        let alice = blind(world, pair);
        pair.replica.freeze();

        let (guard, took) = timed(world, alice.lock("k").try_acquire());

        assert!(guard.unwrap().is_some());
        assert!((PATIENCE..STALL).contains(&took), "{took:?}");
        for _ in 0..50 {
            world.advance(secs(1));
            let (guard, took) = timed(world, alice.lock("k").try_acquire());
            assert!(guard.unwrap().is_some() && took < MOMENT, "{took:?}");
        }
        assert_eq!(warnings(world, GAVE_UP).len(), 1);
    });
}

#[test]
fn without_replicas_a_sale_takes_no_further_round_trip() {
    let world = World::new();
    let primary = world.server();
    primary.deny("info");
    let alice = counting(&world, "alice", &primary.url());
    let guard = hold(&world, &alice.lock("k"));
    append(&world, &guard, "a").unwrap();
    world.finish(guard.release()).unwrap();
    alice.route_to(&primary).delay_requests(ms(50));

    let began = world.now();
    let guard = hold(&world, &alice.lock("k"));
    append(&world, &guard, "b").unwrap();
    world.finish(guard.release()).unwrap();

    assert_eq!((world.now() - began).as_millis() / 50, 3);
}

/// No run ID shows that only one of the client's two links has followed the address.
#[test]
fn grants_move_with_the_address_although_the_former_primary_keeps_running() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    pair.replica.deny("info");
    let alice = blind(&world, &pair);
    pair.replica.promote();
    pair.replica.take_address_of(&pair.primary);

    let (guard, took) = timed(&world, alice.lock("k").try_acquire());

    assert_eq!(pair.replica.holders("k"), [guard.unwrap().unwrap().token().as_str()]);
    assert!(took < STALL, "{took:?}");
}
