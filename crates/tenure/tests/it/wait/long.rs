//! Queues that are longer than what one script examines: 16 or 4 096 entries for a successor watch,
//! and 64 dead waiters.
//!
//! Entries of a connection that is subscribed and does nothing stand for a stopped process, and
//! entries without a subscriber for a killed one. No timer of a waiter ends within a test, unless
//! the holder's TTL does.

use tenure::{LockOptions, Renewal, blocking::Lock};
use tenure_testkit::{Raw, eventually, unique_key};

use super::line::{Line, granted, queue};
use crate::{
    LIMIT, LONG, secs,
    servers::{any, connect},
};

/// The waiters of another process, which never confirms a grant.
struct Crowd {
    channel: String,
    _subscriber: Option<Raw>,
}

impl Crowd {
    fn killed() -> Self {
        Self { channel: unique_key("tenure:crowd"), _subscriber: None }
    }

    fn stopped() -> Self {
        let channel = unique_key("tenure:crowd");
        let mut subscriber = any().raw();
        subscriber.cmd(&["SUBSCRIBE", &channel]);
        Self { channel, _subscriber: Some(subscriber) }
    }

    /// Adds waiters behind all others.
    fn join(&self, key: &str, waiters: usize) {
        const JOIN: &str = "local now = redis.call('TIME') \
            for i = 1, ARGV[2] do \
              local entry = string.format('%032x@crowd %s 1000', now[2] * 1e5 + i, ARGV[1]) \
              local ticket = string.format('%.0f', now[1] * 1e6 + now[2]) \
              redis.call('ZADD', KEYS[1], ticket, entry) \
            end";
        let reply =
            any().cmd(&["EVAL", JOIN, "1", &queue(key), &self.channel, &waiters.to_string()]);
        assert_eq!(reply.error(), None);
    }
}

fn lock(key: &str, label: &str) -> Lock {
    connect(&any().url()).lock(key).with_options(LockOptions::new().ttl(LONG).label(label))
}

/// How a holder gives up the lock.
#[derive(Clone, Copy, Debug)]
enum End {
    Release,
    ByToken,
    Force,
}

/// Who gets the lock, if a live waiter has so many of the crowd before and behind it.
fn served(crowd: &Crowd, [before, behind]: [usize; 2], end: End) -> Vec<String> {
    let key = unique_key("long");
    let holder = lock(&key, "holder");
    let guard = holder.acquire().unwrap();
    let mut line = Line::before(lock(&key, "look"));
    crowd.join(&key, before);
    line.join(&lock(&key, "next"));
    crowd.join(&key, behind);
    let mut monitor = any().monitor();
    match end {
        End::Release => guard.release().unwrap(),
        End::ByToken => holder.release(&guard.detach()).unwrap(),
        End::Force => drop(holder.force_release().unwrap()),
    }
    // As at the end of a command.
    drop(holder);
    line.next();
    let mut holders = granted(&mut monitor, &key);
    holders.truncate(holders.iter().position(|label| label == "next").unwrap() + 1);
    holders
}

#[test]
fn a_stopped_process_costs_one_provisional_grant_however_long_its_queue() {
    let places = [[15, 1], [16, 1], [17, 0], [17, 17], [200, 200], [2_000, 20], [4_097, 0]];
    std::thread::scope(|scope| {
        for place in places {
            scope.spawn(move || {
                assert_eq!(served(&Crowd::stopped(), place, End::Release), ["crowd", "next"]);
            });
        }
    });
}

#[test]
fn a_killed_process_costs_nothing_however_long_its_queue_and_whoever_releases() {
    for end in [End::Release, End::ByToken, End::Force] {
        for before in [63, 64, 65, 2_000] {
            assert_eq!(served(&Crowd::killed(), [before, 0], end), ["next"], "{end:?}, {before}");
        }
    }
}

/// No release serves the queue, so the waiter must ask by itself, although it is far behind.
#[test]
fn a_holder_that_dies_with_its_many_waiters_is_followed_soon() {
    let key = unique_key("long");
    let holder = lock(&key, "holder").ttl(secs(2)).renewal(Renewal::Manual);
    drop(holder.acquire().unwrap().detach());
    let mut line = Line::before(lock(&key, "look"));
    let crowd = Crowd::killed();
    crowd.join(&key, 200);
    line.ask(&lock(&key, "next"));
    line.next();
    eventually(LIMIT, "the dead are removed", || line.waiting() == 0);
}
