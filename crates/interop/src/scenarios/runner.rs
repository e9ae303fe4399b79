//! Runs the scenarios, several at once.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

use tenure_testkit::Clock;

use super::list::{SCENARIOS, Scenario};
use super::scene::Scene;
use super::setup::{Deployed, Setup};
use crate::{OwnClient, Trouble};

/// One scenario for one client in one setup.
struct Case {
    name: String,
    scenario: &'static Scenario,
    client: OwnClient,
    setup: Setup,
}

/// Runs the cases whose names contain `filter`. Returns whether all passed.
pub(crate) fn run(python: &Path, filter: &str) -> Result<bool, Trouble> {
    let began = Instant::now();
    let mut cases = all_cases();
    cases.retain(|case| case.name.contains(filter));
    if cases.is_empty() {
        return Err(format!("no scenario has {filter:?} in its name").into());
    }
    let mut failed = 0;
    for setup in Setup::ALL {
        let cases: Vec<&Case> = cases.iter().filter(|case| case.setup == *setup).collect();
        if !cases.is_empty() {
            failed += run_in(*setup, &cases, python);
        }
    }
    let passed = cases.len() - failed;
    println!("scenarios: {passed} passed and {failed} failed in {:.1?}", began.elapsed());
    Ok(failed == 0)
}

fn all_cases() -> Vec<Case> {
    let mut cases = Vec::new();
    for scenario in SCENARIOS {
        for &setup in scenario.setups {
            for &client in scenario.clients {
                let name = format!("{}, {}: {}", client.name(), setup.name(), scenario.name);
                cases.push(Case { name, scenario, client, setup });
            }
        }
    }
    cases
}

/// Returns how many cases failed. They share the servers, and each has keys of its own.
fn run_in(setup: Setup, cases: &[&Case], python: &Path) -> usize {
    let with_running_clock = setup.start(Clock::new());
    let clock = Clock::new();
    let with_frozen_clock = setup.start(clock.clone());
    clock.freeze();
    let next = AtomicUsize::new(0);
    let failed = AtomicUsize::new(0);
    let work = || {
        while let Some(case) = cases.get(next.fetch_add(1, Ordering::Relaxed)) {
            let needs_expiry = case.scenario.needs_expiry;
            let servers = if needs_expiry { &with_running_clock } else { &with_frozen_clock };
            if !passes(case, servers.as_ref(), python) {
                failed.fetch_add(1, Ordering::Relaxed);
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..CASES_PER_PROCESSOR * thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    failed.into_inner()
}

/// Runs a case, and prints its result.
fn passes(case: &Case, servers: &dyn Deployed, python: &Path) -> bool {
    let began = Instant::now();
    let play = || (case.scenario.play)(&Scene::new(case.client, servers, python)?);
    // The testkit reports trouble by a panic, whose message shows the name of its thread.
    let outcome = thread::scope(|scope| {
        let thread = thread::Builder::new().name(case.name.clone()).spawn_scoped(scope, play)?;
        thread.join().map_err(|_| "see the panic above")?
    });
    let seconds = began.elapsed().as_secs_f64();
    match &outcome {
        Ok(()) => println!("ok     {seconds:>5.1} s  {}", case.name),
        Err(trouble) => println!("FAILED {seconds:>5.1} s  {}\n    {trouble}", case.name),
    }
    outcome.is_ok()
}

/// A case spends most of its time waiting.
const CASES_PER_PROCESSOR: usize = 3;
