//! A held lock, and callers that queue for it.

use std::{
    sync::mpsc::{Receiver, Sender, channel},
    thread::{self, JoinHandle},
};

use tenure::{blocking::Lock, error::ReleaseError};
use tenure_testkit::{Server, eventually};

use crate::LIMIT;

/// A waiter that got the lock.
#[derive(Debug)]
pub(crate) struct Served {
    pub(crate) who: usize,
    pub(crate) fencing_token: u64,
}

/// The waiters. Each holds the lock only for as long as it takes to report that.
pub(crate) struct Line {
    look: Lock,
    sender: Sender<Served>,
    served: Receiver<Served>,
    waiters: Vec<JoinHandle<()>>,
}

impl Line {
    /// A queue for the lock that `look` inspects.
    pub(crate) fn before(look: Lock) -> Self {
        let (sender, served) = channel();
        Self { look, sender, served, waiters: Vec::new() }
    }

    /// The length of the queue on the server.
    pub(crate) fn waiting(&self) -> u64 {
        self.look.inspect().unwrap().waiting.unwrap()
    }

    /// Adds a waiter, and returns when it is behind all others.
    pub(crate) fn join(&mut self, lock: &Lock) {
        let before = self.waiting();
        self.ask(lock);
        self.grows_to(before + 1);
    }

    /// Adds a waiter, which may not have joined yet.
    pub(crate) fn ask(&mut self, lock: &Lock) {
        let who = self.waiters.len();
        let sender = self.sender.clone();
        let lock = lock.clone();
        self.waiters.push(thread::spawn(move || {
            let guard = lock.acquire_within(LIMIT * 6).unwrap();
            let fencing_token = guard.fencing_token().get();
            // The test may have failed in the meantime.
            drop(sender.send(Served { who, fencing_token }));
            // Its connection may end before the reply. Then the library repeats the release by
            // itself.
            let released = guard.release();
            assert!(!matches!(released, Err(ReleaseError::NotHeld(_))), "{released:?}");
        }));
    }

    fn grows_to(&self, count: u64) {
        eventually(LIMIT, "it is in the queue", || self.waiting() == count);
    }

    /// The next waiter that got the lock.
    pub(crate) fn next(&self) -> Served {
        self.served.recv_timeout(LIMIT).expect("somebody has the lock")
    }

    /// All holders since then in their order, after every waiter was served.
    pub(crate) fn all(self) -> Vec<Served> {
        self.waiters.into_iter().for_each(|waiter| waiter.join().unwrap());
        drop(self.sender);
        let served: Vec<_> = self.served.into_iter().collect();
        assert!(
            served.is_sorted_by(|a, b| a.fencing_token < b.fencing_token),
            "numbers do not grow: {served:?}"
        );
        served
    }

    /// Everybody got the lock, in the order of arrival.
    pub(crate) fn was_served_in_order(self) {
        let who: Vec<_> = self.all().iter().map(|served| served.who).collect();
        assert!(who.is_sorted_by(|a, b| a < b), "served in this order: {who:?}");
    }
}

/// The key of the queue, for a lock whose name has no braces.
pub(crate) fn queue(key: &str) -> String {
    format!("{{{key}}}:tenure.queue")
}

/// The channels of the queued waiters, in order.
pub(crate) fn channels(server: &Server, key: &str) -> Vec<String> {
    let entries = server.cmd(&["ZRANGEBYSCORE", &queue(key), "-inf", "(8e15"]);
    let channel = |entry: &str| entry.split(' ').nth(1).map(str::to_owned);
    entries.array().iter().filter_map(|entry| channel(entry.text()?)).collect()
}

/// Whether the lock is free, its queue is empty, and all other keys expire.
pub(crate) fn nothing_is_left(server: &Server, key: &str) -> bool {
    let ends = |key: &str| server.cmd(&["PTTL", key]).int() != -1;
    let fence = format!("{{{key}}}:tenure.fence");
    assert!(ends(key) && ends(&queue(key)) && ends(&fence), "a key without a TTL");
    server.cmd(&["EXISTS", key]).int() == 0 && channels(server, key).is_empty()
}
