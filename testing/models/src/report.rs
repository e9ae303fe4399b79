//! The results of searches and walks.

use std::{
    fmt,
    mem::{self, Discriminant},
};

use crate::violation::Violation;

/// The result of a search, or of random walks.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Report {
    /// The number of different states; for walks, the number of steps.
    pub states: usize,
    /// The number of steps to the farthest state.
    pub depth: usize,
    /// Whether the search stopped at the limit of states.
    pub capped: bool,
    /// The kinds of step that were taken, such as `Release`.
    pub kinds_of_step: Vec<String>,
    /// The number of states from which liveness was tested, in three ways each.
    pub tried: usize,
    /// The largest number of ticks until no client was waiting any more.
    pub worst_ticks: u8,
    /// The first broken rule, if any.
    pub found: Option<Counterexample>,
}

impl Report {
    /// Requires that no rule is broken, and that each of these kinds of step was taken. A model
    /// that has lost a kind of step would break no rule either.
    ///
    /// # Panics
    /// If that is not so.
    #[track_caller]
    pub fn assert_sound(&self, kinds_of_step: &[&str]) {
        assert!(self.found.is_none(), "{self}");
        for kind in kinds_of_step {
            let is_taken = self.kinds_of_step.iter().any(|taken| taken == kind);
            assert!(is_taken, "no step {kind} among {:?}: {self}", self.kinds_of_step);
        }
    }

    /// The same, and requires that the search has reached all states.
    ///
    /// # Panics
    /// If that is not so.
    #[track_caller]
    pub fn assert_sound_in_all_states(&self, kinds_of_step: &[&str]) {
        self.assert_sound(kinds_of_step);
        assert!(!self.capped, "the search has not ended: {self}");
    }
}

/// One example of each kind of step that was taken.
pub(crate) struct TakenSteps<Step>(Vec<(Discriminant<Step>, Step)>);

impl<Step: Copy + fmt::Debug> TakenSteps<Step> {
    pub(crate) fn new() -> Self {
        Self(Vec::new())
    }

    pub(crate) fn record(&mut self, step: Step) {
        let kind = mem::discriminant(&step);
        if !self.0.iter().any(|(known, _)| *known == kind) {
            self.0.push((kind, step));
        }
    }

    /// The names of the variants.
    pub(crate) fn kinds(&self) -> Vec<String> {
        let name = |step: &Step| {
            format!("{step:?}").chars().take_while(char::is_ascii_alphabetic).collect()
        };
        self.0.iter().map(|(_, step)| name(step)).collect()
    }
}

/// A broken rule, and the steps that lead to it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Counterexample {
    /// The broken rule.
    pub violation: Violation,
    /// The number of steps. Does not include those of a liveness test.
    pub steps: usize,
    /// A description of each step, with the server's data after it.
    pub trace: Vec<String>,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { states, depth, capped, tried, worst_ticks, found, .. } = self;
        let extent = match found {
            Some(_) => "until then",
            None if *capped => "capped",
            None => "all",
        };
        write!(f, "{states} states ({extent}), {depth} steps deep; ")?;
        if *tried > 0 {
            write!(f, "liveness from {tried}, at worst {worst_ticks} ticks; ")?;
        }
        match found {
            None => f.write_str("no violation"),
            Some(Counterexample { violation, steps, trace }) => {
                write!(f, "{violation}\nafter {steps} steps")?;
                trace.iter().try_for_each(|line| write!(f, "\n  {line}"))
            }
        }
    }
}
