//! The client in its program: executors, threads, and the end of the program.

mod budget;
mod close;
mod close_during_work;
mod executors;
mod exit;
mod fork;
mod leaks;
#[cfg(feature = "metrics")]
pub(crate) mod metrics;
mod panic;
mod paused_clock;
#[cfg(all(feature = "metrics", feature = "testing"))]
mod refusals;
mod spans;
#[cfg(feature = "testing")]
mod testing;
mod traits;

/// The programs that these tests start, by name.
pub(crate) const PROGRAMS: &[(&str, fn())] = &[
    ("come and go", leaks::come_and_go),
    ("drop and return", exit::drop_and_return),
    ("spans", spans::print_spans),
    ("drop beside a static", exit::drop_beside_a_static),
    ("fork", fork::parent),
    ("panic in a subscriber", panic::panic_in_a_subscriber),
    ("panic in the engine", panic::panic_in_the_engine),
];
