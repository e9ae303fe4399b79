//! Sources that disagree about the topology.

use tenure_world::{Cluster, SentinelGroup, World};

use crate::{ms, secs};

/// valkey-io/valkey#2158. `SENTINEL MONITOR` resets the epoch, so only their number tells the
/// sentinels that were told from the one that was not.
#[test]
fn two_sentinels_outvote_one_within_an_epoch() {
    let world = World::new();
    let group = world.sentinel_group(0);
    let alice = world.client("alice", &group.url());
    let first = world.finish(alice.lock("k").ttl(secs(3)).acquire()).unwrap();

    let successor = group.primary().add_replica();
    successor.promote();
    group.monitor(&successor, &group.sentinels()[..2]);

    world.advance(secs(4));
    let bob = world.client("bob", &group.url());
    let second = world.finish(bob.lock("k").try_acquire()).unwrap();
    assert!(second.is_none() || first.ensure_held().is_err(), "there are two holders");
    assert!(first.ensure_held().is_ok(), "the successor has her key");
}

/// redis/node-redis#3237.
#[test]
fn a_discovered_sentinel_is_asked_again_after_its_restart() {
    let world = World::new();
    let group = world.sentinel_group(2);
    let sentinels = group.sentinels();
    let alice = world.client("alice", &SentinelGroup::url_of(&sentinels[..1]));
    let guard = world.finish(alice.lock("k").ttl(secs(24)).acquire()).unwrap();
    for discovered in &sentinels[1..] {
        world.advance(secs(1));
        discovered.restart();
    }

    world.advance(secs(4));
    sentinels[0].kill();
    group.primary().kill();
    group.fail_over_to(&group.replicas()[0]);

    world.throughout(secs(60), "she holds the lock", || guard.ensure_held().is_ok());
}

/// redis/redis#3138.
#[test]
fn a_stale_seed_does_not_hide_the_healthy_ones() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let primary = cluster.primary_of("k");
    let stale = cluster.replicas_of(&primary).remove(0);
    stale.isolate();
    cluster.forget(&stale);
    // All other nodes come back at new addresses, as pods do.
    for node in cluster.nodes() {
        node.change_address();
        cluster.meet(&node);
    }

    let seeds = [vec![stale], cluster.primaries()].concat();
    let alice = world.client("alice", &Cluster::url_of(&seeds));
    let acquired = world.finish(alice.lock("k").acquire_within(secs(15)));

    assert!(acquired.is_ok(), "she has not found the cluster: {acquired:?}");
}

/// Whichever sentinel answers first, or is the only one in its address.
#[test]
fn a_new_client_takes_no_lock_where_only_a_stale_sentinel_points() {
    for listed in [1, 3] {
        let world = World::new();
        let group = world.sentinel_group(0);
        let sentinels = group.sentinels();
        let old = group.primary();
        let successor = old.add_replica();
        successor.promote();
        group.monitor(&successor, &sentinels[1..]);

        let alice = world.client("alice", &SentinelGroup::url_of(&sentinels[..listed]));
        alice.route_to(&sentinels[2]).delay(ms(10));
        let _guard = world.finish(alice.lock("k").acquire()).unwrap();

        assert!(successor.exists("k"));
        assert_eq!(old.scripts(), 0);
    }
}

/// The cut-off sentinel calls its peers down, but the client can reach them.
#[test]
fn a_new_client_asks_the_peers_that_its_only_sentinel_has_lost() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let stale = group.sentinels().remove(0);
    stale.isolate();
    group.fail_over_to(&group.replicas()[0]);

    let alice = world.client("alice", &SentinelGroup::url_of(&[stale]));
    let _guard = world.finish(alice.lock("k").acquire()).unwrap();

    assert!(group.primary().exists("k"));
}

#[test]
fn a_new_client_takes_no_lock_on_the_word_of_one_sentinel_that_has_lost_its_primary() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let sentinels = group.sentinels();
    let old = group.primary();
    sentinels[0].isolate();
    group.fail_over_to(&group.replicas()[0]);

    let alice = world.client("alice", &group.url());
    sentinels[1..].iter().for_each(|sentinel| alice.route_to(sentinel).refuse());

    let error = world.finish(alice.lock("k").try_acquire()).unwrap_err().to_string();
    assert!(error.contains("has lost contact with its primary"), "{error}");
    assert_eq!(old.scripts(), 0);
}

/// The address has its name, and its peers announce another one.
#[test]
fn a_sentinel_with_two_names_has_one_vote() {
    let world = World::new();
    let group = world.sentinel_group(0);
    let sentinels = group.sentinels();
    let url = format!("redis-sentinel://{}?master_name=locks", sentinels[0].add_name("by-name"));
    let alice = world.client("alice", &url);
    let _guard = world.finish(alice.lock("k").ttl(secs(3)).acquire()).unwrap();

    let old = group.primary();
    let successor = old.add_replica();
    successor.promote();
    group.monitor(&successor, &sentinels[1..]);

    world.advance(secs(5));
    assert!(successor.exists("k"), "she does not renew at the primary of the majority");
    assert!(!old.exists("k"));
}

/// `SENTINEL MONITOR` has reset the epoch of the two that the operator could reach.
#[test]
fn a_higher_epoch_with_a_dead_primary_yields_to_a_majority() {
    let world = World::new();
    let group = world.sentinel_group(1);
    group.fail_over_to(&group.replicas()[0]);
    let alice = world.client("alice", &group.url());
    drop(world.finish(alice.lock("k").acquire()).unwrap());

    group.primary().kill();
    let successor = world.server();
    group.monitor(&successor, &group.sentinels()[1..]);

    let _guard = world.finish(alice.lock("k").acquire_within(secs(2))).unwrap();
    assert!(successor.exists("k"));
}

/// The former primary takes writes until it notices that it is cut off. The majority decides
/// without the permission for `CLUSTER INFO`, too.
#[test]
fn a_new_client_takes_no_lock_at_a_first_seed_that_was_replaced() {
    for other_seeds in [0, 2] {
        for shows_epochs in [false, true] {
            let world = World::new();
            let cluster = world.cluster(3, 1);
            let old = cluster.primary_of("k");
            old.isolate();
            cluster.elect(&cluster.replicas_of(&old)[0]);
            if !shows_epochs {
                cluster.nodes().iter().for_each(|node| node.deny("cluster|info"));
            }

            let mut seeds = cluster.primaries();
            seeds.truncate(other_seeds);
            seeds.insert(0, old.clone());
            let alice = world.client("alice", &Cluster::url_of(&seeds));
            let _guard = world.finish(alice.lock("k").acquire()).unwrap();

            assert!(cluster.primary_of("k").exists("k"));
            assert_eq!(old.scripts(), 0);
        }
    }
}

/// Only the elected node has the new epoch.
#[test]
fn the_newest_epoch_of_a_cluster_wins_over_a_majority() {
    let world = World::new();
    let cluster = world.cluster(1, 2);
    let old = cluster.primary_of("k");
    let [lagging, successor] = cluster.replicas_of(&old).try_into().unwrap();
    old.isolate();
    lagging.isolate();
    cluster.elect(&successor);

    let alice = world.client("alice", &cluster.url());
    let _guard = world.finish(alice.lock("k").acquire()).unwrap();

    assert!(successor.exists("k"));
}

/// Its first request leaves before the client knows that the address is that of a cluster's node.
#[test]
fn a_client_of_one_node_leaves_it_at_once_if_the_others_have_replaced_it() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let old = cluster.primary_of("k");
    old.isolate();
    cluster.elect(&cluster.replicas_of(&old)[0]);

    let alice = world.client("alice", &(old.url() + "?replicas=0"));
    let first = world.finish(alice.lock("k").acquire()).unwrap();

    world.within(ms(10), "the loss is reported", || first.ensure_held().is_err());
    let _second = world.finish(alice.lock("k").acquire()).unwrap();
    assert!(cluster.primary_of("k").exists("k"));
}

/// The node has the right map, but refuses every request.
#[test]
fn a_client_of_one_node_that_is_cut_off_uses_the_others() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let node = cluster.replicas_of(&cluster.primary_of("k")).remove(0);
    node.isolate();
    world.advance(secs(20));

    // The node is the only replica of her lock's primary.
    let alice = world.client("alice", &(node.url() + "?replicas=0"));
    let guard = world.finish(alice.lock("k").ttl(secs(3)).acquire_within(secs(2))).unwrap();

    world.throughout(secs(60), "she holds the lock", || guard.ensure_held().is_ok());
}
