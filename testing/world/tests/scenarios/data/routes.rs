//! Data follows its lock to another connection or server.

use std::time::Duration;

use tenure::LockGuard;
use tenure_world::{Client, Instead, Server, Trouble, World, now, sleep};

use super::{LOG, MOMENT, NOT_WRITTEN, append, assert_unavailable, get, holder, is_data, setups};
use crate::{LONG, in_each, ms, secs};

/// They end at different points of the client's time limits.
const OUTAGES: [Duration; 6] = [ms(100), ms(1_300), ms(3_300), ms(5_600), ms(7_900), ms(16_000)];

/// A sale begins during an outage, and must succeed within a second of the first acquisition after
/// it. `end` ends the outage, and returns the primary.
#[track_caller]
fn assert_follows(
    world: &World,
    (alice, guard): &(Client, LockGuard),
    outage: Duration,
    end: impl FnOnce() -> Server,
) {
    let data = guard.data();
    let sale = alice.start(async move {
        get(data.clone(), LOG).await?;
        append(data, "b").await.map(|()| now())
    });
    let lock = alice.lock("{k}:probe").ttl(secs(3));
    let probe = alice.start(async move {
        while !matches!(lock.try_acquire().await, Ok(Some(_))) {
            sleep(ms(50)).await;
        }
        now()
    });
    world.advance(outage);
    let primary = end();
    let locked = world.now().max(world.finish(probe));
    let sold = world.finish(sale).unwrap();
    assert!(sold < locked + secs(1), "after {outage:?}: locks at {locked:?}, data at {sold:?}");
    assert_eq!(primary.get(LOG).unwrap(), "ab");
}

/// Tells a story for each outage, without and with the address's setting for replicas.
fn for_each_outage(story: impl Fn(&World, Duration, &str)) {
    for outage in OUTAGES {
        for query in ["", "?replicas=1"] {
            story(&World::new(), outage, query);
        }
    }
}

#[test]
fn data_returns_with_the_locks_after_a_restart() {
    in_each(setups(), |world, deployment| {
        let holder = holder(world, deployment.url(), LONG);
        let server = deployment.servers_of("k").remove(0);
        server.kill();
        assert_follows(world, &holder, secs(3), || {
            server.set_trouble(Some(Trouble::Loading));
            server.start_again();
            world.advance(secs(1));
            server.set_trouble(None);
            server
        });
    });
}

#[test]
fn data_leaves_a_silent_primary_of_sentinels_with_the_locks() {
    for_each_outage(|world, outage, query| {
        let group = world.sentinel_group(2);
        let holder = holder(world, &(group.url() + &query.replace('?', "&")), LONG);
        group.primary().unplug();
        assert_follows(world, &holder, outage, || {
            group.fail_over_to(&group.replicas().remove(0));
            group.primary()
        });
    });
}

#[test]
fn data_leaves_a_silent_primary_of_a_cluster_with_the_locks() {
    for_each_outage(|world, outage, query| {
        let cluster = world.cluster(3, 2);
        let holder = holder(world, &(cluster.url() + query), LONG);
        let old = cluster.primary_of("k");
        old.unplug();
        assert_follows(world, &holder, outage, || {
            cluster.elect(&cluster.replicas_of(&old).remove(0));
            cluster.primary_of("k")
        });
    });
}

#[test]
fn data_follows_the_address_of_a_silent_server_with_the_locks() {
    for_each_outage(|world, outage, query| {
        let old = world.server();
        let new = old.add_replica();
        let holder = holder(world, &(old.url() + query), LONG);
        old.unplug();
        assert_follows(world, &holder, outage, || {
            new.promote();
            _ = new.add_replica();
            new.take_address_of(&old);
            new
        });
    });
}

#[test]
fn a_commit_leaves_a_demoted_primary_before_the_lock_has_noticed() {
    let world = World::new();
    let old = world.server();
    let new = old.add_replica();
    let (_alice, guard) = holder(&world, &old.url(), LONG);

    old.fail_over_to(&new);
    world.finish(append(guard.data(), "b")).unwrap();
    assert_eq!(new.get(LOG).unwrap(), "ab");

    // Now the address leads to no primary.
    old.promote();
    new.replicate(&old);
    assert_unavailable(world.finish(append(guard.data(), "c")), NOT_WRITTEN);
}

/// The former primary still has the grant, so only the lock's new connection shows the change.
#[test]
fn data_leaves_a_former_primary_that_still_takes_writes() {
    for query in ["", "?replicas=1"] {
        let world = World::new();
        let old = world.server();
        let new = old.add_replica();
        let (_alice, guard) = holder(&world, &(old.url() + query), LONG);
        new.promote();
        _ = new.add_replica();
        new.take_address_of(&old);
        old.intercept(|it| it.runs("renew").then_some(Instead::HangUp));
        while world.finish(guard.extend(LONG)).is_err() {
            world.advance(MOMENT);
        }

        world.finish(append(guard.data(), "b")).unwrap();

        assert_eq!(new.get(LOG).unwrap(), "ab");
    }
}

#[test]
fn data_waits_briefly_for_a_migration_and_follows_its_slot() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let holder = holder(&world, &cluster.url(), LONG);
    let target = cluster.add_primary();
    let migration = cluster.begin_migration("k", &target);
    migration.move_key(LOG);

    let began = world.now();
    assert_unavailable(world.finish(append(holder.1.data(), "stuck")), NOT_WRITTEN);
    assert_eq!((world.now() - began).as_secs(), 2);

    assert_follows(&world, &holder, secs(1), || {
        migration.finish();
        target
    });
}

#[test]
fn no_data_goes_to_another_cluster_that_has_got_the_primarys_address() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let stranger = world.cluster(1, 0);
    let holder = holder(&world, &cluster.url(), LONG);
    let old = cluster.primary_of("k");
    let heir = stranger.primary_of("k");
    old.kill();
    heir.take_address_of(&old);
    stranger.meet(&heir);

    assert_follows(&world, &holder, secs(5), || {
        cluster.elect(&cluster.replicas_of(&old).remove(0));
        cluster.primary_of("k")
    });

    assert!(!heir.has_received(is_data));
}
