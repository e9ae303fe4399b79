//! Clusters and sentinels: locks that come to another server.
//!
//! Each mechanism runs here once on real servers. The scenarios in `routing` of `tenure-world` have
//! its faults and its timing.

mod acknowledged;
mod bad_input;
mod cluster;
mod maintenance;
mod migration;
mod sentinel;

use tenure::blocking::Lock;
use tenure_testkit::{Cluster, Server, eventually, unique_key};

use crate::{LIMIT, LONG, servers::connect, wait::line::channels};

/// A lock of a new client. Neither a renewal nor a poll for it is due within a test.
fn lock(url: &str, key: &str) -> Lock {
    connect(url).lock(key).ttl(LONG)
}

/// A new key whose slot is on this primary.
fn key_at(cluster: &Cluster, primary: &Server) -> String {
    let mut keys = std::iter::repeat_with(|| unique_key("slot"));
    keys.find(|key| cluster.primary_of(key).port() == primary.port()).unwrap()
}

/// Waits until so many waiters are in the queue at this server, and listen there.
fn listen_at(server: &Server, key: &str, waiters: usize) {
    let is_heard =
        |channel: &&String| server.cmd(&["PUBSUB", "NUMSUB", channel]).array()[1].int() > 0;
    eventually(LIMIT, "the waiters listen there", || {
        channels(server, key).iter().filter(is_heard).count() == waiters
    });
}
