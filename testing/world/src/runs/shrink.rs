//! Reduces a plan that breaks an invariant.

use super::{breach::Breach, plan::Plan};

impl Plan {
    /// The smallest plan that still breaks the same invariant and can be reached by removing single
    /// parts.
    #[must_use]
    pub fn shrunk(&self) -> Self {
        smallest(self, Self::smaller, |plan| plan.run().breach)
    }
}

/// Replaces a plan of any kind by one of its `smaller` ones, for as long as that breaks the same
/// invariant.
pub(super) fn smallest<P: Clone>(
    plan: &P,
    smaller: impl Fn(&P) -> Vec<P>,
    breach: impl Fn(&P) -> Option<Breach>,
) -> P {
    let broken = |plan: &P| breach(plan).map(|breach| breach.rule());
    let Some(rule) = broken(plan) else { return plan.clone() };
    let mut smallest = plan.clone();
    while let Some(next) = smaller(&smallest).into_iter().find(|it| broken(it) == Some(rule)) {
        smallest = next;
    }
    smallest
}
