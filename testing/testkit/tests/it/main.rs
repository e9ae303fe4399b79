//! The test kit keeps its promises.

#![expect(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "the helpers of tests fail as the tests do"
)]

mod clock;
mod fake;
mod process;
mod proxy;
mod refusing_proxy;
mod server;
mod settings;
mod sql;
mod topology;

use std::time::Duration;

/// This is generous: a wait that takes this long has failed.
const LIMIT: Duration = Duration::from_secs(10);
