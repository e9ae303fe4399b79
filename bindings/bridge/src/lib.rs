//! Adapts the library to a host language, through calls that the host polls and plain values.
//! Nothing here knows of Python or Node.js.
//!
//! **The engine's thread never waits for the host.** Wakers, log events and metrics run on that
//! thread, and no lease is renewed while it waits. So they only store their data, and notify the
//! host through a [`Bell`].

#![expect(
    missing_docs,
    clippy::exhaustive_enums,
    clippy::exhaustive_structs,
    clippy::missing_errors_doc,
    clippy::must_use_candidate,
    reason = "most items repeat one of the library, and only the two bindings use them"
)]

mod bell;
mod call;
mod client;
mod engine;
mod failure;
mod guarded;
mod held;
mod host;
mod lock;
mod log;
pub mod metrics;
mod options;
mod period;
mod process;
mod records;
mod scheduled_runs;
mod service;
mod terms;
pub mod ticks;
mod value;

// Only for its features; see `Cargo.toml`.
use futures as _;

pub use self::{
    bell::Bell,
    call::Call,
    client::{Client, Settings},
    failure::Failure,
    guarded::{RedisCall, SqlFence, Words},
    held::{Ending, Held},
    host::Host,
    lock::{Lock, LockSet, Mode, Observer},
    log::{Entry, Log},
    options::{Setting, with_option},
    period::{Period, PeriodSetting},
    process::locked,
    scheduled_runs::ScheduledRuns,
    service::{Provider, Service},
    terms::Terms,
    value::Value,
};
