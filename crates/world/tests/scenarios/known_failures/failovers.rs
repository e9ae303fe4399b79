//! What a client leaves behind in a failover.

use tenure_world::{Task, World};

use crate::{LONG, ms, secs};

/// redis/redis#6062. The old primary takes writes after the sentinels have promoted its replica.
#[test]
#[should_panic(expected = "that the lock is free")]
fn a_release_that_reached_only_the_old_primary_is_repeated_at_the_new_one() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let alice = world.client("alice", &group.url());
    let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
    for sentinel in group.sentinels() {
        alice.route_to(&sentinel).delay(ms(500));
    }

    let successor = group.replicas().remove(0);
    group.fail_over_to(&successor);
    world.finish(guard.release()).unwrap();

    assert!(successor.exists("k"), "the control: the release has missed it");
    world.within(secs(5), "the lock is free", || !successor.exists("k"));
}

#[test]
#[should_panic(expected = "that she waits once")]
fn a_failover_queues_no_waiter_twice() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let primary = cluster.primary_of("k");
    primary.cmd(&["SET", "k", "another library", "PX", "600000"]);
    let alice = world.client("alice", &cluster.url());
    let lock = alice.lock("k");
    let _waiting = alice.start(async move { lock.acquire().await });
    world.until("she waits", || primary.waiters("k").len() == 1);

    let successor = cluster.replicas_of(&primary).remove(0);
    cluster.fail_over_to(&successor);

    world.throughout(secs(5), "she waits once", || successor.waiters("k").len() == 1);
}

/// With `?replicas=1`, no grant counts while the replica is away.
#[test]
#[should_panic(expected = "served out of order")]
fn waiters_keep_their_order_while_a_replica_restarts() {
    let world = World::new();
    let primary = world.server();
    let replica = primary.add_replica();
    let url = primary.url() + "?replicas=1";
    let guard = world.finish(world.client("holder", &url).lock("k").acquire()).unwrap();
    let mut waiters = Vec::new();
    for name in ["alice", "bob", "carol", "dave", "erin"] {
        let client = world.client(name, &url);
        let lock = client.lock("k");
        waiters
            .push(client.start(async move { drop(lock.acquire_within(secs(60)).await.unwrap()) }));
        world.advance(ms(10));
    }

    replica.kill();
    world.finish(guard.release()).unwrap();
    world.advance(secs(4));
    replica.start_again();

    world.until("all were served", || waiters.iter().all(Task::is_finished));
    assert!(waiters.is_sorted_by_key(Task::finished_at), "they were served out of order");
}

/// Without `CLIENT KILL`, a request of an ended connection may arrive after those of the next one.
#[test]
#[should_panic(expected = "that she waits once")]
fn a_late_request_queues_no_waiter_twice() {
    let world = World::new();
    let server = world.server();
    server.deny("client|kill");
    let _held = world.finish(world.client("bob", &server.url()).lock("k").acquire()).unwrap();
    let alice = world.client("alice", &server.url());
    let route = alice.route_to(&server);
    world.finish(alice.lock("k").inspect()).unwrap();
    route.delay_requests(ms(1));
    let lock = alice.lock("k");
    let _waiting = alice.start(async move { lock.acquire_within(LONG).await });
    world.until("her request is on its way", || route.scripts_on_the_way() == 1);

    route.cut_late(secs(1));

    world.throughout(secs(3), "she waits once", || server.waiters("k").len() <= 1);
}
