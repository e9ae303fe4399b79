//! Servers without messages, or users without permission for channels: waiters poll, and keep their
//! deadlines.

use tenure::error::AcquireError;
use tenure_world::World;

use super::line::{AT_ONCE, Line, MAX_PAUSE, hold, lock, nothing_is_left};
use crate::{ms, secs};

/// A waiter that polls never sleeps past the end of its wait, and leaves nothing behind.
#[test]
fn without_channels_waits_end_at_their_deadlines() {
    for denied in [&["subscribe", "publish"][..], &["subscribe"], &["pubsub"], &["publish"]] {
        println!("without {denied:?}");
        let world = World::new();
        let server = world.server();
        denied.iter().for_each(|command| server.deny(command));
        let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
        let guard = hold(&world, &alice);

        for wait in [ms(10), ms(130), ms(700)] {
            let deadline = world.now() + wait;
            let missed = world.finish(lock(&bob).acquire_within(wait));
            assert!(matches!(missed, Err(AcquireError::TimedOut { .. })), "{missed:?}");
            assert!((deadline..deadline + ms(1)).contains(&world.now()), "{wait:?}");
        }

        world.within(AT_ONCE, "nobody is in the queue", || server.waiters("k").is_empty());
        world.finish(guard.release()).unwrap();
        world.throughout(secs(2), "he does not take it late", || nothing_is_left(&server));
    }
}

/// The network drops all messages to channels. No waiter is notified, and none relies on that.
#[test]
fn waiters_poll_where_messages_are_dropped() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    bob.route_to(&server).drop_messages();
    let guard = hold(&world, &alice);
    let mut line = Line::at(&world, &server);
    line.ask(&bob);
    world.advance(secs(2));
    assert!(server.scripts() > 8, "he polls");

    world.finish(guard.release()).unwrap();

    line.next_within(MAX_PAUSE);
}

/// Only the head of a queue sends another request soon. The others would miss their turn, but for
/// the heartbeat of each second.
#[test]
fn a_waiter_behind_the_head_notices_that_messages_are_dropped() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    carol.route_to(&server).drop_messages();
    let guard = hold(&world, &alice);
    let mut line = Line::at(&world, &server);
    line.join(&bob);
    line.ask(&carol);
    let before = server.scripts();
    world.within(secs(2), "she polls", || server.scripts() > before + 8);

    world.finish(guard.release()).unwrap();

    assert_eq!(line.all_within(MAX_PAUSE), [0, 1]);
}
