//! An acquisition that began after another had returned has a larger number. So has a
//! share after a writer or another share of its slot, and a writer after a share.

use crate::runs::{claims::Claim, stage::Stage};

pub(super) fn breach(stage: &Stage) -> Option<String> {
    let claims = stage.claims.borrow();
    let newest = claims.all.last()?;
    let number = newest.lease.fencing_token();
    let earlier = claims.all.iter().filter(|claim| claim.key == newest.key);
    let mut earlier =
        earlier.filter(|claim| claim.acquired < newest.began || follows_in_slot(newest, claim));
    // A resumed exclusive lease keeps its number.
    let other = earlier.find(|claim| {
        let is_resumed = claim.share.is_none() && claim.lease.token() == newest.lease.token();
        let other = claim.lease.fencing_token();
        other > number || other == number && !is_resumed
    })?;
    Some(format!(
        "client {} has number {number} of job{}, and client {} had {} before",
        newest.client,
        newest.key,
        other.client,
        other.lease.fencing_token()
    ))
}

/// Whether the later lease has taken the place of the earlier one, and one of them is a share.
fn follows_in_slot(later: &Claim, earlier: &Claim) -> bool {
    let has_share = later.share.is_some() || earlier.share.is_some();
    let were_valid = later.was_valid && earlier.was_valid;
    has_share && were_valid && earlier.acquired < later.acquired && later.conflicts_with(earlier)
}
