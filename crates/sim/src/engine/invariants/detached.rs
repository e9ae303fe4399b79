//! Without faults, the key of a detached lease lasts for its TTL after its client was closed.

use crate::engine::world::{EngineWorld, lock_key};

pub(super) fn breach(world: &EngineWorld<'_>) -> Option<String> {
    if !world.scenario.faults.is_empty() {
        return None;
    }
    let claims = world.claims.borrow();
    claims.detached.iter().find_map(|detached| {
        let key = lock_key(detached.key);
        let token = detached.token.as_bytes();
        let servers = world.servers.iter();
        let have =
            servers.filter(|server| server.value(detached.until, &key).as_deref() == Some(token));
        let is_short = world.now() < detached.until && 2 * have.count() <= world.servers.len();
        is_short.then(|| format!("the key of client {} ends before its TTL", detached.client))
    })
}
