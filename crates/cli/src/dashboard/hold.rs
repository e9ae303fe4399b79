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
    /// The samples do not show whether a renewal is overdue.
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
    /// The time since the grant by the server's clock, if that is known.
    pub(super) since_grant: Option<Duration>,
    pub(super) asked: Instant,
    pub(super) answered: Instant,
}

impl TtlSample {
    /// Whether the lock was renewed since an earlier sample. The TTL also moves if the server's
    /// clock is stepped, or a replica with another clock takes over, but the expiry time stays then.
    fn is_renewal_of(self, earlier: Self) -> bool {
        let expiry = |sample: Self| Some(sample.since_grant? + sample.left);
        let expiries = expiry(self).zip(expiry(earlier));
        let has_same_expiry = expiries.is_some_and(|(now, then)| now.abs_diff(then) <= CLOCK_SLACK);
        self.has_moved_since(earlier) && !has_same_expiry
    }

    /// Whether the TTL differs from that of an earlier sample by more than the time between the
    /// two reads can explain.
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
    /// The earliest time at which the last renewal may have happened; `None` if none was seen.
    renewed_after: Option<Instant>,
}

impl Hold {
    /// Returns the hold after another sample. A different grant starts a new hold.
    pub(super) fn after(before: Option<Self>, grant: Grant, latest: TtlSample) -> Self {
        let first_left = latest.left;
        match before {
            Some(hold) if hold.grant == grant && latest.is_renewal_of(hold.latest) => {
                Self { grant, latest, first_left, renewed_after: Some(hold.latest.asked) }
            }
            Some(hold) if hold.grant == grant => Self { latest, ..hold },
            _ => Self { grant, latest, first_left, renewed_after: None },
        }
    }

    /// The earliest time at which the last renewal may have happened; `None` if none was seen.
    pub(super) const fn renewed_after(&self) -> Option<Instant> {
        self.renewed_after
    }

    pub(super) fn state(&self) -> LockState {
        // A holder renews when a third of its TTL has passed. So if less than half is left, a
        // renewal is overdue.
        if self.latest.left < self.first_left / 2 {
            LockState::Expiring
        } else if self.has_renewed_in_time() {
            LockState::Renewing
        } else {
            LockState::Undecided
        }
    }

    /// Whether at least half of the whole TTL is certainly left. The whole TTL is what is left plus
    /// the time since the renewal, and that renewal may lie anywhere between two distant samples.
    fn has_renewed_in_time(&self) -> bool {
        self.renewed_after.is_some_and(|earliest| {
            let most_passed = self.latest.answered.saturating_duration_since(earliest);
            most_passed <= self.latest.left.saturating_add(CLOCK_SLACK)
        })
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
                since_grant: Some(Duration::from_millis(*asked)),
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
    fn a_renewal_somewhere_in_a_long_gap_is_no_sign_of_life() {
        let samples = [[1, 0, 1, 18_000], [1, 29_000, 29_001, 7_000], [1, 33_000, 33_001, 3_000]];
        assert_eq!(states(&samples), [Undecided, Undecided, Expiring]);
    }

    #[test]
    fn a_renewal_early_in_a_short_gap_is_no_lasting_sign_of_life() {
        let samples = [[1, 0, 1, 21_000], [1, 10_000, 10_001, 21_000], [1, 18_000, 18_001, 13_000]];
        assert_eq!(states(&samples), [Undecided, Renewing, Undecided]);
    }

    #[test]
    fn scrapes_every_15_seconds_see_the_default_ttl_renewed() {
        let samples = [[1, 0, 1, 25_000], [1, 15_000, 15_001, 20_000], [1, 30_000, 30_001, 25_000]];
        assert_eq!(states(&samples), [Undecided, Renewing, Renewing]);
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
