//! Many simultaneous faults at five nodes and their clients, for a long time.
//!
//! The nodes are real servers of all kinds with durable data, and at most two have a fault at any
//! time. Processes hold, wait and give up, while they are killed, stopped, slowed down and cut off
//! from a majority, each by its own network. Afterwards the test compares their records. One seed
//! always gives the same plan, though not the same microseconds.

mod arena;
mod client;
mod plan;

use std::{thread, time::Duration};

use tenure::blocking::Client;
use tenure_testkit::{Server, TempDir, scale};

pub(super) use self::client::come_and_go;
use self::{arena::Arena, plan::Plan};
use crate::{
    LIMIT,
    exclusion::{self, History},
    secs, servers,
    wait::line::figure,
};

const NODES: usize = 5;
const PROCESSES: usize = 4;
/// The callers of one process.
const VISITORS: usize = 4;
const LOCKS: [&str; 2] = ["one", "two"];
const TTL: Duration = secs(2);

/// Longer than the TTL: a process that holds a lock when the stop begins may not believe in it
/// afterwards.
const MAX_TROUBLE: Duration = secs(4);

/// An acquired lock has at least this much validity left, or the acquisition fails.
const MIN_VALIDITY: Duration = secs(1);

/// A lock is free for at most this long while somebody wants it. Its holder may have died just
/// after a renewal. That key, and the key of a dead attempt, may reach a node after its fault. Each
/// expires with its TTL.
const MAX_PAUSE: Duration = TTL.saturating_mul(2).saturating_add(MAX_TROUBLE);

/// Several nodes keep no order, so only chance limits a wait. A lock changes hands in bursts
/// between long holds, about twelve a minute, and a process misses half of them by its own faults.
/// So a wait of one minute is to be expected in a soak, but one of three minutes is not.
const MAX_WAIT: Duration = secs(180);

#[test]
fn with_random_faults_at_two_of_five_nodes_holds_never_overlap() {
    let seed = exclusion::seed();
    let directory = TempDir::new();
    let log = directory.path().join("log");
    let mut arena = Arena::open(seed, &log);
    arena.rage(Plan::new(seed, secs(scale(20, 1_800) as u64)));
    arena.close();

    let history = History::read(&log);
    history.agrees();
    let holds = history.holds();
    let what = format!("{holds} holds, {} given up, {:?}", history.given_up(), arena.counts);
    figure(&format!("chaos: {what}; longest wait"), history.longest_wait(), MAX_WAIT);
    // The rest is for a machine that is too busy to report it at once.
    history.nobody_came_too_late(MIN_VALIDITY / 2);
    assert!(holds > 20, "too few holds");

    // The keys of killed processes have expired by then.
    thread::sleep(TTL * 2);
    arena.nodes.iter().for_each(only_numbers_are_left);
    let client = Client::connect(&servers::quorum(&arena.nodes)).unwrap();
    for lock in LOCKS {
        let guard = client.lock(lock).acquire_within(LIMIT).unwrap();
        assert!(guard.fencing_token().get() > history.last_number(lock), "{lock}");
        guard.release().unwrap();
    }
    figure("chaos: longest pause of a lock", history.longest_pause(), MAX_PAUSE);
}

/// The last number of each lock and the tombstones, which all expire, and the server's marker,
/// which does not.
fn only_numbers_are_left(node: &Server) {
    for key in node.cmd(&["KEYS", "*"]).array() {
        let key = key.text().unwrap();
        if key == "tenure:marker" {
            continue;
        }
        assert!(node.cmd(&["PTTL", key]).int() > 0, "{key} has no end");
        if key.ends_with(":tenure.queue") {
            let marks = node.cmd(&["ZRANGE", key, "0", "-1"]);
            let is_mark = |mark: &&str| mark.starts_with('!');
            assert!(marks.array().iter().filter_map(|mark| mark.text()).all(|mark| is_mark(&mark)));
        } else {
            assert!(key.ends_with(":tenure.fence"), "{key} is left");
        }
    }
}
