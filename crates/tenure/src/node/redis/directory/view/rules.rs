//! What differs between a cluster and sentinels: whom a round asks, and whom it believes.

use std::time::Duration;

use tenure_core::{Timestamp, replicas::Witness, topology::HostPort};

use super::{
    limits::{GRACE, ROUND_TIMEOUT},
    messages::{Finding, Proof, Question, Reply, Source},
    sources::Sources,
};
use crate::error::NodeError;

/// Why a round (a topology refresh) begins, from the least to the most pressing reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    Routine,
    /// A request has failed or was redirected, so the last finding may be wrong.
    Failure,
    /// Requests are waiting for the result, since the client is new or has been idle.
    Confirmation,
}

/// The outcome of a topology refresh, or of an answer that arrived between two refreshes.
#[derive(Debug)]
pub(super) enum Verdict {
    Found(Finding),
    Failed(NodeError),
    /// The sources have said nothing that could change the last finding.
    Unchanged,
}

pub(super) trait Rules {
    /// The current time between two topology refreshes of a client that is in use, unless an early
    /// one is requested.
    fn interval(&self) -> Duration;

    /// The question that an idle client asks periodically, to learn of new cluster nodes or
    /// sentinels.
    fn idle_question(&self) -> Question;

    fn begin_round(&mut self, now: Timestamp, reason: Reason, sources: &mut Sources);

    /// Whether a round is waiting for answers. Such a round always ends with a `Verdict`.
    fn is_in_round(&self) -> bool;

    /// When the round stops waiting for the slower sources.
    fn deadline(&self, sources: &Sources) -> Option<Timestamp>;

    /// Whether an answer that arrived after the last topology refresh calls for another refresh.
    fn wants_round(&self) -> bool {
        false
    }

    fn handle_reply(&mut self, now: Timestamp, from: &Source, reply: Reply, sources: &mut Sources);

    fn handle_failure(&mut self, from: &Source, error: NodeError);

    /// Handles a source's announcement of a failover.
    fn handle_switch(&mut self, _now: Timestamp, _from: &Source, _sources: &mut Sources) {}

    /// Asks further sources if the round needs them, and judges the answers so far.
    fn advance(&mut self, now: Timestamp, sources: &mut Sources) -> Option<Verdict>;

    /// When the sources have last heard from a primary, if they watch it.
    fn witness_of(&self, _now: Timestamp, _primary: &HostPort, _sources: &Sources) -> Witness {
        Witness::Nobody
    }

    /// Returns the identity that a server must show, or `None` if a link may connect to it without
    /// a check. `server` is `None` for a Unix socket.
    fn required_proof(&self, server: Option<&HostPort>, sources: &Sources) -> Option<Proof>;
}

/// How long after its first answer a topology refresh waits for the servers that have not answered.
/// `is_agreed` says that enough of them already agree.
pub(super) fn wait_for_others(is_agreed: bool, sources: &Sources) -> Duration {
    let is_any_awaited = sources.awaited().next().is_some();
    if is_any_awaited {
        return if is_agreed { GRACE } else { ROUND_TIMEOUT };
    }
    if is_agreed { Duration::ZERO } else { GRACE }
}

/// Picks the error to report if no source has answered. Prefers a permanent error, since somebody
/// must act on it.
pub(super) fn most_telling<'a>(errors: impl Iterator<Item = &'a NodeError>) -> Option<NodeError> {
    errors.min_by_key(|error| error.is_retryable()).cloned()
}
