//! Tests that cannot run on this host.

use std::io::{self, Write as _};
use std::thread;

/// Says that the current test, or a part of it, does not run, and why.
///
/// The test harness has no result for that, and hides what `eprintln!` writes in a test that
/// passes.
pub fn skipped(why: &str) {
    let test = thread::current();
    let notice = format!("\n*** SKIPPED in {}: {why} ***\n", test.name().unwrap_or("a test"));
    io::stderr().write_all(notice.as_bytes()).expect("write to standard error");
}
