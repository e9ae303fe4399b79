//! A lock on several servers, beside clients that implement the same by hand.

use std::{
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    thread,
};

use tenure::{AcquireError, LockOptions, blocking::Client};
use tenure_testkit::{Server, scale, unique_key};

use crate::{LIMIT, LONG, by_hand, ms, nodes::Nodes};

/// The well-known algorithm, as others write it: set the key on each server in turn if it is
/// absent. A majority holds the lock. Without a majority, delete all keys.
struct Redlock<'a> {
    nodes: &'a [Server],
    key: &'a str,
    value: String,
}

impl<'a> Redlock<'a> {
    fn lock(nodes: &'a [Server], key: &'a str) -> Option<Self> {
        let redlock = Self { nodes, key, value: unique_key("by-hand") };
        let set = |node: &&Server| by_hand::set(node, key, &redlock.value).is_ok();
        let count = nodes.iter().filter(set).count();
        if count > nodes.len() / 2 {
            return Some(redlock);
        }
        redlock.release();
        None
    }

    /// The number of servers that still had the key.
    fn release(&self) -> i64 {
        let nodes = self.nodes.iter();
        nodes.map(|node| by_hand::release(node, self.key, &self.value)).sum()
    }
}

#[test]
fn a_hand_written_redlock_and_ours_exclude_each_other() {
    let nodes = Nodes::start(5);
    let key = unique_key("by-hand");
    let lock = nodes.client().lock(&key).with_options(LockOptions::new().ttl(LONG));
    let theirs = Redlock::lock(&nodes.0, &key).expect("nobody holds it");
    assert!(lock.try_acquire().unwrap().is_none());
    let missed = lock.acquire_within(ms(200));
    let Err(AcquireError::TimedOut { holder, .. }) = missed else { panic!("{missed:?}") };
    assert!(holder.is_foreign(), "{holder}");
    assert_eq!(theirs.release(), 5, "ours has taken some");

    let guard = lock.acquire_within(LIMIT).unwrap();
    let token = guard.token().as_bytes().to_vec();
    nodes.until_had_by(&guard, 5);
    assert!(Redlock::lock(&nodes.0, &key).is_none());
    assert_eq!(nodes.having(&key, &token), 5);
    guard.release().unwrap();
    nodes.becomes_free(&key);
    // Either client needs a majority, whatever the state of the other servers.
    for node in &nodes.0[..2] {
        assert!(node.cmd(&["SET", &key, "a third's", "PX", "600000"]).is_ok());
    }
    let theirs = Redlock::lock(&nodes.0, &key).expect("three are free");
    assert!(lock.try_acquire().unwrap().is_none());
    for node in &nodes.0[..2] {
        assert_eq!(node.cmd(&["DEL", &key]).int(), 1);
    }
    assert!(lock.try_acquire().unwrap().is_none());
    assert_eq!(theirs.release(), 3);
    let guard = lock.acquire_within(LIMIT).unwrap();
    assert!(Redlock::lock(&nodes.0, &key).is_none());
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    guard.release().unwrap();
}

/// Both compete repeatedly. There are never two holders, and each gets the lock sometimes.
#[test]
fn hand_written_redlocks_and_ours_contend_and_never_overlap() {
    let nodes = Nodes::start(5);
    let key = unique_key("contend");
    let busy = AtomicBool::new(false);
    let hold = || {
        assert!(!busy.swap(true, Ordering::SeqCst), "two hold it");
        thread::sleep(ms(2));
        busy.store(false, Ordering::SeqCst);
    };
    let rounds = scale(10, 500);
    let theirs = AtomicUsize::new(0);
    thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                let lock = Client::connect(&nodes.urls())
                    .unwrap()
                    .lock(&key)
                    .with_options(LockOptions::new().ttl(LONG));
                for _ in 0..rounds {
                    let guard = lock.acquire_within(LIMIT * 3).unwrap();
                    hold();
                    guard.release().unwrap();
                }
            });
        }
        scope.spawn(|| {
            while theirs.load(Ordering::SeqCst) < rounds {
                if let Some(held) = Redlock::lock(&nodes.0, &key) {
                    hold();
                    theirs.fetch_add(1, Ordering::SeqCst);
                    assert!(held.release() > 2, "ours has taken some");
                }
                thread::sleep(ms(5));
            }
        });
    });
    nodes.becomes_free(&key);
}
