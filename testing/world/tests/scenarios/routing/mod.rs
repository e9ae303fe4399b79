//! Requests that follow a cluster or sentinels.

mod acknowledged;
mod cluster;
mod failover;
mod migration;
mod sentinels;
mod services;
mod sick_shard;

use std::{cell::OnceCell, rc::Rc, time::Duration};

use tenure::{FencingToken, Lock, LockGuard};
use tenure_world::{Client, Received, Server, Task, World};

use crate::{LONG, ms};

/// Time for a few round trips, and too little for a renewal, a poll or a time-out.
const MOMENT: Duration = ms(10);

/// Acquires a free lock.
#[track_caller]
fn hold(world: &World, client: &Client, key: &str, ttl: Duration) -> LockGuard {
    world.finish(client.lock(key).ttl(ttl).try_acquire()).unwrap().unwrap()
}

/// A caller that waits for a lock, and then keeps it.
struct Contender(Rc<OnceCell<LockGuard>>);

impl Contender {
    fn start(client: &Client, lock: Lock) -> Self {
        let guard = Rc::new(OnceCell::new());
        let slot = Rc::clone(&guard);
        client.start(async move { slot.set(lock.acquire_within(LONG).await.unwrap()).unwrap() });
        Self(guard)
    }

    fn guard(&self) -> Option<&LockGuard> {
        self.0.get()
    }

    fn holds(&self) -> bool {
        self.guard().is_some_and(|guard| guard.ensure_held().is_ok())
    }
}

/// Waiters for one lock, in the order of their arrival. Each releases the lock at once.
struct Line(Vec<Task<FencingToken>>);

impl Line {
    /// Lets so many new clients queue for a held lock.
    fn of(world: &World, waiters: usize, url: &str, key: &str) -> Self {
        let mut line = Self(Vec::new());
        for index in 0..waiters {
            line.join(world, &world.client(&format!("waiter{index}"), url), key);
        }
        line
    }

    fn join(&mut self, world: &World, client: &Client, key: &str) {
        let lock = client.lock(key).ttl(LONG);
        self.0.push(client.start(async move {
            let guard = lock.acquire_within(LONG).await.unwrap();
            let fencing_token = guard.fencing_token();
            guard.release().await.unwrap();
            fencing_token
        }));
        world.advance(MOMENT);
    }

    fn is_waiting(&self) -> bool {
        !self.0.iter().any(Task::is_finished)
    }

    /// Releases the lock. All waiters must get it by messages, in order.
    #[track_caller]
    fn serve_after(self, world: &World, guard: LockGuard) {
        assert!(self.is_waiting());
        let fencing_token = guard.fencing_token();
        world.finish(guard.release()).unwrap();
        self.serve_within(world, MOMENT, fencing_token);
    }

    #[track_caller]
    fn serve_within(self, world: &World, limit: Duration, mut last: FencingToken) {
        world.within(limit, "all waiters are served", || self.0.iter().all(Task::is_finished));
        for waiter in self.0 {
            let next = world.finish(waiter);
            assert!(next > last, "{next} follows {last}");
            last = next;
        }
    }
}

/// The channels in the queue of a lock to which somebody listens at this server.
fn heard_at(server: &Server, key: &str) -> Vec<String> {
    let mut channels = Vec::new();
    for (_, entry) in server.members(queue_key(key)) {
        if let Some(channel) = entry.split(' ').nth(1)
            && server.cmd(&["PUBSUB", "NUMSUB", channel]).array().last().unwrap().int() > 0
        {
            channels.push(channel.to_owned());
        }
    }
    channels
}

fn queue_key(lock: &str) -> String {
    format!("{{{lock}}}:tenure.queue")
}

fn fence_key(lock: &str) -> String {
    format!("{{{lock}}}:tenure.fence")
}

/// Whether the server has answered a command with an error of this code.
fn has_refused(server: &Server, code: &str) -> bool {
    server.has_received(|it: &Received| it.reply.error().is_some_and(|it| it.starts_with(code)))
}
