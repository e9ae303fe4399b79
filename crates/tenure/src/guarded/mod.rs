//! Reads and writes that succeed only under a lease, over the user's own connections.
//!
//! [`RedisCall`] and [`SqlFence`] have all rules, and do no I/O on those connections. So the
//! methods of the guards and the bindings for other languages only send what they are given.

mod guards;
mod leases;
mod placement;
mod receipt;
#[cfg(feature = "redis-1")]
mod redis_1;
mod redis_call;
mod sql_errors;
mod sql_fence;
mod sql_statements;

pub use leases::Leases;
pub use redis_call::RedisCall;
pub use sql_fence::SqlFence;
pub use sql_statements::{Dialect, FENCE_TABLE};
