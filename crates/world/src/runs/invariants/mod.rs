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
mod progress;
mod prompt;
mod proof;
mod queue;

pub(super) use exclusion::left;

use super::{
    breach::{Breach, NOTHING_LEFT, PATIENCE, QUEUED_ONCE},
    stage::Stage,
};

type Rule = (&'static str, fn(&Stage) -> Option<String>);

/// Checked after every event, unless a failover may lose a grant.
const WITHOUT_LOST_WRITES: [Rule; 4] = [
    ("exclusion", exclusion::breach),
    ("permits", permits::breach),
    ("numbers", numbers::breach),
    ("loss in time", loss::breach),
];

/// Checked after every event.
const AT_EACH_MOMENT: [Rule; 7] = [
    (QUEUED_ONCE, queue::breach),
    ("only own keys", own_keys::breach),
    ("order", order::breach),
    ("proof", proof::breach),
    ("progress", progress::breach),
    ("prompt", prompt::breach),
    ("at most one run", job::ran_twice),
];

pub(super) fn at_each_moment(stage: &Stage) -> Option<Breach> {
    let rules = if stage.plan.promises_one_holder() { &WITHOUT_LOST_WRITES[..] } else { &[] };
    let noticed = stage.claims.borrow().noticed.clone();
    first(rules, stage).or_else(|| first(&AT_EACH_MOMENT, stage)).or(noticed)
}

const AT_THE_END: [Rule; 4] = [
    ("no lost waiter", lost_waiter::breach),
    ("a detached lease lasts", detached::breach),
    ("at least one run", job::ran_nowhere),
    (PATIENCE, |stage| stage.claims.borrow().impatient.clone()),
];

/// Checked when all clients should have finished.
pub(super) fn at_the_end(stage: &Stage) -> Option<Breach> {
    first(&AT_THE_END, stage)
}

/// Checked when everything on its way has arrived.
pub(super) fn at_rest(stage: &Stage) -> Option<Breach> {
    first(&[(NOTHING_LEFT, left_behind::breach)], stage)
}

fn first(rules: &[Rule], stage: &Stage) -> Option<Breach> {
    rules.iter().find_map(|(rule, breach)| breach(stage).map(|words| Breach::new(rule, words)))
}
