//! The settings of a lock that a node applies.

use std::time::Duration;

use crate::{FencingToken, MAX_CLOCK_DISTANCE};

/// The settings of a lock that a node applies. Each op carries the settings of its caller, so the
/// clients of one lock may use different ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_structs, reason = "every node must apply every setting")]
pub struct Policy {
    /// How long the last fencing token is kept.
    pub retention: Retention,
    /// Whether the queue leaves the lock free for other libraries now and then.
    pub other_libraries: OtherLibraries,
    /// Whether the TTL is so long that a release shortens the fence key's TTL; see
    /// [`Retention::is_long_ttl`].
    pub has_long_ttl: bool,
}

/// Whether clients of other lock libraries use the same key.
///
/// Those clients poll, and take the lock only when they find it free. But tenure hands the lock
/// from one waiter to the next, so it is never free while any wait. So the queue gives other
/// libraries *turns*, in which the lock stays free for up to 300 ms.
///
/// The setting matters only for a single server, a cluster, or a primary with sentinels. With any
/// setting, other libraries cannot take the lock while it is held.
///
/// ```
/// # use tenure_core as tenure;
/// assert_eq!(tenure::OtherLibraries::default(), tenure::OtherLibraries::Unknown);
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum OtherLibraries {
    /// Other libraries get turns once a waiter has seen one of them hold the lock. Before that,
    /// they get a turn whenever the queue has been busy for 20 s without a break.
    #[default]
    Unknown,
    /// Other libraries get their first turn when the queue has been busy for 100 ms, and then at
    /// least every 2 s.
    Present,
    /// Other libraries get no turns.
    Absent,
}

/// How long the fence key outlives its lock, in whole milliseconds.
///
/// Fencing tokens are taken from the node's clock, so the fence key is needed only if that clock
/// steps back by more than the time between two grants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Retention(u64);

impl Retention {
    /// Ten minutes. `lib/release.lua` has the same default.
    pub const DEFAULT: Self = Self(600_000);

    /// One day: the retention of the fencing tokens in a store of layout 1.
    pub const DAY: Self = Self(86_400_000);

    /// The shortest retention.
    pub const MIN: Duration = Duration::from_secs(1);

    /// The longest retention: about ten years.
    pub const MAX: Duration = Duration::from_secs(3_650 * 86_400);

    /// Creates a retention; `None` if `span` is below [`Retention::MIN`] or above
    /// [`Retention::MAX`].
    #[must_use]
    pub fn new(span: Duration) -> Option<Self> {
        if !(Self::MIN..=Self::MAX).contains(&span) {
            return None;
        }
        u64::try_from(span.as_millis()).ok().map(Self)
    }

    /// Returns the retention to use on the nodes of a quorum. A fencing token there may be as much
    /// as [`MAX_CLOCK_DISTANCE`] behind the node's clock, so the last one must be kept that much
    /// longer.
    #[must_use]
    pub const fn for_votes(self) -> Self {
        Self(self.0 + MAX_CLOCK_DISTANCE.as_secs() * 1_000)
    }

    /// Whether the release of a lock with this TTL should shorten the fence key's TTL, so that the
    /// retention begins at once. Such a release needs more commands and cannot be batched, which is
    /// not worthwhile for a TTL of up to an hour.
    #[must_use]
    pub fn is_long_ttl(self, ttl: Duration) -> bool {
        ttl > self.get().max(Duration::from_secs(3_600))
    }

    /// The retention in milliseconds.
    #[must_use]
    pub const fn as_millis(self) -> u64 {
        self.0
    }

    /// The retention.
    #[must_use]
    pub const fn get(self) -> Duration {
        Duration::from_millis(self.0)
    }

    /// Returns the TTL for a fence key, in milliseconds. The retention starts only once the lock
    /// has expired and the node's clock has passed the fencing token, read as a time.
    pub(crate) fn fence_ms(self, lock_ms: u64, fencing_token: FencingToken, wall_us: u64) -> u64 {
        let ahead_ms = fencing_token.get().saturating_sub(wall_us).div_ceil(1_000);
        lock_ms.max(ahead_ms) + self.0
    }
}

impl Default for Retention {
    fn default() -> Self {
        Self::DEFAULT
    }
}
