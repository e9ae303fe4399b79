//! How far the server is behind with its answers.
//!
//! A request that has timed out stays in a slow server's backlog. Until it is answered, the link
//! holds back acquisitions that would time out as well, and the engine does not resend releases.

use std::time::Duration;

use tenure_core::{LockKey, Timestamp, script::Answer};

use super::{Expected, Link, LinkState, Notice, OpenLink, Session};
use crate::node::{
    Backlog,
    redis::resp::{self, Incoming},
};

/// Tracks whether the round-trip time stays constant even while callers pause. That tells a slow
/// network route from a backlog: a backlog can be constant too, if clients wait for each answer,
/// but it changes once they pause.
#[derive(Debug, Default)]
struct SteadyRtt {
    took: Duration,
    /// When the first probe was sent for a paused caller, since the round-trip time last changed.
    paused_since: Option<Timestamp>,
    has_outlasted_pause: bool,
}

impl SteadyRtt {
    fn record_answer(&mut self, now: Timestamp, took: Duration) {
        if took.abs_diff(self.took) > self.deviation() {
            *self = Self { took, ..Self::default() };
        }
        self.has_outlasted_pause =
            self.paused_since.is_some_and(|since| now >= since + MEASUREMENT_INTERVAL);
    }

    /// Whether the round-trip time has stayed constant through a pause of the callers. `longest` is
    /// the last round-trip time, or the age of the oldest unanswered command if that is greater.
    fn is_steady(&self, longest: Duration) -> bool {
        self.has_outlasted_pause && longest <= self.took + self.deviation()
    }

    fn deviation(&self) -> Duration {
        (self.took / 8).min(MAX_DEVIATION)
    }
}

/// The timing of the last answer on one connection.
#[derive(Debug, Default)]
pub(super) struct LastAnswer {
    at: Timestamp,
    /// When the current series of late answers began. `None` if the last answer was on time.
    late_since: Option<Timestamp>,
    /// Whether even a command written after `late_since` was answered late. That rules out a single
    /// stall, which delays only the commands written before its end.
    is_lasting: bool,
    steady: SteadyRtt,
}

/// The state of the `EXISTS` probes, which show how long an answer takes, and whether a lock is
/// free.
#[derive(Debug, Default)]
pub(super) struct Measurements {
    pub(super) wanted: Option<LockKey>,
    next: Timestamp,
    /// The last lock that was found free, and when.
    free: Option<(LockKey, Timestamp)>,
}

impl Link {
    pub(in crate::node::redis) fn round_trip(&self) -> Duration {
        self.state.rtt.smoothed
    }

    /// The round-trip time without any backlog at the server, or zero before the first answer.
    pub(in crate::node::redis) fn min_round_trip(&self) -> Duration {
        self.state.rtt.min().unwrap_or_default()
    }

    /// Returns how far the server is behind, and when `key` was last found free. `resumed` is when
    /// this process last resumed after being frozen. Waiting before then is not counted, since the
    /// answer may have arrived unread.
    pub(in crate::node::redis) fn backlog(
        &self,
        now: Timestamp,
        resumed: Timestamp,
        key: &LockKey,
    ) -> Backlog {
        let Some(session) = &self.session else {
            return Backlog { is_silent: true, ..Backlog::default() };
        };
        let free = self.state.measurements.free.as_ref().filter(|(free, _)| free == key);
        Backlog { free_at: free.map(|(_, at)| *at), ..backlog(now, resumed, &self.state, session) }
    }

    /// Whether the server is slow, and has yet to answer a request that has timed out.
    pub(in crate::node::redis) fn is_backlogged(&self, now: Timestamp) -> bool {
        self.session.as_ref().is_some_and(|session| is_backlogged(now, &self.state, session))
    }
}

impl OpenLink<'_> {
    /// When a backlogged server would answer a request that is written now.
    pub(super) fn backlog_end(&self) -> Option<Timestamp> {
        let is_backlogged = is_backlogged(self.now, self.link, self.session);
        is_backlogged
            .then(|| self.now + longest_wait(self.now, self.link.resumed, self.link, self.session))
    }

    pub(super) const fn was_last_answer_late(&self) -> bool {
        self.session.last_answer.late_since.is_some()
    }

    /// For how long an answer has been due, and none has come.
    pub(super) fn silence(&self) -> Duration {
        silence(self.now, self.session)
    }

    /// Records the write time of the commands that the socket has just been given, and marks the
    /// requests still queued as having waited. `clock` returns the time after the write.
    pub(in crate::node::redis) fn record_written(&mut self, clock: impl Fn() -> Timestamp) {
        self.session.in_flight.record_written(self.now, clock);
        for request in &mut self.link.queue {
            request.route.has_waited = true;
        }
    }

    /// Records the round-trip time of the command that the last message has answered, if any. A
    /// command written before `measures_from` is not measured, since its time says nothing about
    /// the server.
    pub(super) fn record_answer_time(&mut self, measures_from: Timestamp, is_look: bool) {
        let Some(written) = self.session.in_flight.take_answered() else { return };
        let last = &mut self.session.last_answer;
        let earlier = last.late_since;
        last.at = self.now;
        let took = self.now.since(written);
        let is_late = self.link.rtt.delay_of(took) > Backlog::LONG_DELAY;
        if written >= measures_from {
            // A look travels with a request, whose round trip would otherwise count twice.
            if !is_look {
                self.link.rtt.record(self.now, took);
            }
            last.late_since = is_late.then_some(earlier.unwrap_or(self.now));
            last.is_lasting = last.late_since.is_some_and(|since| written >= since);
            last.steady.record_answer(self.now, took);
        }
        if is_late || earlier.is_some() {
            // Announce the change, since releases may be waiting for the backlog to end.
            self.link.notify(Notice::StatusChanged);
        }
    }

    /// Sends the requested `EXISTS` probe, which measures the server's delay, unless other commands
    /// are unanswered. Probes are `MEASUREMENT_INTERVAL` apart, but one may come sooner to find out
    /// whether a late answer was only a single stall.
    pub(super) fn measure_backlog(&mut self) {
        let Some(key) = self.link.measurements.wanted.take() else { return };
        let may_be_stall = self.was_last_answer_late() && !self.session.last_answer.is_lasting;
        let is_due = self.now >= self.link.measurements.next;
        if self.session.in_flight.is_empty() && (is_due || may_be_stall) {
            self.link.measurements.next = self.now + MEASUREMENT_INTERVAL;
            self.session.last_answer.steady.paused_since.get_or_insert(self.now);
            resp::encode(&mut self.session.out, &[b"EXISTS", key.as_bytes()]);
            self.session.in_flight.push(Expected::Measurement(key));
        }
    }

    /// Records the lock as free if `EXISTS` has found no key. An error reply is ignored, since it
    /// measures the delay just as well.
    pub(super) fn handle_measurement(&mut self, key: LockKey, incoming: &Incoming) {
        if matches!(incoming, Incoming::Reply(Answer::Int(0))) {
            self.link.measurements.free = Some((key, self.now));
        }
    }
}

fn backlog(now: Timestamp, resumed: Timestamp, link: &LinkState, session: &Session) -> Backlog {
    let last = &session.last_answer;
    let longest = longest_wait(now, resumed, link, session);
    Backlog {
        delay: link.rtt.delay_of(longest),
        is_lasting: last.is_lasting,
        is_steady: last.late_since.is_some() && last.steady.is_steady(longest),
        is_silent: session.accepted.is_none()
            || silence(now, session) > 2 * link.rtt.latest + Backlog::LONG_DELAY,
        free_at: None,
    }
}

/// How long the last answer has taken, or the next one is taking.
fn longest_wait(
    now: Timestamp,
    resumed: Timestamp,
    link: &LinkState,
    session: &Session,
) -> Duration {
    let oldest = session.in_flight.first_written().map(|written| now.since(written.max(resumed)));
    link.rtt.latest.max(oldest.unwrap_or_default())
}

/// Whether the server is slow, and has yet to answer a request that has timed out. Always false in
/// a quorum: the client does not wait for a slow member, but should still send it requests, so that
/// it gets the keys.
fn is_backlogged(now: Timestamp, link: &LinkState, session: &Session) -> bool {
    !link.purpose.is_vote
        && backlog(now, link.resumed, link, session).is_long()
        && session.in_flight.requests().any(|request| now >= request.deadline)
}

fn silence(now: Timestamp, session: &Session) -> Duration {
    let since = session.in_flight.first_written().map(|it| it.max(session.last_answer.at));
    since.map_or(Duration::ZERO, |since| now.since(since))
}

/// The most by which round-trip times may differ and still count as steady: the jitter of a usual
/// route. A backlog of seconds changes by more from one answer to the next.
const MAX_DEVIATION: Duration = Duration::from_millis(50);

/// The time between two probes of a slow server. A recovery is noticed within five seconds, and
/// hundreds of clients can probe this often.
const MEASUREMENT_INTERVAL: Duration = Duration::from_secs(4);
