//! Several servers that vote: which replies decide, and what is undone, repaired and reported.

#![expect(clippy::indexing_slicing, reason = "the helpers of tests fail as the tests do")]

mod administration;
mod by_hand;
mod contention;
mod crowds;
mod eligibility;
mod errors;
mod fencing;
mod late;
mod minority;
mod other_libraries;
mod outage;
mod procedures;
mod release;
mod repair;
mod shared;
mod tombstones;
mod undone;
mod unreachable;

use std::{error::Error as _, fmt::Debug, time::Duration};

use tenure::{
    Lock, LockGuard,
    error::{AcquireError, NoQuorum, NodeError, NodeErrorKind},
};
use tenure_world::{Client, Quorum, Server, World};

use crate::ms;

/// The key of the lock in these stories, and the keys beside it.
const KEY: &str = "k";
const FENCE: &str = "{k}:tenure.fence";
const QUEUE: &str = "{k}:tenure.queue";

/// A request and its reply on a healthy network.
const ROUND_TRIP: Duration = Duration::from_micros(200);

/// A call returns when a majority has replied. This lets the other healthy servers finish, too.
fn catch_up(world: &World) {
    world.advance(ms(5));
}

/// A client whose connections are open and idle, and whose scripts the servers know.
fn warm_client(world: &World, name: &str, servers: &Quorum) -> Client {
    let client = world.client(name, &servers.url());
    acquire_and_release(world, &client.lock("warm"));
    catch_up(world);
    client
}

#[track_caller]
fn acquire_and_release(world: &World, lock: &Lock) {
    let guard = world.finish(lock.acquire()).unwrap();
    world.finish(guard.release()).unwrap();
}

/// The number of servers that have the key of a lease.
fn copies(servers: &Quorum, guard: &LockGuard) -> usize {
    servers.having(KEY, guard.token().as_str())
}

/// Lets time pass until no server has the key, which must be long before a long TTL ends.
#[track_caller]
fn becomes_free(world: &World, servers: &Quorum) {
    // Requests that are in transit may still create the key.
    catch_up(world);
    // The longest pause between two releases is a second, and a connection may take two to fail.
    world.within(ms(3_500), "no key is left", || servers.is_free(KEY));
}

/// Sets a key for ten minutes, as an operator or another library does.
fn set(server: &Server, key: &str, value: &str) {
    assert!(server.cmd(&["SET", key, value, "PX", "600000"]).is_ok());
}

fn delete_key(server: &Server) {
    assert_eq!(server.cmd(&["DEL", KEY]).int(), 1);
}

fn flush(server: &Server) {
    assert!(server.cmd(&["FLUSHALL"]).is_ok());
}

/// Declares that a server without a marker has lost no lock, as `tenure init` does.
fn open(world: &World, server: &Server) {
    let operator = world.client("operator", &server.url());
    let reports = world.finish(operator.open_new(ms(1_000))).unwrap();
    assert!(reports.iter().all(|report| report.is_opened), "{reports:?}");
}

/// Whether every server would vote on the lock.
fn all_vote(world: &World, lock: &Lock) -> bool {
    world.finish(lock.nodes()).unwrap().iter().all(|report| report.trouble.is_none())
}

/// The error of an acquisition that found no quorum.
#[track_caller]
fn no_quorum<T: Debug>(result: Result<T, AcquireError>) -> NoQuorum {
    match result {
        Err(AcquireError::NoQuorum(none)) => none,
        other => panic!("{other:?}"),
    }
}

/// Which servers failed, and how.
fn failures<'a>(errors: impl IntoIterator<Item = &'a NodeError>) -> Vec<(String, NodeErrorKind)> {
    errors.into_iter().map(|error| (error.node().to_owned(), error.kind())).collect()
}

/// What [`failures`] returns if these servers failed in the same way.
fn each(servers: &[Server], kind: NodeErrorKind) -> Vec<(String, NodeErrorKind)> {
    servers.iter().map(|server| (server.address(), kind)).collect()
}

fn cause(error: &NodeError) -> String {
    error.source().unwrap().to_string()
}
