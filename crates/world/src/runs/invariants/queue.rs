//! No queue keeps a waiter twice.
//!
//! After a request with an unknown outcome, a waiter may have two entries until its next request.

use std::time::Duration;

use crate::runs::{
    maintenance::Maintenance,
    plan::{Plan, PlannedFaultKind},
    program::key_name,
    stage::Stage,
};

pub(super) fn breach(stage: &Stage) -> Option<String> {
    let patience = patience(&stage.plan)?;
    let now = stage.world.now();
    let doubled = doubled_waiters(stage);
    let mut claims = stage.claims.borrow_mut();
    claims.queued_twice.retain(|token, _| doubled.contains(token));
    doubled.into_iter().find_map(|token| {
        let since = *claims.queued_twice.entry(token.clone()).or_insert(now);
        (now - since > patience).then(|| format!("{token} is twice in a queue since {since:?}"))
    })
}

fn doubled_waiters(stage: &Stage) -> Vec<String> {
    let mut doubled = Vec::new();
    for key in [0, 1].map(key_name) {
        for server in stage.servers_of(&key) {
            let mut waiters = server.waiters(&key);
            waiters.sort();
            let pairs = waiters.windows(2).filter(|pair| pair[0] == pair[1]);
            doubled.extend(pairs.map(|pair| pair[0].clone()));
        }
    }
    doubled
}

/// How long a second entry may stay. `None` if no client can prevent or remove one.
fn patience(plan: &Plan) -> Option<Duration> {
    // A request of an ended connection may arrive after those of the next one.
    let has_trouble = plan.maintenance.is_some() || !plan.faults.is_empty();
    if has_trouble && !plan.permits_kill {
        return None;
    }
    // The write that removed the first entry may be lost.
    if plan.maintenance.as_ref().is_some_and(Maintenance::may_lose_writes) {
        return None;
    }
    let mut patience_ms = ON_HEALTHY_SERVERS_MS;
    for fault in &plan.faults {
        patience_ms += match fault.kind {
            PlannedFaultKind::Crash { .. } => return None,
            PlannedFaultKind::Silence { ms, .. }
            | PlannedFaultKind::Freeze { ms, .. }
            | PlannedFaultKind::Pause { ms, .. }
            | PlannedFaultKind::Restart { down_ms: ms, .. } => ms,
            PlannedFaultKind::Cut { .. }
            | PlannedFaultKind::StepClock { .. }
            | PlannedFaultKind::Foreign { .. } => 0,
        };
    }
    Some(Duration::from_millis(patience_ms))
}

/// The time limit of one request, and the pause before the next.
const ON_HEALTHY_SERVERS_MS: u64 = 2_500;
