//! What the command `tenure` relies on, at the exact times that its own tests cannot arrange.

use tenure::{Wait, error::AcquireError};
use tenure_world::World;

use crate::{LONG, ms, secs};

/// An inner `tenure run` waits for the lock of the outer one, and both get SIGTERM. They have their
/// own connections, so the release may arrive before the inner one leaves the queue.
#[test]
fn a_nested_wait_that_is_cancelled_leaves_no_lock() {
    for is_overtaken in [false, true] {
        let world = World::new();
        let server = world.server();
        let outer = world.client("outer", &server.url());
        let inner = world.client("inner", &server.url());
        let guard = world.finish(outer.lock("k").ttl(LONG).acquire()).unwrap();
        let lock = inner.lock("k").ttl(LONG);
        let waiting = inner.start(async move { lock.acquire().await });
        world.until("the inner run waits", || server.waiters("k").len() == 1);
        world.advance(ms(100));

        if is_overtaken {
            inner.route_to(&server).delay_requests(ms(50));
        }
        waiting.cancel();
        world.advance(ms(1));
        world.finish(guard.release()).unwrap();
        assert_eq!(server.exists("k"), is_overtaken, "only then is it granted provisionally");

        // The grant would last for a second.
        world.advance(ms(50));
        assert!(!server.exists("k"));
        assert!(server.waiters("k").is_empty());
    }
}

/// The command gets SIGTERM when no more than `--kill-after` and 100 ms are left of its lease.
#[test]
fn the_longest_kill_after_leaves_time_for_renewals_on_a_slow_network() {
    for (ttl, kill_after) in [(secs(5), ms(2_374)), (ms(500), ms(128))] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        alice.route_to(&server).delay(ms(5));
        let notice = kill_after + ms(100);
        let lock = alice.lock("k").ttl(ttl).min_validity(notice);
        let guard = world.finish(lock.acquire()).unwrap();

        world.throughout(ttl * 3, "the command may run", || guard.valid_for() > Some(notice));

        world.finish(guard.release()).unwrap();
        assert!(!server.exists("k"));
    }
}

/// So a longer `--wait` is no safer on a host that pauses.
#[test]
fn the_last_request_of_a_wait_has_250_ms_however_long_the_wait_was() {
    for wait in [ms(300), secs(2)] {
        for (delay, is_answered) in [(ms(240), true), (ms(260), false)] {
            let world = World::new();
            let server = world.server();
            let alice = world.client("alice", &server.url());
            let bob = world.client("bob", &server.url());
            let _guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
            let lock = bob.lock("k").ttl(LONG).wait(Wait::Within(wait));
            let waiting = bob.start(async move { lock.acquire().await });

            world.advance(wait - ms(1));
            bob.route_to(&server).delay_replies(delay);

            match world.finish(waiting).unwrap_err() {
                AcquireError::TimedOut { waited, .. } if is_answered => assert!(waited >= wait),
                AcquireError::NoQuorum(_) if !is_answered => {}
                other => panic!("{other:?} with replies that take {delay:?}"),
            }
        }
    }
}
