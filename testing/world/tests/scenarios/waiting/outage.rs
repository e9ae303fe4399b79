//! Waiters whose server or connection is unavailable for a while.

use std::time::Duration;

use tenure_world::{Route, Server, Trouble, World, sleep};

use super::line::{AT_ONCE, GRANT_TTL, Line, MAX_PAUSE, QUEUE, hold, wait};
use crate::{LONG, ms, secs};

/// Reproduces: the server is unavailable for a second while callers wait. It returns with the lock
/// free, and they never wake up.
#[test]
fn a_waiter_outlives_an_outage() {
    for server_dies in [false, true] {
        let world = World::new();
        let server = world.server();
        let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
        let guard = hold(&world, &alice);
        let mut line = Line::at(&world, &server);
        (0..5).for_each(|_| line.join(&bob));

        if server_dies {
            server.kill();
            world.advance(secs(3));
            server.start_empty();
        } else {
            let route = bob.route_to(&server);
            route.refuse();
            route.cut();
            // The lock is free, and no waiter is notified.
            world.finish(guard.release()).unwrap();
            world.advance(secs(3));
            route.heal();
        }

        assert!(line.served().is_empty());
        // After a restart, the first new lock waits a second for earlier holders to notice.
        let grace = secs(u64::from(server_dies));
        assert_eq!(line.all_within(MAX_PAUSE * 2 + grace).len(), 5);
    }
}

/// Whatever happens between the join and the release, the waiter does not miss the release.
#[test]
fn a_missed_wake_up_only_delays_a_waiter() {
    type Trouble = fn(&Server, &Route);
    let troubles: [Trouble; 6] = [
        |_, route| route.cut(),
        |_, route| route.half_open(),
        |server, _| drop(server.cmd(&["CLIENT", "KILL", "TYPE", "pubsub"])),
        |server, _| server.pause_writes(ms(20)),
        |server, _| drop(server.cmd(&["SCRIPT", "FLUSH"])),
        |_, route| route.delay_replies(ms(5)),
    ];
    for (nth, trouble) in troubles.iter().enumerate() {
        // The release begins at 1 000 µs, and each packet travels for 100 µs.
        for at_us in [0, 750, 950, 1_050, 1_150, 1_250] {
            println!("trouble {nth} at {at_us} µs");
            let world = World::new();
            let server = world.server();
            let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
            let guard = hold(&world, &alice);
            let mut line = Line::at(&world, &server);
            line.join(&bob);

            alice.start(async move {
                sleep(ms(1)).await;
                drop(guard);
            });
            world.advance(Duration::from_micros(at_us));
            trouble(&server, &bob.route_to(&server));

            // Not even a grant to his old connection makes him wait for its end.
            line.next_within(GRANT_TTL / 20);
        }
    }
}

/// The pauses between connections grow although each one was greeted. When the fault is over, the
/// waiter is served.
#[test]
fn a_parked_waiter_backs_off_when_its_connection_is_killed_repeatedly() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &alice);
    let mut line = Line::at(&world, &server);
    line.join(&bob);

    let mut killed = 0;
    while world.now() < ms(2_500) {
        let has_subscribed = || !server.cmd(&["PUBSUB", "CHANNELS"]).array().is_empty();
        world.within(MAX_PAUSE + AT_ONCE, "he has subscribed", has_subscribed);
        // A connection that ends before its first reply is opened again without a pause.
        world.advance(ms(1));
        killed += server.cmd(&["CLIENT", "KILL", "TYPE", "pubsub"]).int();
    }

    // Six pauses below 250 ms, and after that at least 125 ms each.
    assert!((10..=26).contains(&killed), "{killed} connections in 2.5 s");
    world.finish(guard.release()).unwrap();
    line.next_within(MAX_PAUSE + AT_ONCE);
}

/// The waiter's connection stays, so a release would hand the lock to an entry that is left behind.
/// The longer outage outlasts the waiter's TTL and any late request.
#[test]
fn a_wait_that_ends_while_writes_are_refused_leaves_the_queue_afterwards() {
    for trouble in [Trouble::NoReplicas, Trouble::CannotSave] {
        for outage in [ms(500), secs(80)] {
            for is_reader in [false, true] {
                let world = World::new();
                world.note(&format!("** {trouble:?} for {outage:?}; a reader: {is_reader}"));
                let server = world.server();
                let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
                let guard = hold(&world, &alice);
                let lock = if is_reader { bob.rw_lock("k").read() } else { bob.lock("k") };
                let waiting = wait(&bob, lock.ttl(secs(3)));
                world.until("bob waits", || server.waiters("k").len() == 1);
                world.advance(AT_ONCE);
                // Other waiters would keep the queue alive like this.
                server.cmd(&["PEXPIRE", QUEUE, &LONG.as_millis().to_string()]);

                server.set_trouble(Some(trouble));
                waiting.cancel();
                world.advance(outage);
                server.set_trouble(None);

                world.within(secs(2), "bob has left", || server.waiters("k").is_empty());
                world.finish(guard.release()).unwrap();
                assert!(!server.exists("k"));
            }
        }
    }
}
