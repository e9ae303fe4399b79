//! Where one call stands in the order of waiters.

use std::time::Duration;

use tenure_core::Timestamp;

/// A caller's arrival, less its head start: nanoseconds on the lease clock, which may be negative.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank(i64);

impl Rank {
    pub(super) fn new(arrival: Timestamp, head_start: Duration) -> Self {
        let ahead = i64::try_from(head_start.as_nanos()).unwrap_or(i64::MAX);
        Self(i64::try_from(arrival.as_nanos()).unwrap_or(i64::MAX) - ahead)
    }

    /// The head start that gives this rank to a caller that arrives later.
    pub(super) fn head_start_at(self, arrival: Timestamp) -> Duration {
        let Self(own) = Self::new(arrival, Duration::ZERO);
        Duration::from_nanos(own.saturating_sub(self.0).try_into().unwrap_or(0))
    }
}

/// What distinguishes a call from others on the same terms, apart from its wait.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Ranking {
    /// A candidate of an election stays patient although earlier ones were cancelled.
    pub(crate) is_candidate: bool,
    /// The best rank with which a set has won its earlier keys. With a new rank for each key, the set
    /// would win the first one early, and keep it unused.
    pub(crate) rank_of_set: Option<Rank>,
    /// When the engine began the call.
    pub(super) began: Timestamp,
    /// What the engine has decided then: see [`Arrival`](super::overload::Arrival).
    pub(super) is_patient: bool,
}
