//! Why a lease was lost.

use std::{fmt, time::Duration};

use crate::{Holder, Timestamp};

/// Why a lease was lost.
///
/// ```
/// # use tenure_core as tenure;
/// use tenure::LossReason;
///
/// fn was_removed(reason: &LossReason) -> bool {
///     matches!(reason, LossReason::Gone | LossReason::Taken { .. })
/// }
/// ```
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LossReason {
    /// The lease expired by the local clock before a renewal succeeded.
    Expired,
    /// The lease expired while this process did not run: it was stopped, its machine was suspended,
    /// or it got no CPU time.
    Paused {
        /// The minimum length of the pause.
        pause: Duration,
    },
    /// The key is gone from the servers: deleted, flushed, evicted, or lost in a failover.
    Gone,
    /// Another client holds the lock.
    Taken {
        /// The holder.
        holder: Holder,
    },
    /// The lease reached its limit `max_hold`.
    MaxHold,
    /// The lease was released, or its guard was dropped or detached.
    Released,
    /// The client was closed, its engine stopped, or this is a forked child, so nothing renews the
    /// lease.
    EngineStopped,
    /// A fenced SQL transaction has found the fencing token of a later holder in its database.
    Superseded,
}

impl LossReason {
    /// The reason's stable name, as in the command's JSON output: `expired`, `paused`, `gone`,
    /// `taken`, `max_hold`, `released` or `stopped`.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Expired => "expired",
            Self::Paused { .. } => "paused",
            Self::Gone => "gone",
            Self::Taken { .. } | Self::Superseded => "taken",
            Self::MaxHold => "max_hold",
            Self::Released => "released",
            Self::EngineStopped => "stopped",
        }
    }

    /// Whether the lease only expired. Its key may still be on the servers, in which case
    /// `revalidate` restores the lease. Every other loss is final.
    #[must_use]
    pub const fn ran_out(&self) -> bool {
        matches!(self, Self::Expired | Self::Paused { .. })
    }
}

impl std::error::Error for LossReason {}

impl fmt::Display for LossReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Expired => f.write_str("the lease expired before it was renewed or extended"),
            Self::Paused { pause } => write!(
                f,
                "the lease expired while this process was stopped or suspended for at least \
                 {:.1} s",
                pause.as_secs_f64()
            ),
            Self::Gone => f.write_str("the key is gone from the server"),
            Self::Taken { holder } => write!(f, "another client holds the lock: {holder}"),
            Self::Superseded => {
                f.write_str("tenure_fences has the fencing token of a later holder")
            }
            Self::MaxHold => f.write_str("the lock was held for the longest time allowed"),
            Self::Released => f.write_str("the lock was released"),
            Self::EngineStopped => f.write_str(
                "the client was closed or its engine stopped, so nothing renews the lease",
            ),
        }
    }
}

/// An interval in which this process should have run and did not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a span of time")]
pub struct Pause {
    /// When it should have run.
    pub from: Timestamp,
    /// When it did run.
    pub to: Timestamp,
}

impl Pause {
    /// The length of the pause.
    #[must_use]
    pub const fn length(self) -> Duration {
        self.to.since(self.from)
    }
}
