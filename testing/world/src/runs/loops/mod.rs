//! Plans in which three instances run the loop of one job, among outages, refused writes, a
//! stranger at the lock, work that fails or overruns, stops, and callers that stop polling.
//!
//! The servers keep their data and their clocks, and all instances have one schedule. `plan.rs`
//! draws a plan, `stage.rs` plays it and writes its history, and `rules.rs` judges that history.

mod history;
mod instance;
mod plan;
mod rules;
mod situation;
mod stage;

use std::collections::BTreeSet;

pub use self::{plan::LoopPlan, situation::Situation};
use super::{breach::Breach, shrink};

/// The result of a [`LoopPlan`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct LoopRun {
    /// The first broken rule, if any.
    pub breach: Option<Breach>,
    /// The situations in which a rule has applied.
    pub reached: BTreeSet<Situation>,
    /// What happened; empty unless it was asked for.
    pub story: Vec<String>,
}

impl LoopPlan {
    /// Runs the plans of these seeds, and returns the situations that they have reached. If one
    /// breaks a rule, fails with the story of the smallest such plan.
    pub fn check(seeds: impl IntoIterator<Item = u64>) -> BTreeSet<Situation> {
        let mut reached = BTreeSet::new();
        for seed in seeds {
            let plan = Self::of(seed);
            let run = plan.run(false);
            if let Some(breach) = run.breach {
                let smallest = plan.shrunk();
                let run = smallest.run(true);
                let breach = run.breach.unwrap_or(breach);
                panic!("{}\n{smallest:#?}\nseed {seed}: {breach}", run.story.join("\n"));
            }
            reached.extend(run.reached);
        }
        reached
    }

    /// Runs the plan. Telling its story makes that several times slower.
    #[must_use]
    pub fn run(&self, tells_story: bool) -> LoopRun {
        let (history, story) = stage::play(self, tells_story);
        let (breach, reached) = rules::judge(self, &history);
        LoopRun { breach, reached, story }
    }

    /// The smallest plan that still breaks the same rule and can be reached by removing single
    /// parts.
    #[must_use]
    pub fn shrunk(&self) -> Self {
        shrink::smallest(self, Self::smaller, |plan| plan.run(false).breach)
    }
}
