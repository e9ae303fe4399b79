//! A replica that dies, freezes or lags stalls its clients briefly, and fails no call.

use std::time::Duration;

use tenure::data::cmd;
use tenure_world::{Client, Task, World, now, sleep};

use super::{
    GAVE_UP, LOG, MOMENT, PATIENCE, Pair, SLOW, STALL, append, assert_no_grant_for, counting,
    timed, warnings, with_each_pair,
};
use crate::{
    LONG,
    lease::{hold, loss_of},
    ms, secs,
};

/// Sells an item of its own each second, without waiting for its lock. Returns its slowest sale.
fn seller(client: &Client, item: u64, sales: usize) -> Task<Duration> {
    let lock = client.lock(format!("{{k}}{item}"));
    client.start(async move {
        let mut slowest = Duration::ZERO;
        sleep(ms(item * 3)).await;
        for _ in 0..sales {
            let began = now();
            let guard = lock.try_acquire().await.unwrap().unwrap();
            guard.data().commit([cmd("APPEND", LOG).arg("a")]).await.unwrap();
            guard.release().await.unwrap();
            slowest = slowest.max(now() - began);
            sleep(secs(1)).await;
        }
        slowest
    })
}

#[test]
fn hundreds_of_callers_outlast_the_restart_of_a_replica() {
    with_each_pair(|world, pair| {
        let alice = counting(world, "alice", &pair.url);
        let sellers: Vec<_> = (0..300).map(|item| seller(&alice, item, 3)).collect();
        // Some are between their grant and their commit.
        pair.replica.set_lag(ms(20));
        world.advance(ms(500));

        pair.replica.kill();
        world.advance(secs(5));
        pair.replica.start_empty();

        let slowest = sellers.into_iter().map(|it| world.finish(it)).max().unwrap();
        assert!((PATIENCE..STALL).contains(&slowest), "{slowest:?}");
        assert_eq!(pair.primary.get(LOG).unwrap().len(), 900);
        assert_eq!(warnings(world, GAVE_UP).len(), 1);
        assert!(!world.logs().iter().any(|it| it.message == "the connection to the server ended"));
    });
}

#[test]
fn hundreds_of_waiters_for_one_lock_outlast_a_dead_replica() {
    with_each_pair(|world, pair| {
        let clients = ["alice", "bob"].map(|name| counting(world, name, &pair.url));
        let mut buyers = Vec::new();
        for client in clients.iter().cycle().take(200) {
            let lock = client.lock("k");
            buyers.push(client.start(async move {
                let guard = lock.acquire_within(secs(30)).await.unwrap();
                guard.data().commit([cmd("APPEND", LOG).arg("a")]).await.unwrap();
            }));
        }
        world.until("some have bought", || pair.primary.get(LOG).is_some_and(|it| it.len() > 20));

        pair.replica.kill();

        // Each client finds out by itself, when its turn comes.
        world.within(2 * STALL, "all have bought", || buyers.iter().all(Task::is_finished));
        assert_eq!(pair.primary.get(LOG).unwrap().len(), 200);
    });
}

#[test]
fn a_try_with_a_short_ttl_outlasts_a_dead_replica_and_gets_a_valid_lease() {
    for ttl in [ms(100), ms(500), secs(2)] {
        with_each_pair(|world, pair| {
            let alice = counting(world, "alice", &pair.url);
            pair.replica.kill();

            let (guard, took) = timed(world, alice.lock("k").ttl(ttl).try_acquire());

            let guard = guard.unwrap().unwrap();
            assert!((PATIENCE..STALL).contains(&took), "{took:?} with a TTL of {ttl:?}");
            world.throughout(secs(3), "she holds the lock", || {
                loss_of(&guard).is_none() && pair.primary.holders("k") == [guard.token().as_str()]
            });
        });
    }
}

#[test]
fn a_lease_with_the_default_ttl_outlasts_a_dead_replica() {
    for held_for in [ms(1), secs(3), ms(3_400), secs(9)] {
        with_each_pair(|world, pair| {
            let alice = counting(world, "alice", &pair.url);
            let guard = hold(world, &alice.lock("k"));
            world.advance(held_for);

            pair.replica.kill();

            world.throughout(secs(30), "she holds the lock", || loss_of(&guard).is_none());
        });
    }
}

#[test]
fn a_short_lease_ends_for_its_holder_before_it_ends_at_a_replica_that_is_cut_off() {
    with_each_pair(|world, pair| {
        let alice = counting(world, "alice", &pair.url);
        let guard = hold(world, &alice.lock("k").ttl(secs(1)));

        pair.replica.isolate();

        world.throughout(secs(3), "the replica has each valid lease", || {
            pair.replica.exists("k") || loss_of(&guard).is_some()
        });
        assert!(loss_of(&guard).is_some());
    });
}

#[test]
fn a_replica_that_was_dead_counts_again_once_it_is_back() {
    with_each_pair(|world, pair| {
        let alice = counting(world, "alice", &pair.url);
        pair.replica.kill();
        let guard = hold(world, &alice.lock("k").ttl(secs(3)));
        let [advice] = &warnings(world, GAVE_UP)[..] else { panic!("not one warning") };
        assert!(advice.contains(&pair.replica.address()), "{advice}");

        pair.replica.start_empty();
        world.advance(secs(3));
        pair.replica.set_lag(ms(50));

        append(world, &guard, "a").unwrap();
        assert_eq!(pair.replica.get(LOG).unwrap(), "a");
    });
}

#[test]
fn a_frozen_replica_beside_a_healthy_one_counts_again_once_it_is_heard() {
    let world = World::new();
    let Pair { url, primary, replica } = Pair::at_one_address(&world);
    let frozen = primary.add_replica();
    let alice = counting(&world, "alice", &url);
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    frozen.freeze();
    append(&world, &guard, "a").unwrap();
    assert_eq!(warnings(&world, GAVE_UP).len(), 1);

    // It is back, and answers sooner than the one that counts.
    frozen.thaw();
    replica.set_lag(ms(50));
    append(&world, &guard, "b").unwrap();
    assert_eq!(replica.get(LOG).unwrap(), "ab");

    frozen.set_lag(ms(90));
    append(&world, &guard, "c").unwrap();
    assert_eq!(frozen.get(LOG).unwrap(), "abc");
}

#[test]
fn a_replica_that_acknowledges_but_lags_by_seconds_is_given_up() {
    with_each_pair(|world, pair| {
        let alice = counting(world, "alice", &pair.url);
        pair.replica.set_lag(secs(8));

        let (guard, took) = timed(world, alice.lock("k").try_acquire());

        assert!(guard.unwrap().is_some());
        assert!((PATIENCE..STALL).contains(&took), "{took:?}");
    });
}

/// It may be about to be promoted, and nobody can say otherwise.
#[test]
fn the_only_replica_at_one_address_may_be_silent_for_40_seconds() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    pair.replica.freeze();

    assert_no_grant_for(&world, &alice, secs(38));

    assert!(world.finish(alice.lock("k").try_acquire()).unwrap().is_some());
    assert_eq!(warnings(&world, GAVE_UP).len(), 1);
}

#[test]
fn a_migration_tool_neither_delays_a_write_nor_confirms_it() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let tool = pair.primary.add_migration_tool();
    tool.set_lag(secs(1));
    let alice = counting(&world, "alice", &pair.url);
    let (guard, took) = timed(&world, alice.lock("k").acquire());
    assert!(took < MOMENT, "{took:?}");

    tool.set_lag(Duration::ZERO);
    pair.replica.set_lag(ms(50));

    append(&world, &guard.unwrap(), "a").unwrap();
    assert_eq!(pair.replica.get(LOG).unwrap(), "a");
}

#[test]
fn a_distant_replica_is_reported_once_and_a_distant_primary_never() {
    for (lag, distance, expected) in [(ms(80), ms(0), 1), (ms(5), ms(40), 0)] {
        let world = World::new();
        let pair = Pair::at_one_address(&world);
        let alice = world.client("alice", &pair.url);
        pair.replica.set_lag(lag);
        alice.route_to(&pair.primary).delay(distance);

        for _ in 0..50 {
            let guard = hold(&world, &alice.lock("k"));
            append(&world, &guard, "a").unwrap();
            assert_eq!(pair.replica.get(LOG), pair.primary.get(LOG));
        }

        let advice = warnings(&world, SLOW);
        assert_eq!(advice.len(), expected);
        assert!(advice.iter().all(|it| it.contains("?replicas=N")), "{advice:?}");
    }
}
