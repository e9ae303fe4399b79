//! Slots that move under holders and waiters.

use std::thread;

use tenure::{AcquireError, LossReason, NodeErrorKind};
use tenure_testkit::{Cluster, ServerKind, eventually, unique_key};

use super::{TTL, is_renewed, listen_at, lock, outlast};
use crate::{
    LIMIT,
    servers::{self, with_each_kind},
    wait::line::Line,
};

fn start(kind: ServerKind) -> Cluster {
    Cluster::builder(kind).replicas(0).start()
}

/// redisson/redisson#612
#[test]
fn a_lease_outlasts_a_stuck_migration_and_its_release_arrives_afterwards() {
    with_each_kind(|kind| {
        let cluster = start(kind);
        let key = unique_key("stuck");
        // Only an open client repeats a release.
        let holder = lock(&cluster.url(), &key).ttl(TTL);
        let guard = holder.acquire_within(LIMIT).unwrap();
        let number = guard.fencing_token().get();
        let mut line = Line::before(lock(&cluster.url(), &key));
        line.join(&lock(&cluster.url(), &key));
        let migration = cluster.begin_migration(&key);
        // This renewal declares the fence key, too.
        guard.extend(TTL + TTL / 8).unwrap();
        migration.move_key(&key);
        guard.extend(TTL + TTL / 4).unwrap();
        outlast(3 * TTL);
        // Only the release can free the lock within the test.
        guard.extend(crate::LONG).unwrap();
        let refusals = || migration.source().cmd(&["INFO", "errorstats"]);
        let before = refusals();
        drop(guard);
        eventually(LIMIT, "the release is refused", || refusals() != before);
        migration.finish();
        assert!(line.next().number > number);
    });
}

#[test]
fn a_free_lock_in_a_stuck_migration_is_not_granted_and_the_error_says_why() {
    let cluster = start(ServerKind::Redis70);
    let key = unique_key("free");
    let lock = lock(&cluster.url(), &key);
    let migration = cluster.begin_migration(&key);
    let AcquireError::NoQuorum(none) = lock.try_acquire().unwrap_err() else { panic!() };
    assert_eq!(none.failed[0].kind(), NodeErrorKind::Migrating, "{none}");
    assert!(none.failed[0].is_retryable() && none.aftermath().is_none(), "{none}");
    thread::scope(|scope| {
        let waiter = scope.spawn(|| lock.acquire_within(LIMIT).unwrap().release().unwrap());
        migration.finish();
        waiter.join().unwrap();
    });
}

/// The target would call the second lock gone, if the client went there for it, too.
#[test]
fn an_ask_concerns_only_its_own_lease() {
    let cluster = start(ServerKind::Redis70);
    let client = servers::connect(&cluster.url());
    let keys = ["{tag}:moved", "{tag}:stays"];
    let guards = keys.map(|key| client.lock(key).ttl(TTL).acquire_within(LIMIT).unwrap());
    let migration = cluster.begin_migration(keys[0]);
    migration.move_key(keys[0]);
    for _ in 0..2 {
        guards.iter().for_each(is_renewed);
    }
}

#[test]
fn waiters_keep_their_order_through_both_kinds_of_migration() {
    with_each_kind(|kind| {
        let cluster = start(kind);
        for is_atomic in [false, kind != ServerKind::Redis70] {
            let key = unique_key("order");
            let guard = lock(&cluster.url(), &key).acquire_within(LIMIT).unwrap();
            let mut line = Line::before(lock(&cluster.url(), &key));
            for _ in 0..4 {
                line.join(&lock(&cluster.url(), &key));
            }
            if is_atomic {
                cluster.migrate_atomically(&key);
            } else {
                cluster.begin_migration(&key).finish();
            }
            listen_at(cluster.primary_of(&key), &key, 4);
            guard.release().unwrap();
            line.was_served_in_order();
        }
    });
}

#[test]
fn a_key_is_watched_at_its_new_primary() {
    let cluster = start(ServerKind::Redis70);
    let key = unique_key("watched");
    let source = cluster.primary_of(&key);
    let guard = lock(&cluster.url(), &key).acquire_within(LIMIT).unwrap();
    eventually(LIMIT, "it is watched", || servers::calls(source, "client|caching") > 0);
    cluster.begin_migration(&key).finish();
    let target = cluster.primary_of(&key);
    eventually(LIMIT, "it is watched again", || servers::calls(target, "client|caching") > 0);
    target.cmd(&["DEL", &key]);
    eventually(LIMIT, "the loss is reported", || guard.ensure_held().is_err());
    assert_eq!(guard.lost(), LossReason::Gone);
}
