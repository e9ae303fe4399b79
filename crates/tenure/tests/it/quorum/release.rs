//! A release reaches every server that may have the key, however late.

use std::thread;

use tenure::{
    LockOptions, ReleaseError,
    blocking::{Client, Lock},
};
use tenure_core::Token;
use tenure_testkit::{Proxy, Server, ServerKind, eventually, unique_key};

use crate::{
    LIMIT, LONG, ms,
    nodes::{Nodes, all_catch_up},
    secs,
    servers::{behind, exists, scripts},
};

/// The server keeps its key over the restart, and no operation uses it any more.
#[test]
fn releases_that_a_server_missed_are_repeated_when_it_returns() {
    let kinds = ServerKind::ALL.into_iter();
    let nodes = kinds.map(|kind| Server::builder(kind).tcp().durable().start());
    let nodes = Nodes::of(nodes);
    let key = unique_key("missed");
    let client = nodes.client();
    let guards: Vec<_> = (0..50)
        .map(|index| {
            client
                .lock(format!("{key}-{index}"))
                .with_options(LockOptions::new().ttl(LONG))
                .acquire_within(LIMIT)
                .unwrap()
        })
        .collect();
    let down = &nodes.0[1];
    guards.iter().for_each(|guard| nodes.until_had_by(guard, 3));
    down.kill();
    guards.into_iter().for_each(|guard| guard.release().unwrap());
    // So long that every pending request has failed.
    thread::sleep(secs(2));
    down.start_again();
    for index in 0..50 {
        let key = format!("{key}-{index}");
        eventually(LIMIT, "it is released", || !exists(down, &key));
    }
}

/// A server that was down when the lock was granted cannot have the key, so it gets no request.
#[test]
fn a_release_is_repeated_only_for_a_server_that_may_have_the_key() {
    for has_key in [true, false] {
        let nodes = Nodes::start(3);
        if !has_key {
            nodes.0[2].kill();
        }
        let client = nodes.client();
        let lock = client
            .lock(unique_key("may-have-it"))
            .with_options(LockOptions::new().ttl(secs(60)).node_limit(LIMIT));
        let guard = lock.acquire_within(LIMIT).unwrap();
        all_catch_up(&lock);
        if has_key {
            nodes.0[2].kill();
        }
        guard.release().unwrap();
        let unanswered = client.close().map_err(|error| error.unanswered).err();
        assert_eq!(unanswered, has_key.then_some(1));
    }
}

/// The server has lost the script that requests the key. The release with its full text follows.
#[test]
fn a_request_refused_by_noscript_is_not_resent_after_its_undo() {
    let nodes = Nodes::start(3);
    let key = unique_key("forgot-how");
    let lock =
        nodes.client().lock(&key).with_options(LockOptions::new().ttl(LONG).node_limit(LIMIT));
    for node in &nodes.0 {
        assert!(node.cmd(&["SET", &key, "theirs", "PX", "600000"]).is_ok());
    }
    assert!(lock.try_acquire().unwrap().is_none());
    assert_eq!(nodes.0[2].cmd(&["DEL", &key]).int(), 1);
    assert!(nodes.0[2].cmd(&["SCRIPT", "FLUSH"]).is_ok());
    let frozen = nodes.0[2].freeze_process();
    assert!(lock.try_acquire().unwrap().is_none(), "two of three refuse");
    frozen.thaw();
    // The first request was sent after the release, and the second after all repetitions.
    for _ in 0..2 {
        assert!(lock.inspect().unwrap().held.is_some());
        all_catch_up(&lock);
    }
    assert!(!exists(&nodes.0[2], &key));
}

/// The replies of the two others decide, and the release to the third is in transit.
#[test]
fn a_hung_server_delays_neither_inspect_nor_a_release_by_token() {
    let nodes = Nodes::start(3);
    let key = unique_key("hung");
    let lock = nodes.client().lock(&key).with_options(LockOptions::new().ttl(LONG));
    let guard = lock.acquire_within(LIMIT).unwrap();
    nodes.until_had_by(&guard, 3);
    let token = guard.detach();
    let frozen = nodes.0[1].freeze_process();
    assert!(lock.inspect().unwrap().held.is_some());
    lock.release(&token).unwrap();
    assert!(lock.inspect().unwrap().held.is_none());
    frozen.thaw();
    nodes.becomes_free(&key);
}

/// The request for the key is still in transit when the lock is released.
#[test]
fn a_release_follows_the_request_for_the_key() {
    let nodes = Nodes::start(3);
    let key = unique_key("behind");
    let fence = format!("{{{key}}}:tenure.fence");
    let frozen = nodes.0[0].freeze_process();
    let lock = nodes.client().lock(&key).with_options(LockOptions::new().ttl(LONG));
    lock.acquire().unwrap().release().unwrap();
    frozen.thaw();
    // The request was carried out, since it left a number. Then the release was carried out.
    eventually(LIMIT, "it was granted", || exists(&nodes.0[0], &fence));
    nodes.becomes_free(&key);
}

/// The node already has the key, and is unreachable until the lock is released.
#[test]
fn a_resumed_lease_is_released_on_a_node_that_was_unreachable() {
    let nodes = Nodes::start(3);
    let key = unique_key("taken-up");
    let lock = nodes.client().lock(&key).with_options(LockOptions::new().ttl(LONG));
    let token = lock.acquire().unwrap().detach();
    all_catch_up(&lock);
    let proxies = nodes.proxies();
    proxies[2].black_hole();
    let client = Client::connect(&behind(&proxies)).unwrap();
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(LONG).node_limit(ms(1_000)));
    lock.resume(token).unwrap().expect("two of three have it").release().unwrap();
    // Until then the release failed.
    let before = proxies[2].accepted();
    eventually(LIMIT, "it is tried again", || proxies[2].accepted() > before);
    assert!(exists(&nodes.0[2], &key));
    proxies[2].heal();
    nodes.becomes_free(&key);
}

/// The lease is detached before the third server has got its request, and another client releases
/// it.
fn given_back_elsewhere(give_back: impl Fn(&Lock, Token)) {
    let nodes = Nodes::start(3);
    let key = unique_key("detached");
    let proxies = nodes.proxies();
    let client = Client::connect(&behind(&proxies)).unwrap();
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(LONG));
    all_catch_up(&lock);
    proxies[2].delay_requests(LIMIT * 10);
    let token = lock.acquire().unwrap().detach();
    let is_asked = |proxy: &Proxy| proxy.scripts_on_the_way() > 0;
    eventually(LIMIT, "its request is on its way", || is_asked(&proxies[2]));
    assert!(!exists(&nodes.0[2], &key));
    let other = nodes.client();
    let heir = other.lock(&key).with_options(LockOptions::new().ttl(LONG));
    give_back(&heir, token);
    all_catch_up(&heir);
    let before = scripts(&nodes.0[2]);
    proxies[2].heal();
    eventually(LIMIT, "the late request arrives", || scripts(&nodes.0[2]) > before);
    assert!(!exists(&nodes.0[2], &key), "the key was created again");
    nodes.becomes_free(&key);
}

#[test]
fn a_late_request_of_a_detached_lease_creates_no_released_key() {
    given_back_elsewhere(|lock, token| lock.release(&token).unwrap());
}

#[test]
fn a_late_request_of_a_resumed_lease_creates_no_released_key() {
    given_back_elsewhere(|lock, token| {
        lock.resume(token).unwrap().expect("two of three have it").release().unwrap();
    });
}

/// An earlier release that reached a majority proves that the lock is free, whatever the others
/// reply.
#[test]
fn a_majority_recognises_a_second_release_with_one_server_silent_or_behind() {
    let nodes = Nodes::start(3);
    let key = unique_key("twice");
    let proxies = nodes.proxies();
    let client = Client::connect(&behind(&proxies)).unwrap();
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(LONG));
    let token = lock.acquire().unwrap().detach();
    all_catch_up(&lock);
    proxies[2].black_hole();
    lock.release(&token).unwrap();
    let already = || {
        let again = lock.release(&token);
        let is_already = matches!(again, Err(ReleaseError::AlreadyReleased { .. }));
        assert!(is_already, "{again:?}");
    };
    already();
    // The network has dropped both releases.
    assert!(exists(&nodes.0[2], &key), "released there, too"); // tidy: allow
    proxies[2].heal();
    already();
    nodes.becomes_free(&key);
}
