//! Every answer of a node.

use std::time::Duration;

use crate::{
    Eligibility, FenceFault, FencingToken, Held, Holder, Inspection, JobRecord, Recorded, Ticket,
};

/// The answer of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "every caller must face every answer")]
pub enum Reply {
    /// The token holds the lock, with this fencing token.
    Granted(FencingToken),
    /// The token has a share.
    Shared {
        /// The share's fencing token, which is new with each such reply.
        fencing_token: FencingToken,
        /// One slot for each of its permits. No other share has them.
        slots: Vec<u32>,
    },
    /// Another client holds the lock.
    Held(Held),
    /// Another client holds the lock, and the caller is in the queue.
    Queued {
        /// The current holder.
        held: Held,
        /// The caller's ticket, which it keeps.
        ticket: Ticket,
        /// The number of waiters before the caller.
        position: u64,
        /// The fencing token of the lock's last grant. A later grant to the caller has a larger
        /// one.
        last_fencing_token: Option<FencingToken>,
        /// The mean head start of a new waiter, while the lock is overloaded and new waiters draw
        /// one.
        spread: Option<Duration>,
    },
    /// The token was already released or cancelled, so this command came too late.
    Cancelled,
    /// Many dead waiters were removed from the queue, and there are more. Repeat the request at
    /// once.
    More,
    /// Nobody holds the lock, so there is nothing to resume.
    Free,
    /// A key that tenure derives holds a foreign value. Nothing was granted, and nothing written.
    Faulty(FenceFault),
    /// The answer to an acquisition with a proposal, with what the client needs for the next
    /// proposal.
    Voted {
        /// The answer.
        reply: Box<Self>,
        /// The fencing token of the node's last grant, including this one.
        last_fencing_token: Option<FencingToken>,
        /// The node's wall clock, in microseconds since the epoch.
        wall_us: u64,
    },
    /// The answer to [`Op::Confirm`](crate::Op::Confirm).
    Confirmed {
        /// Whether the token holds the lock.
        answer: Confirmation,
        /// The node's wall clock, in microseconds since the epoch.
        wall_us: u64,
    },
    /// The node's wall clock, in microseconds since the epoch.
    Clock {
        /// The time.
        wall_us: u64,
    },
    /// The record of a run, and the node's wall clock, in microseconds since the epoch.
    Record(StoredRecord),
    /// What became of a record that was to be written.
    Recorded(Recorded),
    /// The answer to [`Op::TouchReceipt`](crate::Op::TouchReceipt).
    Touched {
        /// Whether the node has the receipt.
        has_receipt: bool,
    },
    /// One answer per renewal, in order.
    Renewed(Vec<RenewalAnswer>),
    /// The answer to a release or a forced release.
    Released(Released),
    /// The state of the lock.
    Inspected(Inspection),
    /// One answer per poll, in order.
    Polled(Vec<PollAnswer>),
    /// The answer to a checked op.
    Checked {
        /// Whether the node's answer about the caller's own grant counts as a vote. An answer that
        /// names another holder is valid in any case.
        eligibility: Eligibility,
        /// The answer.
        reply: Box<Self>,
    },
}

impl Reply {
    /// The answer without its eligibility.
    #[must_use]
    pub fn unchecked(&self) -> &Self {
        match self {
            Self::Checked { reply, .. } => reply,
            reply => reply,
        }
    }
}

/// See [`Reply::Released`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "every node gives all of it")]
pub struct Released {
    /// What happened to the lock's key.
    pub release: Release,
    /// Who got the lock next.
    pub next: Next,
}

/// See [`Reply::Record`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "every node gives all of it")]
pub struct StoredRecord {
    /// The record, if there is one.
    pub record: Option<JobRecord>,
    /// The node's wall clock, in microseconds since the epoch.
    pub wall_us: u64,
}

/// The result of one renewal.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "every caller must face every answer")]
pub enum RenewalAnswer {
    /// The key lives at least for the TTL from now on.
    Renewed,
    /// The key is gone.
    Gone,
    /// Another client holds the lock.
    Other(Holder),
    /// The node refused the renewal, with this message.
    Refused(String),
}

/// What one waiter should do. This is only a hint: a waiter holds the lock only after an
/// acquisition.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "every caller must face every answer")]
pub enum PollAnswer {
    /// Acquire now. The lock is free or set for this token, the waiter is not in the queue, or
    /// there is a problem that an acquisition will report.
    Go,
    /// Keep waiting.
    Waits {
        /// The holder of the lock.
        held: Held,
        /// The number of waiters before this one.
        position: u64,
    },
}

/// The result of a confirmation.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "every caller must face every answer")]
pub enum Confirmation {
    /// The token holds the lock, and this is now the node's last fencing token: at least the
    /// requested one.
    Ours(FencingToken),
    /// The key is gone.
    Gone,
    /// Another client holds the lock.
    Other(Held),
    /// The token holds the lock, but the fencing token could not be raised.
    Faulty(FenceFault),
}

/// The result of a release.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "every caller must face every answer")]
pub enum Release {
    /// The lock was released. The value is its former holder, which is the caller unless the
    /// release was forced.
    Released(Holder),
    /// The lock was not held.
    Free,
    /// Another client holds the lock, and keeps it.
    Other(Holder),
    /// An earlier release of this token already released the lock. It left a tombstone, at most a
    /// minute ago. Another client may hold the lock now.
    AlreadyReleased,
}

/// Who got a lock when it became free.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "every caller must face every answer")]
pub enum Next {
    /// There was no waiter.
    Nobody,
    /// The lock was handed to the next waiter.
    Waiter,
    /// The lock is left free for a moment, so that clients of other libraries can take it. The next
    /// waiter will poll after that.
    Others,
    /// Many dead waiters were removed from the queue, and there are more. Repeat the request at
    /// once.
    More,
}
