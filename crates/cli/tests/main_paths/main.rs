//! The main paths of the command `tenure`, on any Unix system and with one server.
//!
//! `cargo xtask test` runs these tests, so they need no root and no program of Linux, and survive
//! a pause of the host at any moment. Their leases last 30 s or more, and they wait only for
//! events. None lets a `--wait` run out, since its last request has only 250 ms.

#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "a test reports trouble by failing"
)]

mod arguments;
mod codes;
mod command;
mod leader;
mod list;
#[path = "../support/listed.rs"]
mod listed;
mod loss;
mod once;
mod ping;
mod script;
#[expect(dead_code, reason = "`tests/it` uses the rest")]
#[path = "../support/setups.rs"]
mod setups;
mod shares;
mod signals;
mod store;
#[expect(dead_code, reason = "`tests/it` uses the rest")]
#[path = "../support/tool.rs"]
mod tool;
mod waiting;
