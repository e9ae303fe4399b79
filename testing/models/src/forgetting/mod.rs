//! A model of servers that forget locks, searched state by state. Each of the three servers has a
//! real [`Row`](tenure_core::Row) and a real marker, and a real [`Attempt`](tenure_core::Attempt)
//! counts the votes for the clients.
//!
//! # Events
//!
//! A client without any memory asks all servers, each at any time or never, and holds the lock once
//! a majority has granted it. It renews, sets its key again on a server that has lost it, releases,
//! or crashes. After its lease has expired, it may prove that its keys still exist, or resume the
//! lease by its token. A server restarts with or without its data, becomes a replica of another or
//! of an empty server and then a primary again, is flushed, loses its marker, or has its clock set
//! forward while it has no lock. It is restored from a snapshot, or fails over and back, and so
//! keeps its marker without the lock. It gets a new `replid` and loses nothing, as in a backup, or
//! has its statistics reset. Another lock is taken with a long TTL. An operator reopens a server.
//! Requests may also follow the rule of cb1315d, since servers may still have its markers.
//!
//! # Rules
//!
//! No two clients believe that they hold the lock ([`Kind::TwoBelieve`]). Without further faults, a
//! client gets the lock within the span and a TTL, and, in the searches that ask for it, no server
//! is closed that has lost nothing (both [`Kind::Stuck`]).
//!
//! # How the number of states is limited
//!
//! Times are stored as remaining ticks. A request and its reply are one step, and a release reaches
//! all servers at once, so there are no late requests of ended attempts. Only the equality of
//! identities matters, and servers and clients are interchangeable.
//!
//! [`Kind::TwoBelieve`]: crate::Kind::TwoBelieve
//! [`Kind::Stuck`]: crate::Kind::Stuck

mod check;
mod client;
mod config;
mod fault;
mod model;
mod print;
mod server;
mod state;
mod step;

pub use config::{ForgettingConfig, ForgettingFault, ForgettingRule};

use self::{model::ForgettingModel, print::print};
use crate::{Limits, Report, search::search_world};

/// Searches all states of clients with three servers that forget. The search is breadth-first, so
/// it finds the shortest counterexample.
#[must_use]
pub fn search_forgetting(config: &ForgettingConfig, limits: Limits) -> Report {
    search_world(&ForgettingModel::new(config.clone()), limits, print)
}
