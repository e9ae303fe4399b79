//! `tenure once`: a command that runs once per period, on one of many hosts.

#[cfg(feature = "cron")]
mod calendar;
mod edges;
mod faults;
mod outcomes;
mod waiting;
