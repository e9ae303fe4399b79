//! The real engine in its simulated world.

use tenure_sim::{Scenario, run_engine, shrunk};
use tenure_testkit::scale;

/// Returns how many locks were held in the scenario.
fn breaks_no_rule(seed: u64) -> usize {
    let scenario = Scenario::of(seed);
    let run = run_engine(&scenario, false);
    if let Some(breach) = run.breach {
        let smallest = run_engine(&shrunk(&scenario), true);
        panic!("seed {seed}: {breach}\n{}", smallest.story.join("\n"));
    }
    run.holds
}

#[test]
fn a_few_scenarios_break_no_rule() {
    let holds: usize = (0..300).map(breaks_no_rule).sum();
    assert!(holds > 1_000, "{holds}");
}

/// Each of them is rare: it found a fault of the engine, or of a rule, among many thousands.
#[test]
fn scenarios_that_found_faults_break_no_rule() {
    for seed in [
        4_126, 42_263, 204_123, 386_511, 431_987, 524_641, 726_520, 836_846, 883_792, 1_042_991,
        1_868_035,
    ] {
        breaks_no_rule(seed);
    }
}

/// Few scenarios depend on the order in which the engine visits a collection, so this needs many.
#[test]
fn a_seed_gives_the_same_run_each_time() {
    for seed in (0..).take(scale(300, 3_000)) {
        let scenario = Scenario::of(seed);
        let once = || run_engine(&scenario, true);
        let one = once();
        let other = once();
        assert_eq!((one.fingerprint, one.story), (other.fingerprint, other.story), "seed {seed}");
    }
}
