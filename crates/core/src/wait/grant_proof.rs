//! When a waiter may rely on the notification of a grant, without another request.

use crate::{FencingToken, Timestamp, Ttl};

/// What an answered request proves about later grants: a grant with a larger fencing token was made
/// after that request was sent, and its TTL began after that too.
///
/// So a waiter that counts the TTL from before the request may stop too early, but never too late.
/// This needs no clock of the server. `docs/contributing/decisions.md` has the assumptions, and the
/// shortest counterexamples to simpler rules; `testing/models` searches all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrantProof {
    sent: Timestamp,
    last_fencing_token: Option<FencingToken>,
}

impl GrantProof {
    /// Creates the proof of a request that was queued at `sent`. The reply named this fencing token
    /// as the last one of the lock.
    #[must_use]
    pub const fn new(sent: Timestamp, last_fencing_token: Option<FencingToken>) -> Self {
        Self { sent, last_fencing_token }
    }

    /// Whether the waiter may rely on a grant with this fencing token, for which its entry has
    /// asked the lock's full `ttl`. Otherwise it must acquire the lock first.
    ///
    /// The waiter must also acquire first once a renewal would be due, so a handed-over lease
    /// survives as long a pause as any other. The caller must have no unanswered acquisition with
    /// the same token: it could arrive after the release, and queue again.
    #[must_use]
    pub fn covers(&self, now: Timestamp, fencing_token: FencingToken, ttl: Ttl) -> bool {
        // Without a last fencing token, the fence key of an earlier grant may have expired.
        let is_later = self.last_fencing_token.is_some_and(|last| fencing_token > last);
        is_later && now < self.sent + ttl.validity() / 3
    }

    /// The time from which the TTL of a covered grant counts.
    #[must_use]
    pub const fn sent(&self) -> Timestamp {
        self.sent
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_grant_is_valid_from_before_the_request_that_it_follows() {
        let ms = Duration::from_millis;
        let [fencing_token, larger] =
            [7, 8].map(|fencing_token| FencingToken::new(fencing_token).unwrap());
        let sent = Timestamp::from_nanos(1_000_000_000);
        let ttl = Ttl::new(ms(1_000)).unwrap();
        for (last_fencing_token, after, fencing_token, expected) in [
            (None, 0, fencing_token, false),
            (Some(fencing_token), 329, larger, true),
            (Some(fencing_token), 330, larger, false),
            (Some(fencing_token), 0, fencing_token, false),
            (Some(larger), 0, fencing_token, false),
        ] {
            let proof = GrantProof::new(sent, last_fencing_token);
            let covers = proof.covers(sent + ms(after), fencing_token, ttl);
            assert_eq!(covers, expected, "{last_fencing_token:?}, {after} ms, {fencing_token}");
        }
    }
}
