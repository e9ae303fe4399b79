//! The votes of nodes, and the outcome of an attempt.

use crate::{FencingToken, Held};

/// One node's answer to an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "an answer is yes, no, or none")]
pub enum Vote {
    /// The node set our key, with this fencing token.
    Granted(FencingToken),
    /// The node refused because another client holds the lock there.
    Refused {
        /// The current holder.
        held: Held,
        /// The fencing token of the node's last grant, if reported; the next attempt proposes a
        /// larger one.
        last_fencing_token: Option<FencingToken>,
    },
    /// There was no reply, or an inconclusive one. It counts neither for nor against us: the node
    /// may have our key.
    Unknown,
}

/// How an attempt ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "every caller must face every outcome")]
pub enum Outcome {
    /// A majority granted the lock in time, and agreed on this fencing token while we held it
    /// there.
    Acquired(FencingToken),
    /// So many nodes refused that no majority can grant. Either another client holds the lock, or
    /// several attempts hold a minority of the nodes each. In the second case all of them release
    /// their nodes and try again after different delays.
    ///
    /// The value is the refusal whose expiry could first leave a majority of nodes free.
    Held(Held),
    /// The outcome is unknown: too many votes are unknown, or the fencing tokens differ.
    Unknown {
        /// The nodes that granted the lock and are not known to have lost it since.
        granted: usize,
        /// The grants that a majority needs.
        needed: usize,
    },
    /// A majority granted the lock, but too little of its validity was left.
    TooLate,
}
