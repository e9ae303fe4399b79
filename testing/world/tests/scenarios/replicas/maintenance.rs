//! Planned failovers, and moves of a server. The former primary keeps running in each of them.

use tenure::{RedisCall, data::cmd};
use tenure_world::{Client, World};

use super::{GAVE_UP, LOG, MOMENT, Pair, STALL, append, counting, timed, warnings};
use crate::{
    LONG,
    lease::{hold, loss_of},
    ms, secs,
};

fn sell(world: &World, client: &Client, item: &str) {
    let guard = hold(world, &client.lock("k"));
    append(world, &guard, item).unwrap();
    world.finish(guard.release()).unwrap();
}

#[test]
fn a_replica_is_promoted_right_after_its_restart() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    pair.replica.kill();
    sell(&world, &alice, "a");
    pair.replica.start_empty();
    pair.replica.set_lag(ms(50));
    let guard = hold(&world, &alice.lock("k"));

    append(&world, &guard, "b").unwrap();

    assert_eq!(pair.replica.get(LOG).unwrap(), "ab");
}

#[test]
fn an_idle_client_follows_a_server_that_has_moved_to_a_new_host() {
    for had_replica in [false, true] {
        let world = World::new();
        let old = world.server();
        if had_replica {
            old.add_replica().kill();
        }
        let alice = world.client("alice", &old.url());
        sell(&world, &alice, "a");
        world.advance(secs(10));
        let new = old.add_replica();
        world.advance(secs(10));
        new.promote();
        new.take_address_of(&old);

        sell(&world, &alice, "b");

        assert_eq!(new.get(LOG).unwrap(), "ab", "it had a replica: {had_replica}");
    }
}

#[test]
fn a_new_process_does_not_wait_for_a_replica_that_has_left_before() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    pair.replica.kill();
    let alice = world.client("alice", &pair.url);

    let began = world.now();
    sell(&world, &alice, "a");

    assert!(world.now() - began < MOMENT);
    assert_eq!(warnings(&world, GAVE_UP), [""; 0]);
}

#[test]
fn a_client_with_rare_short_calls_gets_over_a_replica_that_has_gone() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    pair.replica.kill();
    let gets_lock_soon = || {
        let lock = alice.lock("k");
        let call = alice.start(async move { lock.try_acquire().await.unwrap().is_some() });
        world.advance(ms(1_500));
        let has_ended = call.is_finished();
        call.cancel();
        world.advance(secs(20));
        has_ended
    };

    assert_eq!([(); 3].map(|()| gets_lock_soon()), [false, true, true]);
}

#[test]
fn an_address_that_leads_to_both_primaries_does_not_lead_back() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    sell(&world, &alice, "a");
    pair.replica.promote();
    pair.replica.take_address_of(&pair.primary);
    drop(hold(&world, &alice.lock("other")));

    // Only the connections for data are new by now.
    pair.primary.take_address_of(&pair.replica);
    let lock = alice.lock("k");
    let sale = alice.start(async move {
        let guard = lock.acquire().await.unwrap();
        guard.data().commit([cmd("APPEND", LOG).arg("b")]).await.unwrap();
    });
    world.advance(ms(200));
    pair.replica.take_address_of(&pair.primary);
    world.finish(sale);
    assert_eq!(pair.replica.get(LOG).unwrap(), "ab");

    pair.primary.take_address_of(&pair.replica);
    world.advance(MOMENT);
    pair.replica.kill_clients();
    world.advance(MOMENT);
    let lock = alice.lock("another");
    let tried = alice.start(async move { lock.try_acquire().await });
    world.throughout(secs(4), "she waits", || !tried.is_finished());
    pair.replica.take_address_of(&pair.primary);
    let guard = world.finish(tried).unwrap().unwrap();
    assert_eq!(pair.replica.holders("another"), [guard.token().as_str()]);
    assert_eq!(pair.primary.get(LOG).unwrap(), "a");
}

#[test]
fn a_switchover_that_is_taken_back_stops_locks_for_15_seconds() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    pair.replica.promote();
    pair.replica.take_address_of(&pair.primary);
    sell(&world, &alice, "a");
    pair.primary.take_address_of(&pair.replica);
    pair.replica.kill();

    let (guard, took) = timed(&world, alice.lock("k").acquire());

    guard.unwrap().ensure_held().unwrap();
    assert!((secs(14)..secs(17)).contains(&took), "{took:?}");
}

/// As behind a proxy that leaves a server only once the sentinels have demoted it.
#[test]
fn two_replicas_that_leave_together_stop_locks_until_the_address_moves_or_for_15_seconds() {
    for does_address_move in [true, false] {
        let world = World::new();
        let pair = Pair::at_one_address(&world);
        let second = pair.primary.add_replica();
        let alice = counting(&world, "alice", &pair.url);
        pair.replica.promote();
        second.replicate(&pair.replica);
        let lock = alice.lock("k");
        let waiter = alice.start(async move { lock.acquire().await });

        world.throughout(secs(11), "she waits", || !waiter.is_finished());
        if does_address_move {
            pair.replica.take_address_of(&pair.primary);
        }

        world.within(STALL + secs(2), "she has the lock", || waiter.is_finished());
        let _guard = world.finish(waiter).unwrap();
        assert_eq!(pair.replica.exists("k"), does_address_move);
    }
}

#[test]
fn a_new_client_hears_a_distant_sentinel_only_if_a_replica_is_missing() {
    for is_failing_over in [false, true] {
        let world = World::new();
        let group = world.sentinel_group(2);
        let successor = group.replicas().remove(0);
        if is_failing_over {
            group.begin_failover_to(&successor);
        }
        let alice = world.client("alice", &group.url());
        // The first sentinel leads the failover.
        alice.route_to(&group.sentinels()[0]).delay(ms(25));
        let lock = alice.lock("k");

        let tried = alice.start(async move { lock.try_acquire().await });

        world.advance(if is_failing_over { secs(1) } else { ms(75) });
        assert_eq!(tried.is_finished(), !is_failing_over);
    }
}

#[test]
fn a_commit_over_the_users_connection_is_not_confirmed_after_a_lagging_replica_was_promoted() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    pair.replica.set_lag(secs(8));
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    assert_eq!(warnings(&world, GAVE_UP).len(), 1);
    world.advance(secs(9));
    pair.replica.promote();
    pair.replica.take_address_of(&pair.primary);
    world.finish(guard.extend(LONG)).unwrap();
    world.advance(secs(1));

    let commands = vec![["APPEND", LOG, "b"].map(Vec::from).into()];
    let call = world.finish(RedisCall::commit(&[guard.lease()], commands)).unwrap();
    let no_script = pair.primary.cmd(&call.request());
    world.finish(call.failed(no_script.error().unwrap())).unwrap();
    let reply = pair.primary.cmd(&call.request());
    let error = world.finish(call.committed(reply.text().unwrap().as_bytes())).unwrap_err();

    assert!(error.to_string().contains("may have been applied"), "{error}");
}

/// A client forgets the failures of a replica after 3 s, so renewals must be repeated sooner.
#[test]
fn a_lease_of_any_length_outlasts_a_replica_that_is_stopped() {
    for ttl in [10, 30, 50, 60, 90, 600].map(secs) {
        let world = World::new();
        let pair = Pair::at_one_address(&world);
        let alice = counting(&world, "alice", &pair.url);
        let guard = hold(&world, &alice.lock("k").ttl(ttl));
        pair.replica.kill();

        world.advance(ttl / 3 + STALL);

        assert_eq!(warnings(&world, GAVE_UP).len(), 1, "{ttl:?}");
        world.throughout(ttl, "she holds the lock", || loss_of(&guard).is_none());
    }
}
