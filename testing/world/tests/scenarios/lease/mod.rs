//! The life of a lease: its acquisition, renewal, release and loss.

mod backlog;
mod cancelled;
mod command;
mod distance;
mod extensions;
mod guarded;
mod late_commands;
mod losses;
mod lost_releases;
mod lost_replies;
mod many_shares;
mod outages;
mod ownership;
mod plain_lock;
mod releases;
mod renewals;
mod repeated_releases;
mod restarts;
mod revalidation;
mod stopped;
mod validity;
mod work;

use std::fmt::Debug;

use tenure::{
    Lock, LockGuard, LossReason,
    error::{AcquireError, CloseError, NodeError},
};
use tenure_world::{Client, Server, Task, World};

use crate::ms;

/// Starts a client whose connections are open and idle, so that a fault meets its next request.
pub(crate) fn connected(world: &World, name: &str, address: &str) -> Client {
    let client = world.client(name, address);
    let guard = world.finish(client.lock(format!("warm-up of {name}")).acquire()).unwrap();
    world.finish(guard.release()).unwrap();
    world.advance(ms(10));
    client
}

/// Acquires a lock, and lets the servers catch up that the majority did not need.
pub(crate) fn hold(world: &World, lock: &Lock) -> LockGuard {
    let guard = world.finish(lock.acquire()).unwrap();
    world.advance(ms(1));
    guard
}

/// Lets a client acquire a lock beside the scenario.
pub(crate) fn acquiring(client: &Client, lock: Lock) -> Task<Result<LockGuard, AcquireError>> {
    client.start(async move { lock.acquire().await })
}

pub(crate) fn close(world: &World, client: &Client) -> Result<(), CloseError> {
    world.finish(tenure::Client::clone(client).close())
}

/// Why a lease is lost, or `None` while it is held.
pub(crate) fn loss_of(guard: &LockGuard) -> Option<LossReason> {
    guard.ensure_held().err().map(|loss| loss.reason)
}

/// Whether the server has the key of this lease.
fn has(server: &Server, guard: &LockGuard) -> bool {
    server.get(guard.key().as_bytes()).as_deref() == Some(guard.token().as_str())
}

fn is_free(servers: &[Server], key: &str) -> bool {
    servers.iter().all(|server| !server.exists(key))
}

/// The error of the first server, in an acquisition whose result is unknown.
#[track_caller]
fn node_error<T: Debug>(result: Result<T, AcquireError>) -> NodeError {
    let Err(AcquireError::NoQuorum(none)) = result else { panic!("{result:?}") };
    none.failed.first().unwrap().clone()
}
