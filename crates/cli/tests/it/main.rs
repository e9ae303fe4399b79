//! The command `tenure`, run as its users run it, against real servers.
//!
//! Each folder is a subject, and each file in it a topic. `crates/tenure/tests/ORIGINS.md` names
//! the reports that tests come from.
//!
//! - [`usage`], [`output`]: what is typed, and what is printed.
//! - [`run`]: the command under the lock. [`signals`]: who gets them. [`loss`]: how it ends then.
//! - [`script`]: `status`, and the example script.
//! - [`list`]: all locks at once.
//! - [`family`]: shares, several keys, re-entry, prefixes and leaders.
//! - [`servers`]: one server, several, and the store of this host.
//! - [`stored`]: the data that releases have stored.
//!
//! The main paths are in `tests/main_paths`. Tests that meet real deadlines, or keep all processors
//! busy, are in `tests/alone`. All three programs use `tenure_testkit::cli`.

#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "a test reports trouble by failing"
)]

#[cfg(feature = "dashboard")]
mod dashboard;
mod family;
mod force;
mod free;
mod list;
mod loss;
mod once;
mod output;
mod run;
mod script;
mod servers;
mod signals;
mod stored;
mod usage;

/// The path of the command.
const TENURE: &str = env!("CARGO_BIN_EXE_tenure");
