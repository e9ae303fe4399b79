//! A waiter has one place in the queue, however its connections end.

use tenure_world::World;

use crate::{LONG, ms, secs};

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
