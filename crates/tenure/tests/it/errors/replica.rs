//! A replica or a demoted primary may have stale data, and must not reply from it.

use tenure::{
    LockOptions, blocking,
    error::{ExtendError, InspectError, NodeErrorKind, ReleaseError},
};
use tenure_testkit::{Server, eventually, unique_key};

use crate::{
    LIMIT, LONG,
    results::{kind_of, node_error},
    servers::{connect, exists, get, private, with_each_kind},
};

fn demote(server: &Server) {
    // Makes it a replica of an unreachable primary. From now on it refuses writes, and keeps its
    // data.
    assert!(server.cmd(&["REPLICAOF", "127.0.0.1", "1"]).is_ok());
}

fn promote(server: &Server) {
    assert!(server.cmd(&["REPLICAOF", "NO", "ONE"]).is_ok());
}

/// A script whose condition is false writes nothing, so a replica runs it without an error. Each op
/// is the first after the demotion, since the greeting refuses later connections.
#[test]
fn a_demoted_primary_never_reports_a_lease_as_gone() {
    with_each_kind(|kind| {
        let server = Server::builder(kind).tcp().start();
        for is_there in [true, false] {
            for ask in [extend as Ask, release, resume, release_by_force, acquire] {
                // The demoted server may lag: the primary has a key that it does not have.
                let client = connect(&server.url());
                let guard = client
                    .lock(unique_key("demoted"))
                    .with_options(LockOptions::new().ttl(LONG))
                    .acquire()
                    .unwrap();
                let lock =
                    client.lock(guard.key().as_bytes()).with_options(LockOptions::new().ttl(LONG));
                if !is_there {
                    server.cmd(&["DEL".as_bytes(), guard.key().as_bytes()]);
                }
                demote(&server);
                if let Some(message) = ask(&lock, guard) {
                    assert_eq!(message, NodeErrorKind::ReadOnly, "{kind}");
                } else {
                    assert!(is_there, "{kind}");
                }
                promote(&server);
            }
        }
    });
}

/// The error of the server. `None` if it reports that another client holds the lock, which it may.
type Ask = fn(&blocking::Lock, blocking::LockGuard) -> Option<NodeErrorKind>;

fn extend(_: &blocking::Lock, guard: blocking::LockGuard) -> Option<NodeErrorKind> {
    let Err(ExtendError::Unconfirmed(errors)) = guard.extend(LONG * 2) else { panic!("extended") };
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    Some(errors.first().kind())
}

fn release(_: &blocking::Lock, guard: blocking::LockGuard) -> Option<NodeErrorKind> {
    let released = guard.release();
    let Err(ReleaseError::Unconfirmed(errors)) = released else { panic!("got {released:?}") };
    Some(errors.first().kind())
}

fn resume(lock: &blocking::Lock, guard: blocking::LockGuard) -> Option<NodeErrorKind> {
    Some(kind_of(lock.resume(guard.token().clone())))
}

fn release_by_force(lock: &blocking::Lock, _: blocking::LockGuard) -> Option<NodeErrorKind> {
    match lock.force_release() {
        Err(InspectError::Unanswered(errors)) => Some(errors.first().kind()),
        other => panic!("got {other:?}"),
    }
}

fn acquire(lock: &blocking::Lock, _: blocking::LockGuard) -> Option<NodeErrorKind> {
    match lock.try_acquire() {
        Ok(None) => None,
        other => Some(kind_of(other)),
    }
}

/// A real replica refuses the greeting. The client asks again until it is the primary.
#[test]
fn a_replica_refuses_until_it_is_promoted() {
    let primary = private().args(["--repl-diskless-sync-delay", "0"]).start();
    let port = primary.port().unwrap().to_string();
    let replica = private().args(["--replicaof", "127.0.0.1", &port]).start();
    let key = unique_key("replica");
    let holder = connect(&primary.url());
    let guard = holder.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
    eventually(LIMIT, "it has the key too", || exists(&replica, &key));
    let client = connect(&replica.url());
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(LONG));
    let error = lock.try_acquire().unwrap_err();
    assert_eq!(node_error(&error).kind(), NodeErrorKind::ReadOnly);
    assert!(error.to_string().contains("could not determine"), "{error}");
    // Neither force nor the lock's own token helps.
    assert!(client.lock(&key).force_release().is_err());
    assert_eq!(kind_of(lock.resume(guard.token().clone())), NodeErrorKind::ReadOnly);
    assert_eq!(get(&replica, &key).bytes(), Some(guard.token().as_bytes()));

    promote(&replica);
    let resumed = lock.resume(guard.token().clone());
    let resumed = resumed.unwrap().expect("it was replicated");
    assert_eq!(resumed.fencing_token(), guard.fencing_token());
    resumed.release().unwrap();
    let next = lock.acquire_within(LIMIT).unwrap();
    assert!(next.fencing_token() > guard.fencing_token(), "a smaller number after a failover");
    // The holder still has its key on the old primary, and its own deadline.
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
}
