//! Time limits for the answers of nodes.

use std::{sync::Arc, time::Duration};

use tenure_core::{Ttl, Waiting, loss_margin};

use super::request::AcquireRequest;
pub(super) use crate::node::MAX_LIMIT;
use crate::{
    clock,
    error::{NodeError, NodeErrorKind},
    measured::Measured,
    phrase::{phrase, verbatim},
};

/// The time limit of one attempt, and its origin.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limit {
    pub(super) span: Duration,
    source: LimitSource,
}

#[derive(Clone, Copy, Debug)]
enum LimitSource {
    Setting,
    Ttl {
        ttl: Ttl,
        /// Whether a longer TTL would raise the limit.
        grows: bool,
    },
    Wait,
}

/// Selects the fraction of the TTL that a request may take.
#[derive(Clone, Copy, Debug)]
pub(super) enum LimitRule {
    /// The longer limit, for a request whose answer is indispensable.
    Command,
    /// The shorter limit, for one node's vote in a quorum, where the other nodes can make up for
    /// one that hangs.
    Vote,
}

impl Limit {
    /// The limit of the next attempt: the lock's setting, or else computed from the TTL and the
    /// distance to the nodes. It is never longer than the rest of the wait.
    pub(super) fn of(
        request: &AcquireRequest,
        waiting: &Waiting,
        rule: LimitRule,
        round_trips: impl Iterator<Item = Duration>,
    ) -> Self {
        let own = match request.node_limit {
            Some(span) => Self { span, source: LimitSource::Setting },
            None => by_ttl(request, rule, round_trips),
        };
        let Some(deadline) = request.answer_by(waiting) else { return own };
        let left = deadline.since(clock::now()).max(LAST_TRY);
        if left < own.span { Self { span: left, source: LimitSource::Wait } } else { own }
    }

    /// Adds the length and origin of this limit to a timeout error that has no cause yet. Returns
    /// other errors unchanged.
    pub(super) fn explain(self, error: NodeError) -> NodeError {
        let is_bare = std::error::Error::source(&error).is_none();
        if error.kind() != NodeErrorKind::TimedOut || !is_bare {
            return error;
        }
        let computed = Measured(self.span);
        let limit = match self.source {
            LimitSource::Setting => format!("{:?}, the configured node limit", self.span),
            LimitSource::Ttl { ttl, grows } => {
                let hint = if grows { "; use a longer TTL or node limit" } else { "" };
                format!("{computed}, the limit for a TTL of {:?}{hint}", ttl.get())
            }
            LimitSource::Wait => format!("{computed}, the rest of the wait"),
        };
        error.with_source(format!("no answer within {limit}"))
    }
}

/// Adds the reason to the error of a node whose answer would leave less than `min_validity`.
pub(super) fn too_late(error: NodeError, min_validity: Option<Duration>) -> NodeError {
    let Some(least) = min_validity else { return error };
    error.with_source(format!(
        "too late for the configured min_validity of {least:?}; use a lower one, or a longer TTL"
    ))
}

/// Computes an attempt's time limit as a fraction of the TTL. For a distant server the limit grows
/// to several round trips, as long as a grant would still leave enough validity.
fn by_ttl(
    request: &AcquireRequest,
    rule: LimitRule,
    round_trips: impl Iterator<Item = Duration>,
) -> Limit {
    let ttl = request.settings.ttl;
    let (base, most) = match rule {
        LimitRule::Vote => (vote_limit(ttl.get()), MAX_VOTE),
        LimitRule::Command => (command_limit(ttl.get()), MAX_LIMIT),
    };
    let least = request.min_validity.unwrap_or_default().max(loss_margin(ttl));
    let of_use = ttl.validity().saturating_sub(least);
    let trips = round_trips.map(|trip| match trip {
        Duration::ZERO => UNMEASURED,
        trip => trip * TRIPS,
    });
    let trips = trips.max().unwrap_or_default().min(of_use).min(MAX_LIMIT);
    let span = base.max(trips);
    Limit { span, source: LimitSource::Ttl { ttl, grows: span < most } }
}

/// The time limit of a node for a request about a lease with this TTL.
pub(super) fn op_limit(round_trip: Duration, ttl: Ttl) -> Duration {
    let trips = round_trip * TRIPS;
    command_limit(ttl.get()).max(trips.min(MAX_LIMIT))
}

/// Whether renewals with this round trip would arrive before a lease with this TTL expires.
pub(super) fn can_be_renewed(ttl: Ttl, round_trip: Duration) -> bool {
    let sent = (ttl.validity() / 3).max(round_trip);
    sent + round_trip < ttl.validity().saturating_sub(loss_margin(ttl))
}

/// The error if the nodes are too far away for a lease with this TTL.
pub(super) fn too_far(name: &Arc<str>, ttl: Ttl, round_trip: Duration) -> NodeError {
    let wanted = Measured(round_trip * TRIPS + MIN_LIMIT * 2);
    let error_text = phrase!(
        "too_far",
        "a round trip takes {round_trip}, so a lease with a TTL of {ttl} expires before a renewal \
         is answered; use a TTL of at least {wanted}",
        round_trip = verbatim(Measured(round_trip)),
        ttl = ttl.get(),
        wanted = verbatim(wanted)
    );
    NodeError::new(name, NodeErrorKind::TooFar).with_source(error_text)
}

/// The time limit for one request to one node: a quarter of the TTL, from 50 ms to 2 s. That leaves
/// time to retry an unanswered renewal.
fn command_limit(ttl: Duration) -> Duration {
    (ttl / 4).clamp(MIN_LIMIT, MAX_LIMIT)
}

/// The limit for the vote of one of several nodes: a twentieth of the TTL, from 50 ms to 1 s, so
/// that hung nodes take little of the validity.
fn vote_limit(ttl: Duration) -> Duration {
    (ttl / 20).clamp(MIN_LIMIT, MAX_VOTE)
}

const MAX_VOTE: Duration = Duration::from_secs(1);

/// The shortest computed time limit. With less, a busy machine would time out on a healthy server.
pub(super) const MIN_LIMIT: Duration = Duration::from_millis(50);
const _: () = assert!(MIN_LIMIT.as_millis() <= MAX_VOTE.as_millis());
const _: () = assert!(MIN_LIMIT.as_millis() <= MAX_LIMIT.as_millis());

/// How many round trips a time limit allows for, since round trips vary. TCP allows for the mean
/// plus four deviations (RFC 6298).
pub(super) const TRIPS: u32 = 4;

/// The time allowed for a node whose round trip is not measured yet: two round trips to another
/// continent, to connect and to ask.
const UNMEASURED: Duration = Duration::from_millis(500);

/// The minimum limit of the last attempt of a wait. A healthy server on a busy machine answers
/// within it, and a silent one delays the caller only a little.
pub(super) const LAST_TRY: Duration = Duration::from_millis(250);
const _: () = assert!(LAST_TRY.as_millis() < MAX_LIMIT.as_millis());

/// How long a call waits for the other nodes once a majority has answered: a round trip to another
/// continent.
pub(super) const MINORITY_LIMIT: Duration = Duration::from_millis(250);

#[cfg(test)]
mod tests {
    use std::error::Error as _;

    use super::*;

    #[test]
    fn a_computed_limit_is_shown_rounded_and_a_configured_one_exactly() {
        let ttl = Ttl::new(Duration::from_secs(4)).unwrap();
        for (source, expected) in [
            (LimitSource::Setting, "1.0234s, the configured node limit"),
            (LimitSource::Ttl { ttl, grows: false }, "1.023s, the limit for a TTL of 4s"),
            (LimitSource::Wait, "1.023s, the rest of the wait"),
        ] {
            let limit = Limit { span: Duration::from_micros(1_023_400), source };
            let error = limit.explain(NodeError::new(&Arc::from("a"), NodeErrorKind::TimedOut));
            let cause = error.source().unwrap().to_string();
            assert_eq!(cause, format!("no answer within {expected}"));
        }
    }
}
