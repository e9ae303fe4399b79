//! Nodes that lost the key of a lease get it again, and count from then on.

use tenure::{ExtendError, LockOptions, Loss, LossReason, blocking::LockGuard};
use tenure_testkit::{Server, eventually, unique_key};

use crate::{
    LIMIT, LONG,
    nodes::{Nodes, until_all_vote},
    secs,
};

/// Between two renewals another client may have had this node, and the next one that loses its key.
#[test]
fn a_node_that_was_just_repaired_does_not_count_yet() {
    let nodes = Nodes::start(3);
    let key = unique_key("not-yet");
    let guard = nodes
        .client()
        .lock(&key)
        .with_options(LockOptions::new().ttl(secs(6)))
        .acquire_within(LIMIT)
        .unwrap();
    nodes.until_had_by(&guard, 3);
    nodes.0[0].restart_empty();
    nodes.until_had_by(&guard, 3);
    nodes.0[1].restart_empty();
    eventually(LIMIT, "it is lost", || guard.ensure_held().is_err());
    let lost = guard.lost();
    assert!(matches!(lost, LossReason::Gone | LossReason::Expired), "{lost}");
}

/// A holder keeps its lock when a minority loses the key. The client restores the key where it is
/// free, and leaves it alone where another client has it.
#[test]
fn a_key_deleted_from_a_minority_is_repaired() {
    let nodes = Nodes::start(5);
    let key = unique_key("minority");
    let guard = nodes
        .client()
        .lock(&key)
        .with_options(LockOptions::new().ttl(secs(2)))
        .acquire_within(LIMIT)
        .unwrap();
    let token = guard.token().as_str().to_owned();
    nodes.until_had_by(&guard, 5);
    let [deleted, stolen, ..] = &nodes.0[..] else { panic!("five nodes") };
    assert_eq!(deleted.cmd(&["DEL", &key]).int(), 1);
    assert!(stolen.cmd(&["SET", &key, "another's", "PX", "600000"]).is_ok());
    let mut monitor = nodes.0[4].monitor();
    nodes.until_had_by(&guard, 4);
    // The lease is still renewed, and the other client keeps its key.
    for _ in 0..3 {
        monitor.lines_until(|line| line.contains(&token) && !line.contains("lua]"));
    }
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    assert_eq!(stolen.cmd(&["GET", &key]).text(), Some("another's"));
    guard.release().unwrap();
    assert_eq!(stolen.cmd(&["DEL", &key]).int(), 1);
    nodes.becomes_free(&key);
}

/// Waits until the node has received this many renewals.
fn until_renewed(node: &Server, guard: &LockGuard, times: usize) {
    let mut monitor = node.monitor();
    let token = guard.token().as_str();
    for _ in 0..times {
        monitor.lines_until(|line| line.contains(token) && !line.contains("lua]"));
    }
}

/// Reproduces: servers without persistence restart one after another, extensions only raise TTLs,
/// and finally no majority has the key.
#[test]
fn a_lease_outlives_servers_that_restart_empty_one_by_one() {
    let nodes = Nodes::start(3);
    let key = unique_key("holding");
    let lock =
        nodes.client().lock(&key).with_options(LockOptions::new().ttl(secs(3)).max_ttl(secs(3)));
    let guard = lock.acquire().unwrap();
    nodes.until_had_by(&guard, 3);
    for restarted in [2, 1, 0] {
        nodes.0[restarted].restart_empty();
        // The server gets its key again, and counts as soon as every lock that it may have lost has
        // expired.
        nodes.until_had_by(&guard, 3);
        until_all_vote(&lock);
        until_renewed(&nodes.0[restarted], &guard, 2);
        assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    }
    guard.release().unwrap();
    nodes.becomes_free(&key);
}

/// The price without repair, and its reason: a missing key stays missing.
#[test]
fn without_repair_the_second_restart_loses_the_lease() {
    let nodes = Nodes::start(3);
    let key = unique_key("off");
    let lock = nodes
        .client()
        .lock(&key)
        .with_options(LockOptions::new().ttl(LONG).max_ttl(secs(900)).repair(false));
    let guard = lock.acquire().unwrap();
    nodes.until_had_by(&guard, 3);
    nodes.0[2].restart_empty();
    guard.extend(secs(900)).unwrap();
    guard.extend(secs(900)).unwrap();
    nodes.0[1].restart_empty();
    eventually(LIMIT, "it is lost", || {
        matches!(
            guard.extend(secs(900)),
            Err(ExtendError::NotHeld(Loss { reason: LossReason::Gone, .. }))
        )
    });
    nodes.until_had_by(&guard, 1);
    assert!(guard.release().is_err());
    nodes.becomes_free(&key);
}

/// A lease that three of five servers have granted while two were down. These are back, without a
/// key.
fn held_by_three(nodes: &Nodes, key: &str, repair: bool) -> LockGuard {
    nodes.0[3..].iter().for_each(Server::kill);
    let lock = nodes
        .client()
        .lock(key)
        .with_options(LockOptions::new().ttl(secs(3)).max_ttl(secs(3)).repair(repair));
    let guard = lock.acquire_within(LIMIT).unwrap();
    nodes.0[3..].iter().for_each(Server::start_again);
    guard
}

/// Reproduces: three of five servers have granted the lock, one of them loses it, and the three
/// servers without a key grant it to another client.
#[test]
fn a_lease_granted_by_three_of_five_is_soon_on_all() {
    let nodes = Nodes::start(5);
    let key = unique_key("holding");
    let guard = held_by_three(&nodes, &key, true);
    nodes.until_had_by(&guard, 5);
    // They count when every lock that they may have lost has expired, and a renewal has found that.
    until_all_vote(
        &nodes.client().lock(&key).with_options(LockOptions::new().ttl(secs(3)).max_ttl(secs(3))),
    );
    until_renewed(&nodes.0[4], &guard, 2);
    assert!(nodes.0[0].cmd(&["FLUSHALL"]).is_ok());
    assert!(nodes.client().lock(&key).try_acquire().unwrap().is_none());
    nodes.until_had_by(&guard, 5);
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    guard.release().unwrap();
}

/// The control: without repair another client gets it. Its number is larger, and the first holder
/// is notified.
#[test]
fn without_repair_the_loss_of_one_more_server_gives_the_lock_away() {
    let nodes = Nodes::start(5);
    let key = unique_key("off");
    let guard = held_by_three(&nodes, &key, false);
    // Renewals find no key there.
    until_renewed(&nodes.0[4], &guard, 2);
    nodes.until_had_by(&guard, 3);
    assert!(nodes.0[0].cmd(&["FLUSHALL"]).is_ok());
    let lock =
        nodes.client().lock(&key).with_options(LockOptions::new().ttl(secs(3)).max_ttl(secs(3)));
    let other = lock.acquire_within(LIMIT).unwrap();
    assert!(other.fencing_token() > guard.fencing_token());
    let lost = guard.lost();
    assert!(matches!(lost, LossReason::Taken { .. } | LossReason::Gone), "{lost}");
    drop(guard);
    assert_eq!(other.ensure_held().map_err(|loss| loss.reason), Ok(()));
    other.release().unwrap();
}
