//! Faults of the client that random runs find, and that are not fixed yet.
//!
//! A search goes on after a run that one of them may explain. Each has a scenario in
//! `tests/scenarios/known_failures`; remove its entry here together with that.

use super::{
    Breach, Plan,
    breach::{NOTHING_LEFT, RECOVERY},
    plan::{HoldEnd, PlannedHold},
};

struct KnownFailure {
    name: &'static str,
    rules: &'static [&'static str],
    /// Whether a plan has what it takes.
    may_occur: fn(&Plan) -> bool,
}

const KNOWN_FAILURES: &[KnownFailure] = &[
    KnownFailure {
        name: "a cancelled set serves its minimum hold",
        rules: &[RECOVERY, NOTHING_LEFT],
        may_occur: |plan| has_hold(plan, |hold| hold.has_min_hold && hold.dropped_at.is_some()),
    },
    KnownFailure {
        name: "a failed downgrade leaves a key",
        rules: &[RECOVERY, NOTHING_LEFT],
        may_occur: |plan| {
            plan.maintenance.is_some() && has_hold(plan, |hold| hold.end == HoldEnd::Downgrade)
        },
    },
];

/// The name of the first known failure that may have broken the rule.
pub(super) fn cause_of(plan: &Plan, breach: &Breach) -> Option<&'static str> {
    let explains = |it: &&KnownFailure| it.rules.contains(&breach.rule()) && (it.may_occur)(plan);
    KNOWN_FAILURES.iter().find(explains).map(|it| it.name)
}

#[cfg(test)]
pub(super) fn names() -> impl Iterator<Item = &'static str> {
    KNOWN_FAILURES.iter().map(|it| it.name)
}

fn has_hold(plan: &Plan, is_meant: fn(&PlannedHold) -> bool) -> bool {
    plan.clients.iter().flat_map(|client| &client.holds).any(is_meant)
}
