//! A service promotes a replica and moves the primary's name to it. The former primary keeps its
//! connections, and takes itself for a primary.

use tenure::{RedisCall, data::cmd};
use tenure_world::{Client, Server, World};

use super::{LOG, MOMENT, Pair, STALL, append, assert_no_grant_for, counting, timed};
use crate::{
    LONG,
    lease::{acquiring, hold, loss_of},
    ms, secs,
};

/// Returns the new primary's own replica.
fn replace_primary(Pair { primary, replica, .. }: &Pair) -> Server {
    replica.promote();
    replica.take_address_of(primary);
    replica.add_replica()
}

#[test]
fn grants_renewals_reads_and_commits_all_move_to_the_new_primary() {
    for is_cut_off in [false, true] {
        let world = World::new();
        let pair = Pair::at_one_address(&world);
        let alice = counting(&world, "alice", &pair.url);
        let held = hold(&world, &alice.lock("k"));
        append(&world, &held, "a").unwrap();
        if is_cut_off {
            pair.primary.isolate();
        }
        let follower = replace_primary(&pair);

        let (tried, took) = timed(&world, alice.lock("other").try_acquire());

        let tried = tried.unwrap().unwrap();
        assert!(took < STALL, "{took:?}");
        assert_eq!(follower.holders("other"), [tried.token().as_str()]);
        append(&world, &held, "b").unwrap();
        assert_eq!(follower.get(LOG).unwrap(), "ab");
        assert_eq!(world.finish(held.data().read::<String>(cmd("GET", LOG))).unwrap(), "ab");
        world.throughout(secs(30), "she holds the lock at the new primary", || {
            loss_of(&held).is_none() && pair.replica.exists("k")
        });
        assert_eq!(alice.route_to(&pair.primary).connections(), 0);
    }
}

#[test]
fn a_client_that_only_renews_moves_its_reads_and_its_release_too() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    let guard = hold(&world, &alice.lock("k"));
    append(&world, &guard, "a").unwrap();
    pair.primary.isolate();
    replace_primary(&pair);
    pair.replica.cmd(&["SET", LOG, "new"]);

    world.throughout(secs(12), "she holds the lock", || loss_of(&guard).is_none());

    assert_eq!(world.finish(guard.data().read::<String>(cmd("GET", LOG))).unwrap(), "new");
    world.finish(guard.release()).unwrap();
    assert!(!pair.replica.exists("k"));
}

#[test]
fn a_commit_that_only_the_former_primary_has_is_not_confirmed() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    append(&world, &guard, "a").unwrap();
    replace_primary(&pair);

    let error = append(&world, &guard, "b").unwrap_err();

    assert!(error.to_string().contains("may have been applied"), "{error}");
    assert_eq!(pair.primary.get(LOG).unwrap(), "ab");
    assert_eq!(pair.replica.get(LOG).unwrap(), "a");
}

#[test]
fn a_hand_over_at_the_former_primary_makes_no_second_holder() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let [alice, bob] = ["alice", "bob"].map(|name| counting(&world, name, &pair.url));
    let first = hold(&world, &alice.lock("k").ttl(secs(2)));
    let waiter = acquiring(&bob, bob.lock("k"));
    world.advance(MOMENT);
    pair.primary.isolate();
    replace_primary(&pair);
    let carol = world.client("carol", &pair.url);
    let stolen = world.finish(carol.lock("k").ttl(LONG).steal()).unwrap();

    _ = world.finish(first.release());

    world.throughout(secs(60), "bob waits", || !waiter.is_finished());
    world.finish(stolen.release()).unwrap();
    // He still counts the promoted replica, and has to give that up.
    world.within(STALL, "bob is served by the new primary", || waiter.is_finished());
}

#[test]
fn a_waiter_that_has_long_missed_the_promoted_replica_takes_no_lock_at_the_former_primary() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &(pair.url.clone() + "?replicas=0"));
    let bob = counting(&world, "bob", &pair.url);
    let first = hold(&world, &alice.lock("k").ttl(LONG));
    let waiter = acquiring(&bob, bob.lock("k"));
    world.advance(secs(1));
    replace_primary(&pair);
    world.advance(secs(10));

    world.finish(first.release()).unwrap();

    assert!(pair.replica.exists("k"), "the release has reached the new primary");
    world.throughout(secs(30), "bob waits", || !waiter.is_finished());
    assert_eq!(bob.route_to(&pair.primary).connections(), 0);
}

#[test]
fn a_commit_beside_the_write_that_gives_up_the_promoted_replica_is_at_the_new_primary_or_unknown() {
    // A renewal gives the replica up at once, or after a `WAIT` of a second if that is only silent.
    let at_once = (0..150).step_by(2).map(|delay| (false, delay));
    let after_a_wait = (900..1200).step_by(2).map(|delay| (true, delay));
    for (is_cut_off, delay) in at_once.chain(after_a_wait) {
        let world = World::new();
        let pair = Pair::at_one_address(&world);
        let [alice, bob] = ["alice", "bob"].map(|name| counting(&world, name, &pair.url));
        _ = hold(&world, &alice.lock("awaited").ttl(LONG)).detach();
        let _waiter = acquiring(&bob, bob.lock("awaited"));
        let [guard, other] = ["k", "other"].map(|key| hold(&world, &bob.lock(key).ttl(LONG)));
        append(&world, &guard, "a").unwrap();
        if is_cut_off {
            pair.primary.isolate();
        }
        pair.replica.promote();
        pair.replica.take_address_of(&pair.primary);
        world.advance(secs(8));
        // So the link for locks is still reconnecting when the other one gives the replica up.
        bob.route_to(&pair.replica).delay(ms(10));

        let _renewal = bob.start(async move { (other.extend(LONG).await, other) });
        world.advance(ms(delay));
        let committed = append(&world, &guard, "b");

        let has_it = pair.replica.get(LOG).unwrap() == "ab";
        assert!(has_it || committed.is_err(), "after {delay} ms, cut off: {is_cut_off}");
    }
}

#[test]
fn a_first_commit_that_reaches_the_new_primary_leaves_no_link_at_the_former_one() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    pair.primary.isolate();
    world.finish(alice.lock("other").try_acquire()).unwrap_err();
    pair.replica.promote();
    pair.replica.take_address_of(&pair.primary);

    append(&world, &guard, "a").unwrap();

    let tried = world.finish(alice.lock("another").try_acquire()).unwrap().unwrap();
    assert_eq!(pair.replica.holders("another"), [tried.token().as_str()]);
}

#[test]
fn a_commit_over_the_users_connection_to_the_former_primary_is_not_confirmed() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    append(&world, &guard, "a").unwrap();
    pair.replica.promote();
    pair.replica.take_address_of(&pair.primary);
    world.finish(guard.extend(LONG)).unwrap();

    let commands = vec![["APPEND", LOG, "b"].map(Vec::from).into()];
    let call = world.finish(RedisCall::commit(&[guard.lease()], commands)).unwrap();
    let no_script = pair.primary.cmd(&call.request());
    world.finish(call.failed(no_script.error().unwrap())).unwrap();
    let reply = pair.primary.cmd(&call.request());
    let error = world.finish(call.committed(reply.text().unwrap().as_bytes())).unwrap_err();

    assert_eq!(pair.primary.get(LOG).unwrap(), "ab");
    assert!(error.to_string().contains("may have been applied"), "{error}");
}

/// As in a rolling upgrade: the replica restarts, and then takes over.
#[test]
fn a_client_that_has_missed_the_return_of_its_replica_follows_it_after_its_promotion() {
    for is_waiting in [false, true] {
        let world = World::new();
        let pair = Pair::at_one_address(&world);
        let alice = counting(&world, "alice", &pair.url);
        let bob = counting(&world, "bob", &(pair.url.clone() + "?replicas=0"));
        pair.replica.kill();
        drop(world.finish(alice.lock("other").try_acquire()).unwrap());
        let first = hold(&world, &bob.lock("k").ttl(LONG));
        let waiter = is_waiting.then(|| acquiring(&alice, alice.lock("k")));
        world.advance(secs(2));
        pair.replica.start_empty();
        pair.replica.replicate(&pair.primary);
        world.advance(secs(20));
        pair.replica.promote();
        pair.replica.take_address_of(&pair.primary);
        pair.replica.cmd(&["DEL", "k"]);

        world.finish(first.release()).unwrap();
        let waiter = waiter.unwrap_or_else(|| acquiring(&alice, alice.lock("k")));
        world.within(STALL, "alice has the lock", || waiter.is_finished());

        let guard = world.finish(waiter).unwrap();
        append(&world, &guard, "a").unwrap();
        assert_eq!(pair.replica.get(LOG).as_deref(), Some("a"), "waiting: {is_waiting}");
    }
}

/// Returns a client that has given up the only replica.
fn without_replica(world: &World, pair: &Pair) -> Client {
    let alice = counting(world, "alice", &pair.url);
    pair.replica.kill();
    drop(world.finish(alice.lock("other").try_acquire()).unwrap());
    alice
}

/// The pause lets the acquisition take a look along.
fn sell_after_a_second(world: &World, client: &Client, item: &str) {
    world.advance(secs(1));
    let guard = hold(world, &client.lock("k"));
    append(world, &guard, item).unwrap();
    world.finish(guard.release()).unwrap();
}

/// The former primary shows no sign of this move.
#[test]
fn a_client_follows_an_address_that_moves_long_after_its_replica_was_given_up() {
    for (seconds_before, seconds_to_follow) in [(1, 1), (30, 4), (300, 11)] {
        let world = World::new();
        let pair = Pair::at_one_address(&world);
        let alice = without_replica(&world, &pair);
        pair.replica.start_empty();
        pair.replica.promote();
        (0..seconds_before).for_each(|_| sell_after_a_second(&world, &alice, "a"));
        pair.replica.take_address_of(&pair.primary);

        for _ in 0..seconds_to_follow {
            world.advance(secs(1));
            drop(world.finish(alice.lock("other").try_acquire()).unwrap());
        }

        sell_after_a_second(&world, &alice, "b");
        assert_eq!(pair.replica.get(LOG).as_deref(), Some("b"), "after {seconds_before} s");
    }
}

#[test]
fn the_checks_of_an_address_that_stays_are_few_and_disturb_nothing() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = without_replica(&world, &pair);
    let route = alice.route_to(&pair.primary);
    let connects_in_a_minute = || {
        let before = route.connects();
        (0..60).for_each(|_| sell_after_a_second(&world, &alice, "a"));
        route.connects() - before
    };
    connects_in_a_minute();
    connects_in_a_minute();
    let connections = route.connections();

    assert!((5..=6).contains(&connects_in_a_minute()));
    route.refuse();
    assert!(connects_in_a_minute() <= 6);
    assert_eq!(route.connections(), connections);

    route.heal();
    pair.replica.start_empty();
    pair.replica.replicate(&pair.primary);
    connects_in_a_minute();
    assert_eq!(connects_in_a_minute(), 0);
}

#[test]
fn a_commit_that_reaches_the_new_primary_before_its_lock_is_no_bad_input() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = without_replica(&world, &pair);
    pair.replica.start_empty();
    pair.replica.promote();
    let guard = hold(&world, &alice.lock("k"));
    pair.replica.take_address_of(&pair.primary);

    let error = append(&world, &guard, "a").unwrap_err();

    assert!(error.to_string().contains("retry after the failover"), "{error}");
}

#[test]
fn a_client_waits_through_the_detection_of_a_partition() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    pair.primary.isolate();
    assert_no_grant_for(&world, &alice, secs(30));
    // A new client sees a replica that was heard within 40 s.
    assert_no_grant_for(&world, &world.client("bob", &pair.url), secs(5));

    let follower = replace_primary(&pair);

    let guard = world.finish(alice.lock("k").try_acquire()).unwrap().unwrap();
    assert_eq!(follower.holders("k"), [guard.token().as_str()]);
}

#[test]
fn a_primary_that_dies_takes_no_confirmed_commit_with_it() {
    for (query, expected) in [("", Some("a")), ("?replicas=0", None)] {
        let world = World::new();
        let pair = Pair::at_one_address(&world);
        let alice = counting(&world, "alice", &(pair.url.clone() + query));
        let guard = hold(&world, &alice.lock("k"));
        pair.replica.set_lag(ms(500));
        append(&world, &guard, "a").unwrap();

        pair.primary.kill();
        replace_primary(&pair);

        assert_eq!(pair.replica.get(LOG).as_deref(), expected);
    }
}
