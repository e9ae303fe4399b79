//! The repetition of releases, for both protocols.
//!
//! A release is repeated, with growing pauses, until its node has answered or the key must have
//! expired. An *undo* is the release of an attempt that failed, was cancelled, or has an unknown
//! outcome.

mod outcome;

use std::{rc::Rc, sync::Arc, time::Duration};

use tenure_core::{Backoff, HolderLabel, LossReason, Next, Timestamp, Token, wire};

pub(super) use self::outcome::ReleaseOutcome;
pub(crate) use self::outcome::ReleaseReply;
use crate::{
    clock::{self, Timers},
    engine::{
        count::{Counted, OpenCount},
        lease::{LeaseDetails, LeaseEntry},
        limits::{MAX_LIMIT, MINORITY_LIMIT},
        ops::{self, PendingAnswer, Recipient, Released},
        status::{EngineStatus, OpenRelease},
    },
    error::{NodeError, NodeErrorKind},
    node::{LATEST_ARRIVAL, Link},
    platform::random,
};

/// Repeats releases, and knows which are still open.
#[derive(Debug)]
pub(super) struct Releases {
    timers: Rc<Timers>,
    status: Arc<EngineStatus>,
    /// Counts the unanswered releases without which a lock may stay blocked.
    unanswered: OpenCount,
    /// Releases at single nodes of a quorum, whether or not a majority has confirmed them.
    at_voters: OpenCount,
    /// Counts the releases and records that may still have to be sent, such as a failed release
    /// that will be repeated.
    retrying: OpenCount,
}

/// Marks a release as in progress, so that closing the client waits for it. It is created before
/// the release's task runs, and counts until it is dropped.
#[derive(Debug)]
pub(super) struct ReleaseInProgress {
    _delays_close: Counted,
    _delays_exit: Option<OpenRelease>,
}

/// A key to release on one node.
pub(super) struct PendingRelease<R> {
    pub(super) recipient: R,
    pub(super) release: ops::Release,
    /// The key has expired by this time, so there is nothing left to release.
    pub(super) until: Timestamp,
}

impl<R: Recipient> PendingRelease<R> {
    /// Creates the undo of an attempt whose key would expire at `expiry`. It is retried for longer
    /// than that, since the attempt's request may arrive late.
    pub(super) fn undo(recipient: R, release: ops::Release, expiry: Timestamp) -> Self {
        Self { recipient, release, until: expiry + LATEST_ARRIVAL }
    }

    /// Queues the release at once, so that it follows the token's earlier requests on the same
    /// connection.
    pub(super) fn send(&self) -> PendingAnswer<ops::Release> {
        self.recipient.ask(self.release.clone(), MAX_LIMIT)
    }

    /// Like `send`, for a repetition. The time limit grows with the server's delay, or else a slow
    /// server would get one repetition after another.
    fn send_again(&self) -> PendingAnswer<ops::Release> {
        let backlog = self.link().backlog(&self.release.key);
        let more = if backlog.is_silent { Duration::ZERO } else { 4 * backlog.delay };
        self.recipient.ask(self.release.clone(), MAX_LIMIT + more)
    }

    /// Like `send`, for the first request. Only this request carries the report of callers'
    /// timeouts.
    pub(super) fn send_first(&mut self) -> PendingAnswer<ops::Release> {
        let answer = self.send();
        self.release.timeouts = None;
        answer
    }

    /// Whether something may still be left to release after this error.
    fn is_worth_repeating_after(&self, error: &NodeError) -> bool {
        use NodeErrorKind::{Busy, CannotSave, NoReplicas};
        // A queue entry outlasts `until`, and can get the lock for as long as its connection lives.
        // These refusals keep the connection open.
        let keeps_entry = !self.release.cleanup.entries.is_empty()
            && matches!(error.kind(), Busy | CannotSave | NoReplicas);
        keeps_entry || may_pass(error) && clock::now() < self.until
    }

    pub(super) fn link(&self) -> Rc<dyn Link> {
        Rc::clone(self.recipient.node()).link(Some(&self.release.key))
    }
}

impl Releases {
    pub(super) fn new(timers: &Rc<Timers>, status: &Arc<EngineStatus>) -> Self {
        Self {
            timers: Rc::clone(timers),
            status: Arc::clone(status),
            unanswered: OpenCount::default(),
            at_voters: OpenCount::default(),
            retrying: OpenCount::default(),
        }
    }

    /// Counts a release. Closing the client, and the exit of the program, wait for it.
    pub(super) fn begin(&self) -> ReleaseInProgress {
        let _delays_exit = Some(self.status.open_release());
        ReleaseInProgress { _delays_close: self.unanswered.begin(), _delays_exit }
    }

    /// Marks a release at one node of a quorum as in progress. Closing the client waits for it, but
    /// does not fail if it stays unanswered. The program's exit waits for it only if `may_have_key`
    /// is true.
    pub(super) fn begin_at_voter(&self, may_have_key: bool) -> ReleaseInProgress {
        let _delays_exit = may_have_key.then(|| self.status.open_release());
        ReleaseInProgress { _delays_close: self.at_voters.begin(), _delays_exit }
    }

    /// Counts a release at one node of a quorum as unconfirmed, so that closing the client fails
    /// without its answer. The caller drops the count once a majority has confirmed the release.
    pub(super) fn begin_unconfirmed(&self) -> Counted {
        self.unanswered.begin()
    }

    /// Counts a request that may have to be sent again, so that the exit waits for its answer.
    pub(super) fn begin_retrying(&self) -> Counted {
        self.retrying.begin()
    }

    /// Whether a release or a record may still have to be sent, or sent again.
    pub(super) fn is_retrying(&self) -> bool {
        self.retrying.get() > 0
    }

    /// Waits for the answers to all releases, at most until `end`. Returns how many are still
    /// unanswered. On a quorum, a release that a majority has confirmed counts as answered.
    pub(super) async fn await_answers(
        &self,
        end: Timestamp,
        expects_more: impl Fn() -> bool,
    ) -> usize {
        self.await_all(&self.unanswered, end).await;
        // Then wait for the remaining nodes of a quorum, in short steps. Stop early if only
        // unreachable ones are left (`expects_more` is false), so that only a slow server gets the
        // whole limit.
        loop {
            self.await_all(&self.at_voters, end.min(clock::now() + MINORITY_LIMIT)).await;
            if self.at_voters.get() == 0 || clock::now() >= end || !expects_more() {
                return self.unanswered.get();
            }
        }
    }

    async fn await_all(&self, open: &OpenCount, end: Timestamp) {
        while open.get() > 0 && clock::now() < end {
            self.timers.timeout_at(end, open.one_ended()).await;
        }
    }

    /// Repeats a release until it is answered or the key has expired. Also repeats it
    /// while the server has more dead waiters to remove.
    pub(super) async fn until_answered(
        &self,
        pending: &PendingRelease<impl Recipient>,
        first: Result<Released, NodeError>,
    ) -> Result<Released, NodeError> {
        let mut backoff = Backoff::new(MIN_PAUSE, MAX_PAUSE);
        let mut result = first;
        loop {
            match &result {
                Ok(Released { next: Next::More, .. }) if clock::now() < pending.until => {}
                Err(error) if pending.is_worth_repeating_after(error) => {
                    let _retrying = self.begin_retrying();
                    let pause = backoff.next_delay(random::jitter());
                    self.timers.sleep_until(clock::now() + pause).await;
                    // Wait until the node is reachable before retrying. Otherwise all the releases
                    // that are pending for a dead node would keep retrying.
                    let reachable = pending.link().reachable();
                    self.timers.timeout_at(pending.until, reachable).await;
                }
                Ok(_) | Err(_) => return result,
            }
            result = pending.send_again().await;
        }
    }

    /// Like `until_answered`, for an undo, whose attempt may still be on its way to the node. If
    /// the undo is answered, call [`Releases::outlast_old_connections`] next.
    pub(super) async fn until_undone(
        &self,
        pending: &mut PendingRelease<impl Recipient>,
        first: Result<Released, NodeError>,
    ) -> Result<Released, NodeError> {
        // If the first undo's outcome is unknown, the retry may use a new connection while the old
        // one can still deliver the attempt. So have the retry leave a tombstone.
        pending.release.cleanup.ambiguous |= first.as_ref().is_err_and(NodeError::may_be_applied);
        self.until_answered(pending, first).await
    }

    /// Repeats an undo once more if a broken connection may still deliver the attempt. The
    /// connection may have broken unnoticed, after the attempt was given up.
    pub(super) async fn outlast_old_connections(
        &self,
        pending: &mut PendingRelease<impl Recipient>,
    ) {
        if pending.link().old_connections_are_closed() {
            return;
        }
        pending.release.cleanup.ambiguous = true;
        self.timers.sleep_until(clock::now() + LATE_RETRY).await;
        let again = pending.send().await;
        _ = self.until_answered(pending, again).await;
    }
}

/// Whether a failed release is worth retrying. Even a refusal such as a missing permission is: an
/// operator may correct the server, and no caller is left to release the lock then.
pub(super) fn may_pass(error: &NodeError) -> bool {
    !error.is_bad_input() && error.kind() != NodeErrorKind::SameServer
}

/// The release of a lease, without what its protocol adds for each node.
pub(super) fn release_of(entry: &LeaseEntry<impl LeaseDetails>) -> ops::Release {
    let cell = &entry.cell;
    let mut policy = entry.policy;
    // Decide `has_long_ttl` by the remaining time too, since an extension may have made the key
    // outlast the lock's configured TTL.
    let left = entry.lease.deadline().since(clock::now());
    policy.has_long_ttl |= policy.retention.is_long_ttl(left);
    let release = ops::Release::new(cell.key().clone(), cell.token().clone(), policy);
    ops::Release { cool_down: cool_down(entry), ..release }
}

/// Returns a placeholder token that keeps the lock until its minimum hold is over, and the end of
/// that hold. Returns `None` if no minimum hold remains, or if the key may be gone.
fn cool_down(entry: &LeaseEntry<impl LeaseDetails>) -> Option<(Token, Timestamp)> {
    let until = entry.cell.min_hold_end()?;
    let now = clock::now();
    let has_key = match entry.cell.loss() {
        None => true,
        // The close of the client has ended the lease, but left its key.
        Some(LossReason::EngineStopped) => now < entry.lease.deadline(),
        Some(_) => false,
    };
    if until <= now || !has_key {
        return None;
    }
    let holder = wire::holder(entry.cell.token().as_bytes());
    let label = HolderLabel::new(&format!("{holder}, cooling down"));
    let label = label.or_else(|_| HolderLabel::new("cooling down")).unwrap_or_default();
    Some((wire::token(random::token().ok()?, &label), until))
}

/// How long to wait before repeating an undo, in case the attempt arrived after the first undo.
const LATE_RETRY: Duration = Duration::from_secs(1);

pub(super) const MIN_PAUSE: Duration = Duration::from_millis(20);
const MAX_PAUSE: Duration = Duration::from_secs(1);
