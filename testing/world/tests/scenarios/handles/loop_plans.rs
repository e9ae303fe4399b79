//! A few random plans with three instances of a job's loop. The soak runs them with new seeds.

use tenure_world::{LoopPlan, Situation};

/// These plans are quick, and together they reach each situation.
const SEEDS: [u64; 10] = [1, 6, 14, 20, 29, 30, 34, 44, 46, 91];

#[test]
fn chosen_plans_of_a_loop_reach_each_situation_and_break_no_rule() {
    assert_eq!(LoopPlan::check(SEEDS), Situation::ALL.into());
}
