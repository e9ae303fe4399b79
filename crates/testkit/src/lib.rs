//! Real servers, faults and helpers for the tests of tenure.
//!
//! Everything here is synchronous, with threads and blocking sockets. So a test of the async
//! library never shares an executor with the faults that it simulates.
//!
//! - [`Server`]: a private Redis or Valkey server that tests can freeze, kill and restart.
//! - [`Cluster`], [`SentinelGroup`]: several such servers, with failovers and migrations.
//! - [`Clock`]: the wall clock of such a server, controlled by the test.
//! - [`Proxy`]: a network between client and server that delays, drops and cuts.
//! - [`RefusingProxy`]: a proxy that refuses commands, like those of many services.
//! - [`Twemproxy`]: a real proxy of that kind, where it is installed.
//! - [`FakeServer`]: a server whose replies are defined by the test, or corrupted by a [`Trick`].
//! - [`Authority`]: signs certificates for a test.
//! - [`TlsProxy`]: counts the TLS sessions that clients resume.
//! - [`Raw`]: a plain connection, to inspect a server independently of the library.
//! - [`on_small_disk`], [`with_mounts`], [`in_another_time`]: commands with a small disk, private
//!   mounts, or a different clock.
//! - [`lint`]: the rules by which some managed services check scripts.
//! - [`fuzz()`]: calls a parser with many mutated inputs.
//! - [`eventually`]: the only way to wait for a condition.

#![expect(
    clippy::expect_used,
    clippy::missing_panics_doc,
    reason = "a test harness reports trouble by failing the test that met it"
)]
#![expect(
    clippy::exhaustive_enums,
    reason = "not published: tests match on every case, and a new case should break them"
)]

mod address;
mod certificates;
mod clock;
mod disk;
mod fake;
mod fuzz;
mod kind;
mod linter;
mod monitor;
mod proxy;
mod raw;
mod refusing_proxy;
mod resp;
mod server;
mod shim;
mod skip;
mod spawner;
mod temp;
mod tls_proxy;
mod topology;
mod twemproxy;
mod value;
mod wait;

pub use address::{ServerEndpoint, SocketStream};
pub use certificates::{Authority, Certificate, Oddity};
pub use clock::Clock;
pub use disk::{in_another_time, on_small_disk, with_mounts};
pub use fake::{FakeAnswer, FakeServer, Trick};
pub use fuzz::fuzz;
pub use kind::{Missing, ServerKind, servers_dir, workspace_dir};
pub use linter::lint;
pub use monitor::Monitor;
pub use proxy::{Gated, Proxy};
pub use raw::Raw;
pub use refusing_proxy::{Refusal, RefusingProxy};
pub use server::{Builder, Frozen, Server};
pub use skip::skipped;
pub use temp::TempDir;
pub use tls_proxy::TlsProxy;
pub use topology::{Cluster, ClusterBuilder, Migration, SentinelBuilder, SentinelGroup};
pub use twemproxy::Twemproxy;
pub use value::Value;
pub use wait::{eventually, raised_at_the_end, scale, unique_key};
