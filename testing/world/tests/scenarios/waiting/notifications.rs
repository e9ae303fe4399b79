//! Waiters for a lock on several servers are notified of its release, and poll if they are not.

use std::time::Duration;

use tenure::error::AcquireError;
use tenure_world::{Instead, Quorum, Server, Value, World};

use super::line::{AT_ONCE, FENCE, Line, MAX_PAUSE, crowd, hold, lock, wait};
use crate::{ms, secs};

const CHANNEL: &str = "tenure:free:k";

/// A notified waiter first pauses for a random time, of at most 8 ms on a fast network.
const JITTER: Duration = ms(10);

/// Whether each server has this many subscriptions for the lock.
fn are_listening(servers: &Quorum, connections: i64) -> bool {
    let count = |server: &Server| server.cmd(&["PUBSUB", "NUMSUB", CHANNEL]).array().to_vec();
    servers.iter().all(|server| count(server).ends_with(&[Value::Int(connections)]))
}

/// The only waiter tries once for each notification of any server, long before its next poll.
fn tries_for_each_notification(world: &World, servers: &Quorum) {
    for server in servers.iter() {
        // A notification makes the next polls more frequent. This makes them rare again.
        world.advance(secs(2));
        let before = server.scripts();
        world.until("it has just polled", || server.scripts() > before);
        world.advance(AT_ONCE);

        let before = server.scripts();
        assert_eq!(server.cmd(&["PUBLISH", CHANNEL, "f"]).int(), 1);
        world.within(JITTER, "it tries", || server.scripts() > before);
    }
}

#[test]
fn a_notification_from_any_node_makes_a_waiter_try() {
    let world = World::new();
    let servers = world.quorum(3);
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &servers.url()));
    let guard = hold(&world, &alice);
    let mut line = Line::at(&world, &servers[0]);
    line.ask(&bob);

    tries_for_each_notification(&world, &servers);

    world.advance(secs(2));
    world.finish(guard.release()).unwrap();
    line.next_within(JITTER);
}

#[test]
fn a_waiter_subscribes_again_after_a_reconnect() {
    let world = World::new();
    let servers = world.quorum(3);
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &servers.url()));
    let guard = hold(&world, &alice);
    let mut line = Line::at(&world, &servers[0]);
    line.ask(&bob);
    world.until("he listens", || are_listening(&servers, 1));

    servers.iter().for_each(Server::kill_clients);

    assert!(are_listening(&servers, 0));
    world.within(MAX_PAUSE, "he listens again", || are_listening(&servers, 1));
    tries_for_each_notification(&world, &servers);
    world.finish(guard.release()).unwrap();
    line.next_within(JITTER);
}

#[test]
fn each_node_notifies_once_of_a_release_and_never_of_an_undo() {
    let world = World::new();
    let servers = world.quorum(3);
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &servers.url()));
    // A server publishes only to a subscriber. Bob is one, and never competes.
    servers.iter().for_each(|it| _ = it.cmd(&["SET", "k", "theirs", "PX", "600000"]));
    let _waiting = wait(&bob, lock(&bob));
    world.advance(AT_ONCE);
    bob.stop();
    let notifications = || {
        world.advance(AT_ONCE);
        servers.iter().map(|it| it.calls("publish")).collect::<Vec<_>>()
    };
    world.advance(AT_ONCE);
    assert!(are_listening(&servers, 1));
    let before = notifications();
    let since = || notifications().iter().zip(&before).map(|(a, b)| a - b).collect::<Vec<_>>();

    servers[2].cmd(&["DEL", "k"]);
    assert!(world.finish(lock(&alice).try_acquire()).unwrap().is_none());
    assert_eq!(since(), [0; 3]);
    assert!(servers[2].exists(FENCE), "the third server has granted the lock");
    assert!(!servers[2].exists("k"), "and that was undone");
    servers.iter().for_each(|it| _ = it.cmd(&["DEL", "k"]));

    world.finish(hold(&world, &alice).release()).unwrap();
    assert_eq!(since(), [1; 3]);
    world.finish(lock(&alice).release(&hold(&world, &alice).detach())).unwrap();
    assert_eq!(since(), [2; 3], "by token, too");
    let guard = hold(&world, &alice);
    assert!(world.finish(lock(&alice).force_release()).unwrap().is_some());
    assert_eq!(since(), [3; 3], "and by force");
    world.finish(guard.release()).unwrap_err();
    assert_eq!(since(), [3; 3], "the lost lease sends no notification");
}

#[test]
fn a_waiter_that_gives_up_unsubscribes() {
    let world = World::new();
    let servers = world.quorum(3);
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &servers.url()));
    let guard = hold(&world, &alice);
    assert!(are_listening(&servers, 0));

    let missed = world.finish(lock(&bob).acquire_within(ms(100)));
    assert!(matches!(missed, Err(AcquireError::TimedOut { .. })), "{missed:?}");
    world.within(AT_ONCE, "nobody listens", || are_listening(&servers, 0));

    let mut line = Line::at(&world, &servers[0]);
    [&alice, &alice, &bob, &bob].into_iter().for_each(|client| line.ask(client));
    world.within(AT_ONCE, "each client listens once", || are_listening(&servers, 2));
    world.finish(guard.release()).unwrap();
    line.all_within(JITTER * 4);
    world.within(AT_ONCE, "nobody listens", || are_listening(&servers, 0));
}

#[test]
fn a_dropped_acquisition_unsubscribes() {
    let world = World::new();
    let servers = world.quorum(3);
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &servers.url()));
    let _guard = hold(&world, &alice);
    let waiting = wait(&bob, lock(&bob));
    world.until("he listens", || are_listening(&servers, 1));

    waiting.cancel();

    world.within(AT_ONCE, "nobody listens", || are_listening(&servers, 0));
    assert!(servers.routes_of(&bob).iter().all(|route| route.connections() == 1));
}

/// No notification arrives, and no waiter relies on one: they poll, and not too often.
#[test]
fn waiters_poll_where_notifications_are_dropped() {
    let world = World::new();
    let servers = world.quorum(3);
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &servers.url()));
    servers.routes_of(&bob).iter().for_each(tenure_world::Route::drop_messages);
    let guard = hold(&world, &alice);
    let mut line = Line::at(&world, &servers[0]);
    line.ask(&bob);
    // The first pauses are shorter.
    world.advance(secs(1));
    assert!(are_listening(&servers, 1));

    let before = servers[0].scripts();
    world.advance(secs(5));

    // About four a second.
    let polls = servers[0].scripts() - before;
    assert!((16..=24).contains(&polls), "{polls}");
    world.finish(guard.release()).unwrap();
    line.next_within(MAX_PAUSE);
    world.within(AT_ONCE, "nobody listens", || are_listening(&servers, 0));
}

#[test]
fn a_refusal_of_channels_ends_no_connection() {
    const NO_CHANNELS: &str =
        "NOPERM this user has no permissions to access one of the channels used as arguments";
    for denied in ["all channels", "subscribe", "unsubscribe", "pubsub", "publish"] {
        println!("without {denied}");
        let world = World::new();
        let servers = world.quorum(3);
        for server in servers.iter() {
            if denied == "all channels" {
                let refusal = || Instead::Reply(Value::Error(NO_CHANNELS.to_owned()));
                server.intercept(move |it| (it.command == "subscribe").then(refusal));
            } else {
                server.deny(denied);
            }
        }
        let alice = world.client("alice", &servers.url());
        let guard = hold(&world, &alice);
        let waiters = crowd(&world, &servers.url(), 2);
        let mut line = Line::at(&world, &servers[0]);
        waiters.iter().for_each(|client| line.ask(client));

        world.advance(ms(300));

        for route in waiters.iter().flat_map(|client| servers.routes_of(client)) {
            assert_eq!(route.connects(), 1);
            assert_eq!(route.connections(), 1);
        }
        world.finish(guard.release()).unwrap();
        line.all_within(MAX_PAUSE * 2);
    }
}
