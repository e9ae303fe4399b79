//! Repeats recent releases after their locks have moved to another server, as in a failover.
//!
//! A primary confirms a release before its replicas have it, and a replaced primary accepts writes
//! until its clients hear of the failover. So the new primary may still have the released key,
//! which would block the lock for the rest of its TTL.
//!
//! Repeating a release is harmless: its lock token is never used again, so it cannot take the lock
//! from a later holder. Like the original request, the repetition also removes the token from the
//! queue, and applies what is left of a minimum hold.

use std::{
    cell::{Cell, RefCell},
    collections::VecDeque,
    rc::Rc,
    time::Duration,
};

use tenure_core::{LockKey, Timestamp};

use super::PrimaryProtocol;
use crate::{
    address::{Address, Topology},
    clock,
    engine::{ops, release::PendingRelease},
    node::Sharding,
    runtime::task,
};

/// Releases that a server has answered, oldest first.
#[derive(Default)]
pub(super) struct RecentReleases {
    kept: RefCell<VecDeque<RecentRelease>>,
    /// The time after which none of the kept releases is needed.
    needed_until: Cell<Timestamp>,
}

#[derive(Clone)]
struct RecentRelease {
    release: ops::Release,
    needed_until: Timestamp,
}

impl PrimaryProtocol {
    /// Keeps an answered release, to repeat it after a failover. Its key would have expired at
    /// `expiry`. `moves` is the value of [`PrimaryProtocol::moves`] when the release was first
    /// sent.
    ///
    /// Do not pass an unanswered release: its repetition could arrive first, and the holder would
    /// be told that its key was gone.
    pub(super) fn remember(self: &Rc<Self>, release: &ops::Release, expiry: Timestamp, moves: u64) {
        if !self.may_fail_over() {
            return;
        }
        let needed_until = expiry.min(clock::now() + MAX_AGE);
        let recent = RecentRelease { release: release.clone(), needed_until };
        if moves != self.moves.get() {
            task::spawn(Rc::clone(self).repeat(vec![recent.clone()]));
        }
        let mut kept = self.recent.kept.borrow_mut();
        if kept.is_empty() {
            task::spawn(Rc::clone(self).forget_releases());
        }
        if kept.len() == MAX_KEPT {
            kept.pop_front();
        }
        kept.push_back(recent);
        self.recent.needed_until.update(|latest| latest.max(needed_until));
    }

    /// Repeats the releases of the locks that have moved. The releases are kept, in case of another
    /// failover.
    pub(super) fn follow_releases(self: &Rc<Self>, has_moved: &dyn Fn(&LockKey) -> bool) {
        let now = clock::now();
        let kept = self.recent.kept.borrow();
        let moved = kept.iter().filter(|it| now < it.needed_until && has_moved(&it.release.key));
        task::spawn(Rc::clone(self).repeat(moved.cloned().collect()));
    }

    /// Whether this client could learn of a failover, which only sentinels and clusters report. An
    /// address given as a single server qualifies once it turns out to lead to a cluster.
    fn may_fail_over(&self) -> bool {
        let Address::Server(address) = &self.address else { return false };
        !matches!(address.topology, Topology::Single)
            || self.node.sharding().is_some_and(Sharding::is_known)
    }

    /// Sends releases again, a few at a time, so that renewals do not wait behind thousands.
    /// Closing the client does not wait for these repetitions, since the releases were already
    /// confirmed.
    async fn repeat(self: Rc<Self>, releases: Vec<RecentRelease>) {
        let repeat_one = async |recent: &RecentRelease| {
            let pending = PendingRelease {
                recipient: Rc::clone(&self.node),
                release: recent.release.clone(),
                until: recent.needed_until,
            };
            let first = pending.send().await;
            _ = self.context.releases.until_answered(&pending, first).await;
        };
        for some in releases.chunks(MAX_AT_ONCE) {
            task::all(some.iter().map(&repeat_one)).await;
        }
    }

    /// Frees the kept releases once none is needed. This task need not mark the node as in use:
    /// even an idle node handles the failovers that it hears of, for [`MAX_AGE`] after its last
    /// request.
    async fn forget_releases(self: Rc<Self>) {
        while clock::now() < self.recent.needed_until.get() {
            self.context.timers.sleep_until(self.recent.needed_until.get()).await;
        }
        self.recent.kept.take();
    }
}

/// The longest time for which a release is kept. With the servers' defaults, a crashed primary is
/// replaced within 35 s.
const MAX_AGE: Duration = Duration::from_secs(60);

/// The most releases that are kept, in about 2 MB. Releases that still go to the old primary after
/// a failover must be kept until the client hears of that failover. This is enough for two seconds
/// at 4 000 releases a second.
const MAX_KEPT: usize = 8_192;

/// How many releases are repeated at a time. A server answers that many within about a millisecond.
const MAX_AT_ONCE: usize = 64;
