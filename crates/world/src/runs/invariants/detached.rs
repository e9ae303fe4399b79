//! Without faults, the key of a detached lease lasts for its TTL after its client was closed.

use crate::{
    Server,
    runs::{program::key_name, stage::Stage},
};

pub(super) fn breach(stage: &Stage) -> Option<String> {
    if !stage.plan.faults.is_empty() {
        return None;
    }
    let claims = stage.claims.borrow();
    claims.detached.iter().find_map(|detached| {
        let key = key_name(detached.key);
        let left_ms = i64::try_from(detached.until.saturating_sub(stage.now()) / 1_000_000).ok()?;
        let lasts = |server: &&Server| {
            server.get(&key).as_deref() == Some(detached.token.as_str())
                && server.pttl(&key) >= left_ms
        };
        let have = stage.servers.iter().filter(lasts);
        let is_short = stage.now() < detached.until && 2 * have.count() <= stage.servers.len();
        is_short.then(|| format!("the key of client {} ends before its TTL", detached.client))
    })
}
