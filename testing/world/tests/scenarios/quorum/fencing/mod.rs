//! Each fencing token is larger than all earlier ones, whatever data the servers lose.

mod agreement;
mod expiry;
mod order;

use std::time::UNIX_EPOCH;

use tenure::{FencingToken, Lock};
use tenure_world::World;

/// A fencing token that is ten minutes ahead of the clocks, so that only the counters matter.
pub(super) fn ahead(world: &World) -> u64 {
    let now_us = world.wall_clock().duration_since(UNIX_EPOCH).unwrap().as_micros();
    u64::try_from(now_us).unwrap() + 600_000_000
}

/// Acquires and releases the lock.
#[track_caller]
fn next_fencing_token(world: &World, lock: &Lock) -> FencingToken {
    let guard = world.finish(lock.acquire()).unwrap();
    let fencing_token = guard.fencing_token();
    world.finish(guard.release()).unwrap();
    fencing_token
}
