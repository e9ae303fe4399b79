//! When a waiter may rely on the notification of a grant, without another request.

use crate::{FencingToken, Timestamp, Ttl};

/// Evidence of when a handed-over lease began. It holds the time at which a waiter's request was
/// queued, and the last fencing token in the reply. Any grant with a larger fencing token was made
/// later, so its TTL also began after that time.
///
/// So a waiter that counts the TTL from that time may stop using the lock too early, but never too
/// late. The server's clock is not needed. `docs/contributing/decisions.md` has the assumptions,
/// and the shortest counterexamples to simpler rules; `testing/models` checks the rules
/// exhaustively.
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

    /// Whether the waiter may use a grant with this fencing token on the notification alone. Its
    /// queue entry must have asked for the lock's full `ttl`. If this is false, the waiter must
    /// first confirm the grant with an acquisition.
    ///
    /// It is also false once a renewal would be due, so that a handed-over lease starts with as
    /// much time in reserve as any other. The caller must have no unanswered acquisition with the
    /// same token, which could arrive after the release and join the queue again.
    #[must_use]
    pub fn covers(&self, now: Timestamp, fencing_token: FencingToken, ttl: Ttl) -> bool {
        // If the reply had no last fencing token, the grant may be an earlier one whose fence key
        // had expired. So it is not covered.
        let is_later = self.last_fencing_token.is_some_and(|last| fencing_token > last);
        is_later && now < self.sent + ttl.validity() / 3
    }

    /// The time from which to count the TTL of a grant that `covers` accepts.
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
