//! Tells from successive samples whether a holder renews its lock.

use std::time::{Duration, Instant};

use tenure::{FencingToken, Holder};

/// The state of a lock, as far as samples reveal it. The states that need attention come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LockState {
    /// Too few servers know whether the lock is held.
    Unknown,
    /// The lock is not held, but cannot be acquired.
    Blocked,
    /// The key has no TTL.
    NoExpiry,
    /// A renewal is overdue: the holder is dead, or does not renew.
    Expiring,
    /// The holder has neither renewed nor missed a renewal since the first sample.
    Undecided,
    /// The holder has renewed, and the next renewal is not overdue.
    Renewing,
    /// The lock is released, and only stays held for its minimum hold.
    CoolingDown,
    Free,
}

impl LockState {
    pub(super) const ALL: [Self; 8] = [
        Self::Unknown,
        Self::Blocked,
        Self::NoExpiry,
        Self::Expiring,
        Self::Undecided,
        Self::Renewing,
        Self::CoolingDown,
        Self::Free,
    ];

    /// The name in JSON and in metrics.
    pub(super) const fn id(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Blocked => "blocked",
            Self::NoExpiry => "no_expiry",
            Self::Expiring => "expiring",
            Self::Undecided => "undecided",
            Self::Renewing => "renewing",
            Self::CoolingDown => "cooling_down",
            Self::Free => "free",
        }
    }
}

/// A TTL, which the server read at some moment between `asked` and `answered`.
#[derive(Clone, Copy, Debug)]
pub(super) struct TtlSample {
    pub(super) left: Duration,
    pub(super) asked: Instant,
    pub(super) answered: Instant,
}

impl TtlSample {
    /// Whether the key's expiry time has changed since an earlier sample, by more than the delays
    /// of the two reads can explain.
    fn has_moved_since(self, earlier: Self) -> bool {
        let least_passed = self.asked.saturating_duration_since(earlier.answered);
        let most_passed = self.answered.saturating_duration_since(earlier.asked);
        self.left.saturating_add(least_passed) > earlier.left.saturating_add(CLOCK_SLACK)
            || self.left.saturating_add(most_passed + CLOCK_SLACK) < earlier.left
    }
}

/// The tolerance when two TTL samples are compared. It covers the server's rounding, and the drift
/// of its clock between the samples.
const CLOCK_SLACK: Duration = Duration::from_millis(50);

/// The holder and the fencing token, which tell one hold from the next even if both have the same
/// label. Holders of other libraries all look alike, so a change between them counts as a renewal.
pub(super) type Grant = (Holder, Option<FencingToken>);

/// One grant of a lock with a TTL.
#[derive(Debug)]
pub(super) struct Hold {
    grant: Grant,
    latest: TtlSample,
    /// The first TTL that was seen since the last renewal. The whole TTL is at least as long.
    first_left: Duration,
    has_renewed: bool,
}

impl Hold {
    /// Returns the hold after another sample. A different grant starts a new hold.
    pub(super) fn after(before: Option<Self>, grant: Grant, latest: TtlSample) -> Self {
        let first_left = latest.left;
        match before {
            Some(hold) if hold.grant == grant && latest.has_moved_since(hold.latest) => {
                Self { grant, latest, first_left, has_renewed: true }
            }
            Some(hold) if hold.grant == grant => Self { latest, ..hold },
            _ => Self { grant, latest, first_left, has_renewed: false },
        }
    }

    pub(super) fn state(&self) -> LockState {
        // A holder renews when a third of its TTL has passed. So if less than half is left, a
        // renewal is overdue.
        if self.latest.left < self.first_left / 2 {
            LockState::Expiring
        } else if self.has_renewed {
            LockState::Renewing
        } else {
            LockState::Undecided
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{
        LockState::{Expiring, Renewing, Undecided},
        *,
    };

    /// The state after each sample: fencing token, and milliseconds asked, answered and left.
    fn states(samples: &[[u64; 4]]) -> Vec<LockState> {
        let start = Instant::now();
        let mut hold = None;
        let mut states = Vec::new();
        for [fence, asked, answered, left] in samples {
            let sample = TtlSample {
                left: Duration::from_millis(*left),
                asked: start + Duration::from_millis(*asked),
                answered: start + Duration::from_millis(*answered),
            };
            let grant = (Holder::from_value(b"holder"), FencingToken::new(*fence));
            hold = Some(Hold::after(hold, grant, sample));
            states.extend(hold.as_ref().map(Hold::state));
        }
        states
    }

    #[test]
    fn a_holder_renews_dies_and_returns() {
        let samples = [
            [1, 0, 1, 8_000],
            [1, 1_000, 1_001, 7_000],
            [1, 2_000, 2_001, 9_000],
            [1, 6_000, 6_001, 5_000],
            [1, 7_000, 7_001, 4_000],
            [1, 8_000, 8_001, 9_000],
        ];
        let expected = [Undecided, Undecided, Renewing, Renewing, Expiring, Renewing];
        assert_eq!(states(&samples), expected);
    }

    #[test]
    fn a_slow_answer_is_no_renewal() {
        let samples = [[1, 0, 1, 9_000], [1, 500, 2_500, 8_500], [1, 3_000, 5_000, 4_600]];
        assert_eq!(states(&samples), [Undecided; 3]);
    }

    #[test]
    fn a_new_grant_is_no_renewal() {
        assert_eq!(states(&[[1, 0, 1, 1_000], [2, 500, 501, 9_000]]), [Undecided; 2]);
    }

    #[test]
    fn a_renewal_may_shorten_the_ttl() {
        assert_eq!(states(&[[1, 0, 1, 60_000], [1, 500, 501, 3_000]]), [Undecided, Renewing]);
    }
}
