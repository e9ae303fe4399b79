//! The number of requests while callers wait.

use std::{thread, time::Instant};

use tenure::{LockOptions, blocking::Client};
use tenure_core::script;
use tenure_testkit::{Proxy, Server, ServerKind, TempDir, eventually, scale};

use super::line::{self, Line, figure, nothing_is_left};
use crate::{LIMIT, LONG, ms, secs, servers::scripts};

/// Connects a client, and has it verify that notifications arrive. Otherwise it does so when its
/// first caller waits, and a test would count that.
fn verified(url: &str) -> Client {
    let client = Client::connect(url).unwrap();
    client.nodes().unwrap();
    client
}

/// Reproduces: one client holds the lock, two hundred wait, and their requests keep the server
/// busy.
#[test]
fn two_hundred_waiters_send_nothing() {
    let server = Server::start(ServerKind::Valkey91);
    let clients = [(); 8].map(|()| verified(&server.url()));
    let guard = clients[0].lock("k").with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
    let mut line = Line::before(clients[0].lock("k"));
    for who in 0..200 {
        line.join(
            &clients[who % clients.len()].lock("k").with_options(LockOptions::new().ttl(LONG)),
        );
    }
    let before = scripts(&server);
    thread::sleep(secs(scale(1, 25) as u64));
    let asked = scripts(&server) - before;
    assert_eq!(asked, 0, "they know that the lease is long");
    let began = Instant::now();
    guard.release().unwrap();
    figure("200 wait: the first after the release", line.next().at - began, ms(250));
    line.was_served_in_order();
    figure("200 wait: the last after the release", began.elapsed(), secs(5));
}

/// Reproduces: with a round trip of 30 ms a client never gets a free lock, and sends 38 requests a
/// second.
#[test]
fn a_distant_server_gets_as_many_requests_as_a_near_one() {
    for delay in [15, 40] {
        let server = Server::start(ServerKind::Redis70);
        let proxy = Proxy::to(&server);
        let client = Client::connect(&proxy.url()).unwrap();
        let near = Client::connect(&server.url()).unwrap();
        proxy.delay(ms(delay));
        let lock = client.lock("k").with_options(LockOptions::new().ttl(LONG));
        lock.acquire_within(LIMIT).unwrap().release().unwrap();
        assert_eq!(scripts(&server), 2, "the acquisition and the release");
        client.nodes().unwrap();
        let guard = near.lock("k").with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
        let mut line = Line::before(near.lock("k"));
        line.join(&lock);
        let before = scripts(&server);
        guard.release().unwrap();
        line.was_served_in_order();
        // Two releases, and perhaps a confirmation between them.
        let asked = scripts(&server) - before;
        assert!(asked <= 3, "{delay} ms: {asked}");
    }
}

/// Reproduces: the head of the queue is dead and the lock free, but nobody gets it, and live
/// waiters send thousands of requests a second.
#[test]
fn a_dead_head_makes_no_waiter_spin() {
    let directory = TempDir::new();
    let server = Server::start(ServerKind::Redis70);
    let client = Client::connect(&server.url()).unwrap();
    let guard = client.lock("k").with_options(LockOptions::new().ttl(secs(2))).acquire().unwrap();
    let mut line = Line::before(client.lock("k"));
    let mut dead = line::start(&server.url(), "k", secs(600), &directory.path().join("log"));
    line.join_from(&mut dead, "dead");
    (0..3).for_each(|_| line.join(&client.lock("k").with_options(LockOptions::new().ttl(LONG))));
    drop(dead);
    // The holder dies, too: the lock becomes free, and no waiter is notified.
    drop(guard.detach());
    let before = scripts(&server);
    assert_eq!(line.next().who, 0);
    line.was_served_in_order();
    // Each polls once or twice, confirms and releases.
    let asked = scripts(&server) - before;
    assert!(asked <= 3 * 4 + 4, "{asked}");
    assert!(nothing_is_left(&server, "k"));
}

/// Reproduces: each release wakes all fifty waiters, which all send a request.
#[test]
fn a_release_wakes_one_waiter_however_many_there_are() {
    let server = Server::start(ServerKind::Valkey91);
    let clients: Vec<_> = (0..50).map(|_| verified(&server.url())).collect();
    let guard = clients[0].lock("k").with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
    let mut line = Line::before(clients[0].lock("k"));
    clients.iter().for_each(|client| {
        line.join(&client.lock("k").with_options(LockOptions::new().ttl(LONG)));
    });
    let before = scripts(&server);
    guard.release().unwrap();
    line.was_served_in_order();
    // Each releases, and confirms its grant if it has waited long. It joined before.
    let asked = scripts(&server) - before;
    assert!((1 + 50..=1 + 50 * 2).contains(&asked), "{asked}");
}

/// A waiter that joined long ago reads the last number while its predecessor holds the lock.
#[test]
fn a_long_wait_needs_no_confirmation() {
    const WAITERS: usize = 20;
    let server = Server::start(ServerKind::Redis88);
    let lock = |client: &Client| client.lock("k").with_options(LockOptions::new().ttl(LONG));
    let clients = [(); WAITERS].map(|()| verified(&server.url()));
    let first = lock(&clients[0]);
    let guard = first.acquire().unwrap();
    let monitor = thread::scope(|scope| {
        for client in &clients {
            scope.spawn(|| {
                let guard = lock(client).acquire().unwrap();
                thread::sleep(ms(50));
                guard.release().unwrap();
            });
        }
        eventually(LIMIT, "all wait", || first.inspect().unwrap().waiting == Some(WAITERS as u64));
        // After this time, the requests with which they joined cover no grant.
        thread::sleep(ms(500));
        let monitor = server.monitor();
        guard.release().unwrap();
        monitor
    });
    let acquire = script::ALL.iter().find(|script| script.name == "acquire").unwrap();
    let confirmed = monitor.stop().iter().filter(|line| line.contains(acquire.sha1)).count();
    // Nobody announces the turn of the first waiter. On a busy machine, some reads are too late.
    assert!((1..WAITERS).contains(&confirmed), "{confirmed}");
}

/// A waiter that joined a moment ago relies on the message that it has the lock.
#[test]
fn a_short_wait_needs_no_confirmation() {
    let server = Server::start(ServerKind::Redis88);
    let clients = [(); 4].map(|()| verified(&server.url()));
    let before = scripts(&server);
    thread::scope(|scope| {
        for client in &clients {
            scope.spawn(|| {
                for _ in 0..HOLDS {
                    let guard = client.lock("k").acquire().unwrap();
                    thread::sleep(ms(1));
                    guard.release().unwrap();
                }
            });
        }
    });
    // An acquisition and a release, or a third request for each of them.
    let asked = scripts(&server) - before;
    let holds = 4 * HOLDS;
    assert!((2 * holds..5 * holds / 2).contains(&asked), "{asked} scripts for {holds} holds");
}

const HOLDS: i64 = 50;

/// `tenure run` connects for a single hold.
#[test]
fn a_first_request_that_waits_also_tests_the_channel() {
    for kind in ServerKind::ALL {
        let server = Server::start(kind);
        let lock = |client: Client| client.lock("k").with_options(LockOptions::new().ttl(LONG));
        let holder = lock(verified(&server.url()));
        let guard = holder.acquire().unwrap();
        let mut line = Line::before(holder);
        let monitor = server.monitor();
        line.join(&lock(Client::connect(&server.url()).unwrap()));
        guard.release().unwrap();
        line.was_served_in_order();
        let commands = monitor.stop();
        let count = |text| commands.iter().filter(|command| command.contains(text)).count();
        assert_eq!(count(r#":nobody""#), 1, "{kind}: tests of the channel");
        assert_eq!(count("ARGV[1] .. ':nobody'"), 0, "{kind}: scripts only for that");
    }
}

/// Reproduces: a missing or expired TTL is taken for "no expiry", or for "ask again at once".
#[test]
fn a_waiter_neither_hangs_nor_spins_whatever_ttl_it_reads() {
    let server = Server::start(ServerKind::Redis70);
    let client = Client::connect(&server.url()).unwrap();
    let guard = client.lock("k").with_options(LockOptions::new().ttl(ms(2_500))).acquire().unwrap();
    let mut line = Line::before(client.lock("k"));
    line.join(&client.lock("k"));
    // By hand, with the same effect as renewals.
    assert_eq!(server.cmd(&["PERSIST", "k"]).int(), 1);
    (0..2).for_each(|_| line.join(&client.lock("k")));
    let before = scripts(&server);
    thread::sleep(ms(3_000));
    // Four renewals during that time, and a poll.
    let asked = scripts(&server) - before;
    assert!((1..=8).contains(&asked), "{asked}");
    guard.release().unwrap();
    line.was_served_in_order();
}
