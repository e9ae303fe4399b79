//! Replaces the operating system of an engine by a simulated host.
//!
//! This is for the simulated world in this workspace, and not part of the public API. A [`Host`]
//! provides an engine's clocks, alarm, randomness and connections. A client that is created after
//! [`enter`] starts no thread: its host polls the engine, so the schedule follows from a seed.

pub use tenure_core::Timestamp;

pub use crate::platform::host::{Connecting, Entered, Host, Running, Socket, enter};
