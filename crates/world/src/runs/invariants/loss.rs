//! While a lease is valid, a majority of the servers has its key.

use super::exclusion::is_valid;
use crate::{
    Server,
    runs::{program::key_name, stage::Stage},
};

pub(super) fn breach(stage: &Stage) -> Option<String> {
    if !stage.plan.servers_are_sound() {
        return None;
    }
    // A migration or a failover takes a key to another server.
    let servers = stage.world.servers();
    let claims = stage.claims.borrow();
    claims.all.iter().filter(|claim| is_valid(stage, claim)).find_map(|claim| {
        let key = key_name(claim.key);
        let token = claim.lease.token().as_str().to_owned();
        let has = servers.iter().filter(|server| has_lease(server, &key, &token));
        let has = has.count();
        let all = stage.plan.servers;
        (2 * has <= all).then(|| {
            format!(
                "the lease of client {} is valid, and {has} of {all} servers have the key job{}",
                claim.client, claim.key
            )
        })
    })
}

/// A migration may have taken the key of the lock to one server, and that of its shares to another.
fn has_lease(server: &Server, key: &str, token: &str) -> bool {
    server.get(key).as_deref() == Some(token) || server.shares(key).iter().any(|it| it == token)
}
