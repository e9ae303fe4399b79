//! The resource's side of fencing: refuse the writes of a holder whose lease has ended.
//!
//! For data in Redis, a [`Lease`](crate::Lease) has `read` and `commit` (features `redis-1` and
//! `redis-1-tokio`). For data in SQL it has [`fence`](crate::Lease::fence), which needs a
//! [`Dialect`] and the [`FENCE_TABLE`]. Every exclusive guard has the same methods, and so do the
//! [`Leases`] of a set. [`FenceGate`] compares fencing tokens in memory.

#[expect(deprecated, reason = "released programs name it")]
pub use crate::fence_gate::FENCED_SET;
pub use crate::{
    fence_gate::{FenceGate, StaleToken},
    guarded::{Dialect, FENCE_TABLE, Leases},
};
