//! When a waiter may rely on the notification of a grant, without another request.

use crate::{FencingToken, Timestamp, Ttl};

/// What an answered request proves about later grants: a grant with a larger number was made
/// after that request was sent, and its TTL began after that too.
///
/// So a waiter that counts the TTL from before the request may stop too early, but never too late.
/// This needs no clock of the server. `docs/contributing/decisions.md` has the assumptions, and the
/// shortest counterexamples to simpler rules; `testing/models` searches all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrantProof {
    sent: Timestamp,
    last_number: Option<FencingToken>,
}

impl GrantProof {
    /// Creates the proof of a request that was queued at `sent`. The reply named this number as
    /// the last one of the lock.
    #[must_use]
    pub const fn new(sent: Timestamp, last_number: Option<FencingToken>) -> Self {
        Self { sent, last_number }
    }

    /// Whether the waiter may rely on a grant with this number, for which its entry has asked the
    /// lock's full `ttl`. Otherwise it must acquire the lock first.
    ///
    /// That is also so once a renewal would be due, so a handed-over lease outlasts the same pause
    /// as any other. The caller must have no unanswered acquisition with the same token: it could
    /// arrive after the release, and queue again.
    #[must_use]
    pub fn covers(&self, now: Timestamp, number: FencingToken, ttl: Ttl) -> bool {
        // Without a last number, the fence key of an earlier grant may have expired.
        let is_later = self.last_number.is_some_and(|last| number > last);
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
        let [number, larger] = [7, 8].map(|number| FencingToken::new(number).unwrap());
        let sent = Timestamp::from_nanos(1_000_000_000);
        let ttl = Ttl::new(ms(1_000)).unwrap();
        for (last_number, after, number, expected) in [
            (None, 0, number, false),
            (Some(number), 329, larger, true),
            (Some(number), 330, larger, false),
            (Some(number), 0, number, false),
            (Some(larger), 0, number, false),
        ] {
            let proof = GrantProof::new(sent, last_number);
            let covers = proof.covers(sent + ms(after), number, ttl);
            assert_eq!(covers, expected, "{last_number:?}, {after} ms, {number}");
        }
    }
}
