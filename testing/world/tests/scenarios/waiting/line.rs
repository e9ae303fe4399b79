//! The lock `k`, and callers that queue for it.

use std::{cell::RefCell, rc::Rc, time::Duration};

use tenure::{
    Lock, LockGuard,
    error::{AcquireError, ReleaseError},
};
use tenure_world::{Client, Server, Task, World};

use crate::{LONG, ms, secs};

pub(super) const QUEUE: &str = "{k}:tenure.queue";
pub(super) const FENCE: &str = "{k}:tenure.fence";

/// The TTL of a provisional grant.
pub(super) const GRANT_TTL: Duration = secs(1);

/// Enough for 25 round trips, and far less than a provisional grant or a waiter's own timer.
pub(super) const AT_ONCE: Duration = ms(5);

/// The longest pause between two polls without a queue, or two attempts to connect: 250 ms, and
/// half of that as jitter.
pub(super) const MAX_PAUSE: Duration = ms(375);

/// How long the queue leaves the lock free for other libraries.
pub(super) const TURN: Duration = ms(300);

/// The longest TTL with which a waiter relies on the notification of a hand-over.
pub(super) const TTL: Duration = secs(30);

pub(super) fn lock(client: &Client) -> Lock {
    client.lock("k").ttl(TTL)
}

/// Holds the lock with a TTL that ends in no story.
pub(super) fn hold(world: &World, client: &Client) -> LockGuard {
    world.finish(lock(client).ttl(LONG).acquire()).unwrap()
}

/// Begins to wait for a lock without a limit.
pub(super) fn wait(client: &Client, lock: Lock) -> Task<Result<LockGuard, AcquireError>> {
    client.start(async move { lock.acquire().await })
}

/// The output of a task that must return within this time.
#[track_caller]
pub(super) fn output_within<T: 'static>(world: &World, limit: Duration, task: Task<T>) -> T {
    world.within(limit, "the call returns", || task.is_finished());
    world.finish(task)
}

pub(super) fn crowd(world: &World, url: &str, clients: usize) -> Vec<Client> {
    (0..clients).map(|nth| world.client(&format!("client{nth}"), url)).collect()
}

/// A waiter that got the lock.
#[derive(Debug)]
struct Served {
    who: usize,
    fencing_token: u64,
}

/// Waiters, numbered from 0 as they arrive. Each releases the lock as soon as it has it.
pub(super) struct Line<'a> {
    world: &'a World,
    server: &'a Server,
    waiters: Vec<Task<()>>,
    served: Rc<RefCell<Vec<Served>>>,
    /// How many of the served [`Line::next_within`] has returned.
    seen: usize,
    ttl: Duration,
}

impl<'a> Line<'a> {
    pub(super) fn at(world: &'a World, server: &'a Server) -> Self {
        Self { world, server, waiters: Vec::new(), served: Rc::default(), seen: 0, ttl: TTL }
    }

    /// Waiters that confirm their grants, because of their TTL, and so ask for provisional ones.
    pub(super) fn confirming(world: &'a World, server: &'a Server) -> Self {
        Self { ttl: LONG, ..Self::at(world, server) }
    }

    /// Adds a waiter, and returns when it is behind all others and has had time to learn that.
    #[track_caller]
    pub(super) fn join(&mut self, client: &Client) {
        let before = self.server.waiters("k").len();
        self.ask(client);
        let has_joined = || self.server.waiters("k").len() > before;
        self.world.within(secs(1), "it is in the queue", has_joined);
        self.world.advance(ms(1));
    }

    /// Adds a waiter, which has not sent anything yet.
    pub(super) fn ask(&mut self, client: &Client) {
        let who = self.waiters.len();
        let served = Rc::clone(&self.served);
        let lock = lock(client).ttl(self.ttl);
        self.waiters.push(client.start(async move {
            let guard = lock.acquire().await.unwrap();
            served.borrow_mut().push(Served { who, fencing_token: guard.fencing_token().get() });
            // Its connection may end before the reply. Then the library repeats the release.
            let released = guard.release().await;
            assert!(!matches!(released, Err(ReleaseError::NotHeld(_))), "{released:?}");
        }));
    }

    /// The waiters that have had the lock so far, in that order.
    pub(super) fn served(&self) -> Vec<usize> {
        let served = self.served.borrow();
        assert!(served.is_sorted_by(|a, b| a.fencing_token < b.fencing_token), "{served:?}");
        served.iter().map(|it| it.who).collect()
    }

    /// The next waiter that gets the lock, which must happen within this time.
    #[track_caller]
    pub(super) fn next_within(&mut self, limit: Duration) -> usize {
        self.world.within(limit, "a waiter has the lock", || self.served().len() > self.seen);
        self.seen += 1;
        *self.served().get(self.seen - 1).unwrap()
    }

    /// The order in which all waiters get the lock, which must happen within this time.
    #[track_caller]
    pub(super) fn all_within(&self, limit: Duration) -> Vec<usize> {
        self.world.within(limit, "all are served", || self.waiters.iter().all(Task::is_finished));
        self.served()
    }

    /// All get the lock in the order of arrival, and no hand-over waits for a timer.
    #[track_caller]
    pub(super) fn is_served_in_order(&self) {
        let hand_overs = ms(self.waiters.len() as u64);
        let order = self.all_within(AT_ONCE + hand_overs);
        assert!(order.is_sorted(), "served in this order: {order:?}");
    }
}

/// The channels of the waiters in the queue, in order.
pub(super) fn channels(server: &Server) -> Vec<String> {
    let entries = server.members(QUEUE).into_iter().filter(|(_, it)| !it.starts_with('!'));
    entries.filter_map(|(_, entry)| Some(entry.split(' ').nth(1)?.to_owned())).collect()
}

/// Whether the lock is free, its queue is empty, and all other keys expire.
pub(super) fn nothing_is_left(server: &Server) -> bool {
    assert!(server.keys().iter().all(|key| server.pttl(key) != -1), "a key without a TTL");
    !server.exists("k") && server.waiters("k").is_empty()
}

/// Whether the lock's token has this client's label.
pub(super) fn is_granted_to(server: &Server, name: &str) -> bool {
    server.get("k").is_some_and(|token| token.contains(&format!("@{name}")))
}
