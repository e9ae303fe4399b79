//! An outage leaves a tombstone for each failed attempt, and one script removes only 64 of them.
//!
//! Reproduces: the server's request to continue was reported as an unexpected reply, which ended
//! the wait.

use std::time::Duration;

use tenure::{AcquireError, LockOptions, NodeErrorKind, blocking::Lock};
use tenure_testkit::unique_key;

use crate::{
    LIMIT, LONG, ms,
    nodes::{Nodes, all_catch_up},
};

/// A free lock that has this many expired tombstones on each server.
fn buried(nodes: &Nodes, tombstones: usize, node_limit: Duration) -> Lock {
    const BURY: &str = "for i = 1, ARGV[1] do redis.call('ZADD', KEYS[1], '8e15', '!' .. i) end";
    let key = unique_key("tombstones");
    for node in &nodes.0 {
        node.cmd(&["EVAL", BURY, "1", &format!("{{{key}}}:tenure.queue"), &tombstones.to_string()]);
    }
    let client = nodes.client();
    all_catch_up(&client.lock(unique_key("warm")));
    client.lock(&key).with_options(LockOptions::new().ttl(LONG).node_limit(node_limit))
}

#[test]
fn an_attempt_continues_until_the_expired_tombstones_are_removed() {
    let nodes = Nodes::start(3);
    let guard = buried(&nodes, 300, LIMIT).try_acquire().unwrap();
    guard.expect("the lock is free").release().unwrap();
}

#[test]
fn an_attempt_times_out_if_there_are_too_many() {
    let nodes = Nodes::start(3);
    let failed = buried(&nodes, 100_000, ms(10)).try_acquire();
    let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
    assert!(none.failed.iter().all(|error| error.kind() == NodeErrorKind::TimedOut), "{none:?}");
}
