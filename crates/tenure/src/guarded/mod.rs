//! Reads and writes that succeed only under a lease.
//!
//! [`RedisCall`] and [`SqlFence`] have the checks, and do no I/O on the user's connections. So the
//! methods of the guards and the bindings for other languages only send what they are given.
//! [`Data`] sends the same `GuardedCall` over the engine's connections instead.

mod call;
mod colocation;
mod command;
mod data;
mod delivery;
mod guards;
mod leases;
mod ordered;
mod receipt;
#[cfg(feature = "redis-1")]
mod redis_1;
mod reply;
mod sql_errors;
mod sql_fence;
mod sql_statements;
mod users_client;

pub use command::{Command, ToArgument, cmd};
pub use data::{BlockingData, Data};
pub use leases::Leases;
pub use ordered::{commit_data, read_all_data, read_data};
pub use reply::{FromReply, Reply};
pub use sql_fence::SqlFence;
pub use sql_statements::{Dialect, FENCE_TABLE};
pub use users_client::RedisCall;
