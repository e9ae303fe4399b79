//! Without faults, a lock for which a crowd waits keeps changing hands.

use crate::runs::stage::Stage;

pub(super) fn breach(stage: &Stage) -> Option<String> {
    if !stage.plan.has_crowd() || !stage.plan.faults.is_empty() {
        return None;
    }
    let claims = stage.claims.borrow();
    let earlier_hold = claims.all.iter().rev().nth(HOLDS - 1).map_or(0, |claim| claim.acquired);
    let ms = (stage.now() - claims.contended_since?.max(earlier_hold)) / 1_000_000;
    (ms > WITHIN_MS).then(|| {
        format!("{} callers wait, and fewer than {HOLDS} got the lock in {ms} ms", claims.waiting)
    })
}

/// A crowd's holds and hand-overs would allow about 35.
const HOLDS: usize = 5;

/// Longer than a server needs to let each caller join the queue and leave it once.
const WITHIN_MS: u64 = 1_500;
