//! Many callers compete for one lock on several servers.

use std::{
    sync::{
        Barrier, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread,
};

use tenure::{LockOptions, ReleaseError, blocking::Client};
use tenure_testkit::{eventually, raised_at_the_end, scale, unique_key};

use crate::{
    LIMIT,
    nodes::{Nodes, all_catch_up},
    secs, servers,
};

/// Each contender uses its own client and takes the lock this many times. There are never two
/// holders, each hold has a larger number, and only the lock protects the counter.
pub(super) fn contend(urls: &str, contenders: usize, times: usize) {
    let key = unique_key("contend");
    let busy = AtomicBool::new(false);
    let numbers = Mutex::new(Vec::new());
    let count = AtomicUsize::new(0);
    thread::scope(|scope| {
        for _ in 0..contenders {
            scope.spawn(|| {
                let lock = Client::connect(urls)
                    .unwrap()
                    .lock(&key)
                    .with_options(LockOptions::new().ttl(secs(10)));
                for _ in 0..times {
                    let guard = lock.acquire_within(LIMIT * 3).unwrap();
                    assert!(!busy.swap(true, Ordering::SeqCst), "two hold it");
                    let counted = count.load(Ordering::Relaxed);
                    // This gives another holder time to interfere.
                    thread::yield_now();
                    count.store(counted + 1, Ordering::Relaxed);
                    numbers.lock().unwrap().push(guard.fencing_token());
                    busy.store(false, Ordering::SeqCst);
                    guard.release().unwrap();
                }
            });
        }
    });
    let numbers = numbers.into_inner().unwrap();
    assert_eq!(numbers.len(), contenders * times);
    assert_eq!(count.into_inner(), contenders * times, "an update was lost");
    assert!(numbers.is_sorted_by(|one, next| one < next), "{numbers:?}");
}

/// No overlap, no lost update, and every contender gets the lock.
#[test]
fn sixteen_contenders_at_five_nodes_all_get_the_lock() {
    contend(&servers::mixed(5), 16, scale(4, 600));
}

#[test]
fn sixteen_contenders_at_three_nodes_all_get_the_lock() {
    contend(&servers::mixed(3), 16, 2);
}

#[test]
fn three_memory_stores_vote_like_servers() {
    let key = unique_key("tables");
    let urls: Vec<_> = (0..3).map(|table| format!("memory://{key}-{table}")).collect();
    contend(&urls.join(","), 4, 4);
}

#[test]
fn a_split_vote_of_two_nodes_settles() {
    contend(&servers::mixed(2), 4, 4);
}

#[test]
fn a_split_vote_of_four_nodes_settles() {
    contend(&servers::mixed(4), 4, 4);
}

#[test]
fn a_split_vote_of_six_nodes_settles() {
    contend(&servers::mixed(6), 6, scale(4, 200));
}

/// Cron starts `tenure run -n` on all hosts in the same second, and one of them must run.
#[test]
fn one_of_many_single_tries_gets_a_free_lock() {
    let url = servers::mixed(4);
    let clients: Vec<_> = (0..8).map(|_| Client::connect(&url).unwrap()).collect();
    clients.iter().for_each(|client| _ = client.lock("any").nodes().unwrap());
    let together = Barrier::new(clients.len());
    for round in 0..scale(10, 1_000) {
        let key = unique_key("single");
        let try_once = |client: &Client| {
            let options = LockOptions::new().node_limit(LIMIT);
            let lock = client.lock(&key).with_options(options);
            together.wait();
            let tried = lock.try_acquire();
            // The holder keeps the lock until all have tried. A panic before this would leave the
            // others waiting.
            together.wait();
            tried.unwrap().is_some()
        };
        let holders = thread::scope(|scope| {
            let tries: Vec<_> =
                clients.iter().map(|client| scope.spawn(|| try_once(client))).collect();
            tries.into_iter().map(|one| one.join().unwrap()).filter(|holds| *holds).count()
        });
        assert_eq!(holders, 1, "in round {round}");
    }
}

/// Both remaining nodes must agree, so many votes are split.
#[test]
fn contenders_with_one_node_down_all_get_the_lock() {
    let nodes = Nodes::start(3);
    nodes.0[2].kill();
    contend(&nodes.urls(), 6, 3);
}

/// All nodes accept the proposed number, so they need no second round.
#[test]
fn an_uncontended_acquisition_is_one_request_to_each_node() {
    let nodes = Nodes::start(3);
    let key = unique_key("one-request");
    let lock = nodes.client().lock(&key).with_options(LockOptions::new().ttl(secs(60)));
    lock.acquire().unwrap().release().unwrap();
    all_catch_up(&lock);
    for node in &nodes.0 {
        assert!(node.cmd(&["CONFIG", "RESETSTAT"]).is_ok());
    }
    for _ in 0..10 {
        lock.acquire().unwrap().release().unwrap();
    }
    all_catch_up(&lock);
    for node in &nodes.0 {
        let reported = node.cmd(&["INFO", "commandstats"]);
        let stats = String::from_utf8_lossy(reported.bytes().unwrap()).into_owned();
        let scripts = stats.lines().find_map(|line| {
            line.strip_prefix("cmdstat_evalsha:calls=")?.split_once(',')?.0.parse().ok()
        });
        assert_eq!(scripts, Some(20 + 2), "with the last look at clock and lock: {stats}");
    }
}

/// At any time two of five nodes have a fault, in turn: one is stopped, and the network of the
/// other delivers nothing. Three must agree, so every vote counts.
#[test]
fn while_a_minority_hangs_in_rotation_holds_never_overlap_and_all_succeed() {
    const CONTENDERS: usize = 4;
    let nodes = Nodes::start(5);
    let key = unique_key("rotation");
    let proxies = nodes.proxies();
    let urls = servers::behind(&proxies);
    let busy = AtomicBool::new(false);
    let is_over = AtomicBool::new(false);
    let holds = AtomicUsize::new(0);
    let last = Mutex::new(None);
    thread::scope(|scope| {
        for _ in 0..CONTENDERS {
            scope.spawn(|| {
                let lock = Client::connect(&urls)
                    .unwrap()
                    .lock(&key)
                    .with_options(LockOptions::new().ttl(secs(10)));
                while !is_over.load(Ordering::SeqCst) {
                    let guard = lock.acquire_within(LIMIT * 3).unwrap();
                    assert!(!busy.swap(true, Ordering::SeqCst), "two hold it");
                    let number = Some(guard.fencing_token());
                    let before = std::mem::replace(&mut *last.lock().unwrap(), number);
                    assert!(before < number, "{number:?} after {before:?}");
                    busy.store(false, Ordering::SeqCst);
                    // Nodes with an earlier fault may still be slow, so a majority may not answer
                    // in time.
                    let released = guard.release();
                    let is_well = matches!(released, Ok(()) | Err(ReleaseError::Unconfirmed(_)));
                    assert!(is_well, "{released:?}");
                    holds.fetch_add(1, Ordering::SeqCst);
                }
            });
        }
        let _over = raised_at_the_end(&is_over);
        for round in 0..scale(5, 500) {
            let before = holds.load(Ordering::SeqCst);
            let frozen = nodes.0[round % 5].freeze_process();
            proxies[(round + 2) % 5].black_hole();
            eventually(LIMIT * 3, "they still get it", || {
                holds.load(Ordering::SeqCst) > before + CONTENDERS
            });
            proxies[(round + 2) % 5].heal();
            drop(frozen);
        }
    });
    nodes.becomes_free(&key);
}
