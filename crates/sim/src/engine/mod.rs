//! The real engine, with its connections, in a simulated world that is determined by a seed.
//!
//! Each client is a process on its own host. Clocks, alarm, randomness and sockets are simulated.
//! All other code is what users run, from [`tenure::Lock::acquire`] to the bytes of RESP. Servers
//! read these bytes and answer with [`tenure_core::Row`] and the real marker rule, each by its own
//! wall clock. The network delays, cuts, drops and delivers late. Servers stop, restart with or
//! without their data, and have their clocks stepped. Clients are stopped and killed, and callers
//! give up at any time.
//!
//! A scenario is generated from a seed before the run ([`Scenario::of`]), and determines everything
//! that happens in it. So a scenario that breaks a rule can be reduced part by part, and its events
//! can be printed.
//!
//! # What is not simulated
//!
//! TLS, logins, errors from servers, replicas and failovers, the embedded store, a shortage of
//! descriptors or memory, and threads: a client's caller and its engine run in turn.

mod agenda;
mod arrivals;
mod crossings;
mod host;
mod invariants;
mod meeting;
mod network;
mod ops;
mod process;
mod program;
mod random;
mod replies;
mod resp;
mod run;
mod scenario;
mod server;
mod sharing;
mod shrink;
mod story;
mod world;

pub use self::{
    invariants::Breach,
    run::{EngineRun, run_engine},
    scenario::Scenario,
    shrink::shrunk,
};

#[cfg(test)]
mod tests;
