//! Helpers for waiting, and for unique keys.

use std::process;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

/// No successful test waits this long for an event, even on a busy host.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// Waits until the condition holds.
///
/// # Panics
/// If it does not hold within `limit`. The panic message is `what`.
pub fn eventually(limit: Duration, what: &str, mut condition: impl FnMut() -> bool) {
    let held = poll(limit, || condition().then_some(()));
    assert!(held.is_some(), "not within {limit:?}: {what}");
}

/// Polls until there is a result; `None` if there is none within `limit`.
pub(crate) fn poll<T>(limit: Duration, mut ask: impl FnMut() -> Option<T>) -> Option<T> {
    let started = Instant::now();
    loop {
        // Checked before polling, so that there is one more poll after the limit.
        let over = started.elapsed() >= limit;
        let answer = ask();
        if over || answer.is_some() {
            return answer;
        }
        thread::sleep(STEP);
    }
}

/// Sets a flag when the returned value is dropped, even by a panic. Threads that run until then
/// would otherwise keep a failed test from ending.
pub fn raised_at_the_end(flag: &AtomicBool) -> impl Drop + use<'_> {
    struct AtTheEnd<'a>(&'a AtomicBool);
    impl Drop for AtTheEnd<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::SeqCst);
        }
    }
    AtTheEnd(flag)
}

/// A key that no other call uses, in any process.
#[must_use]
pub fn unique_key(prefix: &str) -> String {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let number = NEXT.fetch_add(1, Ordering::Relaxed);
    // The time distinguishes two processes that had the same id one after the other.
    let since = SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_micros());
    format!("{prefix}-{}-{since:x}-{number}", process::id())
}

/// Short for a person, and long compared with a request to a server.
const STEP: Duration = Duration::from_millis(2);
