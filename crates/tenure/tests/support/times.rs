//! The times that all tests use.

use std::time::Duration;

/// This is generous: a wait that takes this long has failed.
pub(crate) const LIMIT: Duration = Duration::from_secs(20);

/// A TTL that is longer than every test: a missing key was deleted, and has not expired.
pub(crate) const LONG: Duration = secs(600);

pub(crate) const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

pub(crate) const fn secs(secs: u64) -> Duration {
    Duration::from_secs(secs)
}
