//! Clusters and sentinels: locks that come to another server.

mod acknowledged;
mod bad_input;
mod cluster;
mod migration;
mod sentinel;
mod services;

use std::time::Duration;

use tenure::{
    LossReason, Renewal,
    blocking::{Client, Lock, LockGuard},
};
use tenure_testkit::{Cluster, Server, eventually, unique_key};

use crate::{LIMIT, LONG, secs, servers::connect, wait::line::channels};

/// Short enough for tests that outlast it, and long enough for a busy host.
const TTL: Duration = secs(4);

/// A lock of a new client. Neither a renewal nor a poll for it is due within a test.
fn lock(url: &str, key: &str) -> Lock {
    connect(url).lock(key).ttl(LONG)
}

/// Waits for so long, by a lease that nobody renews.
fn outlast(span: Duration) {
    let client = Client::connect("memory://").unwrap();
    let lock = client.lock("clock").ttl(span).renewal(Renewal::Manual);
    assert_eq!(lock.acquire().unwrap().lost(), LossReason::Expired);
}

/// Waits until the lease is renewed once more.
fn is_renewed(guard: &LockGuard) {
    let mut least = guard.valid_for().unwrap();
    eventually(LIMIT, "it is renewed", || {
        let left = guard.valid_for().unwrap();
        left > std::mem::replace(&mut least, left)
    });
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
