//! What the servers say about a lock, and about themselves.
//!
//! [`Lock::inspect`](crate::Lock::inspect) returns an [`Inspection`]: who holds the lock, and who
//! waits. [`Client::nodes`](crate::Client::nodes) returns a [`NodeReport`] for each server. Both
//! are for people and monitoring; only a [`Lease`](crate::Lease) proves that you hold a lock.

pub use tenure_core::{
    FenceFault, Held, Holder, HolderLabel, Inspection, LockKey, Share, ShareHolder, Shares, Source,
    Ticket, TtlLeft, Waiter,
};

pub use crate::report::{Level, NodeReport};
