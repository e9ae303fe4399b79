//! The wait queue, where it depends on real servers, their permissions, or real processes.
//!
//! Its order, its timers and its faults are in `testing/world/tests/scenarios/waiting`.

mod leaks;
pub(crate) mod line;
mod notifications;
#[cfg(feature = "sqlite")]
mod order;
mod parked;
mod polling;

/// The programs that these tests start, by name.
pub(crate) const PROGRAMS: &[(&str, fn())] = &[
    #[cfg(feature = "sqlite")]
    ("wait in the queue", order::wait_in_queue),
    ("cancel many calls", leaks::cancel_many_calls),
    ("hold many leases", leaks::hold_many_leases),
    ("wait for many names", leaks::wait_for_many_names),
];
