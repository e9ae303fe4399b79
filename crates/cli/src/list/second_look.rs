//! Reads recently granted locks a second time, to find those that keep changing hands.

use std::{collections::BTreeMap, thread};

use tenure::{
    blocking::Client,
    list::{ListOptions, ListedLock},
};

use crate::judgement::{Judgement, SECOND_LOOK, was_granted_between, was_granted_within};

/// The recently granted locks, which are read again after the listing has ended.
#[derive(Debug, Default)]
pub(super) struct SecondLook {
    locks: Vec<ListedLock>,
}

impl SecondLook {
    /// Keeps a lock that was just granted, to read it again later, unless `MAX_LOCKS` are kept
    /// already. Returns any other lock to the caller.
    pub(super) fn defer(&mut self, lock: ListedLock) -> Option<ListedLock> {
        if self.locks.len() == MAX_LOCKS || !was_granted_within(&lock.inspection, SECOND_LOOK) {
            return Some(lock);
        }
        self.locks.push(lock);
        None
    }

    /// Reads the deferred locks again after a pause, and judges them. A lock that cannot be read
    /// again is judged by its first sample.
    pub(super) fn finish(self, client: &Client) -> Vec<(ListedLock, Judgement)> {
        if self.locks.is_empty() {
            return Vec::new();
        }
        thread::sleep(SECOND_LOOK);
        let keys = self.locks.iter().map(|lock| lock.key.clone());
        let listing = client.list(ListOptions::new().only(keys).granted_within(SECOND_LOOK));
        let later: BTreeMap<_, _> =
            listing.map_while(Result::ok).map(|lock| (lock.key, lock.inspection)).collect();
        let judged = |lock: ListedLock| {
            let mut judgement = Judgement::of_listed(&lock);
            judgement.activity.is_changing_hands = later
                .get(&lock.key)
                .is_some_and(|later| was_granted_between(&lock.inspection, later));
            (lock, judgement)
        };
        self.locks.into_iter().map(judged).collect()
    }
}

/// The most locks that are deferred, to bound the memory.
const MAX_LOCKS: usize = 10_000;
