//! Somebody deletes a lock while others wait: there is no hand-over and no notification.

use std::time::Duration;

use tenure::inspect::Level;
use tenure_world::{Instead, Server, Value, World};

use super::line::{AT_ONCE, Line, hold};
use crate::{ms, secs};

/// The head of the queue gets the deleted lock within this time, and then the next waiter does.
fn is_noticed_within(world: &World, server: &Server, delete: &str, limit: Duration) {
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let guard = hold(world, &alice);
    let mut line = Line::at(world, server);
    line.join(&bob);
    line.join(&carol);
    // After its first poll, the head knows whether the server reports changes of the key.
    world.advance(ms(500));
    assert!(server.has_received(|it| it.runs("poll")));

    assert_eq!(server.cmd(&[delete, "k"]).int(), 1);

    assert_eq!(line.next_within(limit), 0);
    line.is_served_in_order();
    assert!(world.finish(guard.release()).is_err());
}

#[test]
fn a_deleted_lock_goes_to_the_head_of_the_queue_at_once() {
    for delete in ["DEL", "UNLINK"] {
        let world = World::new();
        is_noticed_within(&world, &world.server(), delete, AT_ONCE);
    }
}

/// Without permission for tracking, the head polls once a second.
#[test]
fn without_tracking_a_deleted_lock_goes_to_the_head_of_the_queue() {
    let world = World::new();
    let server = world.server();
    server.deny("client|tracking");
    is_noticed_within(&world, &server, "DEL", secs(1));
}

#[test]
fn the_head_of_the_queue_polls_where_tracking_is_accepted_but_reports_nothing() {
    let world = World::new();
    let server = world.server();
    server.intercept(|it| {
        (it.command == "client|caching").then(|| Instead::Reply(Value::Status("OK".to_owned())))
    });
    is_noticed_within(&world, &server, "DEL", secs(1));
}

#[test]
fn a_server_that_refuses_only_client_caching_has_level_b() {
    let world = World::new();
    let server = world.server();
    server.deny("client|caching");
    let dave = world.client("dave", &server.url());
    assert_eq!(world.finish(dave.nodes()).unwrap().first().unwrap().level, Some(Level::B));
    is_noticed_within(&world, &server, "DEL", secs(1));
}
