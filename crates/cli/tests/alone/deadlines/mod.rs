//! What the command does when time passes: its own timers, and leases and waits that run out.
//!
//! The clock of a process cannot be replaced, so these tests need a host that does not pause.

#[cfg(feature = "dashboard")]
mod dashboard;
mod leases;
mod nested;
mod outages;
mod output;
mod quorum;
mod releases;
mod signals;
mod waits;
