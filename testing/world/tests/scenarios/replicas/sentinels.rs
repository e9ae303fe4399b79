//! Sentinels say whether silent replicas are at fault, or may be about to replace their primary.

use tenure_world::{Client, SentinelGroup, Server, World};

use super::{
    GAVE_UP, LOG, PATIENCE, STALL, append, assert_no_grant_for, counting, timed, warnings,
};
use crate::{
    lease::{hold, loss_of},
    ms, secs,
};

/// Promotes a replica. The client's next try must succeed there.
#[track_caller]
fn assert_follows(world: &World, group: &SentinelGroup, client: &Client, successor: &Server) {
    group.fail_over_to(successor);
    world.advance(ms(100));
    let guard = world.finish(client.lock("k").try_acquire()).unwrap().unwrap();
    assert_eq!(successor.holders("k"), [guard.token().as_str()]);
}

#[test]
fn a_primary_that_is_cut_off_grants_nothing_however_long_that_lasts() {
    for keeps_replica in [false, true] {
        let world = World::new();
        let group = world.sentinel_group(2);
        let primary = group.primary();
        let [near, far] = &group.replicas()[..] else { panic!("not two replicas") };
        let alice = counting(&world, "alice", &group.url());

        primary.isolate();
        if keeps_replica {
            near.isolate_with(&primary);
            group.sentinels()[2].isolate_with(&primary);
        }

        assert_no_grant_for(&world, &alice, secs(90));
        assert_follows(&world, &group, &alice, far);
    }
}

#[test]
fn a_primary_whose_links_are_reset_and_then_stay_cut_grants_nothing() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let alice = counting(&world, "alice", &group.url());

    group.primary().isolate();
    group.primary().kill_replica_links();

    assert_no_grant_for(&world, &alice, secs(10));
    // The primary lists no replica, but the sentinels miss it.
    assert_no_grant_for(&world, &world.client("bob", &group.url()), secs(25));
    assert_follows(&world, &group, &alice, &group.replicas()[0]);
}

/// The client may switch to the new primary between the old one's grant and the caller's next step.
#[test]
fn a_grant_that_arrives_with_the_news_of_a_failover_is_not_used() {
    for lead_us in (0..600).step_by(50) {
        let world = World::new();
        let group = world.sentinel_group(1);
        let successor = group.replicas().remove(0);
        let alice = counting(&world, "alice", &group.url());
        let _in_use = hold(&world, &alice.lock("other"));
        let route = alice.route_to(&group.primary());
        group.primary().isolate();
        route.hold_replies();
        let lock = alice.lock("k");
        let tried = alice.start(async move { lock.try_acquire().await });
        world.advance(ms(1));

        group.fail_over_to(&successor);
        world.advance(std::time::Duration::from_micros(lead_us));
        // The client finds the sentinels' answers first, and the grant right behind them.
        alice.stop();
        world.advance(ms(1));
        route.heal();
        world.advance(ms(1));
        alice.go_on();

        let guard = world.finish(tried).unwrap().unwrap();
        assert_eq!(successor.holders("k"), [guard.token().as_str()], "{lead_us} µs");
    }
}

#[test]
fn a_reset_of_the_links_alone_costs_no_time() {
    let world = World::new();
    let group = world.sentinel_group(2);
    let alice = counting(&world, "alice", &group.url());

    group.primary().kill_replica_links();

    let (guard, took) = timed(&world, alice.lock("k").try_acquire());
    assert!(guard.unwrap().is_some());
    assert!(took < ms(10), "{took:?}");
}

#[test]
fn a_manual_failover_loses_no_confirmed_commit() {
    for replicas in [1, 2] {
        let world = World::new();
        let group = world.sentinel_group(replicas);
        let successor = group.replicas().remove(0);
        let alice = counting(&world, "alice", &group.url());
        let guard = hold(&world, &alice.lock("k"));
        append(&world, &guard, "a").unwrap();

        group.begin_failover_to(&successor);
        let data = guard.data();
        let commit = alice
            .start(async move { data.commit([tenure::data::cmd("APPEND", LOG).arg("b")]).await });
        let lock = alice.lock("other");
        let tried = alice.start(async move { lock.try_acquire().await });
        world.throughout(secs(1), "both wait", || !commit.is_finished() && !tried.is_finished());
        group.fail_over_to(&successor);

        let error = world.finish(commit).unwrap_err();
        assert!(error.to_string().contains("may have been applied"), "{error}");
        assert_eq!(successor.get(LOG).unwrap(), "a");
        let tried = world.finish(tried).unwrap().unwrap();
        assert_eq!(successor.holders("other"), [tried.token().as_str()]);
        world.throughout(secs(30), "she holds the lock", || loss_of(&guard).is_none());
    }
}

/// The promoted replica has left the primary's list, so only the leader's flag shows it.
#[test]
fn a_client_that_starts_during_a_manual_failover_gets_its_lock_from_the_new_primary() {
    for replicas in [1, 2] {
        let world = World::new();
        let group = world.sentinel_group(replicas);
        let successor = group.replicas().remove(0);
        group.begin_failover_to(&successor);

        let alice = world.client("alice", &group.url());
        let lock = alice.lock("k");
        let tried = alice.start(async move { lock.try_acquire().await });
        world.throughout(secs(1), "she waits", || !tried.is_finished());
        group.fail_over_to(&successor);

        let guard = world.finish(tried).unwrap().unwrap();
        assert_eq!(successor.holders("k"), [guard.token().as_str()]);
    }
}

#[test]
fn a_frozen_replica_is_given_up_while_most_sentinels_hear_the_primary() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let alice = counting(&world, "alice", &group.url());
    group.sentinels()[0].kill();

    group.replicas()[0].freeze();

    let (guard, took) = timed(&world, alice.lock("k").try_acquire());
    assert!(guard.unwrap().is_some());
    assert!((PATIENCE..STALL).contains(&took), "{took:?}");
}

#[test]
fn a_sentinel_under_two_names_does_not_vouch_twice() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let primary = group.primary();
    let [near, far, _] = &group.sentinels()[..] else { panic!("not three sentinels") };
    let names = [near.add_name("alias"), near.address(), far.address()];
    let url = format!("redis-sentinel://{}?master_name=locks", names.join(","));
    let alice = counting(&world, "alice", &url);

    primary.isolate();
    near.isolate_with(&primary);

    assert_no_grant_for(&world, &alice, secs(35));
}

#[test]
fn sentinels_that_hide_their_pings_leave_the_decision_to_the_primarys_list() {
    let world = World::new();
    let group = world.sentinel_group(1);
    group.hide_pings();
    let replica = group.replicas().remove(0);
    let alice = counting(&world, "alice", &group.url());
    replica.freeze();
    assert_no_grant_for(&world, &alice, secs(20));
    assert_eq!(warnings(&world, GAVE_UP), [""; 0]);

    replica.kill();

    let (guard, took) = timed(&world, alice.lock("k").try_acquire());
    assert!(guard.unwrap().is_some());
    assert!(took < STALL, "{took:?}");
}
