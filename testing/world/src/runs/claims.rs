//! What the callers of a run report, for its invariants.

use std::{collections::BTreeMap, time::Duration};

use tenure::{Lease, LossReason, Token};
use tenure_core::Share;

use super::breach::Breach;
use crate::server::ServerId;

/// What clients report about their holds, for the invariants.
#[derive(Debug, Default)]
pub(super) struct Claims {
    pub(super) all: Vec<Claim>,
    /// The leases that were lost, by their index in `all`.
    pub(super) lost: Vec<(usize, LossReason)>,
    /// The longest time that a caller has waited for the result of a release.
    pub(super) longest_release: Duration,
    /// A client knows that one of its keys may remain until its TTL ends.
    pub(super) may_stay: bool,
    /// A release has gone to a quorum only once, so a minority of its servers may keep the key.
    pub(super) minority_may_keep: bool,
    /// The clients that began the job, in order.
    pub(super) runs: Vec<usize>,
    pub(super) detached: Vec<Detached>,
    /// The locks that another library has taken, and until when.
    pub(super) foreign: Vec<(usize, u64)>,
    /// A client that got the lock later than its plan permits, and by how many milliseconds.
    pub(super) late: Option<(usize, u64)>,
    /// The number of acquisitions in progress.
    pub(super) waiting: usize,
    /// Since when there has always been one.
    pub(super) contended_since: Option<u64>,
    /// The number of clients that have made all their holds.
    pub(super) finished: usize,
    /// Whether the operator has checked the clients, or there is none.
    pub(super) may_close: bool,
    /// An unlimited wait has ended with an error. The run goes on, since that harms no other rule.
    pub(super) impatient: Option<String>,
    /// Since when each of these tokens has had two entries in a queue.
    pub(super) queued_twice: BTreeMap<String, Duration>,
    /// The failovers of a plan with changing replicas.
    pub(super) promotions: Vec<Promotion>,
    /// The first broken rule that a caller or the operator has met.
    pub(super) noticed: Option<Breach>,
}

impl Claims {
    pub(super) fn begin_wait(&mut self, now: u64) {
        self.waiting += 1;
        self.contended_since.get_or_insert(now);
    }

    pub(super) const fn end_wait(&mut self) {
        self.waiting -= 1;
        if self.waiting == 0 {
            self.contended_since = None;
        }
    }

    pub(super) fn notice(&mut self, rule: &'static str, words: String) {
        self.noticed.get_or_insert_with(|| Breach::new(rule, words));
    }
}

/// A lease, as its holder sees it.
#[derive(Debug)]
pub(super) struct Claim {
    pub(super) client: usize,
    pub(super) key: usize,
    pub(super) lease: Lease,
    /// `None` for an exclusive lease.
    pub(super) share: Option<Share>,
    /// When the call began, and when it returned.
    pub(super) began: u64,
    pub(super) acquired: u64,
    /// The lease had not expired when the call returned. A stopped client may see its grant late.
    pub(super) was_valid: bool,
    /// When the servers proved that the client had held the lock throughout.
    pub(super) proved: Option<u64>,
    /// The holder has released the lock, or has stopped because of a loss.
    pub(super) is_over: bool,
}

impl Claim {
    /// Whether the two must not be held together: one is exclusive, or they have a slot in common.
    pub(super) fn conflicts_with(&self, other: &Self) -> bool {
        let is_exclusive = self.share.is_none() || other.share.is_none();
        let is_taken = |slot| other.lease.slots().contains(slot);
        self.key == other.key && (is_exclusive || self.lease.slots().iter().any(is_taken))
    }
}

/// A lease that its holder has left to its TTL.
#[derive(Debug)]
pub(super) struct Detached {
    pub(super) client: usize,
    pub(super) key: usize,
    pub(super) token: Token,
    /// Its TTL ends no earlier, since it counts from a moment within the call.
    pub(super) until: u64,
}

/// A replica has taken the place of its primary.
#[derive(Debug)]
pub(super) struct Promotion {
    pub(super) at: Duration,
    pub(super) former: ServerId,
    /// The replica's address, under which the former primary has listed it.
    pub(super) replica: String,
}
