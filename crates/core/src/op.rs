//! Every request to a node.

use crate::{
    Entry, FencingToken, JobRecord, LockKey, MarkerCheck, Policy, RecordName, Retention, Timeouts,
    Token, Ttl, WaiterInfo,
};

/// One atomic step on one node: a script on a server, or a transaction in a store.
///
/// Each op is sent with a request number, which the server repeats at the start of its reply. So a
/// reply is never matched to another request.
///
/// The lock token of an acquisition, a resumption, a renewal or a release may encode a
/// [`Share`](crate::Share). The op then concerns that share, and has no proposal, fencing token or
/// cool-down. A renewal that includes a share must contain only shares, all of one lock.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "every node must carry out every op")]
pub enum Op {
    /// Acquire the lock if it is free and nobody waits for it. If this token already holds it,
    /// raise its TTL; a waiter confirms its grant in this way. Otherwise join the queue, if the
    /// caller waits.
    Acquire {
        /// The lock.
        key: LockKey,
        /// The attempt's token.
        token: Token,
        /// The settings of the caller's lock.
        policy: Policy,
        /// The TTL to set.
        ttl: Ttl,
        /// With several nodes: the fencing token that all of them should grant. The node then
        /// answers with [`Reply::Voted`](crate::Reply::Voted).
        proposal: Option<FencingToken>,
        /// The caller's queue entry and position, if it waits for the lock.
        waiter_info: Option<WaiterInfo>,
    },
    /// If this lock token holds the lock, raise the node's last fencing token to the given one, so
    /// that nodes which granted an attempt different fencing tokens agree. Creates no lock, and
    /// does not change its TTL.
    Confirm(Confirm),
    /// Raise the TTL of each lease that its token still holds. Never lowers a TTL, never creates a
    /// key. The leases are either all exclusive, or all shares.
    Renew(Vec<RenewRequest>),
    /// If the token holds the lock, hand it to the next waiter, or delete the key if there is none.
    /// Also remove the token from the queue, and hand over a lock that is free.
    Release {
        /// The lock.
        key: LockKey,
        /// The token that may hold the lock, or wait for it.
        token: Token,
        /// The settings of the caller's lock.
        policy: Policy,
        /// The entries that the token may have in the queue.
        entries: Vec<Entry>,
        /// Leave a tombstone, so that a late command under this token does nothing.
        leave_tombstone: bool,
        /// If the token holds the lock, keep the lock for a while instead of handing it over.
        cool_down: Option<CoolDown>,
        /// The lease's fencing token. It is given only in a quorum, and only if the attempt had
        /// acquired the lock. If the lock token still holds the lock, the node first raises its
        /// last fencing token to this value, so that all nodes grant the same one next. After the
        /// release, the node notifies the waiters on the lock's channel.
        fencing_token: Option<FencingToken>,
        /// The callers of this client whose time has run out since its last report.
        timeouts: Option<Timeouts>,
    },
    /// Raise the TTL if this token holds the lock, and return the lock's fencing token. Never
    /// creates a key.
    Resume {
        /// The lock.
        key: LockKey,
        /// The token that should hold it.
        token: Token,
        /// The settings of the caller's lock.
        policy: Policy,
        /// The minimum TTL afterwards.
        ttl: Ttl,
    },
    /// Take the lock from any holder, unless a release of this token left a tombstone.
    Steal {
        /// The lock.
        key: LockKey,
        /// The new holder's token.
        token: Token,
        /// The settings of the caller's lock.
        policy: Policy,
        /// The TTL to set.
        ttl: Ttl,
        /// Also replace a value that no lock library writes ([`crate::wire::may_be_lock`]).
        any: bool,
    },
    /// Take the lock from any holder and hand it to the next waiter; with several nodes, notify all
    /// waiters on the lock's channel. Does nothing if a release of this token left a tombstone.
    ForceRelease(ForceRelease),
    /// Read the state of the lock. Changes nothing.
    Inspect(Inspect),
    /// Check for each of these waiters whether it should acquire now, and extend the life of its
    /// queue. Grants nothing, and adds nobody to a queue.
    Poll(Vec<Poll>),
    /// Read the record of a run of the job that the lock protects, and the node's wall clock.
    ReadRecord(ReadRecord),
    /// Write the record of a run, if this very token holds the lock. It becomes the record of the
    /// last run too.
    WriteRecord(WriteRecord),
    /// Give the receipt of a commit a new TTL, if the node has it. Writes replicate in order, so a
    /// replica that acknowledges this write also has the commit. Stores have no receipts.
    TouchReceipt(TouchReceipt),
    /// Read the node's wall clock.
    Clock,
    /// Carry out an op, and report in the same atomic step whether the answer counts as a vote.
    /// Created by [`Op::checked`].
    Checked {
        /// The arguments of the marker check.
        check: MarkerCheck,
        /// The op; it creates or extends a grant, or reads the clock.
        op: Box<Self>,
    },
}

impl Op {
    /// Adds a check of the node's marker to an op that creates or extends a grant, or reads the
    /// clock. Other ops are returned unchanged: a release, for example, is never refused.
    #[must_use]
    pub fn checked(self, check: MarkerCheck) -> Self {
        match self {
            Self::Acquire { .. }
            | Self::Confirm(_)
            | Self::Renew(_)
            | Self::Resume { .. }
            | Self::Steal { .. }
            | Self::Clock => Self::Checked { check, op: Box::new(self) },
            Self::Release { .. }
            | Self::ForceRelease(_)
            | Self::Inspect(_)
            | Self::Poll(_)
            | Self::ReadRecord(_)
            | Self::WriteRecord(_)
            | Self::TouchReceipt(_)
            | Self::Checked { .. } => self,
        }
    }

    /// The op without its check.
    #[must_use]
    pub fn unchecked(&self) -> &Self {
        match self {
            Self::Checked { op, .. } => op,
            op => op,
        }
    }

    /// The keys of the locks that the op concerns, in order; none for the clock.
    #[must_use]
    pub fn keys(&self) -> Vec<&LockKey> {
        match self {
            Self::Renew(leases) => leases.iter().map(|lease| &lease.key).collect(),
            Self::Poll(polls) => polls.iter().map(|poll| &poll.key).collect(),
            Self::Checked { op, .. } => op.keys(),
            _ => self.first_key().into_iter().collect(),
        }
    }

    /// The first of [`Op::keys`], which decides where the op is sent.
    #[must_use]
    pub fn first_key(&self) -> Option<&LockKey> {
        match self {
            Self::Acquire { key, .. }
            | Self::Confirm(Confirm { key, .. })
            | Self::Release { key, .. }
            | Self::Resume { key, .. }
            | Self::Steal { key, .. }
            | Self::ForceRelease(ForceRelease { key, .. })
            | Self::Inspect(Inspect { key, .. })
            | Self::ReadRecord(ReadRecord { key, .. })
            | Self::WriteRecord(WriteRecord { key, .. })
            | Self::TouchReceipt(TouchReceipt { key, .. }) => Some(key),
            Self::Renew(leases) => leases.first().map(|lease| &lease.key),
            Self::Poll(polls) => polls.first().map(|poll| &poll.key),
            Self::Clock => None,
            Self::Checked { op, .. } => op.first_key(),
        }
    }

    /// Whether the op concerns shares.
    #[must_use]
    pub fn is_of_share(&self) -> bool {
        match self {
            Self::Acquire { token, .. }
            | Self::Resume { token, .. }
            | Self::Release { token, .. } => token.share().is_some(),
            Self::Renew(leases) => {
                leases.first().is_some_and(|lease| lease.token.share().is_some())
            }
            _ => false,
        }
    }

    /// The lock settings that the op carries; the defaults if it needs none.
    #[must_use]
    pub fn policy(&self) -> Policy {
        match self.unchecked() {
            Self::Acquire { policy, .. }
            | Self::Confirm(Confirm { policy, .. })
            | Self::Release { policy, .. }
            | Self::Resume { policy, .. }
            | Self::Steal { policy, .. }
            | Self::ForceRelease(ForceRelease { policy, .. }) => *policy,
            _ => Policy::default(),
        }
    }

    /// The marker check of this op, if it has one.
    #[must_use]
    pub const fn check(&self) -> Option<&MarkerCheck> {
        match self {
            Self::Checked { check, .. } => Some(check),
            _ => None,
        }
    }
}

/// See [`Op::Confirm`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "every node must obey every field")]
pub struct Confirm {
    /// The lock.
    pub key: LockKey,
    /// The attempt's token.
    pub token: Token,
    /// The settings of the caller's lock.
    pub policy: Policy,
    /// The TTL of the lease; the fencing token is kept for longer.
    pub ttl: Ttl,
    /// The fencing token.
    pub fencing_token: FencingToken,
}

/// See [`Op::ForceRelease`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "every node must obey every field")]
pub struct ForceRelease {
    /// The lock.
    pub key: LockKey,
    /// A new token for this call, so that a late command can be refused.
    pub token: Token,
    /// The settings of the caller's lock.
    pub policy: Policy,
    /// Also delete a value that no lock library writes ([`crate::wire::may_be_lock`]).
    pub any: bool,
}

/// See [`Op::Inspect`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "every node must obey every field")]
pub struct Inspect {
    /// The lock.
    pub key: LockKey,
    /// Answer even if the node cannot confirm that it is a primary, because it is a replica or the
    /// user may not write. [`Inspection::source`](crate::Inspection::source) says which.
    pub allow_stale: bool,
    /// How many waiters to list at most, and how many holders of shares. All are counted.
    pub max_listed: usize,
}

impl Inspect {
    /// An inspection at a primary that lists no waiters and no shares, so that a crowd costs it nothing.
    #[must_use]
    pub const fn of_holder(key: LockKey) -> Self {
        Self { key, allow_stale: false, max_listed: 0 }
    }

    /// An inspection that lists as many waiters and shares as an [`Inspection`](crate::Inspection) may have.
    #[must_use]
    pub const fn with_entries(key: LockKey, allow_stale: bool) -> Self {
        Self { key, allow_stale, max_listed: crate::Inspection::MAX_WAITERS }
    }
}

/// See [`Op::ReadRecord`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "every node must obey every field")]
pub struct ReadRecord {
    /// The lock.
    pub key: LockKey,
    /// Which record.
    pub name: RecordName,
}

/// See [`Op::WriteRecord`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "every node must obey every field")]
pub struct WriteRecord {
    /// The lock.
    pub key: LockKey,
    /// The token of the run.
    pub token: Token,
    /// Where to keep the record.
    pub name: RecordName,
    /// The record.
    pub record: JobRecord,
    /// How long to keep it.
    pub keep: Ttl,
    /// How long to keep it as the record of the last run.
    pub keep_last: Ttl,
}

/// See [`Op::TouchReceipt`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "every node must obey every field")]
pub struct TouchReceipt {
    /// The lock from whose key the receipt's key is derived.
    pub key: LockKey,
    /// The commit's random id.
    pub id: u64,
    /// The receipt's TTL afterwards.
    pub ttl: Ttl,
}

/// One lease to renew.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a renewal is these four things")]
pub struct RenewRequest {
    /// The lock.
    pub key: LockKey,
    /// The token that should still hold the lock.
    pub token: Token,
    /// The minimum TTL afterwards.
    pub ttl: Ttl,
    /// If given, the fence key's TTL is raised to outlive `ttl` by this retention. Most renewals
    /// leave the fence key alone, which saves a key and two commands.
    pub retention: Option<Retention>,
}

impl RenewRequest {
    /// Splits renewals wherever the lock changes, and yields each part with its lock. A node
    /// renews the shares of one part together.
    pub fn by_lock(leases: &[Self]) -> impl Iterator<Item = (&LockKey, &[Self])> {
        let parts = leases.chunk_by(|one, other| one.key == other.key);
        parts.filter_map(|part| Some((&part.first()?.key, part)))
    }
}

/// A time after a release in which no waiter gets the lock.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a cool-down is these two things")]
pub struct CoolDown {
    /// The placeholder token that the lock's key holds meanwhile. No client owns it, but its label
    /// is shown.
    pub token: Token,
    /// How long, in milliseconds.
    pub ms: u64,
}

/// One waiter to poll for.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a poll is these three things")]
pub struct Poll {
    /// The lock.
    pub key: LockKey,
    /// The token that waits for the lock.
    pub token: Token,
    /// The waiter's entry in the queue.
    pub entry: Entry,
}
