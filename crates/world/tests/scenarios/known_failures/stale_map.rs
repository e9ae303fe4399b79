//! A map that has changed while nothing went wrong for the client.

use tenure_world::{Instead, Value, World};

use crate::secs;

/// redis/lettuce#672.
#[test]
#[should_panic(expected = "her first try has failed")]
fn an_idle_client_gets_its_first_lock_after_a_failover() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let alice = world.client("alice", &cluster.url());
    drop(world.finish(alice.lock("k").acquire()).unwrap());
    world.advance(secs(1));

    let primary = cluster.primary_of("k");
    primary.kill();
    world.advance(secs(5));
    cluster.elect(&cluster.replicas_of(&primary)[0]);
    world.advance(secs(10));

    let acquired = world.finish(alice.lock("k").try_acquire());
    assert!(matches!(acquired, Ok(Some(_))), "her first try has failed: {acquired:?}");
}

/// redis/redis#6174. Pods get the addresses of dead ones.
#[test]
#[should_panic(expected = "there are two holders")]
fn a_node_of_another_cluster_at_a_known_address_grants_nothing() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let alice = world.client("alice", &cluster.url());
    drop(world.finish(alice.lock("k").acquire()).unwrap());
    world.advance(secs(1));

    let primary = cluster.primary_of("k");
    primary.kill();
    world.advance(secs(2));
    cluster.elect(&cluster.replicas_of(&primary)[0]);
    let bob = world.client("bob", &cluster.url());
    let _held = world.finish(bob.lock("k").acquire_within(secs(5))).unwrap();
    world.cluster(1, 0).primary_of("k").take_address_of(&primary);

    let second = world.finish(alice.lock("k").try_acquire());
    assert!(!matches!(second, Ok(Some(_))), "there are two holders");
}

/// redis/go-redis#513. Her own shard comes last, so nothing makes her read the map before then.
#[test]
#[should_panic(expected = "that she holds the lock")]
fn a_holder_follows_a_rolling_replacement_of_all_nodes() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let alice = world.client("alice", &cluster.url());
    let guard = world.finish(alice.lock("a").ttl(secs(30)).acquire()).unwrap();

    for key in ["b", "c", "a"] {
        let old = cluster.primary_of(key);
        let successor = cluster.add_replica(&old);
        world.advance(secs(15));
        cluster.fail_over_to(&successor);
        cluster.forget(&old);
        old.kill();
    }

    world.throughout(secs(60), "she holds the lock", || guard.ensure_held().is_ok());
}

/// redis/go-redis#1914. Managed services give the successor the name of the old primary.
#[test]
#[should_panic(expected = "that she holds the lock")]
fn a_redirection_to_the_same_address_leads_to_a_new_connection() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let alice = world.client("alice", &cluster.url());
    let guard = world.finish(alice.lock("k").acquire()).unwrap();

    let primary = cluster.primary_of("k");
    let successor = cluster.replicas_of(&primary).remove(0);
    successor.take_address_of(&primary);
    cluster.meet(&successor);
    cluster.fail_over_to(&successor);

    world.throughout(secs(30), "she holds the lock", || guard.ensure_held().is_ok());
}

/// `?` stands for a node whose address the answering one does not know.
#[test]
#[should_panic(expected = "asked the same node again")]
fn a_redirection_to_an_unknown_host_does_not_lead_to_the_answering_one() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let alice = world.client("alice", &cluster.url());
    drop(world.finish(alice.lock("b").acquire()).unwrap());
    world.advance(secs(1));
    let source = cluster.primary_of("b");
    cluster.begin_migration("b", &cluster.primary_of("c")).finish();
    let moved = Value::Error("MOVED 3300 ?:6379".to_owned());
    source.intercept(move |command| command.is_script().then(|| Instead::Reply(moved.clone())));

    let acquired = world.finish(alice.lock("b").try_acquire());

    let scripts = source.take_received().iter().filter(|it| it.reply.error().is_some()).count();
    assert_eq!(scripts, 1, "she has asked the same node again");
    assert!(matches!(acquired, Ok(Some(_))), "{acquired:?}");
}
