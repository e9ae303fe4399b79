//! The interface of models that can be searched.

use std::fmt::Debug;

use crate::{report::Report, violation::Violation};

/// A model with states, and steps between them.
pub(crate) trait World {
    /// A complete state.
    type State: Clone;
    /// A step: an enum, whose variants name the kinds of step.
    type Step: Copy + Debug;

    /// The first state.
    fn first(&self) -> Self::State;

    /// Collects all steps that are possible in a state.
    fn steps(&self, state: &Self::State, steps: &mut Vec<Self::Step>);

    /// Takes a step that is possible in this state, and checks the rules.
    fn take(&self, state: &mut Self::State, step: Self::Step) -> Result<(), Violation>;

    /// Describes a step, and the data after it.
    fn in_words(before: &Self::State, step: Self::Step, after: &Self::State) -> String;

    /// Describes all steps of a path. Marks a step that breaks a rule.
    fn trace(&self, way: &[Self::Step]) -> Vec<String> {
        let mut state = self.first();
        let take = |step: &Self::Step| {
            let before = state.clone();
            let broken = if self.take(&mut state, *step).is_err() { "! " } else { "" };
            format!("{broken}{}", Self::in_words(&before, *step, &state))
        };
        let mut lines: Vec<_> = way.iter().map(take).collect();
        // Repeated ticks without an effect are not interesting.
        lines.dedup();
        lines
    }

    /// Tests the liveness of a state; by default, there is no test. An error includes the steps
    /// that lead to it.
    fn try_liveness(
        &self,
        _state: &Self::State,
        _seed: usize,
        _report: &mut Report,
    ) -> Result<(), (Violation, Vec<Self::Step>)> {
        Ok(())
    }
}
