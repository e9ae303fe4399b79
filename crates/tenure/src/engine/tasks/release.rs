//! The reaper: repeats releases until the servers confirm them.

use std::{cell::RefCell, rc::Rc, sync::Arc, time::Duration};

use tenure_core::{
    Backoff, CoolDown, FencingToken, HolderLabel, LockKey, Next, NodeId, Op, Policy, Release,
    RenewRequest, Reply, Share, Timestamp, Token, wire,
};

use super::release_job::{Answered, ReleaseJob};
use crate::{
    clock::{self, Timers},
    engine::{
        command::ReleaseReply,
        count::{Counted, OpenCount},
        lease::{LeaseEntry, NodeHold},
        limits::MAX_LIMIT,
        status::{EngineStatus, OpenRelease},
        voters::{MajorityCount, Nodes},
    },
    error::{NodeError, NodeErrorKind},
    event,
    node::{LATEST_ARRIVAL, Residue},
    platform::random,
    runtime::task,
};

/// Sends releases, and knows which are still open.
#[derive(Debug)]
pub(in crate::engine) struct Reaper {
    nodes: Rc<Nodes>,
    timers: Rc<Timers>,
    status: Arc<EngineStatus>,
    /// Releases without an answer.
    jobs: OpenCount,
    /// Releases that failed at the last try and will be repeated.
    retrying: OpenCount,
}

/// One release in progress. It counts from the moment it is requested, before its task runs. It is
/// open if the node may have something of the lease.
type Job = (Counted, Option<OpenRelease>);

/// A key to release on one node.
struct PendingRelease {
    node: NodeId,
    key: LockKey,
    token: Token,
    policy: Policy,
    residue: Residue,
    /// With several nodes: the number to write to the counter, so that all grant the same one next.
    number: Option<FencingToken>,
    /// Keeps waiters from the lock until this time. The token holds it meanwhile.
    cool_down: Option<(Token, Timestamp)>,
    /// The key has expired by this time, so there is nothing left to release.
    until: Timestamp,
}

impl Reaper {
    pub(in crate::engine) fn new(
        nodes: &Rc<Nodes>,
        timers: &Rc<Timers>,
        status: &Arc<EngineStatus>,
    ) -> Self {
        Self {
            nodes: Rc::clone(nodes),
            timers: Rc::clone(timers),
            status: Arc::clone(status),
            jobs: OpenCount::default(),
            retrying: OpenCount::default(),
        }
    }

    /// Whether a failed release still has to be repeated.
    pub(in crate::engine) fn is_retrying(&self) -> bool {
        self.retrying.get() > 0
    }

    /// Waits for the answers to all releases, at most as long as one request may take. Returns how
    /// many are still open.
    pub(in crate::engine) async fn answers(&self) -> usize {
        let end = clock::now() + MAX_LIMIT;
        while self.jobs.get() > 0 && clock::now() < end {
            self.timers.timeout_at(end, self.jobs.one_ended()).await;
        }
        self.jobs.get()
    }

    fn begin_job(&self, is_vacant: bool) -> Job {
        (self.jobs.begin(), (!is_vacant).then(|| self.status.open_release()))
    }

    /// Undoes an attempt that failed, was cancelled, or has an unknown outcome.
    pub(in crate::engine) fn undo(
        self: &Rc<Self>,
        node: NodeId,
        key: LockKey,
        token: Token,
        policy: Policy,
        residue: Residue,
        until: Timestamp,
    ) {
        let until = until + LATEST_ARRIVAL;
        let pending = PendingRelease {
            node,
            key,
            token,
            policy,
            residue,
            number: None,
            cool_down: None,
            until,
        };
        // Queued now, so that it follows the attempt's own request on the same connection.
        let first = self.ask_release(&pending);
        let reaper = Rc::clone(self);
        let job = self.begin_job(false);
        task::spawn(async move {
            let first = first.await;
            reaper.until_undone(pending, first).await;
            drop(job);
        });
    }

    /// Repeats the release of a key whose request may still arrive.
    async fn until_undone(&self, mut pending: PendingRelease, first: Result<Answered, NodeError>) {
        // The old connection may still deliver the attempt after the release on the new one.
        pending.residue.ambiguous |= first.as_ref().is_err_and(NodeError::may_be_applied);
        let Ok((release, _)) = self.until_answered(&pending, first).await else { return };
        if !pending.residue.entries.is_empty()
            && release == Release::Other(wire::holder(wire::SHARED.as_bytes()))
        {
            self.admit_shares(&pending).await;
        }
        // A broken connection may still deliver the attempt after this release. It may have broken
        // unnoticed, after the attempt was given up.
        if !self.nodes.link(pending.node, Some(&pending.key)).old_connections_are_closed() {
            pending.residue.ambiguous = true;
            self.timers.sleep_until(clock::now() + LATE_RETRY).await;
            let again = self.ask_release(&pending).await;
            _ = self.until_answered(&pending, again).await;
        }
    }

    /// Admits the shares that waited behind a writer which has given up. The release of a share
    /// does that, even if its token has none.
    async fn admit_shares(&self, writer: &PendingRelease) {
        let Ok(random) = random::token() else { return };
        let unused =
            wire::share_token(&wire::token(random, &HolderLabel::default()), Share::READER);
        self.serve_rest(writer.node, &writer.key, &unused, writer.policy).await;
    }

    /// Releases a lease on every node, and returns the result to the caller. Continues until each
    /// node has answered.
    pub(in crate::engine) fn release_lease(
        self: &Rc<Self>,
        entry: LeaseEntry,
        reply: Option<ReleaseReply>,
    ) {
        let lost = entry.cell.loss();
        let held = clock::now().since(entry.lease.granted());
        let policy = entry.policy;
        let expiry = entry.latest_expiry();
        let latest = clock::now() + LATEST_ARRIVAL;
        // With the same last number, all nodes grant the same number next.
        let number = self.nodes.sole().is_none().then(|| entry.cell.number());
        let cool_down = if lost.is_none() { cool_down(&entry) } else { None };
        let release = ReleaseJob {
            cell: Arc::clone(&entry.cell),
            class: entry.class.clone(),
            held,
            lost,
            is_loss_logged: entry.lease.lost().is_some(),
            majority: MajorityCount::new(self.nodes.quorum()),
            reply,
        };
        let release = Rc::new(RefCell::new(release));
        for ((node, _), hold) in self.nodes.iter().zip(&entry.placement.holds) {
            let key = entry.cell.key().clone();
            let token = entry.cell.token().clone();
            let cool_down = cool_down.clone();
            let residue = hold.residue_at_release();
            // A request that is still under way could set the key again after its expiry.
            let until = if hold.may_have_late_requests() { expiry.max(latest) } else { expiry };
            let pending =
                PendingRelease { node, key, token, policy, residue, number, cool_down, until };
            self.release_on_node(pending, hold, Rc::clone(&release));
        }
        entry.settle();
    }

    /// Ends a lease that its holder detached. If its key still has the short TTL of a provisional
    /// grant, it gets that of the lease. Closing the client waits for that as for a release.
    pub(in crate::engine) fn detach_lease(self: &Rc<Self>, entry: LeaseEntry) {
        if entry.lease.is_provisional() && entry.lease.lost().is_none() {
            let renewal = RenewRequest {
                key: entry.cell.key().clone(),
                token: entry.cell.token().clone(),
                ttl: entry.lease.ttl(),
                retention: Some(entry.policy.retention),
            };
            let class = entry.class.clone();
            let until = entry.lease.deadline();
            // It counts as retrying from the start, since the exit must wait for its answer.
            let counted = (self.begin_job(false), self.retrying.begin());
            let reaper = Rc::clone(self);
            let first = self.nodes.first().call(Op::Renew(vec![renewal.clone()]), MAX_LIMIT);
            task::spawn(async move {
                let mut answer = first.await;
                while let Err(error) = answer {
                    event::renewal_failed(&renewal.key, &class, &error);
                    if !error.is_retryable() || clock::now() >= until {
                        break;
                    }
                    reaper.timers.sleep_until(clock::now() + MIN_PAUSE).await;
                    let again = Op::Renew(vec![renewal.clone()]);
                    answer = reaper.nodes.first().call(again, MAX_LIMIT).await;
                }
                drop(counted);
            });
        }
        entry.settle();
    }

    /// Serves a queue whose release has stopped after many dead waiters. Without a holder's token,
    /// a release takes the lock from nobody.
    pub(in crate::engine) async fn serve_rest(
        &self,
        node: NodeId,
        key: &LockKey,
        token: &Token,
        policy: Policy,
    ) {
        let pending = PendingRelease {
            node,
            key: key.clone(),
            token: token.clone(),
            policy,
            residue: Residue::default(),
            number: None,
            cool_down: None,
            until: clock::now() + MAX_SERVING,
        };
        // After an error, the waiters' own polls find the free lock.
        while let Ok((_, Next::More)) = self.ask_release(&pending).await
            && clock::now() < pending.until
        {}
    }

    fn release_on_node(
        self: &Rc<Self>,
        pending: PendingRelease,
        hold: &NodeHold,
        release: Rc<RefCell<ReleaseJob>>,
    ) {
        let is_one_of_several = pending.number.is_some();
        let is_unsure = hold.is_unsure;
        let is_vacant = is_one_of_several && hold.is_vacant();
        let first = self.ask_release(&pending);
        let reaper = Rc::clone(self);
        let job = self.begin_job(is_vacant);
        task::spawn(async move {
            let first = first.await;
            // The rare steps are boxed, since a large task takes much longer to create.
            if !is_one_of_several && matches!(first, Ok((_, Next::More))) {
                // Before the caller gets its answer, since its process may end then.
                let PendingRelease { node, ref key, ref token, policy, .. } = pending;
                Box::pin(reaper.serve_rest(node, key, token, policy)).await;
            }
            release.borrow_mut().answered(&first);
            drop(release);
            let is_done = !is_unsure && matches!(first, Ok((_, Next::Nobody | Next::Waiter)));
            // A node that never had the key needs only one request, even if it is down.
            if !is_done && !is_vacant {
                Box::pin(reaper.follow_up(pending, first, is_unsure, job)).await;
            }
        });
    }

    /// Continues a release that its first answer has not finished.
    async fn follow_up(
        &self,
        pending: PendingRelease,
        first: Result<Answered, NodeError>,
        is_unsure: bool,
        job: Job,
    ) {
        if is_unsure {
            return self.until_undone(pending, first).await;
        }
        let is_left_free = matches!(first, Ok((_, Next::Others)));
        _ = self.until_answered(&pending, first).await;
        if is_left_free {
            // The next waiter should have polled by now. If it died, this release serves the one
            // behind it.
            drop(job);
            self.timers.sleep_until(clock::now() + LEFT_FREE_CHECK).await;
            _ = self.ask_release(&pending).await;
        }
    }

    /// Repeats a release until it is answered, the key has expired, or the server refuses
    /// permanently. Also repeats it while the server has more dead waiters to remove.
    async fn until_answered(
        &self,
        pending: &PendingRelease,
        first: Result<Answered, NodeError>,
    ) -> Result<Answered, NodeError> {
        let mut backoff = Backoff::new(MIN_PAUSE, MAX_PAUSE);
        let mut result = first;
        loop {
            match &result {
                Ok((_, Next::More)) if clock::now() < pending.until => {}
                Err(error) if error.is_retryable() && clock::now() < pending.until => {
                    let _retrying = self.retrying.begin();
                    let pause = backoff.next_delay(random::jitter());
                    self.timers.sleep_until(clock::now() + pause).await;
                    // If a node is down, many releases may be waiting for it. They wait until it is
                    // reachable, instead of all retrying.
                    let reachable = self.nodes.link(pending.node, Some(&pending.key)).reachable();
                    self.timers.timeout_at(pending.until, reachable).await;
                }
                Ok(_) | Err(_) => return result,
            }
            result = self.ask_release(pending).await;
        }
    }

    /// Queues a release at once. The returned future resolves with its answer.
    fn ask_release(
        &self,
        pending: &PendingRelease,
    ) -> impl Future<Output = Result<Answered, NodeError>> + use<> {
        let Residue { entries, ambiguous: leave_tombstone } = pending.residue.clone();
        let key = pending.key.clone();
        let token = pending.token.clone();
        let PendingRelease { policy, number, .. } = *pending;
        let cool_down = pending.cool_down.clone().and_then(|(token, until)| {
            let ms = in_ms(until.since(clock::now()));
            (ms > 0).then_some(CoolDown { token, ms })
        });
        let op = Op::Release { key, token, policy, entries, leave_tombstone, cool_down, number };
        // An undo must reach the node that got the failed request, even if that is a second address
        // of a server.
        let answer = match number {
            Some(_) => self.nodes.call(pending.node, op, MAX_LIMIT),
            None => self.nodes.get(pending.node).call(op, MAX_LIMIT),
        };
        let nodes = Rc::clone(&self.nodes);
        let node = pending.node;
        async move {
            match answer.await? {
                Reply::Released { release, next } => Ok((release, next)),
                _ => Err(nodes.error(node, NodeErrorKind::Protocol)),
            }
        }
    }
}

/// The token that keeps a lock until its minimum hold is over, and that time. `None` if it is over.
fn cool_down(entry: &LeaseEntry) -> Option<(Token, Timestamp)> {
    let granted = entry.lease.granted();
    let until = granted + entry.min_hold.filter(|least| granted + *least > clock::now())?;
    let holder = wire::holder(entry.cell.token().as_bytes());
    let label = HolderLabel::new(&format!("{holder}, cooling down"));
    let label = label.or_else(|_| HolderLabel::new("cooling down")).unwrap_or_default();
    Some((wire::token(random::token().ok()?, &label), until))
}

/// Milliseconds, rounded up.
fn in_ms(span: Duration) -> u64 {
    u64::try_from(span.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX)
}

/// When to repeat an undo, in case the attempt arrived after it.
const LATE_RETRY: Duration = Duration::from_secs(1);

/// When to check whether a lock has a holder again that was left free for other libraries. This is
/// after the end of their turn.
const LEFT_FREE_CHECK: Duration = Duration::from_millis(400);

/// Each request removes dead waiters, so only a server that lies needs this limit.
const MAX_SERVING: Duration = Duration::from_secs(10);

const MIN_PAUSE: Duration = Duration::from_millis(20);
const MAX_PAUSE: Duration = Duration::from_secs(1);
