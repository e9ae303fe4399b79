//! Distinguishes the short-lived keys of rival attempts from keys that stay.
//!
//! If rival attempts have split the votes of the fast nodes, waiting for a slow node to decide
//! would make the lock as slow as that node. So the rivals give up and retry, as if that node were
//! dead. But a key that stays belongs to a holder or a dead client, and then only the slow node can
//! decide.
//!
//! So an attempt waits for the slow node for half as long as the keys that refuse it have been
//! seen. If the keys stay, the waits grow with each retry until they are long enough. If they
//! belong to a rival that waits in the same way, the waits shrink.

use std::time::Duration;

use tenure_core::{Attempt, FencingToken, Holder, Outcome, Timestamp, Vote};

/// How long the key of a failed attempt may stay until its undo arrives: a round trip to another
/// continent. An older key belongs to a holder or a dead client.
const LONGEST_VOTE: Duration = Duration::from_millis(250);

/// The last key for which each node has refused an attempt of one acquisition.
#[derive(Debug, Default)]
pub(super) struct Refusers(Vec<Option<Refuser>>);

#[derive(Debug)]
struct Refuser {
    holder: Holder,
    /// The node's last fencing token at the refusal. It tells apart the attempts of one client,
    /// which all show the same holder.
    last_fencing_token: Option<FencingToken>,
    since: Timestamp,
}

impl Refusers {
    /// Records the keys that have refused an attempt. Returns how long before this attempt the
    /// newest of them was first seen.
    pub(super) fn record(&mut self, attempt: &Attempt) -> Duration {
        self.0.resize_with(attempt.node_states().len(), || None);
        let mut newest = Timestamp::default();
        for (known, state) in self.0.iter_mut().zip(attempt.node_states()) {
            let Some(Vote::Refused { held, last_fencing_token }) = state.vote() else { continue };
            known.take_if(|it| {
                it.holder != held.holder || it.last_fencing_token != *last_fencing_token
            });
            let refuser = known.get_or_insert_with(|| Refuser {
                holder: held.holder.clone(),
                last_fencing_token: *last_fencing_token,
                since: attempt.sent(),
            });
            newest = newest.max(refuser.since);
        }
        attempt.sent().since(newest)
    }

    /// Whether the attempt was refused by keys that are too old to belong to rival attempts. This
    /// tells a real holder from a split vote: a holder's keys can look like several rivals', since
    /// a node that granted late may show a larger fencing token than the others.
    pub(super) fn are_lasting(&mut self, attempt: &Attempt) -> bool {
        matches!(attempt.outcome(), Some(Outcome::Held(_))) && self.record(attempt) > LONGEST_VOTE
    }
}
