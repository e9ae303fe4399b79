//! The wait queue: its order, dead waiters, cancellation, and what remains.
//!
//! The tests assert order and counts: who gets the lock, how often, and after whom. They print
//! durations, and only the soak checks those.

mod cancelled;
mod dead;
mod deleted;
mod foreign;
mod granted;
mod late_commands;
mod leaks;
pub(crate) mod line;
mod long;
mod mixed;
mod notifications;
mod old_format;
mod order;
mod outage;
mod parked;
mod polling;
mod queue_keys;
mod requests;

/// The programs that these tests start, by name.
pub(crate) const PROGRAMS: &[(&str, fn())] = &[
    ("wait in the queue", line::wait_in_queue),
    ("wait for many names", leaks::wait_for_many_names),
];
