//! The invariants, one per file.

mod detached;
mod exclusion;
mod job;
mod left_behind;
mod loss;
mod lost_waiter;
mod numbers;
mod order;
mod own_keys;
mod permits;
mod prompt;
mod proof;

use std::fmt;

pub(super) use exclusion::left;

use super::stage::Stage;

/// A broken invariant.
#[derive(Clone, Debug)]
pub struct Breach {
    rule: &'static str,
    words: String,
}

impl Breach {
    /// The name of the invariant.
    #[must_use]
    pub const fn rule(&self) -> &'static str {
        self.rule
    }
}

impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.rule, self.words)
    }
}

type Rule = (&'static str, fn(&Stage) -> Option<String>);

/// Checked after every event.
const AT_EACH_MOMENT: [Rule; 9] = [
    ("exclusion", exclusion::breach),
    ("permits", permits::breach),
    ("numbers", numbers::breach),
    ("loss in time", loss::breach),
    ("only own keys", own_keys::breach),
    ("order", order::breach),
    ("proof", proof::breach),
    ("prompt", prompt::breach),
    ("at most one run", job::ran_twice),
];

pub(super) fn at_each_moment(stage: &Stage) -> Option<Breach> {
    first(&AT_EACH_MOMENT, stage)
}

const AT_THE_END: [Rule; 3] = [
    ("no lost waiter", lost_waiter::breach),
    ("a detached lease lasts", detached::breach),
    ("at least one run", job::ran_nowhere),
];

/// Checked when all clients should have finished.
pub(super) fn at_the_end(stage: &Stage) -> Option<Breach> {
    first(&AT_THE_END, stage)
}

/// Checked when everything on its way has arrived.
pub(super) fn at_rest(stage: &Stage) -> Option<Breach> {
    first(&[("nothing left behind", left_behind::breach)], stage)
}

fn first(rules: &[Rule], stage: &Stage) -> Option<Breach> {
    rules.iter().find_map(|(rule, breach)| breach(stage).map(|words| Breach { rule, words }))
}
