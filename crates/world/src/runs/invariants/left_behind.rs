//! Once all clients have ended and their releases are confirmed, no key and no queue entry remains.

use tenure_core::{LockKey, wire};

use crate::{
    Server,
    runs::{plan::PlannedFaultKind, program::key_name, stage::Stage},
};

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

/// What remains of a lock, but no key that would have expired without a step back of the clock.
pub(in crate::runs) fn left_at(server: &Server, key: &str, stepped_back_ms: i64) -> Option<String> {
    let lock = LockKey::new(key).expect("a key");
    let remains = |key: &[u8]| server.pttl(key) == -1 || server.pttl(key) >= stepped_back_ms;
    let name = server.name();
    if remains(key.as_bytes()) {
        return Some(format!("{key} at {name} holds {}", server.get(key)?));
    }
    if remains(&wire::shares_key(&lock)) {
        return Some(format!("{key} at {name} has shares"));
    }
    let waiter = server.waiters(key).into_iter().next()?;
    Some(format!("{waiter} waits for {key} at {name}"))
}

/// The longest time that a client waits for the answer to a request.
const LATE_NS: u64 = 2_000_000_000;
