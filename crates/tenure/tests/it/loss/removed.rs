//! The key was deleted, stolen or lost: the holder is notified, and does not create it again.

use std::thread;

use tenure::{LockOptions, Loss, LossReason, ReleaseError, blocking::Client};
use tenure_testkit::{Proxy, Server, ServerKind, unique_key};

use crate::{
    LIMIT,
    nodes::{Nodes, all_catch_up},
    results::when_lost,
    secs,
    servers::{self, connect, eventually_free, exists, private},
};

/// Deleted, flushed or released by force: the next renewal reports the loss at the latest. The
/// client does not renew, release or create the key again.
#[test]
fn a_deleted_key_is_a_loss_and_is_not_recreated() {
    whatever_removes_it_is_a_loss(|| vec![private().start()]);
}

/// The key disappears from a majority of these nodes.
pub(crate) fn whatever_removes_it_is_a_loss(start: impl Fn() -> Vec<Server> + Sync) {
    let delete = |server: &Server, key: &str| drop(server.cmd(&["DEL", key]));
    let flush = |server: &Server, _: &str| drop(server.cmd(&["FLUSHALL"]));
    let force = |server: &Server, key: &str| {
        assert!(connect(&server.url()).lock(key).force_release().unwrap().is_some());
    };
    thread::scope(|scope| {
        scope.spawn(|| is_lost_and_stays_away(&start(), delete));
        scope.spawn(|| is_lost_and_stays_away(&start(), flush));
        scope.spawn(|| is_lost_and_stays_away(&start(), force));
    });
}

fn is_lost_and_stays_away(nodes: &[Server], remove: impl Fn(&Server, &str)) {
    let key = unique_key("removed");
    let robbed = &nodes[..=nodes.len() / 2];
    // No renewal happens between the first deletion and the last.
    let lock =
        connect(&servers::quorum(nodes)).lock(&key).with_options(LockOptions::new().ttl(secs(10)));
    let guard = lock.acquire_within(LIMIT).unwrap();
    all_catch_up(&lock);
    robbed.iter().for_each(|node| remove(node, &key));
    assert_eq!(when_lost(&guard), LossReason::Gone);
    assert_eq!((guard.valid_for(), guard.lost()), (None, LossReason::Gone));
    // A majority decided. Other requests of the round that noticed the loss may still be in
    // transit.
    all_catch_up(&lock);
    // For the time of several renewals, the client sends nothing more for the lease.
    let mut monitors: Vec<_> = robbed.iter().map(Server::monitor).collect();
    thread::sleep(secs(8));
    let is_free = || robbed.iter().all(|node| !exists(node, &key));
    assert!(is_free(), "created again");
    for monitor in &mut monitors {
        let sent = monitor.so_far();
        let is_renewal = |line: &&String| line.contains("EVAL") && line.contains(&key);
        assert_eq!(sent.iter().find(is_renewal), None, "renewed");
    }
    assert!(matches!(
        guard.release(),
        Err(ReleaseError::NotHeld(Loss { reason: LossReason::Gone, .. }))
    ));
    assert!(is_free(), "created again");
    nodes.iter().for_each(|node| eventually_free(node, &key));
}

#[test]
fn a_key_deleted_from_a_majority_is_a_loss_and_is_not_recreated() {
    whatever_removes_it_is_a_loss(|| Nodes::start(5).0);
}

/// Reproduces: the server loses everything (a restart without its data, FLUSHALL), or a replica
/// takes over that never had the key. Another client gets the lock at once, and the first holder
/// must notice.
#[test]
fn a_holder_notices_that_the_server_lost_its_data() {
    type Forget = fn(&Server);
    let ways: [(&str, Forget); 2] = [
        ("a restart", Server::restart_empty),
        ("a flush", |server| assert!(server.cmd(&["FLUSHALL"]).is_ok())),
    ];
    for (name, forget) in ways {
        let server = Server::start(ServerKind::Redis70);
        let a = Client::connect(&server.url())
            .unwrap()
            .lock("k")
            .with_options(LockOptions::new().ttl(secs(3)))
            .acquire()
            .unwrap();
        forget(&server);
        let client = Client::connect(&server.url()).unwrap();
        let b = client
            .lock("k")
            .with_options(LockOptions::new().label("b"))
            .acquire_within(secs(20))
            .unwrap();
        assert!(b.fencing_token() > a.fencing_token(), "{name}");
        let reason = a.lost();
        assert!(matches!(reason, LossReason::Taken { .. }), "{name}: {reason:?}");
        drop(a);
        assert_eq!(b.ensure_held().map_err(|loss| loss.reason), Ok(()), "{name}");
        b.release().unwrap();
        // Nobody may keep a lock that others can never get.
        client.lock("k").acquire().unwrap().release().unwrap();
    }
}

/// The replica. Like a primary that never saw the lock, it does not have its key.
#[test]
fn a_holder_notices_a_failover_that_lost_its_key() {
    let primary = Server::builder(ServerKind::Redis70).tcp().start();
    let replica = Server::builder(ServerKind::Redis70).tcp().start();
    let proxy = Proxy::to(&primary);
    let a = Client::connect(&proxy.url())
        .unwrap()
        .lock("k")
        .with_options(LockOptions::new().ttl(secs(3)))
        .acquire()
        .unwrap();
    // From now on the address leads to the other server: the same client, another primary.
    assert!(primary.cmd(&["FLUSHALL"]).is_ok());
    let port = replica.port().unwrap().to_string();
    assert!(primary.cmd(&["REPLICAOF", "127.0.0.1", &port]).is_ok());
    // A former primary reports that it is a replica. That does not prove that the lease is valid.
    let reason = a.lost();
    assert!(matches!(reason, LossReason::Gone | LossReason::Expired), "{reason:?}");
    let b = Client::connect(&replica.url()).unwrap().lock("k").acquire().unwrap();
    assert!(b.fencing_token() > a.fencing_token());
    assert!(a.release().is_err());
    b.release().unwrap();
}
