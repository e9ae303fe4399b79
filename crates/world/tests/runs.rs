//! Random runs.

use tenure_world::Plan;

/// Returns how many locks were held in the plan.
fn breaks_no_rule(seed: u64) -> usize {
    let plan = Plan::of(seed);
    let run = plan.run();
    if let (Some(breach), None) = (run.breach, run.known_failure) {
        let smallest = plan.shrunk().run_with_story();
        panic!("seed {seed}: {breach}\n{}", smallest.story.join("\n"));
    }
    run.holds
}

#[test]
fn a_few_plans_break_no_rule() {
    let holds: usize = (0..300).map(breaks_no_rule).sum();
    assert!(holds > 1_000, "{holds}");
}

/// Each of them is rare: it found a fault of the engine, or of a rule, among many thousands.
#[test]
fn plans_that_found_faults_break_no_rule() {
    for seed in [
        4_126, 42_263, 204_123, 386_511, 431_987, 524_641, 726_520, 836_846, 883_792, 1_042_991,
        1_868_035,
    ] {
        breaks_no_rule(seed);
    }
}

/// Few plans depend on the order in which the engine visits a collection, so this needs many.
#[test]
fn a_seed_gives_the_same_run_each_time() {
    for seed in 0..100 {
        let plan = Plan::of(seed);
        let once = || plan.run_with_story();
        let one = once();
        let other = once();
        assert_eq!((one.fingerprint, one.story), (other.fingerprint, other.story), "seed {seed}");
    }
}
