//! The price of the full TTL: how long processes that fail while they wait block a busy lock.

use std::{cell::Cell, rc::Rc, time::Duration};

use tenure::Lock;
use tenure_world::{Client, Task, World, now, sleep};

use super::line::{GRANT_TTL, crowd, is_granted_to};
use crate::{ms, secs};

const TTL: Duration = secs(10);

/// The holds of all other callers, and their requests.
const ONE_ROUND: Duration = ms(300);

/// How much later than the expiry that it has read a waiter polls, if no message reaches it.
const LATEST_POLL: Duration = ms(500);

type Configure = fn(Lock) -> Lock;

const DEFAULTS: Configure = |lock| lock;
const CONFIRMING: Configure = |lock| lock.min_validity(ms(1));

fn keep_calling(client: &Client, lock: Lock, longest_wait: Rc<Cell<Duration>>) -> Task<()> {
    client.start(async move {
        loop {
            let began = now();
            let guard = lock.acquire().await.unwrap();
            longest_wait.set(longest_wait.get().max(now() - began));
            sleep(ms(10)).await;
            guard.release().await.unwrap();
        }
    })
}

/// The longest wait of a live process with so many callers, after others have failed with three each.
#[expect(clippy::print_stdout, reason = "`--nocapture` shows the delays")]
fn longest_wait(
    callers: usize,
    processes: usize,
    configure: Configure,
    fail: fn(&Client),
) -> Duration {
    let world = World::new();
    let server = world.server();
    let live = world.client("live", &server.url());
    let failing = crowd(&world, &server.url(), processes);
    let longest = Rc::new(Cell::default());
    let lock_of = |client: &Client| configure(client.lock("k").ttl(TTL));
    let start = |_| keep_calling(&live, lock_of(&live), Rc::clone(&longest));
    let _callers: Vec<_> = (0..callers).map(start).collect();
    let others = failing.iter().cycle().take(3 * processes);
    let _others: Vec<_> = others.map(|it| keep_calling(it, lock_of(it), Rc::default())).collect();
    world.advance(secs(1));
    world.until("the live process has the lock", || is_granted_to(&server, "live"));
    world.advance(ms(5));

    failing.iter().for_each(fail);

    longest.take();
    world.until("their entries are gone", || {
        let has_failed = |token: &String| token.contains("@client");
        !server.waiters("k").iter().chain(&server.holders("k")).any(has_failed)
    });
    world.advance(ONE_ROUND);
    let delay = longest.take();
    world.within(ONE_ROUND, "the lock changes hands again", || !longest.get().is_zero());
    println!("{callers} live callers, {processes} failed processes: {delay:?}");
    delay
}

#[test]
fn a_stopped_process_costs_one_ttl_or_a_second_with_confirmation() {
    assert!(longest_wait(2, 1, DEFAULTS, Client::stop) < TTL + ONE_ROUND);
    assert!(longest_wait(2, 1, CONFIRMING, Client::stop) < GRANT_TTL + ONE_ROUND);
}

/// The only live caller joins after its own release. It polls by its timer, and then exposes the process.
#[test]
fn without_a_successor_watch_a_stopped_process_costs_a_poll_and_a_second_more() {
    let more = LATEST_POLL + GRANT_TTL + ONE_ROUND;
    assert!(longest_wait(1, 1, DEFAULTS, Client::stop) < TTL + more);
    assert!(longest_wait(1, 1, CONFIRMING, Client::stop) < GRANT_TTL + more);
}

#[test]
fn each_further_stopped_process_costs_a_second() {
    let more = LATEST_POLL + 8 * GRANT_TTL + ONE_ROUND;
    assert!(longest_wait(1, 8, DEFAULTS, Client::stop) < TTL + more);
    assert!(longest_wait(1, 8, CONFIRMING, Client::stop) < GRANT_TTL + more);
}

/// Just before a renewal, the key has the least time left, and the entry is youngest at its expiry.
#[test]
fn a_stopped_process_that_holds_and_waits_costs_one_ttl() {
    for held_for in [ms(100), secs(1), secs(3), ms(3_250), secs(5)] {
        let world = World::new();
        let server = world.server();
        let [failing, live] = ["failing", "live"].map(|name| world.client(name, &server.url()));
        let acquire = |client: &Client| {
            let lock = client.lock("k").ttl(TTL);
            client.start(async move { lock.acquire().await.unwrap() })
        };
        let _holder = acquire(&failing);
        world.advance(held_for);
        let _waiter = acquire(&failing);
        world.advance(ms(20));
        assert_eq!(server.waiters("k").len(), 1);

        failing.stop();

        let _successor = acquire(&live);
        let limit = TTL + LATEST_POLL + GRANT_TTL + ONE_ROUND;
        world.within(limit, "the live process has the lock", || is_granted_to(&server, "live"));
    }
}

#[test]
fn killed_processes_cost_nothing() {
    for configure in [DEFAULTS, CONFIRMING] {
        assert!(longest_wait(2, 8, configure, Client::kill) < ONE_ROUND);
    }
}
