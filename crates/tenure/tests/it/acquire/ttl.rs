//! How long a lease is valid, on the server and by the holder's clock.

use std::{
    thread,
    time::{Duration, Instant},
};

use tenure::{AcquireError, LockOptions, LossReason, NodeErrorKind, Renewal, blocking::Client};
use tenure_testkit::{Proxy, Server, ServerKind, eventually, unique_key};

use crate::{
    LIMIT, LONG, ms,
    nodes::{Nodes, warm},
    secs,
    servers::{any, connect, exists, pttl},
};

/// Pitfall: without a setting, the lock of the recipe lives 500 ms.
#[test]
fn a_lock_without_settings_has_a_sane_ttl() {
    let key = unique_key("acquiring");
    let guard = Client::connect(&any().url()).unwrap().lock(&key).acquire().unwrap();
    let left = pttl(any(), &key);
    assert!(left > 5_000 && left <= 10_000, "{left}");
    guard.release().unwrap();
}

/// Pitfall: a setter on a shared lock races with an acquisition in progress.
#[test]
fn a_ttl_set_for_one_call_affects_no_other() {
    let key = unique_key("acquiring");
    let client = Client::connect(&any().url()).unwrap();
    let shared = client.lock(&key).with_options(LockOptions::new().ttl(secs(20)));
    let holder = shared.acquire().unwrap();
    thread::scope(|scope| {
        let waiting = scope.spawn(|| shared.acquire_within(secs(60)));
        // Meanwhile another user of the same lock changes the TTL.
        let other = shared.with_options(LockOptions::new().ttl(LONG));
        assert!(other.try_acquire().unwrap().is_none());
        holder.release().unwrap();
        let guard = waiting.join().unwrap().unwrap();
        assert!(pttl(any(), &key) <= 20_000);
        guard.extend(secs(600)).unwrap();
        assert!(pttl(any(), &key) > 500_000);
        guard.release().unwrap();
    });
}

#[test]
fn the_ttl_on_the_server_is_the_one_that_was_set() {
    let client = Client::connect(&any().url()).unwrap();
    for set in [ms(1_500), secs(7), ms(12_345), secs(3_600)] {
        let key = unique_key("servers-side");
        let guard = client.lock(&key).with_options(LockOptions::new().ttl(set)).acquire().unwrap();
        let left = pttl(any(), &key);
        let set = i64::try_from(set.as_millis()).unwrap();
        assert!(left <= set && left > set / 3, "{left} of {set}");
        guard.release().unwrap();
    }
}

/// Reproduces: a crash between SETNX and EXPIRE. Here both are one command, as
/// `value_and_ttl_are_set_in_one_command_of_one_script` shows. This test checks that the key has a
/// TTL at every moment, and expires when its holder is disconnected.
#[test]
fn a_disconnected_holder_leaves_a_key_that_expires() {
    let server = Server::start(ServerKind::Redis70);
    let proxy = Proxy::to(&server);
    let client = Client::connect(&proxy.url()).unwrap();
    let guard = client
        .lock("k")
        .with_options(LockOptions::new().ttl(secs(1)))
        .acquire_within(LIMIT)
        .unwrap();
    assert!(pttl(&server, "k") > 0);
    guard.extend(secs(2)).unwrap();
    assert!(pttl(&server, "k") > 0);
    proxy.black_hole();
    let lock = Client::connect(&server.url()).unwrap().lock("k");
    let next = lock.acquire_within(secs(20)).unwrap();
    assert!(pttl(&server, "k") > 0);
    next.release().unwrap();
    assert!(!exists(&server, "k"));
    proxy.heal();
    drop(guard);
}

/// A pause of the whole process makes no difference: the holder reads the clock at each call.
#[test]
fn validity_is_read_from_the_clock_and_not_from_a_timer() {
    let lock = connect(&any().url())
        .lock(unique_key("clock"))
        .with_options(LockOptions::new().ttl(ms(300)).renewal(Renewal::Manual));
    let guard = lock.acquire_within(LIMIT).unwrap();
    let first = guard.valid_for().unwrap();
    assert!(first <= ms(300 - 5), "{first:?}");
    let began = Instant::now();
    thread::sleep(ms(50));
    let later = guard.valid_for().unwrap_or(Duration::ZERO);
    assert!(later <= first.saturating_sub(ms(50)), "{first:?}, then {later:?}");
    thread::sleep(ms(300).saturating_sub(began.elapsed()));
    assert_eq!(guard.valid_for(), None);
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Err(LossReason::Expired));
}

/// Reproduces: SETNX, a crash, no EXPIRE, and a lock that never expires. Here the client dies at
/// any moment of an acquisition, and the remaining key must expire.
#[test]
fn a_client_that_dies_while_acquiring_leaves_a_key_that_expires() {
    let server = Server::start(ServerKind::Redis70);
    let proxy = Proxy::to(&server);
    for round in 0..30 {
        let client = tenure::Client::connect(&proxy.url()).unwrap();
        let lock = client.lock(format!("k{round}")).with_options(LockOptions::new().ttl(secs(60)));
        drop(smol::block_on(smol::future::poll_once(lock.acquire())));
        thread::sleep(Duration::from_micros(round * 100));
        // No clean-up arrives, as after a crash.
        proxy.refuse();
        proxy.cut();
        drop((lock, client));
        proxy.heal();
    }
    for key in server.cmd(&["KEYS", "*"]).array() {
        let left = server.cmd(&[&b"PTTL"[..], key.bytes().unwrap()]).int();
        assert_ne!(left, -1, "{key:?}");
    }
}

/// Reproduces: when the reply arrives, too little validity is left, or none, but the caller gets
/// the lock.
#[test]
fn a_grant_with_too_little_validity_left_is_undone() {
    let server = Server::start(ServerKind::Redis70);
    let proxy = Proxy::to(&server);
    let client = Client::connect(&proxy.url()).unwrap();
    client.lock("warm").acquire().unwrap().release().unwrap();
    proxy.delay_replies(ms(200));
    // At most 600 s less 1 % and 2 ms can be left. 200 ms less than that is possible.
    let most = ms(600_000 - 6_002);
    let lock = client.lock("k").with_options(LockOptions::new().ttl(LONG));
    let late = lock.with_options(lock.options().clone().min_validity(most - ms(150))).try_acquire();
    let Err(AcquireError::NoQuorum(none)) = late else { panic!("{late:?}") };
    assert_eq!(none.failed[0].kind(), NodeErrorKind::TimedOut);
    assert!(none.to_string().contains("configured min_validity"), "{none}");
    eventually(LIMIT, "it is undone", || !exists(&server, "k"));
    // A requirement that can be met is met.
    lock.with_options(lock.options().clone().min_validity(most / 2))
        .acquire()
        .unwrap()
        .release()
        .unwrap();
}

/// Reproduces: the client sends the expiry as a time of day by its own clock. A slow clock acquires
/// an expired key, and a fast one holds it for too long. This library sends only durations, so a
/// difference between the clocks changes nothing.
#[test]
fn clocks_that_differ_change_no_ttl() {
    let server = Server::builder(ServerKind::Redis70).shim().start();
    let client = Client::connect(&server.url()).unwrap();
    let hour = 3_600_000;
    let mut last = 0;
    for step in [hour, -2 * hour, -24 * hour, 365 * 24 * hour] {
        server.clock().step_ms(step);
        let guard = client
            .lock(format!("k{step}"))
            .with_options(LockOptions::new().ttl(secs(30)))
            .acquire()
            .unwrap();
        let left = server.cmd(&["PTTL", &format!("k{step}")]).int();
        assert!(left > 10_000 && left <= 30_000, "{left} after a step of {step} ms");
        assert!(guard.valid_for().unwrap() > secs(10));
        guard.extend(secs(60)).unwrap();
        assert!(server.cmd(&["PTTL", &format!("k{step}")]).int() <= 60_000);
        guard.release().unwrap();
        // One lock for all steps: its numbers also grow when the clock steps back.
        let guard = client.lock("same").acquire().unwrap();
        assert!(guard.fencing_token().get() > last, "after a step of {step} ms");
        last = guard.fencing_token().get();
        guard.release().unwrap();
    }
}

/// Reproduces: the remaining validity is counted from the replies, or from the first of many
/// attempts.
#[test]
fn validity_counts_from_before_the_round_that_succeeded() {
    let nodes = Nodes::start(5);
    let key = unique_key("voting");
    let proxies = nodes.proxies();
    let client = warm(&proxies);
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(secs(10)).node_limit(secs(5)));
    proxies.iter().for_each(|proxy| proxy.delay_replies(ms(300)));
    let guard = lock.acquire_within(LIMIT).unwrap();
    let left = guard.valid_for().unwrap();
    assert!(left <= ms(10_000 - 102 - 300), "{left:?}");
    guard.release().unwrap();
    proxies.iter().for_each(Proxy::heal);
    nodes.becomes_free(&key);
    // The caller waited far longer than a TTL, but the lease has its full validity.
    let holder = nodes.client().lock(&key).acquire().unwrap();
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(secs(2)));
    let waiter = thread::spawn(move || lock.acquire_within(secs(30)));
    thread::sleep(secs(3));
    holder.release().unwrap();
    let guard = waiter.join().unwrap().unwrap();
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    guard.release().unwrap();
}

/// However long a reply takes, the holder never believes in the lease longer than the server does.
#[test]
fn validity_counts_from_before_the_request_is_queued() {
    let proxy = Proxy::to(any());
    let key = unique_key("slow-answer");
    let client = connect(&proxy.url());
    client.lock(&key).inspect().unwrap();
    proxy.delay_replies(ms(700));
    let guard = client
        .lock(&key)
        .with_options(LockOptions::new().ttl(secs(10)).renewal(Renewal::Manual))
        .acquire()
        .unwrap();
    for _ in 0..2 {
        let before = Instant::now();
        let believed = guard.valid_for().expect("held");
        let left = u64::try_from(pttl(any(), &key)).expect("a key with a TTL");
        assert!(believed <= ms(left) + before.elapsed(), "{believed:?} of {left} ms");
        guard.extend(secs(10)).unwrap();
    }
    guard.release().unwrap();
}
