//! A lock that nobody waits for any more leaves only its fencing token.

use std::{
    collections::VecDeque,
    fs,
    pin::Pin,
    task::{Context, Waker},
    thread,
};

use tenure::{LockOptions, blocking::Client};
use tenure_testkit::{Server, ServerKind, eventually, scale};

use crate::{
    LIMIT, LONG,
    program::{self, Program},
};

/// Subscriptions, queues and memory must not grow with the number of lock names that were ever
/// used.
#[test]
fn lock_names_waited_for_once_leave_only_their_numbers() {
    let server = Server::start(ServerKind::Redis88);
    let names = scale(3_000, 100_000);
    let settings = [("SERVER", &*server.url()), ("NAMES", &*names.to_string())];
    let mut program = Program::start("wait for many names", &settings);
    let grown = program.receive();
    assert!(channels(&server) <= 2, "a channel for each connection, at most");
    let names = i64::try_from(names).unwrap();
    assert_eq!(server.cmd(&["DBSIZE"]).int(), names, "only a number for each name");
    let keys = "local n = 0 for _, k in ipairs(redis.call('KEYS', '*:tenure.fence')) do \
                if redis.call('PTTL', k) > 0 then n = n + 1 end end return n";
    assert_eq!(server.cmd(&["EVAL", keys, "0"]).int(), names, "and each ends");
    let grown: i64 = grown.parse().unwrap();
    // A table entry for each name would take more, and a task or a connection much more.
    assert!(grown < 2 * 1_024, "the second half of the names took {grown} KiB");
    program.send("end");
    program.end_well();
    eventually(LIMIT, "no channel is left", || channels(&server) == 0);
}

fn channels(server: &Server) -> usize {
    server.cmd(&["PUBSUB", "CHANNELS"]).array().len()
}

pub(super) fn wait_for_many_names() {
    let names: usize = program::setting("NAMES").parse().unwrap();
    let server = program::setting("SERVER");
    let [holder, waiter] = [(); 2].map(|()| Client::connect(&server).unwrap());
    wait_for(&holder, &waiter, 0..names / 2);
    let half = resident_kib();
    wait_for(&holder, &waiter, names / 2..names);
    program::print_line(&(resident_kib() - half).to_string());
    program::read_command();
}

/// Several at once, each name once.
fn wait_for(holder: &Client, waiter: &Client, names: std::ops::Range<usize>) {
    let names: Vec<_> = names.collect();
    thread::scope(|scope| {
        for names in names.chunks(names.len().div_ceil(AT_ONCE)) {
            scope.spawn(move || {
                for name in names {
                    let key = format!("name-{name}");
                    let guard = holder
                        .lock(&key)
                        .with_options(LockOptions::new().ttl(LONG))
                        .acquire()
                        .unwrap();
                    // It confirms its full TTL, so no pause of the host ends its lease.
                    let lock = waiter.lock(&key).ttl(LONG).min_validity(LONG / 2);
                    let look = holder.lock(&key);
                    let waiting = thread::spawn(move || lock.acquire().unwrap().release());
                    let waits = || look.inspect().unwrap().waiting == Some(1);
                    eventually(LIMIT, "it is in the queue", waits);
                    guard.release().unwrap();
                    waiting.join().unwrap().unwrap();
                }
            });
        }
    });
}

/// The server hangs, so it answers no attempt and no undo.
#[test]
fn callers_that_cancel_without_a_pause_take_a_bounded_amount_of_memory() {
    let server = Server::start(ServerKind::Redis88);
    let mut program = Program::start("cancel many calls", &[("SERVER", &*server.url())]);
    assert_eq!(program.receive(), "connected");
    let frozen = server.freeze_process();

    program.send("cancel");

    let grown: i64 = program.receive().parse().unwrap();
    assert!(grown < 32 * 1_024, "the cancelled calls took {grown} KiB");
    frozen.thaw();
    program.send("end");
    program.end_well();
}

pub(super) fn cancel_many_calls() {
    let client = tenure::Client::connect(&program::setting("SERVER")).unwrap();
    smol::block_on(client.lock("warm").inspect()).unwrap();
    program::print_line("connected");
    program::read_command();
    let before = resident_kib();
    let mut most = before;
    // Each call lives until 200 more have begun, so that the engine sends many of them.
    let mut calls = VecDeque::new();
    // Enough to exceed the bound, if each key left something behind.
    for n in 0..scale(600_000, 6_000_000) {
        let lock = client.lock(format!("name-{n}")).ttl(LONG);
        let mut call: Pin<Box<dyn Future<Output = ()>>> = if n % 4 == 0 {
            Box::pin(async move { drop(lock.inspect().await) })
        } else {
            Box::pin(async move { drop(lock.acquire().await) })
        };
        _ = call.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        calls.push_back(call);
        if calls.len() > 200 {
            calls.pop_front();
        }
        if n % 1_000 == 0 {
            most = most.max(resident_kib());
        }
    }
    program::print_line(&(most - before).to_string());
    program::read_command();
}

const AT_ONCE: usize = 8;

fn resident_kib() -> i64 {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
    line.trim().strip_suffix(" kB").unwrap().parse().unwrap()
}

/// `docs/contributing/benchmarks.md` promises this.
#[test]
fn a_held_lease_takes_at_most_a_kibibyte() {
    let server = Server::start(ServerKind::Redis88);
    let mut program = Program::start("hold many leases", &[("SERVER", &*server.url())]);
    let bytes: i64 = program.receive().parse().unwrap();
    assert!(bytes <= 1_024, "each took {bytes} bytes");
    program.end_well();
}

pub(super) fn hold_many_leases() {
    const LEASES: i64 = 10_000;
    let client = Client::connect(&program::setting("SERVER")).unwrap();
    let acquire = |name: i64| client.lock(format!("order:{name}")).ttl(LONG).acquire().unwrap();
    // The first ones also fill buffers.
    let mut guards: Vec<_> = (0..1_000).map(acquire).collect();
    let before = resident_kib();
    guards.extend((1_000..1_000 + LEASES).map(acquire));
    program::print_line(&((resident_kib() - before) * 1_024 / LEASES).to_string());
}
