//! Tests of the command that keep all processors busy.
//!
//! Beside one of them, another test may wait for a processor longer than its lease or its request
//! lasts. Cargo runs one test program at a time, and here each test begins with [`alone`].

#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "a test reports trouble by failing"
)]

#[cfg(feature = "dashboard")]
mod browser;
#[cfg(feature = "dashboard")]
#[expect(dead_code, reason = "`tests/it` uses the rest")]
#[path = "../support/dashboard.rs"]
mod dashboard;
mod loss;
mod once;
#[expect(dead_code, reason = "`tests/it` uses the rest")]
#[path = "../support/setups.rs"]
mod setups;
mod store;
#[expect(dead_code, reason = "`tests/it` uses the rest")]
#[path = "../support/tool.rs"]
mod tool;

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Waits until no other test runs, and keeps the others waiting until the guard is dropped.
fn alone() -> MutexGuard<'static, ()> {
    static HOST: Mutex<()> = Mutex::new(());
    // A test that has failed must not fail the next one.
    HOST.lock().unwrap_or_else(PoisonError::into_inner)
}
