//! Once all clients have ended and their releases are confirmed, no key and no queue entry remains.

use crate::runs::{leftovers::left_at, plan::PlannedFaultKind, program::key_name, stage::Stage};

pub(super) fn breach(stage: &Stage) -> Option<String> {
    let mut stepped_back_ms = 0;
    for fault in &stage.plan.faults {
        match fault.kind {
            PlannedFaultKind::Crash { .. } | PlannedFaultKind::Foreign { .. } => return None,
            PlannedFaultKind::StepClock { ms, .. } => stepped_back_ms += (-ms).max(0),
            _ => {}
        }
    }
    // A late request may have set the key of an ended lease again, until its TTL ends.
    let was_late = stage.servers.iter().any(|server| server.state().longest_delay > LATE_NS);
    if was_late || stage.claims.borrow().may_stay {
        return None;
    }
    let mut left = Vec::new();
    for server in &stage.servers {
        for key in [0, 1].map(key_name) {
            left.extend(left_at(server, &key, stepped_back_ms));
        }
    }
    (!left.is_empty()).then(|| left.join("; "))
}

/// The longest time that a client waits for the answer to a request.
const LATE_NS: u64 = 2_000_000_000;
