//! Servers whose numbers differ or are lost, and the number of a lease on them.

use tenure::{LockOptions, Token};
use tenure_testkit::{Server, eventually, scale, unique_key};

use crate::{
    LIMIT, LONG,
    nodes::{Nodes, all_catch_up},
    secs, servers,
};

/// Ahead of every clock here, so that only the counters matter.
fn ahead() -> u64 {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_micros();
    u64::try_from(now).unwrap() + 600_000_000
}

fn fence(key: &str) -> String {
    format!("{{{key}}}:tenure.fence")
}

fn set(node: &Server, key: &str, value: &str) {
    assert!(node.cmd(&["SET", key, value, "PX", "600000"]).is_ok());
}

fn last_number(node: &Server, key: &str) -> u64 {
    let value = servers::get(node, &fence(key));
    value.text().expect("a number").parse().unwrap()
}

/// It may have granted the lock before or after the two others agreed.
#[test]
fn a_node_that_granted_a_smaller_number_is_raised_to_the_number_of_the_lease() {
    let nodes = Nodes::start(3);
    for round in 0..6 {
        let key = unique_key("behind");
        let ahead = ahead();
        for (index, node) in nodes.0.iter().enumerate() {
            let is_behind = index == round % 3;
            set(node, &fence(&key), &(ahead - 5 * u64::from(is_behind)).to_string());
        }
        let guard = nodes
            .client()
            .lock(&key)
            .with_options(LockOptions::new().ttl(LONG))
            .acquire_within(LIMIT)
            .unwrap();
        let number = guard.fencing_token().get();
        assert!(number > ahead);
        let agree = || nodes.0.iter().all(|node| last_number(node, &key) == number);
        eventually(LIMIT, "all have its number", agree);
        guard.release().unwrap();
    }
}

/// The next attempt takes one round trip, although one of the servers had lost the counter.
#[test]
fn a_release_brings_the_number_to_every_node() {
    let nodes = Nodes::start(3);
    let key = unique_key("brought");
    let lock =
        nodes.client().lock(&key).with_options(LockOptions::new().ttl(LONG).node_limit(LIMIT));
    let guard = lock.acquire_within(LIMIT).unwrap();
    all_catch_up(&lock);
    let number = guard.fencing_token().get();
    set(&nodes.0[1], &fence(&key), "7");
    guard.release().unwrap();
    let have_it = || nodes.0.iter().all(|node| last_number(node, &key) == number);
    eventually(LIMIT, "all have its number", have_it);
}

/// One of the two available servers is behind: its number may belong to an earlier lease.
#[test]
fn a_resumed_lease_has_no_smaller_number() {
    let nodes = Nodes::start(3);
    let key = unique_key("taken-up");
    let token: Token = "0123456789abcdef0123456789abcdef@me".parse().unwrap();
    let ahead = ahead();
    for (node, number) in nodes.0.iter().zip([ahead, ahead + 1, ahead + 1]) {
        set(node, &key, token.as_str());
        set(node, &fence(&key), &number.to_string());
    }
    nodes.0[2].kill();
    let guard = nodes
        .client()
        .lock(&key)
        .with_options(LockOptions::new().ttl(LONG))
        .resume(token)
        .unwrap()
        .expect("held");
    assert_eq!(guard.fencing_token().get(), ahead + 1);
    assert_eq!(last_number(&nodes.0[0], &key), ahead + 1);
    guard.release().unwrap();
}

/// One server with the number is not enough, either.
#[test]
fn a_lease_without_a_majority_for_its_number_is_not_resumed() {
    let nodes = Nodes::start(3);
    let key = unique_key("no-majority");
    let token: Token = "0123456789abcdef0123456789abcdef@me".parse().unwrap();
    set(&nodes.0[0], &key, token.as_str());
    set(&nodes.0[0], &fence(&key), &ahead().to_string());
    nodes.0[1].kill();
    nodes.0[2].kill();
    assert!(
        nodes.client().lock(&key).with_options(LockOptions::new().ttl(LONG)).resume(token).is_err()
    );
}

#[test]
fn inspect_reports_the_number_that_a_majority_knows() {
    let nodes = Nodes::start(3);
    let key = unique_key("known");
    let lock = nodes.client().lock(&key).with_options(LockOptions::new().ttl(LONG));
    let guard = lock.acquire_within(LIMIT).unwrap();
    nodes.until_had_by(&guard, 3);
    // It was ahead of the two others when they agreed, and has lost the key.
    set(&nodes.0[1], &fence(&key), &ahead().to_string());
    assert_eq!(lock.inspect().unwrap().last_number, Some(guard.fencing_token()));
    assert_eq!(nodes.0[1].cmd(&["DEL", &key]).int(), 1);
    assert_eq!(lock.inspect().unwrap().last_number, Some(guard.fencing_token()));
    guard.release().unwrap();
}

/// Servers lose data, fail and fall behind in turn, but no number is ever smaller than an earlier
/// one.
#[test]
fn numbers_grow_over_flushes_restarts_and_clock_steps() {
    let nodes = Nodes::start(3);
    let key = unique_key("numbers");
    let client = nodes.client();
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(secs(5)));
    let mut last = None;
    for round in 0..12 {
        let node = &nodes.0[round % 3];
        let mut frozen = None;
        match round % 4 {
            0 => {
                assert!(node.cmd(&["FLUSHALL"]).is_ok());
                servers::open([node]);
            }
            1 => {
                node.restart_empty();
                servers::open([node]);
            }
            2 => frozen = Some(node.freeze_process()),
            _ => {
                let ahead = format!("{{{key}}}:tenure.fence");
                let number = last.map_or(1, tenure::FencingToken::get) + 1_000_000_000;
                assert!(node.cmd(&["SET", &ahead, &number.to_string(), "PX", "600000"]).is_ok());
            }
        }
        let guard = match round % 5 {
            4 => lock.steal().unwrap(),
            _ => lock.acquire_within(LIMIT).unwrap(),
        };
        let number = guard.fencing_token();
        assert!(Some(number) > last, "{number} after {last:?} in round {round}");
        last = Some(number);
        guard.release().unwrap();
        drop(frozen);
    }
}

#[test]
fn numbers_continue_to_grow_when_all_servers_lose_their_data() {
    let nodes = Nodes::start(5);
    let key = unique_key("all-forget");
    let client = nodes.client();
    let mut last = None;
    for round in 0..scale(4, 100) {
        match round % 2 {
            0 => nodes.0.iter().for_each(Server::restart_empty),
            _ => nodes.0.iter().for_each(|node| assert!(node.cmd(&["FLUSHALL"]).is_ok())),
        }
        servers::open(&nodes.0);
        let guard = client
            .lock(&key)
            .with_options(LockOptions::new().ttl(secs(5)))
            .acquire_within(LIMIT)
            .unwrap();
        assert!(Some(guard.fencing_token()) > last, "in round {round}");
        last = Some(guard.fencing_token());
        guard.release().unwrap();
    }
}
