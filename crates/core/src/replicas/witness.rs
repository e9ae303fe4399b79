//! What others say about a primary, which tells a replica's fault from the start of a failover.

use std::time::Duration;

use super::PATIENCE;

/// What the sentinels or the cluster say about a primary.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "the engine builds it")]
pub enum Witness {
    /// Nobody says anything of use, as at a single address.
    #[default]
    Nobody,
    /// The cluster has declared all replicas of the primary failed.
    ReplicasFailed,
    /// Sentinels watch the primary.
    Sentinels {
        /// The shortest time within which half of the sentinels in the address have heard from the
        /// primary; `None` if fewer answer. A failover needs more than half to miss it.
        since_heard: Option<Duration>,
        /// The longest silence of the primary that any sentinel reports.
        longest_silence: Duration,
        /// Whether a sentinel is replacing the primary.
        is_failing_over: bool,
        /// The most replicas that any sentinel knows, including dead ones.
        known_replicas: usize,
        /// Whether a sentinel may be about to answer for the first time since the client was idle.
        is_any_awaited: bool,
    },
}

impl Witness {
    /// Whether the sentinels may be promoting a replica, which has then left the primary already.
    pub(super) fn suspects_primary(self) -> bool {
        let Self::Sentinels { since_heard, longest_silence, is_failing_over, .. } = self else {
            return false;
        };
        let is_missed = since_heard.is_none_or(|since| since >= SUSPECT_FROM);
        is_failing_over || is_missed && longest_silence >= SUSPECT_FROM
    }

    /// Whether a replica is missing from the `connected` ones, while a sentinel has yet to answer.
    /// Only the sentinel that leads a failover knows of it.
    pub(super) const fn is_incomplete(self, connected: usize) -> bool {
        let Self::Sentinels { known_replicas, is_any_awaited, .. } = self else { return false };
        is_any_awaited && known_replicas > connected
    }

    /// Whether replicas that fail to confirm are at fault themselves. `may_be_electing` says that
    /// the primary's own listing leaves it open.
    pub(super) fn blames_replicas(self, may_be_electing: bool) -> bool {
        match self {
            Self::Nobody => !may_be_electing,
            Self::ReplicasFailed => true,
            Self::Sentinels { since_heard, .. } => since_heard.is_some_and(|it| it < PATIENCE),
        }
    }
}

/// The silence from which a sentinel misses its primary, which it pings each second.
const SUSPECT_FROM: Duration = Duration::from_secs(2);
