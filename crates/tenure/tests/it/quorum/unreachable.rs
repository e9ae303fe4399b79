//! Nodes that are unreachable, are tried again, and come back. No call waits for them.

use std::time::{Duration, Instant};

use tenure::{
    AcquireError, LockOptions, NoQuorum,
    blocking::{Client, Lock},
};
use tenure_testkit::{Proxy, eventually, unique_key};

use crate::{
    LIMIT, LONG, ms,
    nodes::{Nodes, all_catch_up, warm},
    secs, servers,
};

/// Two of three servers behind proxies.
fn two_behind(nodes: &Nodes, key: &str) -> ([Proxy; 2], Lock) {
    let proxies = [1, 2].map(|index| Proxy::to(&nodes.0[index]));
    let first = servers::quorum(&nodes.0[..1]);
    let client = Client::connect(&format!("{first},{}", servers::behind(&proxies)));
    // A missing reply never ends an attempt here.
    let lock = client.unwrap().lock(key).with_options(LockOptions::new().node_limit(secs(600)));
    lock.acquire().unwrap().release().unwrap();
    all_catch_up(&lock);
    (proxies, lock)
}

/// One attempt, to which two of the servers do not reply.
fn try_in_vain(lock: &Lock) -> NoQuorum {
    match lock.try_acquire() {
        Err(AcquireError::NoQuorum(none)) => none,
        other => panic!("{other:?}"),
    }
}

/// Waits until both are known to be unreachable. The second connection attempt shows that the first
/// has failed. Until then, an attempt may still use a connection that is just ending.
fn both_are_known_to_be_gone(lock: &Lock, proxies: &[Proxy; 2]) {
    let before = proxies.each_ref().map(Proxy::accepted);
    eventually(LIMIT, "both are tried a second time", || {
        try_in_vain(lock);
        proxies.iter().zip(before).all(|(proxy, before)| proxy.accepted() >= before + 2)
    });
}

/// The duration of each attempt until the server behind the proxy was tried this often.
fn attempts_while_tried(lock: &Lock, proxy: &Proxy, times: u64) -> Vec<Duration> {
    let before = proxy.accepted();
    let mut attempts = Vec::new();
    eventually(LIMIT, "it is tried", || {
        let began = Instant::now();
        try_in_vain(lock);
        attempts.push(began.elapsed());
        proxy.accepted() >= before + times
    });
    attempts
}

/// If an attempt waited for it, that would take 50 ms.
#[test]
fn an_unreachable_node_is_not_waited_for() {
    let nodes = Nodes::start(3);
    let key = unique_key("reach");
    let (proxies, lock) = two_behind(&nodes, &key);
    // The proxies accept connections, but no server is behind them.
    nodes.0[1].kill();
    nodes.0[2].kill();
    both_are_known_to_be_gone(&lock, &proxies);
    // The pauses between connection attempts grow.
    attempts_while_tried(&lock, &proxies[0], 8);
    let mut attempts = attempts_while_tried(&lock, &proxies[0], 5);
    attempts.sort_unstable();
    // On a busy machine most may take longer for another reason.
    let fast = attempts[attempts.len() / 4];
    assert!(fast < ms(50), "{fast:?}, the fastest quarter of {}", attempts.len());
}

/// Each connection attempt takes 2 s. If lock attempts waited for that, one of them would be slow
/// each time. A machine that pauses for a second does not do that always.
#[test]
fn a_retried_node_is_waited_for_only_briefly() {
    let nodes = Nodes::start(3);
    let key = unique_key("again");
    let (proxies, lock) = two_behind(&nodes, &key);
    // New connections are accepted, but get no reply.
    proxies.iter().for_each(Proxy::black_hole);
    proxies.iter().for_each(Proxy::cut);
    both_are_known_to_be_gone(&lock, &proxies);
    let is_short = |attempts: Vec<_>| attempts.iter().all(|took| *took < secs(1));
    let has_short = (0..5).any(|_| is_short(attempts_while_tried(&lock, &proxies[0], 1)));
    assert!(has_short, "each time it was waited for");
    proxies.iter().for_each(Proxy::heal);
    lock.acquire_within(LIMIT).unwrap().release().unwrap();
    nodes.becomes_free(&key);
}

#[test]
fn a_node_that_returns_is_used_again() {
    let nodes = Nodes::start(3);
    let key = unique_key("back");
    let lock = nodes.client().lock(&key).with_options(LockOptions::new().ttl(LONG));
    lock.acquire().unwrap().release().unwrap();
    for _ in 0..2 {
        nodes.0[1].kill();
        nodes.0[2].kill();
        try_in_vain(&lock);
        nodes.0[1].start_again();
        nodes.0[2].start_again();
        servers::open(&nodes.0[1..]);
        let mut guard = None;
        eventually(LIMIT, "they are asked", || {
            guard = lock.try_acquire().ok().flatten();
            guard.is_some()
        });
        let guard = guard.unwrap();
        nodes.until_had_by(&guard, 3);
        guard.release().unwrap();
        nodes.becomes_free(&key);
    }
}

/// Reproduces: one server behind a dead network delays each acquisition and release. Here that
/// would take an hour, if a call waited for it.
#[test]
fn no_call_waits_for_a_silent_server() {
    let nodes = Nodes::start(5);
    let key = unique_key("voting");
    let proxies = nodes.proxies();
    let lock = warm(&proxies)
        .lock(&key)
        .with_options(LockOptions::new().ttl(secs(360_000)).node_limit(secs(3_600)));
    proxies[1].black_hole();
    lock.try_acquire().unwrap().expect("four are free").release().unwrap();
    lock.try_acquire().unwrap().expect("and free again").release().unwrap();
    proxies[1].heal();
    nodes.becomes_free(&key);
}

/// Reproduces: the time limit of an attempt is a share of the TTL, so that an attempt for a lock of
/// ten hours takes half an hour for each dead server.
#[test]
fn a_long_ttl_does_not_lengthen_the_wait_for_dead_servers() {
    let nodes = Nodes::start(5);
    let key = unique_key("voting");
    let lock = nodes.client().lock(&key).with_options(LockOptions::new().ttl(secs(36_000)));
    lock.acquire().unwrap().release().unwrap();
    let mut frozen: Vec<_> = nodes.0[..2].iter().map(|node| node.freeze_process()).collect();
    lock.acquire().unwrap().release().unwrap();
    frozen.push(nodes.0[2].freeze_process());
    let began = Instant::now();
    let failed = lock.try_acquire();
    let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
    assert!(began.elapsed() < LIMIT, "a share of the TTL");
    assert_eq!(none.failed.len(), 3, "{none:?}");
    drop(frozen);
    nodes.becomes_free(&key);
}
