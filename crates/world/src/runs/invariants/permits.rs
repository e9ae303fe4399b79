//! The valid shares of a lock exceed none of their limits, and no two of them have the same slot.

use std::collections::BTreeSet;

use super::exclusion::is_valid;
use crate::runs::{claims::Claim, stage::Stage};

pub(super) fn breach(stage: &Stage) -> Option<String> {
    let claims = stage.claims.borrow();
    let shares = claims.all.iter().filter(|claim| claim.share.is_some());
    let valid: Vec<&Claim> = shares.filter(|claim| is_valid(stage, claim)).collect();
    let mut taken = BTreeSet::new();
    for Claim { client, key, share, lease, .. } in &valid {
        let slots = lease.slots();
        let is_complete = share.is_some_and(|share| slots.len() == share.permits() as usize);
        if !is_complete || !slots.iter().all(|slot| taken.insert((*key, *slot))) {
            return Some(format!("client {client} must not have the slots {slots:?} of job{key}"));
        }
    }
    valid.iter().find_map(|Claim { client, key, share, .. }| {
        let limit = (*share)?.limit();
        let in_use = taken.iter().filter(|(of, _)| of == key).count();
        (in_use > limit as usize).then(|| {
            format!("{in_use} permits of job{key} are in use; client {client} permits {limit}")
        })
    })
}
