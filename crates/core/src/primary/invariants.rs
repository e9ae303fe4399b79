//! What must hold after each reply that a [`Primary`] takes, whatever the server has sent. Only
//! debug builds check it.

use super::{Actions, Primary, RESTART_GRACE, Standing};
use crate::{
    Timestamp,
    replicas::{MOST_UNNAMED, Verdict, Warning},
};

/// The parts of a [`Primary`] with which the checks compare it after a reply.
#[derive(Clone, Copy)]
pub(super) struct Snapshot {
    standing: Standing,
    counted: usize,
    is_blind: bool,
    must_reconnect: bool,
    refuses_locks: bool,
}

impl Primary {
    pub(super) fn snapshot(&self, now: Timestamp) -> Snapshot {
        Snapshot {
            standing: self.standing(),
            counted: self.replicas.counted().len(),
            is_blind: self.is_blind(),
            must_reconnect: self.must_reconnect_since.is_some(),
            refuses_locks: self.pressure(now).is_some(),
        }
    }

    /// Checks the step for a greeting, or for a look that has followed no `WAIT`.
    pub(super) fn check_look(&self, now: Timestamp, before: Snapshot, actions: &Actions) {
        self.check_state(now);
        self.check_actions(now, before, actions);
        let counted = self.replicas.counted().len();
        match (before.is_blind, self.is_blind()) {
            (false, true) => debug_assert!(
                counted >= before.counted.min(MOST_UNNAMED),
                "a client that goes blind waits for as many replicas as before"
            ),
            // `INFO` shows the real replicas, which replace the unnamed ones.
            (true, false) => {}
            _ => debug_assert!(counted >= before.counted, "only a missed write gives a replica up"),
        }
        if actions.refuse {
            debug_assert!(
                self.standing() == before.standing && counted == before.counted,
                "nothing is learned from a replaced primary"
            );
        }
    }

    /// Checks the step for a `WAIT`.
    pub(super) fn check_verdict(
        &self,
        now: Timestamp,
        before: Snapshot,
        verdict: Verdict,
        actions: &Actions,
    ) {
        self.check_state(now);
        self.check_actions(now, before, actions);
        if verdict == Verdict::Confirmed && before.must_reconnect {
            debug_assert!(actions.leave, "no write passes a departure on the old connections");
        }
        if self.settings.is_at_single_address && matches!(actions.warning, Some(Warning::GaveUp(_)))
        {
            debug_assert!(self.address.is_checked(), "the address may move to a given-up replica");
        }
    }

    fn check_state(&self, now: Timestamp) {
        self.replicas.check_state(now);
        if !self.settings.counts_replicas {
            debug_assert!(
                !self.standing().must_confirm && !self.is_blind(),
                "the user's number of replicas replaces this rule"
            );
        }
        if self.is_blind() {
            debug_assert!(!self.replicas.has_names(), "no `WAIT` can confirm a replica by name");
        }
        if self.may_have_former_primary || self.must_reconnect_since.is_some() {
            debug_assert!(self.address.is_checked(), "a departure begins the address's checks");
        }
    }

    /// Checks that the actions report each change that concerns the client, and no other.
    fn check_actions(&self, now: Timestamp, before: Snapshot, actions: &Actions) {
        debug_assert_eq!(
            self.may_have_former_primary,
            before.standing.may_have_former_primary || actions.leave,
            "a former primary is suspected from the first time that the client leaves"
        );
        debug_assert_eq!(
            actions.refusal.is_some(),
            !before.refuses_locks && self.pressure(now).is_some(),
            "the user is told once when locks begin to be refused"
        );
        if before.must_reconnect && self.must_reconnect_since.is_none() {
            debug_assert!(actions.leave, "only leaving ends the demand for a new connection");
        }
        if self.grace_end != before.standing.grace_end {
            debug_assert!(actions.check_leases, "holders must use the grace after a restart");
            debug_assert!(self.grace_end.since(now) <= RESTART_GRACE, "the grace is bounded");
        }
        if actions.check_address {
            debug_assert!(
                self.settings.is_at_single_address && self.address.is_checked(),
                "only a single address is checked, and only after a departure"
            );
        }
    }
}
