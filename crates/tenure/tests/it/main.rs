//! The library's tests: against real servers, a network that misbehaves, and the table in memory.
//!
//! Each folder is a subject, and each file in it a topic. `crates/tenure/tests/ORIGINS.md` names
//! the reports that tests come from.
//!
//! - [`contract`]: one set of promises, which every store keeps in both ways of calling.
//! - [`acquire`], [`renew`], [`release`], [`loss`]: the life of a lease.
//! - [`wait`]: the wait queue. [`exclusion`]: never two holders, whatever goes wrong.
//! - [`fencing`], [`quorum`], [`eligibility`]: numbers, and several servers that vote.
//! - [`family`]: semaphores, readers, sets, leaders and owners, beyond their contract.
//! - [`periods`], [`jobs`]: jobs that run once per period, under wrong clocks and other faults.
//! - `next_run`: services that wait for scheduled times, and times that are missed.
//! - [`shards`]: several servers behind one address. [`administration`]: what operators do.
//! - [`topology`]: clusters, sentinels, failovers and acknowledged grants.
//! - [`doctor`]: setups with one flaw each.
//! - [`list`]: the list of locks, beyond its contract.
//! - [`levels`]: servers and proxies that refuse some commands.
//! - [`wire`], [`errors`], [`client`]: connections, what is reported, and the program around it.
//! - `store`: the embedded store's own: other processes, its file and its disk.
//! - `tls`: encrypted connections.
//! - `documents`: what README and `docs/` show: Rust and SQL.
//! - [`windows`]: how the contract runs on Windows. The other subjects need Unix.
//!
//! The files beside the folders are what tests share: servers, programs and fakes. A limit in a
//! test never says how fast something is, only how long to wait for what must come.

#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "the helpers of tests fail as the tests do"
)]

#[cfg(unix)]
mod acquire;
#[cfg(unix)]
mod administration;
#[cfg(unix)]
mod batches;
#[cfg_attr(windows, expect(dead_code, reason = "the contract needs only a part"))]
mod by_hand;
#[cfg(unix)]
mod client;
#[cfg_attr(windows, expect(dead_code, reason = "only Linux reads the details of a store"))]
mod contract;
#[cfg(unix)]
mod doctor;
#[cfg(unix)]
mod documents;
#[cfg(unix)]
mod eligibility;
#[cfg(unix)]
mod errors;
#[cfg(unix)]
mod exclusion;
#[cfg(unix)]
mod fake;
#[cfg(unix)]
mod family;
#[cfg(unix)]
mod fencing;
#[cfg(unix)]
mod jobs;
#[cfg_attr(windows, path = "windows/levels.rs")]
mod levels;
#[cfg(unix)]
mod list;
#[cfg(unix)]
mod loss;
#[cfg(all(feature = "cron", unix))]
mod next_run;
#[cfg(unix)]
mod nodes;
#[cfg(unix)]
mod periods;
#[cfg(unix)]
mod program;
#[cfg(unix)]
mod quorum;
#[cfg(unix)]
mod release;
#[cfg(unix)]
mod renew;
mod reports;
#[cfg_attr(windows, expect(dead_code, reason = "the contract needs only a part"))]
mod results;
#[cfg_attr(windows, path = "windows/servers.rs")]
mod servers;
#[cfg(unix)]
mod shards;
#[cfg_attr(windows, path = "windows/stage.rs")]
mod stage;
#[cfg(all(feature = "sqlite", unix))]
mod store;
#[cfg(all(feature = "tls", unix))]
mod tls;
#[cfg(unix)]
mod topology;
#[cfg(unix)]
mod wait;
mod windows;
#[cfg(unix)]
mod wire;

use std::time::Duration;

/// This is generous: a wait that takes this long has failed.
const LIMIT: Duration = Duration::from_secs(20);

/// A TTL that is longer than every test: a missing key was deleted, and has not expired.
const LONG: Duration = secs(600);

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

const fn secs(secs: u64) -> Duration {
    Duration::from_secs(secs)
}
