//! The keys with the last numbers expire, and later numbers are still larger.

use std::time::Duration;

use tenure::{FencingToken, LockOptions, blocking::Client};
use tenure_testkit::{Clock, Server, ServerKind, Value, eventually, scale, unique_key};

use crate::{
    LIMIT,
    nodes::{Nodes, all_catch_up},
    secs,
};

const TTL: Duration = secs(3);

/// Five servers with this clock.
fn five(clock: &Clock) -> Nodes {
    let kinds = ServerKind::ALL.into_iter().cycle().take(5);
    Nodes::of(kinds.map(|kind| Server::builder(kind).clock(clock.clone()).start()))
}

fn keys(node: &Server) -> i64 {
    // The marker belongs to the server, and not to a lock.
    node.cmd(&["DBSIZE"]).int() - 1
}

fn number(client: &Client, key: &str) -> FencingToken {
    // A vote that times out leaves a tombstone, which is one more key.
    let options = LockOptions::new().ttl(TTL).max_ttl(TTL).node_limit(LIMIT);
    let lock = client.lock(key).with_options(options);
    let guard = lock.acquire_within(LIMIT).unwrap();
    let number = guard.fencing_token();
    guard.release().unwrap();
    number
}

/// Seventy minutes after the last use of a lock, no node has any data of it.
#[test]
fn many_names_leave_nothing_and_later_numbers_are_larger() {
    let clock = Clock::new();
    let names = scale(100, 20_000);
    let nodes = five(&clock);
    let key = unique_key("names");
    let client = nodes.client();
    let name = |index| format!("{key}-{index}");
    let before: Vec<_> = (0..names).map(|index| number(&client, &name(index))).collect();
    all_catch_up(&client.lock(&key));
    for node in &nodes.0 {
        assert_eq!(keys(node), i64::try_from(names).unwrap(), "the numbers alone are left");
        let longest = i64::try_from((RETENTION + TTL).as_millis()).unwrap();
        let mut raw = node.raw();
        let all = raw.cmd(&["KEYS", "*"]);
        let is_of_lock = |key: &&Value| key.text() != Some("tenure:marker");
        for fence in all.array().iter().filter(is_of_lock) {
            let left = raw.cmd(&[b"PTTL", fence.bytes().unwrap()]).int();
            assert!((longest / 2..=longest).contains(&left), "{fence:?} has {left} ms left");
        }
    }
    clock.advance(RETENTION + TTL + secs(1));
    for node in &nodes.0 {
        eventually(LIMIT * 3, "nothing is left", || keys(node) == 0);
    }
    // A client without a known number, and one that knew the servers' earlier clock. For the
    // latter all clocks stepped, so it waits until every lock that they may have lost has expired.
    for client in [&nodes.client(), &client] {
        for (index, before) in before.iter().enumerate().take(10) {
            let after = number(client, &name(index));
            assert!(after > *before, "{after} after {before}");
        }
    }
}

/// A client learns the servers' clock only from a reply, and this host's clock may be wrong.
#[test]
fn a_host_clock_days_behind_makes_no_number_smaller() {
    let clock = Clock::new();
    let key = unique_key("behind");
    clock.advance(3 * DAY);
    let nodes = five(&clock);
    let client = nodes.client();
    let first = number(&client, &key);
    let before = number(&client, &key);
    assert!(before > first);
    clock.advance(DAY + TTL + secs(1));
    let after = number(&nodes.client(), &key);
    assert!(after > before, "{after} after {before}");
}

/// The lease lasts for several times its retention, and is then extended far beyond it.
#[test]
fn a_fence_key_never_ends_before_its_lock() {
    let server = crate::servers::any();
    let client = crate::servers::connect(&server.url());
    let key = unique_key("long-hold");
    let guard = client.lock(&key).ttl(secs(2)).fence_retention(secs(1)).acquire().unwrap();
    let outlives_the_lock = || {
        let script = "return redis.call('PTTL', KEYS[2]) - redis.call('PTTL', KEYS[1])";
        let fence = format!("{{{key}}}:tenure.fence");
        let longer_ms = server.cmd(&["EVAL", script, "2", &key, &fence]).int();
        assert!((890..=1_010).contains(&longer_ms), "{longer_ms} ms");
    };
    let clock = client.lock(unique_key("clock")).ttl(secs(4)).renewal(tenure::Renewal::Manual);
    let clock = clock.acquire().unwrap();
    eventually(LIMIT, "four seconds have passed", || {
        outlives_the_lock();
        clock.valid_for().is_none()
    });
    for days in [10, 20] {
        guard.extend(days * DAY).unwrap();
        outlives_the_lock();
    }
}

/// The default of ten minutes, and an hour for the clocks of several servers.
const RETENTION: Duration = secs(70 * 60);

const DAY: Duration = secs(24 * 60 * 60);
