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

/// The inputs that decide a call's position among the other callers of its local queue, apart from
/// its wait limit.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Ranking {
    /// Whether the caller is a candidate of an election. A candidate counts as able to wait long
    /// even if earlier callers were cancelled.
    pub(crate) is_candidate: bool,
    /// When a set of keys is acquired, the best rank with which it won its earlier keys. Later keys
    /// reuse that rank. Otherwise the set could win its first key quickly, and hold it unused while
    /// it waits for the next.
    pub(crate) rank_of_set: Option<Rank>,
    /// When the engine began the call.
    pub(super) began: Timestamp,
    /// Whether the call is queued as patient, which means without a head start and in order of
    /// arrival. The engine decides this when the call begins: see
    /// [`Arrival`](super::overload::Arrival).
    pub(super) is_patient: bool,
}
