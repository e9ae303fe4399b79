//! Detects an overload, and computes the tickets of new waiters. `lib/overload.lua` explains the
//! rule.

use std::time::Duration;

use super::{NodeTime, Row};
use crate::{
    Timeouts, Token,
    overload::{
        CROWD_TIMEOUTS, MAX_HEAD_START, MAX_SPREAD, PATIENT, first_digits, millis, multiple,
    },
    queue::{DRAWS, OTHERS, OVERLOAD, TOMBSTONES, WASTED},
};

/// The last digit of the score of `OVERLOAD` while new waiters get random head starts.
const OVERLOADED: u64 = CROWD_TIMEOUTS as u64;

const WASTED_IN_A_ROW: u64 = 3;

/// How far in the future the score of `DRAWS` is set. That member is removed like an old tombstone,
/// and must outlive every ticket with a head start.
const DRAWS_MS: u64 = 160_000;
const _: () = assert!(DRAWS_MS as u128 > MAX_SPREAD.as_millis() + MAX_HEAD_START.as_millis());

impl Row {
    /// Returns the mean head start of a new waiter; `None` unless the lock is overloaded.
    pub(super) fn spread(&self, at: NodeTime) -> Option<Duration> {
        self.spread_ms(at).map(Duration::from_millis)
    }

    /// Whether new waiters get random head starts, or did within the last `MAX_SPREAD`. The recent
    /// past is included because head starts prevent the wasted grants that signal an overload. So a
    /// lasting overload switches head starts on and off.
    pub(super) fn is_overloaded(&self, at: NodeTime) -> bool {
        let mark = self.time_of(OVERLOAD);
        let ends = mark - mark % 10;
        mark % 10 == OVERLOADED && ends.abs_diff(wall_ms(at)) <= millis(MAX_SPREAD)
    }

    /// Returns the ticket for a caller that has none. `backdate_us` is how far its client asks to
    /// backdate the ticket.
    pub(super) fn new_ticket(
        &mut self,
        at: NodeTime,
        token: &Token,
        backdate_us: Option<u64>,
    ) -> u64 {
        let spread_ms = self.spread_ms(at).filter(|_| !is_patient(token.as_bytes()));
        let placed = backdate_us.map(|backdate_us| at.wall_us.saturating_sub(backdate_us));
        // Find the last waiter. Skip the placeholder for other libraries, whose score may be
        // seconds in the future.
        let last = self.entries().rfind(|(_, member)| member != OTHERS.as_bytes()).cloned();
        let drawn = match (spread_ms, placed) {
            (None, Some(placed)) => return placed,
            (None, None) => return at.wall_us.max(last.map_or(0, |(score, _)| score + 1)),
            (Some(_), Some(placed)) => placed - placed % 1_000,
            (Some(spread_ms), None) => {
                wall_ms(at).saturating_sub(head_start_ms(spread_ms, token)) * 1_000
            }
        };
        // Newcomers would keep overtaking a waiter that joined just before the overload. So move
        // the last waiter up to just behind the caller, unless it can wait long or has a head start
        // (its ticket is then a multiple of 1000).
        if let Some((score, member)) = last
            && !score.is_multiple_of(1_000)
            && score > drawn + 1_000
            && !is_patient(&member)
        {
            self.add(drawn + 1_000, member);
        }
        drawn
    }

    /// Whether the queue may have tickets with a head start. If so, each ticket that is a multiple
    /// of 1000 µs is assumed to have one.
    pub(super) fn has_draws(&self) -> bool {
        self.score(DRAWS.as_bytes()).is_some()
    }

    /// Handles a client's report of timeouts. It begins or prolongs an overload if many callers
    /// have timed out, or if `WASTED_IN_A_ROW` holders in a row ran out of time before their
    /// release.
    pub(super) fn count_timeouts(&mut self, at: NodeTime, timeouts: Timeouts, is_holder: bool) {
        let begins = match timeouts.count {
            0 => false,
            1..CROWD_TIMEOUTS => is_holder && self.count_wasted(at) == WASTED_IN_A_ROW,
            CROWD_TIMEOUTS.. => true,
        };
        if !begins {
            return;
        }
        let lasts_ms = timeouts.wait_ms().max(self.spread_ms(at).unwrap_or(0));
        self.add(mark_of(wall_ms(at) + lasts_ms, OVERLOADED), OVERLOAD.into());
        self.add(TOMBSTONES + wall_ms(at) + DRAWS_MS, DRAWS.into());
    }

    /// Resets the count of consecutive wasted grants, since a holder has finished in time.
    pub(super) fn record_finished_hold(&mut self) {
        self.remove(WASTED.as_bytes());
    }

    /// Ends an overload if nobody waits any longer.
    pub(super) fn forget_overload(&mut self) {
        if self.entries().next().is_none() {
            for member in [OVERLOAD, DRAWS, WASTED] {
                self.remove(member.as_bytes());
            }
        }
    }

    /// Records a wasted grant, whose caller ran out of time before the release. Returns how many
    /// there were in a row, up to `WASTED_IN_A_ROW`.
    fn count_wasted(&mut self, at: NodeTime) -> u64 {
        let count = (self.time_of(WASTED) % 10 + 1).min(WASTED_IN_A_ROW);
        self.add(mark_of(wall_ms(at), count), WASTED.into());
        count
    }

    fn spread_ms(&self, at: NodeTime) -> Option<u64> {
        let mark = self.time_of(OVERLOAD);
        let left_ms = mark.saturating_sub(OVERLOADED + wall_ms(at));
        // More than `MAX_SPREAD` remains only if the clock has stepped back, so ignore such an
        // overload.
        (mark % 10 == OVERLOADED && (1..=millis(MAX_SPREAD)).contains(&left_ms)).then_some(left_ms)
    }

    fn time_of(&self, member: &str) -> u64 {
        self.score(member.as_bytes()).map_or(0, |score| score.saturating_sub(TOMBSTONES))
    }
}

/// Returns a score in the range of tombstones for the time `ms`, with its last digit replaced by
/// `digit`.
const fn mark_of(ms: u64, digit: u64) -> u64 {
    TOMBSTONES + ms - ms % 10 + digit
}

/// Whether a token or an entry is that of a caller that can wait long.
fn is_patient(member: &[u8]) -> bool {
    member.starts_with(PATIENT.as_bytes())
}

/// Returns a waiter's head start in milliseconds, computed from the first digits of its lock token,
/// which are random.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    clippy::cast_sign_loss,
    reason = "it is less than a minute, and computed as in Lua"
)]
fn head_start_ms(spread_ms: u64, token: &Token) -> u64 {
    (spread_ms as f64 * multiple(first_digits(token))) as u64
}

const fn wall_ms(at: NodeTime) -> u64 {
    at.wall_us / 1_000
}
