//! Whether a caller has collected its grant.
//!
//! The engine accepts and renews a lock for a caller whose executor may be blocked. The instances of
//! a job all wait for its lock, so one blocked instance would stop the job on all others.

use std::sync::atomic::{AtomicU64, Ordering};

use tenure_core::Timestamp;

/// The time by which the caller must take its next step, in nanoseconds of the lease clock, or one
/// of [`COLLECTED`] and [`FORFEITED`]. It is one atomic, so that either the caller collects the
/// grant, or the engine takes it back.
#[derive(Debug, Default)]
pub(crate) struct Collection(AtomicU64);

impl Collection {
    /// Marks a new grant as uncollected.
    pub(in crate::engine) fn expect_by(&self, deadline: Timestamp) {
        self.0.store(encode(deadline), Ordering::Release);
    }

    /// Whether the caller has the grant. That is true from the start for most leases.
    pub(crate) fn is_collected(&self) -> bool {
        self.0.load(Ordering::Acquire) == COLLECTED
    }

    /// Whether the engine has taken the grant back.
    pub(crate) fn is_forfeited(&self) -> bool {
        self.0.load(Ordering::Acquire) == FORFEITED
    }

    /// When the grant is forfeited; `None` if it is collected or forfeited already.
    pub(in crate::engine) fn deadline(&self) -> Option<Timestamp> {
        let state = self.0.load(Ordering::Acquire);
        is_open(state).then(|| Timestamp::from_nanos(state))
    }

    /// Gives the caller until `deadline`, if its grant is still uncollected.
    pub(crate) fn postpone(&self, deadline: Timestamp) {
        self.change(is_open, encode(deadline));
    }

    /// Collects the grant. Returns false if it is forfeited.
    pub(crate) fn collect(&self) -> bool {
        self.change(|state| state != FORFEITED, COLLECTED)
    }

    /// Forfeits the grant if its deadline is not later than `time`, and returns whether it did.
    pub(in crate::engine) fn forfeit_at(&self, time: Timestamp) -> bool {
        self.change(|state| is_open(state) && state <= time.as_nanos(), FORFEITED)
    }

    fn change(&self, applies: impl Fn(u64) -> bool, new: u64) -> bool {
        let change = |state| applies(state).then_some(new);
        self.0.try_update(Ordering::AcqRel, Ordering::Acquire, change).is_ok()
    }
}

fn encode(deadline: Timestamp) -> u64 {
    deadline.as_nanos().max(FORFEITED + 1)
}

const fn is_open(state: u64) -> bool {
    state > FORFEITED
}

const COLLECTED: u64 = 0;
const FORFEITED: u64 = 1;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grant_is_either_collected_or_forfeited() {
        let at = Timestamp::from_nanos;
        let early = Collection::default();
        early.expect_by(at(10));
        early.postpone(at(20));
        assert!(!early.forfeit_at(at(19)) && !early.is_collected());
        assert!(early.collect());
        early.postpone(at(30));
        assert!(!early.forfeit_at(Timestamp::MAX) && early.is_collected());

        let late = Collection::default();
        late.expect_by(at(10));
        assert!(late.forfeit_at(at(10)));
        late.postpone(at(20));
        assert!(!late.collect() && !late.is_collected());
        assert_eq!(late.deadline(), None);
    }
}
