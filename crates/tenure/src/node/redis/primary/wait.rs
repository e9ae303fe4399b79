//! Writes `WAIT`, and judges its answer. With `?replicas=N`, that many must confirm each write.

use std::time::Duration;

use bytes::BytesMut;
use tenure_core::{
    Timestamp,
    primary::{Look, LookReply, Scope},
    replicas::{Verdict, Wait},
    script::Answer,
};

use super::{KnownPrimary, look, messages};
use crate::{
    error::{NodeError, NodeErrorKind},
    node::redis::resp::{self, Incoming},
};

/// A `WAIT` that was written, and what has come back so far.
#[derive(Debug)]
pub(in crate::node::redis) struct OpenWait {
    wait: Wait,
    has_look: bool,
    /// The server's error reply to the `WAIT`.
    refusal: Option<NodeError>,
}

impl OpenWait {
    /// Whether a look follows the `WAIT`.
    pub(in crate::node::redis) const fn has_look(&self) -> bool {
        self.has_look
    }
}

/// What follows from an answered `WAIT`.
#[derive(Debug, Default)]
pub(in crate::node::redis) struct Judgement {
    /// Why the writes may not be reported.
    pub(in crate::node::redis) error: Option<NodeError>,
    /// Whether the server may have been replaced, so that a new connection would lead elsewhere.
    pub(in crate::node::redis) is_in_doubt: bool,
    /// Whether the other connections may lead to a former primary.
    pub(in crate::node::redis) must_others_leave: bool,
}

impl KnownPrimary {
    /// Writes a `WAIT`, and the look behind it if that needs one. [`Wait`] describes the times.
    pub(in crate::node::redis) fn write_wait(
        &self,
        now: Timestamp,
        connected: Option<Timestamp>,
        timeout: Duration,
        round_trip: Duration,
        out: &mut BytesMut,
    ) -> OpenWait {
        let next = self.rule.borrow().next_wait(timeout);
        let asked = self.fixed.map_or(next.asked, |count| count as usize);
        let has_look = self.is_counted() && next.has_look;
        let mut digits = [itoa::Buffer::new(); 2];
        let [number, ms] = &mut digits;
        let ms = ms.format(next.timeout.as_millis());
        resp::encode(out, &[b"WAIT", number.format(asked).as_bytes(), ms.as_bytes()]);
        if has_look {
            look::write(Scope::Replication, out);
        }
        let timeout = next.timeout;
        let wait = Wait { asked, timeout, sent: now, connected, round_trip, count: None };
        OpenWait { wait, has_look, refusal: None }
    }

    /// Records the answer to a `WAIT`. Returns `false` if the message cannot be that answer.
    pub(in crate::node::redis) fn record_answer(
        &self,
        open: &mut OpenWait,
        answer: &Incoming,
    ) -> bool {
        match answer {
            Incoming::Reply(Answer::Int(count)) => open.wait.count = usize::try_from(*count).ok(),
            Incoming::Error(error_text) => open.refusal = Some(self.server.refusal(error_text)),
            _ => return false,
        }
        true
    }

    /// Judges an answered `WAIT` that follows a write. `reply` is that to the look behind it.
    pub(in crate::node::redis) fn judge(
        &self,
        now: Timestamp,
        open: OpenWait,
        reply: Option<LookReply>,
    ) -> Judgement {
        let delay = now.since(open.wait.sent).saturating_sub(open.wait.round_trip);
        let judgement = if self.is_counted() {
            self.judge_counted(now, open, reply)
        } else {
            Judgement { error: self.error_of_fixed(open), ..Judgement::default() }
        };
        self.last_delay.set(judgement.error.is_none().then_some(delay));
        judgement
    }

    fn judge_counted(
        &self,
        now: Timestamp,
        OpenWait { wait, refusal, .. }: OpenWait,
        reply: Option<LookReply>,
    ) -> Judgement {
        if let Some(refusal) = refusal
            && refusal.kind() == NodeErrorKind::NoPermission
            && wait.asked > 0
            && self.must_confirm()
            && !self.surroundings.has_granted()
        {
            return Judgement {
                error: Some(messages::denied_wait(refusal)),
                ..Judgement::default()
            };
        }
        let sent = wait.sent;
        let look =
            reply.map(|reply| Look { scope: Scope::Replication, sent, reply, statistics: None });
        let mut verdict = Verdict::Lagging;
        let actions = self.learn(|rule| {
            let judged = rule.judge(now, wait, look.as_ref(), || self.surroundings.witness());
            verdict = judged.0;
            judged.1
        });
        let error = || {
            let count = wait.count.unwrap_or(0);
            self.unconfirmed().with_source(format!("{count} of {}", wait.asked))
        };
        Judgement {
            error: (verdict != Verdict::Confirmed).then(error),
            is_in_doubt: verdict == Verdict::InDoubt,
            must_others_leave: actions.leave,
        }
    }

    fn error_of_fixed(&self, OpenWait { wait, refusal, .. }: OpenWait) -> Option<NodeError> {
        let count = wait.count.unwrap_or(0);
        match refusal {
            Some(error) if error.is_retryable() => Some(error),
            Some(error) => Some(messages::refused_wait(error)),
            None if count >= wait.asked => None,
            None => {
                let error_text = format!("{count} of the {} that its address asks for", wait.asked);
                Some(self.server.error(NodeErrorKind::NotAcknowledged).with_source(error_text))
            }
        }
    }
}
