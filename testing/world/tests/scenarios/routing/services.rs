//! Services that hide a cluster behind one address, or turn RESP3 off.

use tenure::{LossReason, error::ErrorKind, inspect::Level};
use tenure_core::topology::Slot;
use tenure_world::{Instead, Server, Value, World};

use super::{Line, MOMENT, has_refused, hold};
use crate::{LONG, secs};

/// redisson/redisson#6867
#[test]
fn no_lease_is_lost_behind_a_proxy_that_hides_a_cluster() {
    let world = World::new();
    let server = world.cluster(1, 0).primary_of("k");
    server.hide_cluster();
    let alice = world.client("alice", &server.url());
    let guards: Vec<_> =
        (0..20).map(|index| hold(&world, &alice, &format!("k{index}"), secs(3))).collect();
    // Only the server's report can show its loss within the story.
    let watched = hold(&world, &alice, "watched", LONG);

    world.throughout(secs(9), "she holds all locks", || {
        guards.iter().all(|guard| guard.ensure_held().is_ok())
    });
    assert!(has_refused(&server, "CROSSSLOT"));
    assert_eq!(server.calls("cluster|slots"), 0, "the disguise works");

    server.cmd(&["DEL", "watched"]);
    world.within(MOMENT, "the loss is reported", || watched.ensure_held().is_err());
    assert_eq!(world.finish(watched.lost()), LossReason::Gone);
}

/// spring-projects/spring-integration#10471
#[test]
fn waiters_are_notified_where_a_channel_must_be_in_the_slot_of_its_script() {
    let world = World::new();
    let server = world.cluster(1, 0).primary_of("k");
    server.require_password("secret");
    server.intercept(|command| {
        let slot = Slot::of(command.keys.first()?);
        let mut words = command.arguments.iter().flat_map(|word| word.split(|byte| *byte == b' '));
        let is_elsewhere = words.any(|word| word.ends_with(b":2") && Slot::of(word) != slot);
        let refusal = Value::Error("CROSSSLOT a channel of another slot".to_owned());
        is_elsewhere.then_some(Instead::Reply(refusal))
    });
    let url = server.url().replace("//", "//:secret@");
    let alice = world.client("alice", &url);
    let guard = hold(&world, &alice, "k", LONG);
    let line = Line::of(&world, 5, &url, "k");
    let messages = server.calls("spublish");

    line.serve_after(&world, guard);

    assert!(server.calls("spublish") >= messages + 5);
    let nodes = world.finish(alice.lock("k").nodes()).unwrap();
    assert_eq!(nodes.first().unwrap().level, Some(Level::A));
}

/// Locks at several shards are renewed, and a waiter is served after a failover.
fn works_in_resp2(world: &World, url: &str, servers: &[Server], fail_over: impl FnOnce()) {
    servers.iter().for_each(|server| server.remove_command("hello"));
    let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, url));
    let others = ["a", "b", "c", "d"].map(|key| hold(world, &alice, key, secs(9)));
    let guard = hold(world, &alice, "k", LONG);
    let lock = bob.lock("k");
    let waiter = bob.start(async move { lock.acquire().await });
    world.advance(secs(1));
    assert_eq!(
        world.finish(alice.lock("k").nodes()).unwrap().first().unwrap().level,
        Some(Level::B)
    );

    fail_over();

    world
        .throughout(secs(20), "she holds all", || others.iter().all(|it| it.ensure_held().is_ok()));
    world.finish(guard.release()).unwrap();
    world.within(MOMENT, "he has the lock", || waiter.is_finished());
    drop(world.finish(waiter).unwrap());
}

#[test]
fn a_cluster_works_without_resp3() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let replica = cluster.replicas_of(&cluster.primary_of("k")).remove(0);
    works_in_resp2(&world, &cluster.url(), &cluster.nodes(), || cluster.fail_over_to(&replica));
}

#[test]
fn sentinels_work_without_resp3() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let servers = [group.sentinels(), group.replicas(), vec![group.primary()]].concat();
    works_in_resp2(&world, &group.url(), &servers, || {
        group.fail_over_to(&group.replicas().remove(0));
    });
}

#[test]
fn without_resp3_a_single_server_is_neither_a_cluster_nor_a_sentinel() {
    let world = World::new();
    let server = world.server();
    server.remove_command("hello");
    let at = server.address();
    for url in [format!("redis-cluster://{at}"), format!("redis-sentinel://{at}?master_name=m")] {
        let error = world.finish(world.client("alice", &url).lock("k").acquire()).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid, "{url}: {error}");
    }
}
