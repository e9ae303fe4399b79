//! A job runs once.

use crate::engine::{
    scenario::{HoldEnd, PlannedFaultKind},
    world::EngineWorld,
};

/// No second run begins, unless a single server has lost its data, or more than one of several.
pub(super) fn ran_twice(world: &EngineWorld<'_>) -> Option<String> {
    let claims = world.claims.borrow();
    let [first, second, ..] = claims.runs[..] else { return None };
    let faults = world.scenario.faults.iter();
    let losses =
        faults.filter(|it| matches!(it.kind, PlannedFaultKind::Restart { keeps: false, .. }));
    let is_excused = losses.count() > usize::from(world.servers.len() > 1);
    (!is_excused).then(|| format!("clients {first} and {second} have both run the job"))
}

/// Some host runs it, if the only fault is that a minority of the servers is down from the start.
pub(super) fn ran_nowhere(world: &EngineWorld<'_>) -> Option<String> {
    let scenario = world.scenario;
    let mut holds = scenario.clients.iter().flat_map(|client| &client.holds);
    let has_job = holds.any(|hold| hold.end == HoldEnd::Job);
    let are_steady = scenario.faults.iter().all(|fault| {
        fault.at_ms == 0
            && matches!(fault.kind, PlannedFaultKind::Restart { down_ms: 20_000.., .. })
    });
    let has_majority = 2 * scenario.faults.len() < scenario.servers;
    let must_run = has_job && are_steady && has_majority && !scenario.is_slow;
    (must_run && world.claims.borrow().runs.is_empty()).then(|| "no host ran the job".to_owned())
}
