//! Runs a world, and checks the invariants after every event.

use std::time::Duration;

use super::{
    invariants::{self, Breach},
    process::ClientProcess,
    scenario::Scenario,
    world::EngineWorld,
};

/// The result of a run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct EngineRun {
    /// The broken invariant, if any.
    pub breach: Option<Breach>,
    /// Identical for identical runs.
    pub fingerprint: u64,
    /// The number of acquired locks.
    pub holds: usize,
    /// The number of scripts that several callers shared.
    pub batches: usize,
    /// The log of events, if requested.
    pub story: Vec<String>,
}

/// Runs a scenario. `logs` requests the log.
#[must_use]
pub fn run_engine(scenario: &Scenario, logs: bool) -> EngineRun {
    let mut world = EngineWorld::new(scenario, logs);
    let breach = first_breach(&mut world);
    let mut claims = world.claims.borrow_mut();
    let holds = claims.all.len();
    let story = claims.story.take().unwrap_or_default();
    let batches = world.servers.iter().map(|server| server.batches).sum();
    EngineRun { breach, fingerprint: world.fingerprint, holds, batches, story }
}

/// Runs until nothing is left to do, or an invariant is broken.
fn first_breach(world: &mut EngineWorld<'_>) -> Option<Breach> {
    loop {
        world.poll_clients();
        if let Some(breach) = invariants::at_each_moment(world) {
            return Some(breach);
        }
        let is_late = world.now() > world.scenario.end_ms * 1_000_000;
        let is_over = is_late || world.clients.iter().all(ClientProcess::is_over);
        if is_over || !world.advance(next_end(world)) {
            return settle(world);
        }
    }
}

/// Runs after all clients should have finished: everything in transit arrives, and nothing may
/// remain.
fn settle(world: &mut EngineWorld<'_>) -> Option<Breach> {
    if let Some(breach) = invariants::at_the_end(world) {
        return Some(breach);
    }
    let mut is_at_rest = false;
    while let Some(next) = world.next_at() {
        // What was in transit when the last client ended has arrived after this time.
        is_at_rest |= next > world.now() + SETTLE_NS;
        if is_at_rest && let Some(breach) = invariants::at_rest(world) {
            return Some(breach);
        }
        world.advance(next_end(world));
    }
    invariants::at_rest(world)
}

/// Shortly before the first valid lease ends, so that the invariants are checked while its key must
/// still exist.
fn next_end(world: &EngineWorld<'_>) -> Option<u64> {
    let claims = world.claims.borrow();
    let left = claims.all.iter().filter_map(|claim| invariants::left(world, claim));
    let left = left.filter_map(|left| left.checked_sub(BEFORE_END)).min()?;
    let left = u64::try_from(left.as_nanos()).unwrap_or(u64::MAX);
    (left > 0).then(|| world.now() + left)
}

/// The largest difference between two measurements of 4 s by clocks that are 500 ppm apart.
const BEFORE_END: Duration = Duration::from_micros(2_100);

/// A message without delays arrives within this time.
const SETTLE_NS: u64 = 1_000_000_000;
