//! The turns of other libraries: short periods in which the lock stays free for their clients,
//! which poll and do not queue.

use super::{
    NodeTime, Row, Stored, StoredValue,
    queue::{Outbox, tombstone},
};
use crate::{
    Held, Holder, OtherLibraries, Ticket, Token, TtlLeft,
    queue::{
        FIRST_TICKET, MAX_KEPT_US, MAX_REST_US, MIN_REST_US, OTHERS, TOMBSTONE_MS, TOMBSTONES,
        TURN_MS, UNSEEN_REST_US, WAITERS_BETWEEN,
    },
};

impl Row {
    /// Schedules a turn of other libraries (a time in which the lock is left free for them), since
    /// one of their clients holds the lock. The turn comes after the first two waiters. `again`
    /// means that a waiter has found them holding the lock once more. A scheduled turn is then
    /// postponed by as long as they have kept the lock, up to a second.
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

    /// Removes the queue's placeholder for other libraries if no waiter is left, since the lock
    /// will then become free anyway.
    pub(super) fn forget_others(&mut self) {
        let mut members = self.members().iter();
        let are_first = members.next().is_some_and(|(_, first)| first == OTHERS.as_bytes());
        if are_first && members.next().is_none_or(|(score, _)| *score >= TOMBSTONES) {
            self.remove(OTHERS.as_bytes());
            self.remove(&seen());
        }
    }

    /// After a hand-over, schedules a time at which the lock is left free for other libraries,
    /// unless one is scheduled. It is cancelled when the queue empties, so it takes effect only if
    /// the lock stays busy until then.
    pub(super) fn plan_first_turn(&mut self, at: NodeTime, others: OtherLibraries) {
        let rest_us = match others {
            OtherLibraries::Absent => return,
            OtherLibraries::Present => MIN_REST_US,
            OtherLibraries::Unknown => UNSEEN_REST_US,
        };
        if self.score(OTHERS.as_bytes()).is_none() {
            self.plan_turn(at, rest_us);
            self.keep_queue(at, 0);
        }
    }

    /// Schedules when the lock is next left free for other libraries, after no waiter saw them take
    /// it this time. The more recently they were seen holding it, the sooner that is. A sighting
    /// older than a minute is forgotten.
    fn plan_next_turn(&mut self, at: NodeTime, others: OtherLibraries) {
        let now_ms = at.wall_us / 1_000;
        let age_ms = self.score(&seen()).map(|seen| (TOMBSTONES + now_ms).saturating_sub(seen));
        let rest_us = match age_ms {
            Some(age_ms) if age_ms < TOMBSTONE_MS => {
                (age_ms * 1_000).clamp(MIN_REST_US, MAX_REST_US)
            }
            _ => {
                self.remove(&seen());
                if others == OtherLibraries::Present { MAX_REST_US } else { UNSEEN_REST_US }
            }
        };
        self.plan_turn(at, rest_us);
    }

    fn plan_turn(&mut self, at: NodeTime, after_us: u64) {
        self.add((at.wall_us + after_us).min(Ticket::LAST.get()), OTHERS.as_bytes().to_vec());
    }

    /// Leaves the lock free for other libraries, whose placeholder was first in the queue. `score`
    /// is the placeholder's ticket or, if the free period has already begun, its end. Returns how
    /// long the lock stays free, in milliseconds, or `None` if it need not stay free.
    pub(super) fn turn_of_others(
        &mut self,
        at: NodeTime,
        score: u64,
        me: Option<&Token>,
        outbox: &mut Outbox<'_>,
    ) -> Option<u64> {
        let others = outbox.policy.other_libraries;
        if others == OtherLibraries::Absent {
            return None;
        }
        let now_ms = at.wall_us / 1_000;
        let ends = if score >= FIRST_TICKET {
            // If the lock was already free, other libraries have had their chance. Then skip their
            // turn, unless a waiter has seen one of them hold the lock.
            if self.score(&seen()).is_none() && self.lock.is_none() {
                return None;
            }
            if !self.name_successor_watch(me, TURN_MS, outbox) {
                self.remove(&seen());
                return None;
            }
            now_ms + TURN_MS
        } else if score > now_ms {
            score
        } else {
            self.plan_next_turn(at, others);
            return None;
        };
        self.add(ends, OTHERS.as_bytes().to_vec());
        self.keep_queue(at, 0);
        Some(ends - now_ms)
    }
}

/// Returns the placeholder holder that a client is told about while the lock is left free for other
/// libraries.
pub(super) fn held_by_others(left_ms: u64) -> Held {
    let ttl_left = TtlLeft::Ends(std::time::Duration::from_millis(left_ms));
    Held { holder: Holder::from_value(OTHERS.as_bytes()), ttl_left }
}

/// Whether the lock's key holds a string of another library. Our tokens have an `@` after 32
/// digits.
pub(super) fn is_of_others(lock: &Stored) -> bool {
    matches!(&lock.value, StoredValue::Bytes(value) if value.get(32) != Some(&b'@'))
}

/// Returns the queue member whose score records when a waiter last saw another library hold the
/// lock. It has the form of a tombstone.
fn seen() -> Vec<u8> {
    tombstone(OTHERS)
}
