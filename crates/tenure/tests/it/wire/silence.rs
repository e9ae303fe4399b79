//! Connections that deliver nothing any more, while new ones work.

use std::{
    thread,
    time::{Duration, Instant},
};

use tenure::{LockOptions, NodeErrorKind};
use tenure_testkit::{Proxy, Server, eventually, scale, unique_key};

use crate::{
    LIMIT, LONG,
    levels::Restriction,
    ms,
    results::kind_of,
    secs,
    servers::{any, behind, connect, quorum, several},
    wait::line::{Line, figure},
};

/// Reproduces: a firewall forgets a connection, and a short lease is lost before TCP notices.
#[test]
fn a_lease_outlives_connections_that_die_silently() {
    thread::scope(|scope| {
        for servers in [&[any()][..], &several(3)] {
            // A busy machine may lose a lease of a second without any fault.
            for ttl in [ms(scale(2_000, 500) as u64), secs(3), secs(scale(4, 20) as u64)] {
                let servers = servers.to_vec();
                scope.spawn(move || outlives_silence(&servers, ttl));
            }
        }
    });
}

fn outlives_silence(servers: &[&Server], ttl: Duration) {
    let case = format!("{} servers, TTL {ttl:?}", servers.len());
    let proxies: Vec<_> = servers.iter().map(|server| Proxy::to(server)).collect();
    let address = if servers.len() == 1 { proxies[0].url() } else { behind(&proxies) };
    let silence = || proxies.iter().for_each(Proxy::silence);
    let key = unique_key("silence");
    let client = connect(&address);
    let other = connect(&address);
    let with_ttl = |ttl| LockOptions::new().ttl(ttl);
    let guard = client.lock(&key).with_options(with_ttl(ttl)).acquire_within(LIMIT).unwrap();
    silence();
    // Without renewals, the lease would be over.
    thread::sleep(ttl * 3 / 2);
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()), "{case}");
    guard.release().expect(&case);
    // A release that is lost would block the next caller.
    let long = client.lock(&key).with_options(with_ttl(secs(600)));
    let guard = long.acquire_within(LIMIT).expect(&case);
    silence();
    let began = Instant::now();
    drop(guard);
    other.lock(&key).acquire_within(LIMIT).expect(&case).release().expect(&case);
    figure(&format!("{case}: handed over"), began.elapsed(), secs(2));
}

/// Reproduces: a waiter misses its turn, since nothing tells it that its connection is dead. It
/// would poll after 30 s, which is longer than this test waits.
#[test]
fn a_waiter_outlives_connections_that_die_silently() {
    thread::scope(|scope| {
        for ttl in [ms(500), secs(3), LONG] {
            scope.spawn(move || waits_through_silence(&[any()], &[Proxy::to(any())], ttl));
            scope.spawn(move || {
                let servers = several(3);
                let proxies: Vec<_> = servers.iter().map(|server| Proxy::to(server)).collect();
                waits_through_silence(&servers, &proxies, ttl);
            });
        }
        // With RESP2, notifications arrive over a connection of their own.
        scope.spawn(|| {
            let refuser = Restriction::OldProtocol.before(any());
            waits_through_silence(&[any()], &[Proxy::to_address(refuser.address())], LONG);
        });
    });
}

fn waits_through_silence(servers: &[&Server], proxies: &[Proxy], ttl: Duration) {
    let address = |urls: String, one: String| if servers.len() == 1 { one } else { urls };
    let holder = connect(&address(quorum(servers.iter().copied()), servers[0].url()));
    let waiter = connect(&address(behind(proxies), proxies[0].url()));
    let key = unique_key("silent-waiter");
    let with_ttl = LockOptions::new().ttl(ttl);
    let guard = holder.lock(&key).with_options(with_ttl.clone()).acquire().unwrap();
    let mut line = Line::before(holder.lock(&key));
    let lock = waiter.lock(&key).with_options(with_ttl);
    if servers.len() == 1 {
        // Behind another one, since the first in the queue polls soon after it has joined.
        line.join(&holder.lock(&key));
        line.join(&lock);
    } else {
        line.ask(&lock);
        let channel = format!("tenure:free:{key}");
        let listens =
            |server: &&Server| server.cmd(&["PUBSUB", "NUMSUB", &channel]).array()[1].int() == 1;
        eventually(LIMIT, "it listens everywhere", || servers.iter().all(listens));
    }
    proxies.iter().for_each(Proxy::silence);
    let began = Instant::now();
    guard.release().unwrap();
    let what = format!("{} servers, TTL {ttl:?}: the waiter", servers.len());
    if servers.len() == 1 {
        line.next();
    }
    figure(&what, line.next().at - began, secs(2));
}

/// Reproduces: of two failures within a second, only the first is noticed. The second caller waits
/// for its time limit, which is longer than this test.
#[test]
fn a_second_silence_is_noticed_like_the_first() {
    let proxy = Proxy::to(any());
    let options = LockOptions::new().ttl(LONG).node_limit(LIMIT * 3);
    let lock = connect(&proxy.url()).lock(unique_key("twice")).with_options(options);
    for _ in 0..2 {
        lock.acquire().unwrap().release().unwrap();
        proxy.silence();
        let began = Instant::now();
        assert_eq!(kind_of(lock.try_acquire()), NodeErrorKind::TimedOut);
        assert!(began.elapsed() < LIMIT, "it was the time limit");
    }
}
