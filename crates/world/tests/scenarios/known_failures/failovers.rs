//! What a client leaves behind in a failover.

use tenure_world::{Task, World};

use crate::{ms, secs};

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
