//! Builds and runs the Rust tests.

pub(crate) mod basic;
pub(crate) mod built;
pub(crate) mod portable;
pub(crate) mod report;
mod results;
pub(crate) mod scenarios;
pub(crate) mod windows;

use std::process::Command;
use std::{env, thread};

/// Runs more tests at once than there are processors, unless the caller has set a number. Most
/// tests wait for a server, a TTL or a time limit.
pub(crate) fn many_at_once(mut suite: Command) -> Command {
    const PER_PROCESSOR: usize = 4;
    if env::var_os(THREADS).is_none() {
        let processors = thread::available_parallelism().map_or(1, usize::from);
        suite.env(THREADS, (PER_PROCESSOR * processors).to_string());
    }
    suite
}

/// The arguments with which libtest prints each test's time. They need [`UNSTABLE_OPTIONS`].
const WITH_TIMES: [&str; 2] = ["-Zunstable-options", "--report-time"];

/// The variable with which libtest accepts its unstable options. Only test programs may get it,
/// since cargo would build dependencies anew, and with unstable features.
const UNSTABLE_OPTIONS: &str = "RUSTC_BOOTSTRAP";

/// The test harness reads this variable.
const THREADS: &str = "RUST_TEST_THREADS";
