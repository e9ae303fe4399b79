//! Dead waiters that are still in the queue: together they delay others by at most one provisional
//! grant, however many they are.
//!
//! The holder's TTL is far longer than the test, so no waiter gets the lock by its expiry.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use tenure::{LockOptions, NodeErrorKind, blocking::Client};
use tenure_testkit::{FakeServer, Proxy, TempDir, eventually, scale, unique_key};

use super::line::{self, Line, channels, figure, granted, nothing_is_left, queue};
use crate::{
    LIMIT, LONG,
    fake::{self, ScriptRequest},
    ms,
    results::node_error,
    secs,
    servers::{any, connect, private},
};

const GRANT_TTL: Duration = secs(1);

/// Longer than ten provisional grants, and longer than any timer of a waiter that read this TTL.
const MUCH_LESS: Duration = secs(6);

/// Entries of killed waiters block the queue for minutes elsewhere. This server knows that they
/// have ended, so they cost not even a provisional grant.
#[test]
fn a_killed_head_costs_nothing() {
    let directory = TempDir::new();
    let key = unique_key("killed");
    let client = Client::connect(&any().url()).unwrap();
    let guard = client.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
    let mut line = Line::before(client.lock(&key));
    let mut dead = line::start(&any().url(), &key, LONG, &directory.path().join("log"));
    line.join_from(&mut dead, "dead");
    line.join(&client.lock(&key).with_options(LockOptions::new().label("next")));
    let channel = channels(any(), &key).remove(0);
    drop(dead);
    eventually(LIMIT, "its connection is closed", || {
        any().cmd(&["PUBSUB", "NUMSUB", &channel]).array()[1].int() == 0
    });
    let mut monitor = any().monitor();
    let began = Instant::now();
    guard.release().unwrap();
    figure("killed head: the next after the release", line.next().at - began, ms(100));
    assert_eq!(granted(&mut monitor, &key)[0], "next", "granted to the dead");
    line.was_served_in_order();
    eventually(LIMIT, "nothing is left", || nothing_is_left(any(), &key));
}

/// A frozen process looks alive. All its waiters together cost one provisional grant, and one
/// lease.
#[test]
fn a_stopped_process_costs_one_provisional_grant_however_many_its_waiters() {
    let directory = TempDir::new();
    let log = directory.path().join("log");
    let key = unique_key("stopped");
    let client = Client::connect(&any().url()).unwrap();
    let guard = client.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
    let mut line = Line::before(client.lock(&key));
    let mut stopped = line::start(&any().url(), &key, LONG, &log);
    (0..10).for_each(|_| line.join_from(&mut stopped, "back"));
    line.join(&client.lock(&key).with_options(LockOptions::new().label("next")));
    stopped.stop();
    let mut monitor = any().monitor();
    let began = Instant::now();
    guard.release().unwrap();
    let took = line.next().at - began;
    figure("stopped head with ten waiters: the next", took, GRANT_TTL + ms(250));
    assert!(took < MUCH_LESS, "{took:?}");
    assert_eq!(
        granted(&mut monitor, &key)[..2],
        ["process", "next"],
        "more than one provisional grant"
    );
    // The process continues, and notices that all of its waiters may have been skipped.
    stopped.signal(Signal::CONT);
    let served = || std::fs::read_to_string(&log).map_or(0, |log| log.lines().count());
    eventually(LIMIT, "all of them are served after all", || served() == 10);
    line.was_served_in_order();
}

/// The network has failed, and the server has not noticed: that costs one provisional grant.
#[test]
fn a_head_behind_a_dead_network_costs_one_provisional_grant() {
    let key = unique_key("power-loss");
    let proxy = Proxy::to(any());
    let [holder, next] = [(); 2].map(|()| Client::connect(&any().url()).unwrap());
    let dead = Client::connect(&proxy.url()).unwrap();
    let guard = holder.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
    let mut line = Line::before(holder.lock(&key));
    line.join(&dead.lock(&key).with_options(LockOptions::new().ttl(LONG).label("dead")));
    line.join(&next.lock(&key).with_options(LockOptions::new().ttl(LONG).label("next")));
    proxy.black_hole();
    let mut monitor = any().monitor();
    let began = Instant::now();
    guard.release().unwrap();
    let served = line.next();
    let took = served.at - began;
    figure("head without a network: the next", took, GRANT_TTL + ms(250));
    assert!(took < MUCH_LESS, "{took:?}");
    assert_eq!(served.who, 1);
    assert_eq!(granted(&mut monitor, &key), ["dead", "next"]);
    proxy.heal();
    assert_eq!(line.next().who, 0, "it is served when it is back");
    drop(line);
}

/// The connection ends, but the process lives: the waiter gets its place back.
#[test]
fn a_head_whose_connection_ends_keeps_its_place() {
    let proxy = Proxy::to(any());
    let [holder, next] = [(); 2].map(|()| Client::connect(&any().url()).unwrap());
    let head = Client::connect(&proxy.url()).unwrap();
    for _ in 0..scale(5, 100) {
        let key = unique_key("reconnects");
        let guard = holder.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
        let mut line = Line::before(holder.lock(&key));
        line.join(&head.lock(&key).with_options(LockOptions::new().ttl(LONG)));
        (0..3).for_each(|_| line.join(&next.lock(&key).with_options(LockOptions::new().ttl(LONG))));
        let before = channels(any(), &key);
        proxy.cut();
        eventually(LIMIT, "it is back", || channels(any(), &key)[0] != before[0]);
        assert_eq!(channels(any(), &key)[1..], before[1..]);
        guard.release().unwrap();
        line.was_served_in_order();
    }
}

/// The waiter was skipped during the outage. When it returns it is next, and not last.
#[test]
fn a_head_that_was_skipped_is_next_when_it_returns() {
    let proxy = Proxy::to(any());
    let [holder, next] = [(); 2].map(|()| Client::connect(&any().url()).unwrap());
    let head = Client::connect(&proxy.url()).unwrap();
    let key = unique_key("passed-over");
    let guard = holder.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
    let mut line = Line::before(holder.lock(&key));
    line.join(&head.lock(&key).with_options(LockOptions::new().ttl(LONG)));
    // This reply follows the reply to its join, so the waiter knows its ticket.
    head.lock(&key).inspect().unwrap();
    let ticket = any().cmd(&["ZRANGE", &queue(&key), "0", "0", "WITHSCORES"]).array()[1].clone();
    proxy.refuse();
    proxy.cut();
    guard.release().unwrap();
    // Nobody was there, so the lock was free. Another client takes it, and then hands it over.
    let guard =
        next.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire_within(LIMIT).unwrap();
    (0..3).for_each(|_| line.join(&next.lock(&key).with_options(LockOptions::new().ttl(LONG))));
    proxy.heal();
    eventually(LIMIT, "it is back", || line.waiting() == 4);
    let head = any().cmd(&["ZRANGE", &queue(&key), "0", "0", "WITHSCORES"]).array()[1].clone();
    assert_eq!(head, ticket, "the place it had");
    guard.release().unwrap();
    line.was_served_in_order();
}

/// A dead holder cannot hand over its lock. The queue does so when the lease has expired.
#[test]
fn a_dead_holder_is_followed_by_the_queue_in_order() {
    let key = unique_key("dead-holder");
    let [holder, next] = [(); 2].map(|()| Client::connect(&any().url()).unwrap());
    let guard = holder.lock(&key).with_options(LockOptions::new().ttl(secs(2))).acquire().unwrap();
    let mut line = Line::before(next.lock(&key));
    (0..4).for_each(|_| line.join(&next.lock(&key).with_options(LockOptions::new().ttl(LONG))));
    // Nobody renews it any more.
    let began = Instant::now();
    drop(guard.detach());
    let first = line.next();
    figure("dead holder: the first, from its last renewal", first.at - began, secs(2) + ms(50));
    assert_eq!(first.who, 0);
    let others: Vec<_> = line.all().iter().map(|served| served.who).collect();
    assert_eq!(others, [1, 2, 3]);
}

/// A server with many keys may expire them late. The waiter's own timer is exact.
#[test]
fn the_lock_of_a_dead_holder_is_acquired_among_many_expiring_keys() {
    let server = private().start();
    let fill = "for i = 1, ARGV[1] do redis.call('SET', 'other-' .. i, '', 'PX', 600000 + i) end";
    let keys = scale(10_000, 100_000).to_string();
    server.cmd(&["EVAL", fill, "0", &keys]);
    for _ in 0..scale(1, 20) {
        let [holder, waiter] = [(); 2].map(|()| connect(&server.url()));
        let began = Instant::now();
        let guard =
            holder.lock("k").with_options(LockOptions::new().ttl(secs(2))).acquire().unwrap();
        let mut line = Line::before(holder.lock("k"));
        line.join(&waiter.lock("k").with_options(LockOptions::new().ttl(LONG)));
        // The lease is no longer renewed, as if its process had died.
        drop(guard.detach());
        let took = line.next().at - began;
        assert!(took >= secs(2), "taken from its holder after {took:?}");
        figure("dead holder, many keys: the next", took, secs(2) + ms(50));
    }
}

/// Each request removes some, and then the client asks again at once.
#[test]
fn a_wait_ends_while_the_server_still_removes_dead_waiters() {
    let fake = FakeServer::tcp(|_| {
        |command: Vec<Vec<u8>>| match ScriptRequest::read(&command) {
            Some(asked) if asked.script == "acquire" => asked.reply(&["more"]).into(),
            _ => fake::obey(&command),
        }
    });
    let client = connect(&fake.url());
    let lock = client.lock(unique_key("more"));
    for error in [lock.acquire_within(ms(100)).unwrap_err(), lock.try_acquire().unwrap_err()] {
        assert_eq!(node_error(&error).kind(), NodeErrorKind::TimedOut);
        assert!(format!("{:?}", node_error(&error)).contains("old entries"), "{error:?}");
    }
}
