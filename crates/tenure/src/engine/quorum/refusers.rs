//! Distinguishes the short-lived keys of rival attempts from keys that stay.
//!
//! If rivals have split the votes of the fast nodes, a slow node would decide between them, and the
//! lock would work at its pace. So they give up and try again, as they do if that node is dead. But
//! a key that stays belongs to a holder or a dead client, and then only the slow node can decide.
//!
//! So an attempt waits for half as long as it has seen the keys that refuse it. Behind a key that
//! stays, the waits grow until they are long enough. Behind a rival that waits itself, they shrink.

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
    /// Records the refusals of an attempt. Returns for how long all of their keys have been seen.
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

    /// Whether the attempt was refused by keys that are too old to be the votes of rivals. A
    /// holder's keys can look like a split vote, since a late grant may have a larger fencing token
    /// than the lease.
    pub(super) fn are_lasting(&mut self, attempt: &Attempt) -> bool {
        matches!(attempt.outcome(), Some(Outcome::Held(_))) && self.record(attempt) > LONGEST_VOTE
    }
}
