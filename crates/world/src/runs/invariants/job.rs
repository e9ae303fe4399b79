//! A job runs once.

use crate::runs::{
    plan::{HoldEnd, PlannedFaultKind},
    stage::Stage,
};

/// No second run begins, unless a single server has lost its data, or more than one of several.
pub(super) fn ran_twice(stage: &Stage) -> Option<String> {
    let claims = stage.claims.borrow();
    let [first, second, ..] = claims.runs[..] else { return None };
    let faults = stage.plan.faults.iter();
    let losses =
        faults.filter(|it| matches!(it.kind, PlannedFaultKind::Restart { keeps: false, .. }));
    let is_excused = losses.count() > usize::from(stage.servers.len() > 1);
    (!is_excused).then(|| format!("clients {first} and {second} have both run the job"))
}

/// Some host runs it, if the only fault is that a minority of the servers is down from the start.
pub(super) fn ran_nowhere(stage: &Stage) -> Option<String> {
    let plan = &stage.plan;
    let mut holds = plan.clients.iter().flat_map(|client| &client.holds);
    let has_job = holds.any(|hold| hold.end == HoldEnd::Job);
    let are_steady = plan.faults.iter().all(|fault| {
        fault.at_ms == 0
            && matches!(fault.kind, PlannedFaultKind::Restart { down_ms: 20_000.., .. })
    });
    let has_majority = 2 * plan.faults.len() < plan.servers;
    let must_run = has_job && are_steady && has_majority && !plan.is_slow;
    (must_run && stage.claims.borrow().runs.is_empty()).then(|| "no host ran the job".to_owned())
}
