//! If a holder has proved that it had the lock throughout, no other client had it in between.

use crate::runs::stage::Stage;

pub(super) fn breach(stage: &Stage) -> Option<String> {
    let claims = stage.claims.borrow();
    claims.all.iter().find_map(|claim| {
        let until = claim.proved?;
        let was_between = claims.all.iter().find(|other| {
            let is_between = claim.acquired < other.acquired && other.acquired < until;
            other.conflicts_with(claim) && other.was_valid && is_between
        })?;
        Some(format!(
            "client {} has proved that it had job{} throughout, but client {} had it in between",
            claim.client, claim.key, was_between.client
        ))
    })
}
