//! The resource's side of fencing: refuse the writes of a holder whose lease has ended.
//!
//! Each acquisition has a larger [`FencingToken`](crate::FencingToken). [`FenceGate`] compares them
//! in memory, and [`FENCED_SET`] in Redis.

pub use crate::fence_gate::{FENCED_SET, FenceGate, StaleToken};
