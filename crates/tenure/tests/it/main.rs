//! The library's tests with real servers, threads and processes. What depends on time is tested in
//! `testing/world`.
//!
//! Each folder is a subject, and each file in it a topic. `crates/tenure/tests/ORIGINS.md` names
//! the reports that tests come from. The promises that every store keeps are in the test target
//! `contract`. This one needs Unix.
//!
//! - [`acquire`], [`release`], [`loss`]: the life of a lease.
//! - [`wait`]: the wait queue.
//! - [`fencing`], [`quorum`], [`eligibility`]: fencing tokens, and several servers that vote.
//! - [`guarded`]: data under a lock, in Redis and in SQL.
//! - [`family`]: semaphores, readers, sets, leaders and owners, beyond their contract.
//! - [`periods`], [`jobs`]: jobs that run once per period, under wrong clocks and other faults.
//! - `next_run`: services that wait for scheduled times, and times that are missed.
//! - [`administration`]: what operators do.
//! - [`topology`]: clusters, sentinels, failovers and acknowledged grants.
//! - [`doctor`]: setups with one flaw each.
//! - [`list`]: the list of locks, beyond its contract.
//! - [`levels`]: servers and proxies that refuse some commands.
//! - [`wire`], [`errors`], [`client`]: connections, what is reported, and the program around it.
//! - `store`: the embedded store's own: other processes, its file and its disk.
//! - `tls`: encrypted connections.
//! - `documents`: what README and `docs/` show.
//!
//! The files beside the folders are what tests share: servers, programs and fakes. A limit in a
//! test never says how fast something is, only how long to wait for what must come.

#![cfg(unix)]
#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "the helpers of tests fail as the tests do"
)]

mod acquire;
mod administration;
mod batches;
mod by_hand;
#[cfg(feature = "tls")]
mod certificates;
mod client;
mod doctor;
mod documents;
mod eligibility;
mod errors;
mod fake;
mod family;
mod fencing;
mod guarded;
mod jobs;
mod levels;
mod list;
mod loss;
#[cfg(feature = "cron")]
mod next_run;
mod nodes;
mod periods;
mod program;
mod quorum;
mod release;
mod reports;
mod results;
mod servers;
#[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
mod store;
#[cfg(feature = "tls")]
mod tls;
mod topology;
mod wait;
mod wire;

use tenure_testkit::times::{LIMIT, LONG, ms, secs};
