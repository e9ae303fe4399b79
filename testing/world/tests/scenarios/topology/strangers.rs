//! Addresses that have gone to the servers of somebody else.

use tenure_world::{Cluster, Instead, SentinelGroup, Server, Trouble, Value, World};

use crate::{ms, secs};

/// Another group with the same name for its primary, and a higher epoch.
fn other_group(world: &World) -> SentinelGroup {
    let group = world.sentinel_group(1);
    group.fail_over_to(&group.replicas().remove(0));
    group
}

#[test]
fn a_sentinel_of_another_group_at_a_known_address_is_not_followed() {
    for listed in [1, 3] {
        for holds in [false, true] {
            let world = World::new();
            let group = world.sentinel_group(1);
            let sentinels = group.sentinels();
            let alice = world.client("alice", &SentinelGroup::url_of(&sentinels[..listed]));
            let guard = world.finish(alice.lock("other").acquire()).unwrap();
            let _guard = holds.then_some(guard);
            world.advance(secs(5));

            let other = other_group(&world);
            sentinels[0].kill();
            other.sentinels()[0].take_address_of(&sentinels[0]);
            world.advance(secs(100));

            let _second = world.finish(alice.lock("k").acquire()).unwrap();
            assert!(group.primary().exists("k"));
            assert_eq!(other.primary().scripts(), 0);
        }
    }
}

#[test]
fn a_new_client_follows_the_group_that_has_most_of_its_addresses() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let sentinels = group.sentinels();
    let other = other_group(&world);
    sentinels[0].kill();
    other.sentinels()[0].take_address_of(&sentinels[0]);

    let alice = world.client("alice", &group.url());
    sentinels[1..].iter().for_each(|sentinel| alice.route_to(sentinel).delay(ms(20)));
    let _guard = world.finish(alice.lock("k").acquire()).unwrap();

    assert!(group.primary().exists("k"));
}

/// The sentinels still name the address, since they have not replaced the primary yet.
#[test]
fn another_server_at_the_address_of_a_dead_primary_grants_nothing() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let alice = world.client("alice", &group.url());
    drop(world.finish(alice.lock("k").acquire()).unwrap());
    world.advance(secs(5));

    let stranger = world.server();
    group.primary().kill();
    stranger.take_address_of(&group.primary());
    world.advance(secs(5));

    let error = world.finish(alice.lock("k").try_acquire()).unwrap_err().to_string();
    assert!(error.contains("is not the server that the sentinels know"), "{error}");
    group.fail_over_to(&group.replicas()[0]);
    let _guard = world.finish(alice.lock("k").acquire_within(secs(1))).unwrap();
    assert_eq!(stranger.scripts(), 0);
}

#[test]
fn a_group_that_is_set_up_anew_at_the_listed_addresses_is_accepted() {
    let world = World::new();
    let old = other_group(&world);
    let alice = world.client("alice", &old.url());
    drop(world.finish(alice.lock("k").acquire()).unwrap());
    world.advance(secs(5));

    let new = world.sentinel_group(0);
    for (old_sentinel, new_sentinel) in old.sentinels().iter().zip(new.sentinels()) {
        old_sentinel.kill();
        new_sentinel.take_address_of(old_sentinel);
    }

    let _guard = world.finish(alice.lock("k").acquire()).unwrap();
    assert!(new.primary().exists("k"));
}

#[test]
fn a_server_without_a_cluster_at_the_address_of_a_node_grants_nothing() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let alice = world.client("alice", &cluster.url());
    drop(world.finish(alice.lock("k").acquire()).unwrap());
    world.advance(secs(1));

    let stranger = world.server();
    cluster.primary_of("k").kill();
    stranger.take_address_of(&cluster.primary_of("k"));
    world.advance(ms(100));

    assert!(world.finish(alice.lock("k").try_acquire()).is_err());
    assert_eq!(stranger.scripts(), 0);
}

#[test]
fn a_new_client_follows_the_cluster_that_has_most_of_its_seeds() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let gone = cluster.replicas_of(&cluster.primary_of("k")).remove(0);
    gone.kill();
    let other = world.cluster(3, 1);
    other.nodes()[0].take_address_of(&gone);
    other.meet(&other.nodes()[0]);

    let seeds = [&[gone], &cluster.primaries()[..2]].concat();
    let alice = world.client("alice", &Cluster::url_of(&seeds));
    seeds[1..].iter().for_each(|seed| alice.route_to(seed).delay(ms(40)));
    let _guard = world.finish(alice.lock("k").acquire()).unwrap();

    assert!(cluster.primary_of("k").exists("k"));
}

#[test]
fn a_stranger_at_one_seed_is_not_accepted_while_the_cluster_is_out_of_reach() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let alice = world.client("alice", &cluster.url());
    drop(world.finish(alice.lock("k").acquire()).unwrap());
    world.advance(secs(1));

    let nodes = cluster.nodes();
    let other = world.cluster(1, 0);
    let stranger = other.primary_of("k");
    nodes[0].kill();
    stranger.take_address_of(&nodes[0]);
    other.meet(&stranger);
    nodes[1..].iter().for_each(|node| alice.route_to(node).partition());

    assert!(world.finish(alice.lock("k").acquire_within(secs(20))).is_err());
    assert_eq!(stranger.scripts(), 0);
}

/// Otherwise old and new clients would use different clusters, or the old ones none.
#[test]
fn one_leftover_node_does_not_hide_a_cluster_that_is_set_up_anew() {
    let world = World::new();
    let old = world.cluster(3, 0);
    let seeds = old.nodes();
    old.add_replica(&seeds[0]).isolate();
    let alice = world.client("alice", &Cluster::url_of(&seeds));
    drop(world.finish(alice.lock("k").acquire()).unwrap());
    world.advance(secs(1));

    let new = world.cluster(3, 0);
    for (old_node, new_node) in seeds.iter().zip(new.nodes()) {
        old_node.kill();
        new_node.take_address_of(old_node);
        new.meet(&new_node);
    }

    let _guard = world.finish(alice.lock("k").acquire_within(secs(2))).unwrap();
    assert!(new.primary_of("k").exists("k"));
}

/// For a moment, the stranger is the only sentinel to which she has a connection.
#[test]
fn a_stranger_is_not_followed_while_the_known_sentinels_are_reconnected() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let sentinels = group.sentinels();
    let alice = world.client("alice", &SentinelGroup::url_of(&sentinels[..1]));
    let guard = world.finish(alice.lock("k").acquire()).unwrap();
    let other = other_group(&world);
    sentinels[0].kill();
    other.sentinels()[0].take_address_of(&sentinels[0]);
    world.advance(ms(5_500));

    sentinels[1..].iter().for_each(Server::kill_clients);

    world.throughout(secs(30), "she holds the lock", || guard.ensure_held().is_ok());
    assert_eq!(other.primary().scripts(), 0);
}

/// It may be a stranger, so it gets no script either.
#[test]
fn a_node_that_hangs_or_is_busy_when_asked_for_its_map_is_not_used() {
    let busy = Instead::Reply(Value::Error(Trouble::Busy.error_text().to_owned()));
    for instead in [Instead::Nothing, busy] {
        let world = World::new();
        let cluster = world.cluster(3, 0);
        let primary = cluster.primary_of("k");
        primary.intercept(move |it| (it.command == "cluster|slots").then(|| instead.clone()));

        let alice = world.client("alice", &cluster.url());

        assert!(world.finish(alice.lock("k").acquire_within(secs(10))).is_err());
        assert_eq!(primary.scripts(), 0);
    }
}

#[test]
fn a_seed_without_a_cluster_is_a_wrong_address_unless_its_error_may_pass() {
    for trouble in [None, Some(Trouble::Busy)] {
        let world = World::new();
        let server = world.server();
        let refusal = trouble.map(|it| Instead::Reply(Value::Error(it.error_text().to_owned())));
        server.intercept(move |it| (it.command == "cluster|slots").then(|| refusal.clone())?);
        let alice = world.client("alice", &Cluster::url_of(&[server]));

        let error = world.finish(alice.lock("k").try_acquire()).unwrap_err();

        let is_wrong = error.to_string().contains("is neither a cluster node nor a sentinel");
        assert_eq!(is_wrong, trouble.is_none(), "{error}");
    }
}

/// Without its peers, nobody can tell a sentinel from a stranger. Only the user may waive that, by
/// withholding the permission.
#[test]
fn a_sentinel_may_hide_its_peers_but_not_fail_to_list_them() {
    for is_denied in [true, false] {
        let world = World::new();
        let group = world.sentinel_group(0);
        for sentinel in group.sentinels() {
            if is_denied {
                sentinel.deny("sentinel|sentinels");
            } else {
                let failure = Instead::Reply(Value::Error("ERR unexpected".to_owned()));
                sentinel.intercept(move |it| {
                    (it.command == "sentinel|sentinels").then(|| failure.clone())
                });
            }
        }

        let alice = world.client("alice", &group.url());

        assert_eq!(world.finish(alice.lock("k").try_acquire()).is_ok(), is_denied);
    }
}
