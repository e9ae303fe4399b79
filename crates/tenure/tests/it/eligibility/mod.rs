//! Which of several servers may vote: none that may have lost a lock.

mod administration;
mod clocks;
mod logged;
mod lost_data;
mod replication;
mod restart;
mod same_server;

/// The programs that these tests start, by name.
pub(crate) const PROGRAMS: &[(&str, fn())] = &[("hold and report", logged::hold_and_print)];
