//! Waiters that are stopped or dead delay a live one no longer than its plan permits.

use crate::engine::world::EngineWorld;

pub(super) fn breach(world: &EngineWorld<'_>) -> Option<String> {
    let (client, ms) = world.claims.borrow().late?;
    Some(format!("client {client} got the lock {ms} ms later than promised"))
}
