//! What differs between a cluster and sentinels: whom a round asks, and whom it believes.

use std::time::Duration;

use tenure_core::{Timestamp, topology::HostPort};

use super::{
    limits::{GRACE, ROUND_TIMEOUT},
    messages::{Finding, Proof, Question, Reply, Source},
    sources::Sources,
};
use crate::error::NodeError;

/// Why a round begins, from the least to the most pressing reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    Routine,
    /// A request has failed or was redirected, so the last finding may be wrong.
    Failure,
    /// Requests wait, since the client is new or has been idle.
    Confirmation,
}

/// How a round ends, or what an answer outside of one has changed.
#[derive(Debug)]
pub(super) enum Verdict {
    Found(Finding),
    Failed(NodeError),
    /// The sources have said nothing that could change the last finding.
    Unchanged,
}

pub(super) trait Rules {
    /// The time between two rounds while the client is in use and nothing fails.
    fn interval(&self) -> Duration;

    /// The one command by which an idle client learns of new sources.
    fn idle_question(&self) -> Question;

    fn begin_round(&mut self, now: Timestamp, reason: Reason, sources: &mut Sources);

    /// Whether a round waits for answers. It then ends with a verdict.
    fn is_in_round(&self) -> bool;

    /// When the round stops waiting for the slower sources.
    fn deadline(&self, sources: &Sources) -> Option<Timestamp>;

    /// Whether an answer outside of a round calls for another one.
    fn wants_round(&self) -> bool {
        false
    }

    fn handle_reply(&mut self, now: Timestamp, from: &Source, reply: Reply, sources: &mut Sources);

    fn handle_failure(&mut self, from: &Source, error: NodeError);

    /// A source has announced a switch.
    fn handle_switch(&mut self, _now: Timestamp, _from: &Source, _sources: &mut Sources) {}

    /// Asks further sources if the round needs them, and judges the answers so far.
    fn advance(&mut self, now: Timestamp, sources: &mut Sources) -> Option<Verdict>;

    /// `None` if a link may connect to this server without a check. A socket has no `server`.
    fn required_proof(&self, server: Option<&HostPort>, sources: &Sources) -> Option<Proof>;
}

/// How long after its first answer a round waits for the sources that have not answered.
pub(super) fn wait_for_others(is_agreed: bool, sources: &Sources) -> Duration {
    let is_any_awaited = sources.awaited().next().is_some();
    if is_any_awaited {
        return if is_agreed { GRACE } else { ROUND_TIMEOUT };
    }
    if is_agreed { Duration::ZERO } else { GRACE }
}

/// The error to report if no source has answered: one that somebody must act on, if there is any.
pub(super) fn most_telling<'a>(errors: impl Iterator<Item = &'a NodeError>) -> Option<NodeError> {
    errors.min_by_key(|error| error.is_retryable()).cloned()
}
