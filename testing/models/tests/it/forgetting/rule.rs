//! With the real rule, no two clients hold the lock in any state.

use tenure_models::{ForgettingConfig, ForgettingFault as Fault, Limits, search_forgetting};

use crate::all_in_the_soak;

/// Searches all states, and requires that no rule is broken.
fn all(name: &str, config: &ForgettingConfig) {
    some(name, config, usize::MAX);
}

/// The same in the soak. An ordinary run searches a sample.
fn large(name: &str, config: &ForgettingConfig) {
    some(name, config, all_in_the_soak());
}

fn some(name: &str, config: &ForgettingConfig, states: usize) {
    let limits = Limits { states, liveness_every: 101, ..Limits::default() };
    let report = search_forgetting(config, limits);
    println!("{name}: {report}");
    report.assert_sound(&["Tick", "Begin", "Ask", "Release", "End", "Fault"]);
}

fn with(faults: &[Fault], budget: u8) -> ForgettingConfig {
    ForgettingConfig { faults: faults.to_vec(), budget, ..ForgettingConfig::default() }
}

const ANY: [Fault; 5] =
    [Fault::RestartEmpty, Fault::RestartKept, Fault::Replicated, Fault::Flushed, Fault::MarkerLost];

#[test]
fn one_fault_of_any_kind_never_makes_two_holders() {
    all("any one fault", &with(&ANY, 1));
}

#[test]
fn one_fault_and_resumed_leases_never_make_two_holders() {
    let returns = ForgettingConfig { returns: true, ..with(&ANY, 1) };
    large("any one fault, leases come back", &returns);
}

#[test]
fn two_empty_restarts_never_make_two_holders() {
    large("two empty restarts", &with(&[Fault::RestartEmpty], 2));
}

#[test]
fn an_empty_restart_with_a_clock_step_never_makes_two_holders() {
    let faults = [Fault::RestartEmpty, Fault::ClockForward];
    large("an empty restart and a step", &with(&faults, 2));
}

#[test]
fn two_faults_one_span_apart_never_make_two_holders() {
    large("two faults of any kind", &ForgettingConfig { gap: 3, ..with(&ANY, 2) });
}

#[test]
fn a_durable_server_that_opens_at_once_never_makes_two_holders() {
    let faults = [Fault::RestartEmpty, Fault::RestartKept, Fault::Replicated];
    let durable = ForgettingConfig { is_durable: true, gap: 3, ..with(&faults, 2) };
    large("durable", &durable);
}

/// The locks on a server may have different maximum TTLs.
#[test]
fn a_span_above_the_ttl_never_makes_two_holders() {
    let config = ForgettingConfig {
        span: 3,
        declared: 3,
        ..with(&[Fault::RestartEmpty, Fault::Flushed], 1)
    };
    large("a span above the TTL", &config);
}
