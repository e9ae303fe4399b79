//! The turns of other libraries: their clients poll for the lock, and have no place in the queue.

use super::{
    NodeTime, Row, Stored, StoredValue,
    queue::{Outbox, tombstone},
};
use crate::{
    Held, Holder, Ticket, Token, TtlLeft,
    queue::{
        FIRST_TICKET, INVITATION_REST_US, MAX_KEPT_US, MAX_REST_US, MIN_REST_US, OTHERS,
        TOMBSTONE_MS, TOMBSTONES, TURN_MS, WAITERS_BETWEEN,
    },
};

impl Row {
    /// Plans the next turn of other libraries, since a client of one has the lock. It comes behind
    /// the next two waiters. `again`: a waiter has lost the lock to them again. Then our waiters
    /// get as much time before that turn as they have kept the lock, up to a second.
    pub(super) fn plan_turn_of_others(&mut self, at: NodeTime, again: bool) {
        let now = at.wall_us;
        let turn = self.score(OTHERS.as_bytes()).filter(|score| *score >= FIRST_TICKET);
        let turn = match turn.zip(self.score(&seen())) {
            Some(_) if !again => return,
            Some((turn, seen)) => {
                let kept = now.saturating_sub(seen.saturating_sub(TOMBSTONES) * 1_000);
                (turn.max(now - kept) + 2 * kept).min(now + MAX_KEPT_US)
            }
            None => {
                self.remove(OTHERS.as_bytes());
                let waiters = self.members().range(..(TOMBSTONES, Vec::new()));
                waiters.take(WAITERS_BETWEEN).last().map_or(0, |(score, _)| *score + 1)
            }
        };
        self.add(turn.min(Ticket::LAST.get()), OTHERS.as_bytes().to_vec());
        self.add(TOMBSTONES + now / 1_000, seen());
    }

    /// Forgets other libraries if nobody waits any longer: they need no turn.
    pub(super) fn forget_others(&mut self) {
        let mut members = self.members().iter();
        let are_first = members.next().is_some_and(|(_, first)| first == OTHERS.as_bytes());
        if are_first && members.next().is_none_or(|(score, _)| *score >= TOMBSTONES) {
            self.remove(OTHERS.as_bytes());
            self.remove(&seen());
        }
    }

    /// Leaves the lock free for other libraries for a moment, in case any of them polls for it.
    /// Returns false if they get turns in any case, or nobody waits.
    pub(super) fn invite_others(&mut self, at: NodeTime, ms: u64, outbox: &mut Outbox<'_>) -> bool {
        let is_useful = ms > 0
            && self.score(OTHERS.as_bytes()).is_none()
            && self.name_successor_watch(None, ms, outbox);
        if is_useful {
            self.add(at.wall_us / 1_000 + ms, OTHERS.as_bytes().to_vec());
            self.keep_queue(at, 0);
        }
        is_useful
    }

    /// Begins or continues the turn of other libraries, which is first in the queue with this
    /// score: their place, or the end of a turn that has begun. Returns how long the lock stays
    /// free for them, in milliseconds. `None` if it need not.
    pub(super) fn turn_of_others(
        &mut self,
        at: NodeTime,
        score: u64,
        me: Option<&Token>,
        outbox: &mut Outbox<'_>,
    ) -> Option<u64> {
        let now_ms = at.wall_us / 1_000;
        let last_seen = self.score(&seen());
        let ends = if score >= FIRST_TICKET {
            // Without it, this was the pause after an invitation.
            last_seen?;
            if !self.name_successor_watch(me, TURN_MS, outbox) {
                self.remove(&seen());
                return None;
            }
            now_ms + TURN_MS
        } else if score > now_ms {
            score
        } else {
            // No waiter has seen any of them take the lock. Those that come often get their next
            // turn soon, and after a minute without any they get none.
            let age_ms = last_seen.map(|seen| (TOMBSTONES + now_ms).saturating_sub(seen));
            let pause = match age_ms.filter(|age| *age < TOMBSTONE_MS) {
                Some(age_ms) => (age_ms * 1_000).clamp(MIN_REST_US, MAX_REST_US),
                None => {
                    self.remove(&seen());
                    INVITATION_REST_US
                }
            };
            let next = (at.wall_us + pause).min(Ticket::LAST.get());
            self.add(next, OTHERS.as_bytes().to_vec());
            return None;
        };
        self.add(ends, OTHERS.as_bytes().to_vec());
        self.keep_queue(at, 0);
        Some(ends - now_ms)
    }
}

/// The answer to a client that asks for the lock during their turn.
pub(super) fn held_by_others(left_ms: u64) -> Held {
    let ttl_left = TtlLeft::Ends(std::time::Duration::from_millis(left_ms));
    Held { holder: Holder::from_value(OTHERS.as_bytes()), ttl_left }
}

/// Whether no client of ours holds the lock: our tokens have an `@` behind 32 digits.
pub(super) fn is_of_others(lock: &Stored) -> bool {
    matches!(&lock.value, StoredValue::Bytes(value) if value.get(32) != Some(&b'@'))
}

/// Records when the lock was last seen held by another library, like a tombstone.
fn seen() -> Vec<u8> {
    tombstone(OTHERS)
}
