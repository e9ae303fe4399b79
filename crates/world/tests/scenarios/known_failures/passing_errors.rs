//! Errors that pass, or that say nothing about the outcome.

use tenure_world::{ProxyKind, World};

use crate::{LONG, secs};

#[test]
#[should_panic(expected = "her wait has ended")]
fn an_unlimited_wait_outlasts_a_migration() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let alice = world.client("alice", &cluster.url());
    let migration = cluster.begin_migration("b", &cluster.primary_of("c"));

    let lock = alice.lock("b");
    let waiting = alice.start(async move { lock.acquire().await });
    world.advance(secs(5));
    migration.finish();

    let acquired = world.finish(waiting);
    assert!(acquired.is_ok(), "her wait has ended: {acquired:?}");
}

/// envoyproxy/envoy#17571.
#[test]
#[should_panic(expected = "not logged in")]
fn a_proxy_that_demands_auth_before_hello_gets_it() {
    let world = World::new();
    let proxy = world.proxy(ProxyKind::Envoy, &[world.server()]);
    proxy.require_password("secret");
    let alice = world.client("alice", &format!("redis://:secret@{}", proxy.address()));

    let acquired = world.finish(alice.lock("k").acquire());

    assert!(acquired.is_ok(), "she is not logged in: {acquired:?}");
}

#[test]
#[should_panic(expected = "not logged in")]
fn the_default_user_logs_in_at_a_proxy_that_has_no_users() {
    let world = World::new();
    let proxy = world.proxy(ProxyKind::Twemproxy, &[world.server()]);
    proxy.require_password("secret");
    let alice = world.client("alice", &format!("redis://default:secret@{}", proxy.address()));

    let acquired = world.finish(alice.lock("k").acquire());

    assert!(acquired.is_ok(), "she is not logged in: {acquired:?}");
}

#[test]
#[should_panic(expected = "that the replica has no key")]
fn a_refused_attempt_leaves_no_key_at_a_writable_replica() {
    let world = World::new();
    let replica = world.server().add_replica();
    replica.accept_writes_as_replica();
    let alice = world.client("alice", &replica.url());

    assert!(world.finish(alice.lock("k").ttl(LONG).try_acquire()).is_err());

    world.within(secs(5), "the replica has no key", || !replica.exists("k"));
}
