//! Finding out whether the first waiter runs, while it does not fit and a share behind it does.
//! `lib/question.lua` explains the rule.

use super::{
    NodeTime, Row,
    queue::{Outbox, Parsed, parse, provisional_ms, question_mark},
};
use crate::{Channel, Token, Ttl, queue::TOMBSTONES};

/// A question to the first waiter.
#[derive(Clone, Copy, Debug)]
pub(super) struct Question {
    /// The time until the waiter is skipped, or asked again.
    pub(super) left_ms: u64,
    pub(super) is_new: bool,
}

impl Outbox<'_> {
    /// Tells a waiter to ask again after this time, without a suspect.
    pub(super) fn remind(&mut self, token: &str, to: Channel, after_ms: u64) {
        self.notify_watch(token, to, &Channel::no_suspect(), after_ms);
    }
}

impl Row {
    /// Removes the first waiter if its answer is overdue, and all other waiters of its connection.
    /// Returns whether it was overdue.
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

    /// Tells the first waiter to ask again, at most once in the time that it has to answer.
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
        // More remains only if the clock has stepped back.
        if let Some(left_ms) = time_at(score).or_else(|| time_at(score + 1))
            && (1..=allowed_ms).contains(&left_ms)
        {
            return Some(Question { left_ms, is_new: false });
        }

        let mut raised = score + 1;
        let mut placed = raised;
        let neighbours = self.members().range((score, Vec::new())..(raised + 1, Vec::new()));
        if neighbours.count() > 1 || raised >= TOMBSTONES {
            // With a tie, the next waiter might come first. This round gives the waiter a lower
            // ticket, and counts as answered.
            placed = score.saturating_sub(1);
            raised = placed + 1;
        }
        self.remove_old_tombstones(at);
        self.add(placed, entry.to_vec());
        self.add(TOMBSTONES + at.wall_us / 1_000, question_mark(entry, raised));
        outbox.remind(token, channel, AT_ONCE_MS);
        Some(Question { left_ms: allowed_ms, is_new: true })
    }

    /// The milliseconds until the answer to the question with this mark is due; 0 from then on.
    fn time_to_answer(&self, at: NodeTime, mark: &[u8], grant_ttl: Ttl) -> Option<u64> {
        let due = self.score(mark)?.saturating_add(provisional_ms(grant_ttl));
        Some(due.saturating_sub(TOMBSTONES + at.wall_us / 1_000))
    }
}

/// The shortest time that a message to a successor watch names.
const AT_ONCE_MS: u64 = 1;
