//! Which leases are renewed: all that are held, and no others.

use std::thread;

use tenure::{LockOptions, Loss, LossReason, ReleaseError, blocking::Client};
use tenure_testkit::{Proxy, Server, ServerKind, eventually, scale, unique_key};

use crate::{
    LIMIT, ms,
    nodes::Nodes,
    secs,
    servers::{any, exists, get},
    wait::line::Line,
};

/// Reproduces: many cycles of acquire and release, some with the key deleted in between, leave a
/// renewal task behind each time.
#[test]
fn a_released_lock_is_never_renewed() {
    let server = Server::start(ServerKind::Redis70);
    let client = Client::connect(&server.url()).unwrap();
    let lock = client.lock("k").with_options(LockOptions::new().ttl(ms(1_200)));
    for _ in 0..scale(500, 10_000) {
        lock.acquire_within(LIMIT).unwrap().release().unwrap();
    }
    for _ in 0..scale(100, 1_000) {
        let guard = lock.acquire_within(LIMIT).unwrap();
        assert_eq!(server.cmd(&["DEL", "k"]).int(), 1);
        let gone = guard.release();
        assert!(
            matches!(gone, Err(ReleaseError::NotHeld(Loss { reason: LossReason::Gone, .. }))),
            "{gone:?}"
        );
    }
    for _ in 0..20 {
        drop(lock.acquire_within(LIMIT).unwrap());
    }
    eventually(LIMIT, "the last one is released", || !exists(&server, "k"));
    let mut monitor = server.monitor();
    // Renewals would come every 396 ms.
    thread::sleep(ms(1_300));
    let sent = monitor.so_far();
    assert!(sent.is_empty(), "after the last release: {sent:?}");
    assert_eq!(connections(&server), 1, "one connection for all of it");
}

/// The library's connections to a server.
fn connections(server: &Server) -> usize {
    let list = server.cmd(&["CLIENT", "LIST"]);
    list.text().unwrap().lines().filter(|line| line.contains(" name=tenure ")).count()
}

/// Reproduces: the first lock's renewals fail during an outage, and it expires. Later the same name
/// is acquired again, but never renewed, since the state of the dead renewal was stored by name.
#[test]
fn after_a_loss_the_next_lease_of_the_same_name_is_renewed() {
    let server = Server::start(ServerKind::Redis70);
    let proxy = Proxy::to(&server);
    let client = Client::connect(&proxy.url()).unwrap();
    let lock = client.lock("k").with_options(LockOptions::new().ttl(ms(2_500)));
    let first = lock.acquire().unwrap();
    proxy.black_hole();
    assert_eq!(first.lost(), LossReason::Expired);
    eventually(LIMIT, "the key ends", || !exists(&server, "k"));
    proxy.heal();
    let second = lock.acquire_within(LIMIT).unwrap();
    // The first guard still exists, with everything that could be confused with the second.
    thread::sleep(secs(6));
    assert_eq!(second.ensure_held().map_err(|loss| loss.reason), Ok(()));
    assert_eq!(get(&server, "k").text(), Some(second.token().as_str()));
    assert_eq!(first.ensure_held().map_err(|loss| loss.reason), Err(LossReason::Expired));
    drop(first);
    second.release().unwrap();
    assert!(!exists(&server, "k"));
}

/// Reproduces: a lock that is acquired on a retry is never renewed, since the clean-up of the
/// failed attempt has cancelled the signal that the renewal uses.
#[test]
fn a_lock_acquired_after_failed_attempts_is_renewed() {
    let key = unique_key("races");
    let client = Client::connect(&any().url()).unwrap();
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(ms(2_500)));
    let holder = lock.acquire().unwrap();
    thread::scope(|scope| {
        let waiting = scope.spawn(|| lock.acquire_within(secs(30)));
        thread::sleep(ms(150));
        holder.release().unwrap();
        let guard = waiting.join().unwrap().unwrap();
        thread::sleep(secs(6));
        assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
        guard.release().unwrap();
    });
}

/// Reproduces: a lock that is acquired on a retry is never renewed, since the clean-up of the
/// failed attempt has cancelled the signal that the renewal uses.
#[test]
fn a_lock_on_several_servers_acquired_after_failed_attempts_is_renewed() {
    let nodes = Nodes::start(5);
    let key = unique_key("holding");
    nodes.0[4].kill();
    let lock = nodes.client().lock(&key).with_options(LockOptions::new().ttl(ms(2_500)));
    let holder = lock.acquire_within(LIMIT).unwrap();
    thread::scope(|scope| {
        let waiting = scope.spawn(|| lock.acquire_within(secs(30)));
        thread::sleep(ms(400));
        holder.release().unwrap();
        let guard = waiting.join().unwrap().unwrap();
        thread::sleep(ms(7_500));
        assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
        guard.release().unwrap();
    });
}

/// Reproduces: renewals or polls continue after everything has ended.
#[test]
fn after_the_last_release_nothing_is_sent() {
    let server = Server::start(ServerKind::Redis70);
    let client = Client::connect(&server.url()).unwrap();
    let lock = client.lock("k").with_options(LockOptions::new().ttl(ms(600)));
    let guard = lock.acquire().unwrap();
    let mut line = Line::before(lock.clone());
    (0..3).for_each(|_| line.join(&lock));
    guard.release().unwrap();
    line.was_served_in_order();
    let mut monitor = server.monitor();
    thread::sleep(ms(1_200));
    let lines = monitor.so_far();
    assert!(lines.is_empty(), "{lines:?}");
}
