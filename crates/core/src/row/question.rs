//! Checks that the first waiter's process still runs, if that waiter cannot enter the group and
//! blocks a share that could. This liveness check is called a *question*. `lib/question.lua`
//! explains the rule.

use super::{
    NodeTime, Row,
    queue::{Outbox, Parsed, parse, provisional_ms, question_mark},
};
use crate::{Channel, Token, Ttl, queue::TOMBSTONES};

/// A pending liveness check of the first waiter, which answers by repeating its request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Question {
    /// The time until the waiter is skipped, or asked again.
    pub(super) left_ms: u64,
    pub(super) is_new: bool,
}

impl Outbox<'_> {
    /// Tells a waiter to repeat its request after `after_ms`. The message names no channel as
    /// possibly frozen.
    pub(super) fn remind(&mut self, token: &str, to: Channel, after_ms: u64) {
        self.notify_watch(token, to, &Channel::no_suspect(), after_ms);
    }
}

impl Row {
    /// If the first waiter has not answered its liveness check in time, removes all waiters of its
    /// connection except the caller `me`. Returns whether the answer was overdue.
    pub(super) fn skip_if_silent(
        &mut self,
        at: NodeTime,
        entry: &[u8],
        me: Option<&Token>,
        outbox: &mut Outbox<'_>,
    ) -> bool {
        let Some(Parsed { channel, grant_ttl, .. }) = parse(entry) else { return false };
        let Some(score) = self.score(entry) else { return false };
        let mark = question_mark(entry, score);
        if self.time_to_answer(at, &mark, grant_ttl) != Some(0) {
            return false;
        }
        self.remove_suspect(Some(&channel), me, outbox);
        self.remove(&mark);
        true
    }

    /// Starts a liveness check: tells the first waiter to repeat its request, unless an earlier
    /// check is still pending. Returns the new or pending check.
    pub(super) fn question(
        &mut self,
        at: NodeTime,
        entry: &[u8],
        outbox: &mut Outbox<'_>,
    ) -> Option<Question> {
        let Parsed { token, channel, grant_ttl } = parse(entry)?;
        let score = self.score(entry)?;
        let time_at = |score| self.time_to_answer(at, &question_mark(entry, score), grant_ttl);
        let allowed_ms = provisional_ms(grant_ttl);
        // Keep a check that is still pending. If more than `allowed_ms` remains, the clock has
        // stepped back, so start a new one.
        if let Some(left_ms) = time_at(score).or_else(|| time_at(score + 1))
            && (1..=allowed_ms).contains(&left_ms)
        {
            return Some(Question { left_ms, is_new: false });
        }

        let mut raised = score + 1;
        let mut placed = raised;
        let neighbours = self.members().range((score, Vec::new())..(raised + 1, Vec::new()));
        if neighbours.count() > 1 || raised >= TOMBSTONES {
            // A check normally raises the waiter's score by one, but here that could put it behind
            // the next waiter. So lower the score instead. The mark then does not match the score,
            // so this check cannot remove the waiter.
            placed = score.saturating_sub(1);
            raised = placed + 1;
        }
        self.remove_old_tombstones(at);
        self.add(placed, entry.to_vec());
        self.add(TOMBSTONES + at.wall_us / 1_000, question_mark(entry, raised));
        outbox.remind(token, channel, AT_ONCE_MS);
        Some(Question { left_ms: allowed_ms, is_new: true })
    }

    /// Returns the milliseconds until the waiter must have answered the liveness check that `mark`
    /// records; 0 if it is overdue, and `None` without that mark.
    fn time_to_answer(&self, at: NodeTime, mark: &[u8], grant_ttl: Ttl) -> Option<u64> {
        let due = self.score(mark)?.saturating_add(provisional_ms(grant_ttl));
        Some(due.saturating_sub(TOMBSTONES + at.wall_us / 1_000))
    }
}

/// The delay that tells a waiter to repeat its request at once. No message carries a shorter one.
const AT_ONCE_MS: u64 = 1;
