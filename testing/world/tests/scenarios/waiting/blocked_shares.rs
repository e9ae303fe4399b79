//! Shares that fit, behind a waiter that does not: they wait while it runs, and enter however it
//! ends.

use std::time::Duration;

use tenure::{Lock, LockGuard};
use tenure_testkit::scale;
use tenure_world::{Client, Setup, Task, World};

use super::line::{AT_ONCE, GRANT_TTL};
use crate::{LONG, in_each, ms, secs};

/// The head may stop just after its last answer. The next question follows a grant's TTL later, and
/// it has as long again to answer that.
const TWO_ROUNDS: Duration = Duration::from_millis(2_100);

/// What is in front of a small request, and does not fit beside the holder.
#[derive(Clone, Copy, Debug)]
enum Head {
    Writer,
    AllPermits,
}

impl Head {
    const ALL: [Self; 2] = [Self::Writer, Self::AllPermits];

    fn large(self, client: &Client) -> Lock {
        match self {
            Self::Writer => client.rw_lock("k").write().ttl(LONG),
            Self::AllPermits => client.semaphore("k", 3).permits(3).ttl(LONG),
        }
    }

    /// Its lease is so long that no renewal looks at the queue.
    fn small(self, client: &Client) -> Lock {
        match self {
            Self::Writer => client.rw_lock("k").read().ttl(LONG),
            Self::AllPermits => client.semaphore("k", 3).permit().ttl(LONG),
        }
    }
}

/// Tells the story for each kind of head in each setup with a queue, while Alice has a share.
fn beside_a_holder(story: impl Fn(&World, Head, LockGuard, [Client; 3]) + Sync) {
    for head in Head::ALL {
        let has_queue = |setup: &Setup| !matches!(setup, Setup::Quorum(_) | Setup::Proxy);
        in_each(Setup::ALL.into_iter().filter(has_queue), |world, at| {
            let alice = world.client("alice", at.url());
            let held = world.finish(head.small(&alice).acquire()).unwrap();
            let others = ["bob", "carol", "dave"].map(|name| world.client(name, at.url()));
            story(world, head, held, others);
        });
    }
}

fn wait_for(world: &World, client: &Client, lock: Lock) -> Task<LockGuard> {
    let waiting = client.start(async move { lock.acquire().await.unwrap() });
    world.throughout(ms(50), "the client waits", || !waiting.is_finished());
    waiting
}

/// golang/go#37852.
#[test]
fn a_stopped_head_does_not_keep_newcomers_out_after_its_deadline() {
    beside_a_holder(|world, head, _held, [bob, carol, _]| {
        let large = head.large(&bob);
        let _waiting = bob.start(async move { large.acquire_within(secs(2)).await });
        world.advance(ms(50));
        bob.stop();
        world.advance(secs(3));

        let entered = world.finish(head.small(&carol).acquire_within(GRANT_TTL + ms(100)));

        assert!(entered.is_ok(), "{head:?}: she is kept out: {entered:?}");
    });
}

#[test]
fn a_stopped_head_does_not_keep_out_a_client_that_only_tries() {
    beside_a_holder(|world, head, _held, [bob, carol, _]| {
        let _waiting = wait_for(world, &bob, head.large(&bob));
        bob.stop();
        let first = world.finish(head.small(&carol).try_acquire());
        world.advance(GRANT_TTL + AT_ONCE);

        let second = world.finish(head.small(&carol).try_acquire());

        assert!(matches!(first, Ok(None)), "{head:?}: {first:?}");
        assert!(matches!(second, Ok(Some(_))), "{head:?}: she is kept out: {second:?}");
    });
}

#[test]
fn waiting_shares_enter_however_the_head_ends() {
    type Ending = fn(&Client, Task<LockGuard>);
    let endings: [(Ending, Duration); 3] = [
        (|_, waiting| waiting.cancel(), ms(50)),
        (|bob, _waiting| bob.kill(), GRANT_TTL + ms(100)),
        (|bob, _waiting| bob.stop(), TWO_ROUNDS),
    ];
    for (end, limit) in endings {
        beside_a_holder(|world, head, _held, [bob, carol, dave]| {
            let large = wait_for(world, &bob, head.large(&bob));
            let small = [&carol, &dave].map(|client| wait_for(world, client, head.small(client)));
            world.throughout(secs(5), "they wait", || !small.iter().any(Task::is_finished));

            end(&bob, large);

            world.within(limit, "both have entered", || small.iter().all(Task::is_finished));
        });
    }
}

#[test]
fn a_head_that_runs_is_never_passed() {
    beside_a_holder(|world, head, held, [bob, carol, _]| {
        // Both ask in the same microsecond, so that their tickets are adjacent.
        let [large, _second] = [head.large(&bob), head.large(&bob)]
            .map(|lock| bob.start(async move { lock.acquire().await.unwrap() }));
        world.advance(ms(50));
        let beside = wait_for(world, &bob, head.small(&bob));
        let behind = wait_for(world, &carol, head.small(&carol));

        let span = secs(scale(25, 100) as u64);
        world.throughout(span, "they wait", || !beside.is_finished() && !behind.is_finished());
        world.finish(held.release()).unwrap();

        world.within(ms(50), "the head has the lock", || large.is_finished());
    });
}

#[test]
fn the_waiters_of_a_stopped_process_are_skipped_together_and_return_to_their_places() {
    beside_a_holder(|world, head, held, [bob, carol, dave]| {
        let large: Vec<_> = (0..20).map(|_| wait_for(world, &bob, head.large(&bob))).collect();
        bob.stop();

        let entered = world.finish(head.small(&carol).acquire_within(GRANT_TTL + ms(100)));
        let later = wait_for(world, &dave, head.large(&dave));
        bob.go_on();
        world.advance(ms(100));
        world.finish(entered.expect("she is kept out").release()).unwrap();
        world.finish(held.release()).unwrap();

        world.within(ms(50), "his first waiter has the lock", || large[0].is_finished());
        assert!(!later.is_finished());
    });
}

/// No request of the small waiter finds the room: a release makes it.
#[test]
fn a_permit_that_is_released_goes_past_a_stopped_head() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let head = Head::AllPermits;
    let [leaves, _stay @ ..] =
        [(); 3].map(|()| world.finish(head.small(&alice).acquire()).unwrap());
    let _large = wait_for(&world, &bob, head.large(&bob));
    let small = wait_for(&world, &carol, head.small(&carol));
    bob.stop();

    world.finish(leaves.release()).unwrap();

    world.within(GRANT_TTL + AT_ONCE, "she has the permit", || small.is_finished());
}
