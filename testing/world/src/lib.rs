//! The real client of tenure on virtual time, among simulated servers, networks and operators.
//!
//! Each client is a process on a host of its own, whose clocks, alarm, randomness and sockets are
//! simulated. All other code is what users run, from [`tenure::Lock::acquire`] to the bytes of RESP.
//! The servers read those bytes, and run the real Lua scripts. One thread runs everything, so a
//! scenario takes the same course each time, however busy the machine is.
//!
//! # Scenarios
//!
//! A scenario is a test that tells a story. If it fails, the [`World`] prints what happened.
//!
//! ```text
//! let world = World::new();
//! let group = world.sentinel_group(2);
//! let alice = world.client("alice", &group.url());
//! let guard = world.finish(alice.lock("k").ttl(secs(3)).acquire()).unwrap();
//!
//! group.fail_over_to(&group.replicas()[0]);
//!
//! world.throughout(secs(60), "she holds the lock", || guard.ensure_held().is_ok());
//! ```
//!
//! | to | use |
//! |---|---|
//! | let time pass | [`World::finish`], [`World::advance`], [`World::until`], [`World::throughout`] |
//! | run a caller beside the scenario | [`World::start`], [`Client::start`], [`sleep`] |
//! | cancel a call | [`Task::cancel`], [`timeout`], [`drop_at`] |
//! | start and disturb servers | [`Server`], [`Quorum`], [`Cluster`], [`SentinelGroup`], [`Proxy`] |
//! | overload a server | [`Server::set_cost`], [`Server::set_speed`], [`Server::busy_time`] |
//! | disturb a client or its network | [`Client`], [`Route`] |
//! | tell one story in every kind of deployment | [`Setup`] |
//!
//! # Random runs
//!
//! [`Plan::of`] draws callers, faults and administration from a seed. [`Plan::run`] checks the
//! rules after every event, and [`Plan::shrunk`] reduces a plan that breaks one. A [`LoopPlan`]
//! does the same for three instances of a job's loop.
//!
//! # What is not simulated
//!
//! TLS, the embedded store, sources of credentials, the blocking API, a shortage of descriptors or
//! memory, and threads: a client's callers and its engine run in turn. No process exits, so a client
//! whose last handle is dropped does not send its queued releases.
#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::missing_panics_doc,
    reason = "a test harness reports trouble by failing the test that met it"
)]
#![expect(
    clippy::exhaustive_enums,
    reason = "not published: tests match on every case, and a new case should break them"
)]

mod datacenter;
mod handles;
mod host;
mod logs;
mod network;
mod process;
mod proxy;
mod random;
mod runs;
mod server;
mod story;
mod task;
mod time;
mod world;

pub use self::{
    handles::{
        Client, Cluster, Deployment, Migration, Proxy, Quorum, Route, SentinelGroup, Server, Setup,
    },
    logs::Logged,
    network::Gated,
    proxy::ProxyKind,
    runs::{Breach, LoopPlan, LoopRun, Plan, Run, Situation},
    server::{Instead, Received, Speed, Trouble, Value},
    task::{Task, drop_at, now, sleep, timeout},
    world::World,
};
