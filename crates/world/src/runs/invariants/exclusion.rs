//! No two clients have valid leases of the same lock at the same time, unless both are shares.

use std::time::Duration;

use crate::runs::{claims::Claim, stage::Stage};

pub(super) fn breach(stage: &Stage) -> Option<String> {
    let claims = stage.claims.borrow();
    let valid: Vec<&Claim> = claims.all.iter().filter(|claim| is_valid(stage, claim)).collect();
    for (nth, one) in valid.iter().enumerate() {
        let are_shares = |other: &Claim| one.share.is_some() && other.share.is_some();
        let other = valid[..nth].iter().find(|other| other.key == one.key && !are_shares(other));
        if let Some(other) = other {
            return Some(format!(
                "clients {} and {} have valid leases of job{}",
                other.client, one.client, one.key
            ));
        }
    }
    None
}

/// Whether the holder still believes in its lease: it has neither released the lock nor noticed a
/// loss.
pub(super) fn is_valid(stage: &Stage, claim: &Claim) -> bool {
    left(stage, claim).is_some()
}

/// For how long the holder still believes in its lease, by its own clock. Uses the longer of the
/// two answers that the API gives, since they must agree.
pub(in crate::runs) fn left(stage: &Stage, claim: &Claim) -> Option<Duration> {
    let lease = &claim.lease;
    let left = || match lease.ensure_held() {
        Ok(()) => Some(lease.valid_for().unwrap_or_default()),
        Err(_) => lease.valid_for(),
    };
    let believes = !claim.is_over && stage.clients[claim.client].process.is_alive();
    stage.as_client(claim.client, left).filter(|_| believes)
}
