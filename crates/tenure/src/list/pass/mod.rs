//! Lists locks: searches each server or table for their keys, and reads them in batches.
//!
//! tenure derives further keys from a lock's key: a held lock has a fence key, a lock with waiters
//! has a queue, and a job has a record. Scanning for these keys finds all locks, so no index has to
//! be written.

mod marker;
mod reader;
mod server;
mod time;
mod voters;

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeSet, HashSet},
    time::Duration,
};

use tenure_core::{LockKey, Timestamp};
use tokio::sync::{Notify, mpsc};

use self::{
    reader::Reader,
    voters::{Look, VotingReaders, without_state},
};
use super::{
    progress::ListProgress,
    request::{Found, ListMessage, ListRequest},
};
use crate::{
    clock,
    engine::ProtocolKind,
    error::{NodeError, NodeErrorKind, NodeErrors},
    node::{NodeAccess, OpenedNode},
    runtime::task,
};

/// The state of one listing while it searches all nodes.
struct ListPass {
    access: NodeAccess,
    protocol: ProtocolKind,
    request: ListRequest,
    progress: ListProgress,
    messages: mpsc::Sender<ListMessage>,
    /// The locks that were sent. Keys of free locks are not kept, since there may be millions.
    listed: RefCell<HashSet<LockKey>>,
    /// The keys from `request.only` that have not been read yet.
    unread: RefCell<BTreeSet<LockKey>>,
}

/// Sends all locks and then `ListMessage::End`. Stops early if the receiver is dropped.
pub(super) async fn list(
    access: NodeAccess,
    protocol: ProtocolKind,
    request: ListRequest,
    progress: ListProgress,
    messages: mpsc::Sender<ListMessage>,
) {
    let given = request.only.iter().flatten().filter(|key| request.pattern.matches(key));
    let unread = RefCell::new(given.cloned().collect());
    let pass = ListPass {
        access,
        protocol,
        request,
        progress,
        messages,
        listed: RefCell::default(),
        unread,
    };
    tokio::select! {
        biased;
        () = pass.messages.closed() => {}
        errors = pass.run() => pass.send(ListMessage::End(errors)).await,
    }
}

impl ListPass {
    /// Searches all shards and sends their locks. Returns the reasons why locks may be missing.
    async fn run(&self) -> Option<NodeErrors> {
        let mut shards = self.open().await;
        if self.request.only.is_none() {
            let counts = task::all(shards.iter_mut().map(VotingReaders::count_keys)).await;
            self.progress.set_total(counts.into_iter().sum::<Option<u64>>().unwrap_or(0));
        }
        let errors = task::all(shards.into_iter().map(|shard| self.list_shard(shard))).await;
        let errors = NodeErrors::of(errors.concat())?;
        if self.request.unknown_locks {
            let unknown =
                |key| Found { key, sighting: without_state(&[]), unknown: Some(errors.clone()) };
            let locks = self.unread.take().into_iter().map(unknown).collect();
            self.send(ListMessage::Locks(locks)).await;
        }
        Some(errors)
    }

    /// Opens a `Reader` for each server or table, and groups together those that store the same
    /// locks. A cluster gives one group for each shard, and a quorum gives one group of all its
    /// servers.
    async fn open(&self) -> Vec<VotingReaders> {
        let nodes = &self.access.nodes;
        let missing = Cell::new(self.protocol.quorum().needed());
        let has_majority = Notify::new();
        let open = async |opened: &OpenedNode| {
            let timeout = async {
                has_majority.notified().await;
                self.access.timers.sleep_until(clock::now() + MINORITY_TIMEOUT).await;
            };
            let readers = tokio::select! {
                biased;
                () = timeout => vec![Err(NodeError::new(opened.node.name(), NodeErrorKind::TimedOut))],
                readers = Reader::open(&opened.backend, &self.request) => readers,
            };
            if readers.iter().all(Result::is_ok) {
                missing.set(missing.get().saturating_sub(1));
            }
            if missing.get() == 0 {
                has_majority.notify_waiters();
            }
            readers
        };
        let opened = task::all(nodes.iter().map(open)).await;
        let mut of_nodes: Vec<_> = opened.into_iter().map(Vec::into_iter).collect();
        let mut shards = Vec::new();
        loop {
            let readers: Vec<_> = of_nodes.iter_mut().filter_map(Iterator::next).collect();
            if readers.is_empty() {
                return shards;
            }
            shards.push(VotingReaders::new(self.protocol, readers));
        }
    }

    async fn list_shard(&self, mut shard: VotingReaders) -> Vec<NodeError> {
        let given = self.request.only.iter().flatten();
        let is_here = |key: &&LockKey| shard.have(key) && self.is_candidate(key);
        let mut candidates: BTreeSet<_> = given.filter(is_here).cloned().collect();
        let mut is_certain = true;
        while shard.are_enough() {
            let began = clock::now();
            let is_searching = self.request.only.is_none() && shard.have_more_keys();
            if is_searching && candidates.len() < BATCH {
                let keys = shard.next_keys(&self.request, &self.progress).await;
                candidates.extend(keys.into_iter().filter(|key| self.is_candidate(key)));
            } else if candidates.is_empty() {
                break;
            } else {
                let batch = std::iter::from_fn(|| candidates.pop_first()).take(BATCH).collect();
                is_certain &= self.list_batch(&mut shard, batch).await;
            }
            self.pause(began).await;
        }
        shard.check_markers(&self.request).await;
        shard.errors(is_certain)
    }

    fn is_candidate(&self, key: &LockKey) -> bool {
        self.request.pattern.matches(key) && !self.listed.borrow().contains(key)
    }

    /// Reads these locks, and sends those that the request wants. Returns whether the state of each
    /// is certain. While a server of a quorum is missing, a lock that is just being acquired or
    /// released is uncertain, so it is read again.
    async fn list_batch(&self, shard: &mut VotingReaders, mut keys: Vec<LockKey>) -> bool {
        let mut uncertain = Vec::new();
        for _ in 0..MAX_READS {
            let looks = shard.look_at(&keys, &self.request).await;
            let mut locks = Vec::new();
            uncertain.clear();
            for (key, look) in keys.into_iter().zip(looks) {
                match look {
                    Look::Certain(sighting) => {
                        self.unread.borrow_mut().remove(&key);
                        if self.request.wants(&sighting) {
                            locks.push(Found { key, sighting, unknown: None });
                        }
                    }
                    Look::Uncertain(sightings) => uncertain.push((key, sightings)),
                }
            }
            self.send_new(locks).await;
            if uncertain.is_empty() || !shard.are_enough() {
                break;
            }
            keys = uncertain.iter().map(|(key, _)| key.clone()).collect();
            self.access.timers.sleep_until(clock::now() + READ_AGAIN_AFTER).await;
        }
        let is_certain = uncertain.is_empty();
        if self.request.unknown_locks
            && let Some(errors) = NodeErrors::of(shard.errors(is_certain))
        {
            uncertain.retain(|(_, sightings)| sightings.iter().any(|one| self.request.wants(one)));
            let locks = uncertain.into_iter().map(|(key, sightings)| Found {
                key,
                sighting: without_state(&sightings),
                unknown: Some(errors.clone()),
            });
            self.send_new(locks.collect()).await;
        }
        is_certain
    }

    /// Sends those locks that were not sent before.
    async fn send_new(&self, mut locks: Vec<Found>) {
        locks.retain(|lock| {
            self.unread.borrow_mut().remove(&lock.key);
            self.listed.borrow_mut().insert(lock.key.clone())
        });
        if !locks.is_empty() {
            self.send(ListMessage::Locks(locks)).await;
        }
    }

    /// Pauses for as long as the last step took, up to `MAX_PAUSE`, so that the server or store has
    /// time for other clients. For a table in memory it only yields, since a caller whose clock is
    /// paused would not wait for a timer.
    async fn pause(&self, began: Timestamp) {
        if self.access.nodes.iter().any(|it| it.node.is_server() || it.node.is_store()) {
            let now = clock::now();
            self.access.timers.sleep_until(now + now.since(began).min(MAX_PAUSE)).await;
        } else {
            tokio::task::yield_now().await;
        }
    }

    async fn send(&self, message: ListMessage) {
        // Sending fails if the listing was dropped, which ends this task.
        drop(self.messages.send(message).await);
    }
}

/// The most locks that are read in one round trip, or in one transaction of a store.
const BATCH: usize = 128;

/// The longest pause between two steps of a listing. If a step takes longer than this, the extra
/// time went to the network or to waiting for the caller, and put no load on the server.
const MAX_PAUSE: Duration = Duration::from_millis(1);

/// How long a listing waits for the remaining servers of a quorum once a majority has connected. It
/// limits the delay that a hung server causes.
const MINORITY_TIMEOUT: Duration = Duration::from_millis(500);

/// The most times that a lock is read while its state is not certain.
const MAX_READS: usize = 4;

/// The pause before an uncertain lock is read again. It is longer than the requests of one attempt
/// usually take to reach all servers of a quorum.
const READ_AGAIN_AFTER: Duration = Duration::from_millis(25);
