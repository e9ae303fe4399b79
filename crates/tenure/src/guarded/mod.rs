//! Reads and writes that succeed only under a lease.
//!
//! [`RedisCall`] and [`SqlFence`] have the checks, and do no I/O on the user's connections. So the
//! methods of the guards and the bindings for other languages only send what they are given.
//! [`Data`] sends a [`RedisCall`] over the engine's connections instead.

mod command;
mod data;
mod delivery;
mod guards;
mod leases;
mod ordered;
mod placement;
mod receipt;
#[cfg(feature = "redis-1")]
mod redis_1;
mod redis_call;
mod reply;
mod sql_errors;
mod sql_fence;
mod sql_statements;

pub use command::{Command, ToArgument, cmd};
pub use data::{BlockingData, Data};
pub use leases::Leases;
pub use ordered::{commit_data, read_data};
pub use redis_call::RedisCall;
pub use reply::{FromReply, Reply};
pub use sql_fence::SqlFence;
pub use sql_statements::{Dialect, FENCE_TABLE};
