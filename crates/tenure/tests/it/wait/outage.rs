//! Waiters whose server or connection is unavailable for a while.

use std::{
    thread,
    time::{Duration, Instant},
};

use tenure::{LockOptions, Wait, blocking::Client};
use tenure_testkit::{Proxy, Server, ServerKind, eventually, scale, unique_key};

use super::line::{Line, figure};
use crate::{
    LIMIT, LONG, ms,
    servers::{connect, private},
};

/// Reproduces: the server is unavailable for a second while callers wait. It returns with the lock
/// free, and they never wake up.
#[test]
fn a_waiter_outlives_an_outage() {
    let server = Server::start(ServerKind::Redis88);
    let proxy = Proxy::to(&server);
    let holder = Client::connect(&server.url()).unwrap();
    let waiter = Client::connect(&proxy.url()).unwrap();
    for server_dies in [false, true] {
        let guard = holder
            .lock("k")
            .with_options(LockOptions::new().ttl(LONG))
            .acquire_within(LIMIT)
            .unwrap();
        let mut line = Line::before(holder.lock("k"));
        (0..5).for_each(|_| {
            line.join(&waiter.lock("k").with_options(LockOptions::new().ttl(LONG)));
        });
        if server_dies {
            server.kill();
            thread::sleep(ms(scale(350, 3_300) as u64));
            server.start_again();
            drop(guard);
        } else {
            proxy.refuse();
            proxy.cut();
            // The lock is free, and no waiter is notified.
            guard.release().unwrap();
            thread::sleep(ms(scale(350, 3_300) as u64));
            proxy.heal();
        }
        assert_eq!(line.all().len(), 5);
    }
}

/// Whatever happens between the join and the release, the waiter does not miss the release. The TTL
/// that it read is far longer than this test.
#[test]
fn a_missed_wake_up_only_delays_a_waiter() {
    let server = private().start();
    let proxy = Proxy::to(&server);
    let [holder, waiter] = [server.url(), proxy.url()].map(|url| connect(&url));
    let mut longest = Duration::ZERO;
    for round in 0..scale(120, 10_000) as u64 {
        let guard = acquire(&holder);
        let mut line = Line::before(holder.lock("k"));
        line.join(&waiter.lock("k").with_options(LockOptions::new().ttl(LONG)));
        let trouble = || match round % 6 {
            0 => proxy.cut(),
            1 => proxy.half_open(),
            2 => drop(server.cmd(&["CLIENT", "KILL", "TYPE", "pubsub"])),
            3 => drop(server.cmd(&["CLIENT", "PAUSE", "20", "ALL"])),
            4 => drop(server.cmd(&["SCRIPT", "FLUSH"])),
            _ => proxy.delay_replies(ms(5)),
        };
        let began = Instant::now();
        thread::scope(|scope| {
            let wait = Duration::from_micros(round * 173 % 3_000);
            scope.spawn(move || {
                thread::sleep(wait);
                // A disconnected holder reports the missing reply, and repeats the release.
                drop(guard.release());
            });
            thread::sleep(Duration::from_micros(round * 119 % 3_000));
            trouble();
        });
        longest = longest.max(line.next().at - began);
        proxy.heal();
    }
    // The connection was half open, or the waiter got the lock while it was disconnected. That
    // costs a provisional grant.
    figure("trouble between join and release: the longest wait", longest, ms(1_250));
}

fn acquire(client: &Client) -> tenure::blocking::LockGuard {
    client.lock("k").with_options(LockOptions::new().ttl(LONG)).acquire_within(LIMIT).unwrap()
}

/// The pauses between connections grow although each one was greeted. When the fault is over, the
/// waiter is served.
#[test]
fn a_parked_waiter_backs_off_when_its_connection_is_killed_repeatedly() {
    let server = private().start();
    let holder = connect(&server.url());
    let client = connect(&server.url());
    let key = unique_key("killed");
    let held = holder.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
    thread::scope(|scope| {
        let waiter = scope.spawn(|| {
            client.lock(&key).with_options(LockOptions::new().wait(Wait::Within(LIMIT))).acquire()
        });
        let mut killer = server.raw();
        let began = Instant::now();
        let mut killed = 0;
        while began.elapsed() < ms(2_500) {
            // A connection that ends before its first reply is opened again without a pause.
            let is_greeted =
                || killer.cmd(&["CLIENT", "LIST", "TYPE", "pubsub"]).text() != Some("");
            eventually(LIMIT, "it has subscribed", is_greeted);
            killed += killer.cmd(&["CLIENT", "KILL", "TYPE", "pubsub"]).int();
        }
        // Six pauses below 250 ms, and after that at least 125 ms each.
        assert!((3..=30).contains(&killed), "{killed} connections in 2.5 s");
        held.release().unwrap();
        waiter.join().unwrap().unwrap().release().unwrap();
    });
}
