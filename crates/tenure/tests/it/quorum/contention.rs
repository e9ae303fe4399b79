//! Threads compete for one lock on several servers.

use std::{
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread,
};

use tenure::blocking::Client;
use tenure_testkit::{scale, unique_key};

use crate::{LIMIT, LONG, servers};

/// Each contender uses its own client and takes the lock this many times. There are never two
/// holders, each hold has a larger fencing token, and only the lock protects the counter.
fn contend(urls: &str, contenders: usize, times: usize) {
    let key = unique_key("contend");
    let busy = AtomicBool::new(false);
    let fencing_tokens = Mutex::new(Vec::new());
    let count = AtomicUsize::new(0);
    thread::scope(|scope| {
        for _ in 0..contenders {
            scope.spawn(|| {
                let lock = Client::connect(urls).unwrap().lock(&key).ttl(LONG);
                for _ in 0..times {
                    let guard = lock.acquire_within(LIMIT * 3).unwrap();
                    assert!(!busy.swap(true, Ordering::SeqCst), "two hold it");
                    let counted = count.load(Ordering::Relaxed);
                    // This gives another holder time to interfere.
                    thread::yield_now();
                    count.store(counted + 1, Ordering::Relaxed);
                    fencing_tokens.lock().unwrap().push(guard.fencing_token());
                    busy.store(false, Ordering::SeqCst);
                    guard.release().unwrap();
                }
            });
        }
    });
    let fencing_tokens = fencing_tokens.into_inner().unwrap();
    assert_eq!(fencing_tokens.len(), contenders * times);
    assert_eq!(count.into_inner(), contenders * times, "an update was lost");
    assert!(fencing_tokens.is_sorted_by(|one, next| one < next), "{fencing_tokens:?}");
}

/// No overlap, no lost update, and every contender gets the lock.
#[test]
fn sixteen_contenders_at_five_nodes_all_get_the_lock() {
    contend(&servers::mixed(5), 16, scale(4, 600));
}

#[test]
fn three_memory_stores_vote_like_servers() {
    let key = unique_key("tables");
    let urls: Vec<_> = (0..3).map(|table| format!("memory://{key}-{table}")).collect();
    contend(&urls.join(","), 4, 4);
}
