//! What must hold for the counted replicas, whatever the server has sent. Only debug builds check
//! it.

use super::{Counted, Listing, Name, PATIENCE, Replicas, Role, Verdict, Wait, Warning};
use crate::Timestamp;

impl Replicas {
    /// Checks what holds between any two replies.
    pub(crate) fn check_state(&self, now: Timestamp) {
        // Several replicas may have left unseen, and they all have the default name.
        let is_unique = |name: &Name| {
            *name == Name::default() || self.names().filter(|other| *other == name).count() == 1
        };
        debug_assert!(self.names().all(is_unique), "a replica is counted or excused, and once");
        debug_assert!(
            self.counted.iter().all(|it| !it.is_absent || it.unheard_since.is_some()),
            "`WAIT` asks for each counted replica that is heard"
        );
        if self.lacks_wait(now) {
            debug_assert!(
                !self.must_confirm() && self.to_ask_for() == 0,
                "nothing waits for replicas while `WAIT` does not work"
            );
        }
    }

    /// Whether any replica is known by its address, which only `INFO` shows.
    pub(crate) fn has_names(&self) -> bool {
        self.names().any(Name::is_address)
    }

    /// The names of the counted and the excused replicas.
    fn names(&self) -> impl Iterator<Item = &Name> {
        self.counted().chain(self.excused.iter().map(|excuse| &excuse.name))
    }

    /// Checks that a confirmed write survives the promotion of any counted replica.
    pub(super) fn check_verdict(&self, wait: Wait, listing: &Listing<'_>, verdict: Verdict) {
        if verdict != Verdict::Confirmed {
            return;
        }
        debug_assert!(listing.role != Role::Replica, "a demoted primary confirms nothing");
        debug_assert!(!self.awaits_sentinel, "a silent sentinel may be promoting a replica");
        let count = wait.count.unwrap_or(0);
        let has_write =
            |name: &Name| name.find_in(listing).is_some_and(|it| listing.ahead_of(it) < count);
        debug_assert!(self.counted().all(has_write), "each counted replica has a confirmed write");
    }

    /// Checks the replicas that were counted `before` a `WAIT` was judged, and no longer are. Only
    /// one on trial may go at once and without a warning, unless `WAIT` does not work.
    pub(super) fn check_given_up(
        &self,
        now: Timestamp,
        wait: Wait,
        before: &[Counted],
        warning: Option<&Warning>,
    ) {
        if self.lacks_wait(now) {
            return;
        }
        let is_gone = |replica: &&Counted| self.counted().all(|name| *name != replica.name);
        for replica in before.iter().filter(|it| !it.is_on_trial).filter(is_gone) {
            debug_assert!(
                matches!(warning, Some(Warning::GaveUp(names)) if names.contains(&replica.name)),
                "a warning names each replica that is given up"
            );
            let signs = [replica.failing_since, replica.unheard_since];
            let first_sign = signs.into_iter().flatten().fold(wait.sent.min(now), Timestamp::min);
            let latest = wait.connected.map_or(now, |connected| connected.max(now));
            debug_assert!(latest.since(first_sign) >= PATIENCE, "no replica is given up early");
        }
    }
}
