//! The failure of a minority has no effect, and the failure of a majority is reported.

use std::{
    thread,
    time::{Duration, Instant},
};

use tenure::{AcquireError, InspectError, LockOptions, NodeError, NodeErrorKind, blocking::Client};
use tenure_testkit::{Proxy, Server, ServerKind, eventually, scale, unique_key};

use crate::{
    LIMIT, LONG, ms,
    nodes::{Nodes, name},
    results::without_late,
    secs,
    servers::{self, behind},
};

/// Every operation of a caller.
fn all_of_it_works(nodes: &Nodes, key: &str) {
    let lock = nodes
        .client()
        .lock(key)
        .with_options(LockOptions::new().ttl(secs(20)).max_ttl(secs(60)).label("me"));
    let guard = lock.acquire().unwrap();
    assert!(lock.try_acquire().unwrap().is_none());
    guard.extend(secs(60)).unwrap();
    assert!(guard.valid_for().unwrap() > secs(30));
    let seen = lock.inspect().unwrap();
    let held = seen.held.unwrap();
    assert_eq!(held.holder.to_string(), "me");
    assert!(held.ttl_left.get().unwrap() > secs(30));
    assert_eq!(seen.last_number, Some(guard.fencing_token()));
    let number = guard.fencing_token();
    let guard = lock.resume(guard.detach()).unwrap().expect("held by this token");
    assert_eq!(guard.fencing_token(), number);
    guard.release().unwrap();
    assert!(lock.inspect().unwrap().held.is_none());
    let stolen = lock.steal().unwrap();
    assert!(stolen.fencing_token() > number);
    assert!(lock.force_release().unwrap().is_some());
    assert!(stolen.release().is_err());
}

#[test]
fn with_one_of_three_down_two_decide() {
    let nodes = Nodes::start(3);
    let key = unique_key("down");
    nodes.0[1].kill();
    all_of_it_works(&nodes, &key);
    nodes.0[1].start_again();
    nodes.becomes_free(&key);
}

#[test]
fn a_report_names_the_server_that_is_down() {
    let nodes = Nodes::start(3);
    nodes.0[1].kill();
    let client = nodes.client();
    for reports in [client.nodes().unwrap(), client.lock("any").nodes().unwrap()] {
        let names = reports.iter().map(|report| report.node.clone());
        assert!(names.eq(nodes.0.iter().map(name)), "{reports:?}");
        let troubles = reports.iter().map(|report| report.trouble.as_ref().map(NodeError::kind));
        assert!(troubles.eq([None, Some(NodeErrorKind::Unreachable), None]), "{reports:?}");
    }
    let alone = Client::connect(&nodes.0[1].url()).unwrap().nodes().unwrap();
    let trouble = alone[0].trouble.as_ref().map(NodeError::kind);
    assert_eq!((alone.len(), trouble), (1, Some(NodeErrorKind::Unreachable)));
}

/// New servers may have lost locks. Asking whether they would vote does not open them.
#[test]
fn a_report_on_new_servers_opens_none() {
    let new = || Server::builder(ServerKind::Redis70).tcp().start();
    let servers = [new(), new(), new()];
    let client = Client::connect(&servers::quorum(&servers)).unwrap();
    let reports = client.nodes().unwrap();
    for report in &reports {
        let left = report.trouble.as_ref().unwrap().votes_in().unwrap();
        // The default of `max_ttl`, and its drift.
        assert!(left > secs(25) && left < secs(32), "{reports:?}");
        assert!(!report.is_opened);
    }
    assert!(client.open_new(secs(30)).unwrap().iter().all(|report| report.is_opened));
    let reports = client.nodes().unwrap();
    assert!(reports.iter().all(|report| report.trouble.is_none()), "{reports:?}");
}

#[test]
fn with_one_of_three_hung_two_decide_and_the_third_keeps_nothing() {
    let nodes = Nodes::start(3);
    let key = unique_key("hung");
    let frozen = nodes.0[0].freeze_process();
    all_of_it_works(&nodes, &key);
    frozen.thaw();
    nodes.becomes_free(&key);
}

#[test]
fn with_one_of_three_refusing_two_decide() {
    let nodes = Nodes::start(3);
    let key = unique_key("refusing");
    let full = nodes.0[2].cmd(&["CONFIG", "SET", "maxmemory", "1"]);
    assert!(full.is_ok());
    all_of_it_works(&nodes, &key);
}

fn fails_naming(nodes: &Nodes, key: &str, kind: NodeErrorKind, limit: Duration) {
    let lock =
        nodes.client().lock(key).with_options(LockOptions::new().ttl(LONG).node_limit(limit));
    let failed = lock.try_acquire();
    let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
    // The two may have failed before the third granted the lock.
    assert!(none.granted <= 1 && none.needed == 2, "{none:?}");
    let reported: Vec<_> =
        without_late(&none).iter().map(|e| (e.node().to_owned(), e.kind())).collect();
    let name = |node: &Server| format!("127.0.0.1:{}", node.port().unwrap());
    let down: Vec<_> = nodes.0[1..].iter().map(|node| (name(node), kind)).collect();
    assert_eq!(reported, down);
    assert!(matches!(lock.inspect(), Err(InspectError::Unanswered(_))));
    // The grant is released long before its TTL ends.
    eventually(LIMIT, "it is undone", || !servers::exists(&nodes.0[0], key));
}

#[test]
fn with_two_of_three_down_there_is_no_quorum_and_nothing_is_left() {
    let nodes = Nodes::start(3);
    let key = unique_key("two-down");
    nodes.0[1].kill();
    nodes.0[2].kill();
    fails_naming(&nodes, &key, NodeErrorKind::Unreachable, secs(2));
    nodes.0[1].start_again();
    nodes.0[2].start_again();
    servers::open(&nodes.0[1..]);
    let guard = nodes.client().lock(&key).acquire_within(LIMIT).unwrap();
    guard.release().unwrap();
    nodes.becomes_free(&key);
}

#[test]
fn with_two_of_three_hung_there_is_no_quorum_and_nothing_is_left() {
    let nodes = Nodes::start(3);
    let key = unique_key("two-hung");
    let frozen = [nodes.0[1].freeze_process(), nodes.0[2].freeze_process()];
    fails_naming(&nodes, &key, NodeErrorKind::TimedOut, ms(200));
    // Their requests arrive now, followed by the releases.
    drop(frozen);
    nodes.becomes_free(&key);
}

/// So many servers are down or hung that there is no quorum. A waiter gets that error when its wait
/// ends.
#[test]
fn without_a_majority_the_wait_ends_in_time_and_nothing_is_left() {
    let nodes = Nodes::start(5);
    let key = unique_key("majority");
    let lock = nodes.client().lock(&key).with_options(LockOptions::new().ttl(secs(20)));
    lock.acquire().unwrap().release().unwrap();
    for _ in 0..scale(1, 30) {
        let frozen = nodes.0[0].freeze_process();
        nodes.0[1].kill();
        nodes.0[2].kill();
        let began = Instant::now();
        let failed = lock.acquire_within(secs(1));
        let took = began.elapsed();
        let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
        assert!(none.granted <= 2 && none.needed == 3 && none.failed.len() >= 3, "{none:?}");
        assert!(took >= secs(1) && took < LIMIT, "{took:?}");
        drop(frozen);
        nodes.0[1].start_again();
        nodes.0[2].start_again();
        lock.acquire_within(LIMIT).unwrap().release().unwrap();
        nodes.becomes_free(&key);
    }
}

/// Reproduces: one of three servers is down, and every call fails or waits, whatever the fault is.
#[test]
fn one_failed_server_of_three_changes_nothing_and_two_are_reported() {
    let nodes = Nodes::start(3);
    let hole = Proxy::to(&nodes.0[2]);
    hole.black_hole();
    let refuses = Proxy::to(&nodes.0[2]);
    refuses.refuse();
    let nowhere = "redis://nowhere.invalid:6379?durable=yes".to_owned();
    let up = nodes.urls();
    let up: Vec<_> = up.split(',').collect();
    let bad = [behind([&refuses]), behind([&hole]), nowhere];
    for (index, one) in bad.iter().enumerate() {
        let key = unique_key("voting");
        let lock = |urls: [&str; 3]| {
            let client = Client::connect(&urls.join(",")).unwrap();
            client
                .lock(&key)
                .with_options(LockOptions::new().ttl(LONG).max_ttl(secs(900)).node_limit(ms(500)))
        };
        let lock_of_two = lock([up[0], one, up[1]]);
        for _ in 0..2 {
            let guard = lock_of_two.try_acquire().unwrap().expect("nobody holds it");
            guard.extend(secs(900)).unwrap();
            guard.release().unwrap();
        }
        let failed = lock([&bad[(index + 1) % 3], up[0], one]).try_acquire();
        let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
        // On a busy machine the third server may also reply too late.
        assert_eq!((none.needed, none.granted + none.failed.len()), (2, 3), "{none:?}");
    }
}

#[test]
fn a_lease_outlasts_the_loss_of_one_node() {
    let nodes = Nodes::start(3);
    let key = unique_key("outlasts");
    let guard = nodes
        .client()
        .lock(&key)
        .with_options(LockOptions::new().ttl(ms(1_500)))
        .acquire()
        .unwrap();
    nodes.0[1].kill();
    thread::sleep(ms(4_500));
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    guard.release().unwrap();
}
