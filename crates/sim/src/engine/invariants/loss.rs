//! While a lease is valid, a majority of the servers has its key.

use super::exclusion::is_valid;
use crate::engine::world::{EngineWorld, lock_key};

pub(super) fn breach(world: &EngineWorld<'_>) -> Option<String> {
    if !world.scenario.servers_are_sound() {
        return None;
    }
    let now = world.now();
    let claims = world.claims.borrow();
    claims.all.iter().filter(|claim| is_valid(world, claim)).find_map(|claim| {
        let key = lock_key(claim.key);
        let token = claim.lease.token();
        let has = world.servers.iter().filter(|server| server.has_lease(now, &key, token));
        let has = has.count();
        let all = world.servers.len();
        (2 * has <= all).then(|| {
            format!(
                "the lease of client {} is valid, and {has} of {all} servers have the key job{}",
                claim.client, claim.key
            )
        })
    })
}
