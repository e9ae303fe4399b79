//! Releases at one primary, which hands the lock to the next waiter.

use std::{rc::Rc, sync::Arc, time::Duration};

use tenure_core::{HolderLabel, Next, Release, Share, Timestamp, wire};

use super::{PrimaryProtocol, lease::PrimaryLease};
use crate::{
    clock,
    engine::{
        acquire::Acquiring as _,
        command::{AcquireReply, Holding},
        flow::{ONLY_SERVER, Priority, Reservation},
        lease::{KeyState, LeaseCell, LeaseEntry, LeaseId},
        limits::MAX_LIMIT,
        ops::{self, Recipient as _, Released},
        protocol::{Answering, Releasing},
        release::{PendingRelease, ReleaseInProgress, ReleaseOutcome, ReleaseReply, release_of},
        request::AcquireRequest,
    },
    error::{NodeError, NodeErrors},
    node::{DataAttempt, LATEST_ARRIVAL, Node, PendingData},
    platform::random,
};

type Pending = PendingRelease<Rc<dyn Node>>;

impl Releasing for PrimaryProtocol {
    fn release(self: &Rc<Self>, lease: LeaseId, reply: Option<ReleaseReply>) {
        let Some(mut entry) = self.leases.remove(lease) else { return };
        let outcome = ReleaseOutcome::new(&entry, reply);
        let mut pending = self.pending_release(&mut entry);
        let may_be_finished = entry.details.may_be_finished;
        let moves = self.moves.get();
        let cell = Arc::clone(&entry.cell);
        // End the lease before sending the release. An in-memory node frees the lock at once, and
        // the guard must not look valid after that.
        entry.settle();
        let first = pending.send_first();
        let in_progress = self.context.releases.begin();

        let primary = Rc::clone(self);
        // The rare steps are boxed, since a large future takes much longer to create.
        self.context.calls.spawn(async move {
            let first = first.await;
            let next = first.as_ref().ok().map(|answer| answer.next);
            if next == Some(Next::More) {
                // Finish the hand-over before the caller gets its answer, since its process may end
                // then.
                Box::pin(primary.serve_queue(&pending.release)).await;
            }
            let mut state = KeyState::of_release(&first);
            if may_be_finished && state.is_denial() {
                state = KeyState::Ours;
            }
            outcome.report(state.into_verdict());
            if matches!(next, Some(Next::Nobody | Next::Waiter)) {
                primary.remember(&pending.release, pending.until, moves);
            } else {
                Box::pin(primary.finish_release(&pending, &cell, first, moves, in_progress)).await;
            }
        });
    }

    fn finish(self: &Rc<Self>, lease: LeaseId, attempt: DataAttempt) -> Option<PendingData> {
        self.send_finish(lease, attempt)
    }

    fn detach(self: &Rc<Self>, lease: LeaseId) {
        if let Some(entry) = self.leases.remove(lease) {
            entry.settle();
        }
    }

    fn move_hold_end(&self, lease: LeaseId, end: Timestamp) {
        self.leases.move_hold_end(lease, end);
    }

    fn downgrade(
        self: &Rc<Self>,
        writer: Holding,
        request: Box<AcquireRequest>,
        reply: AcquireReply,
    ) {
        self.begin_downgrade(writer, request, reply);
    }

    fn release_by_token(
        self: &Rc<Self>,
        mut release: ops::Release,
    ) -> Answering<Result<Release, NodeErrors>> {
        release.policy = self.adapt(release.policy);
        let moves = self.moves.get();
        let answer = self.node.ask(release.clone(), MAX_LIMIT);
        let primary = Rc::clone(self);
        Box::pin(async move {
            let answer = answer.await?;
            // Keep the release for a failover as long as possible, since the key's TTL is not
            // known.
            primary.remember(&release, Timestamp::MAX, moves);
            if answer.next == Next::More {
                primary.serve_queue(&release).await;
            }
            Ok(answer.release)
        })
    }

    fn force_release(
        self: &Rc<Self>,
        mut force: ops::ForceRelease,
    ) -> Answering<Result<Release, NodeErrors>> {
        force.policy = self.adapt(force.policy);
        let undo = ops::Release::undoing(&force);
        let answer = self.node.ask(force, MAX_LIMIT);
        let primary = Rc::clone(self);
        Box::pin(async move {
            let answer = answer.await;
            match &answer {
                Ok(Released { next: Next::More, .. }) => primary.serve_queue(&undo).await,
                Err(error) if error.may_be_applied() => primary.undo(undo, clock::now()),
                Ok(_) | Err(_) => {}
            }
            Ok(answer?.release)
        })
    }

    fn interrupt(&self, lease: LeaseId) -> Option<Timestamp> {
        self.leases.interrupt(lease)
    }
}

impl PrimaryProtocol {
    /// The release that ends a lease.
    pub(super) fn pending_release(&self, entry: &mut LeaseEntry<PrimaryLease>) -> Pending {
        let cleanup = entry.details.cleanup_at_release();
        // Report callers' timeouts only if this holder had waited in the server's queue. Other
        // releases carry no report, so that they can be batched.
        let timeouts = entry.record_end_of_hold().filter(|_| !cleanup.entries.is_empty());
        let release = ops::Release { cleanup, timeouts, ..release_of(entry) };
        let mut until = entry.latest_expiry();
        if entry.details.may_have_late_requests() {
            // A delayed acquire request could set the key again after it has expired, so keep
            // retrying the release for longer.
            until = until.max(clock::now() + LATEST_ARRIVAL);
        }
        Pending { recipient: Rc::clone(&self.node), release, until }
    }

    /// Undoes an attempt whose key would expire at `expiry`, and takes its token out of the queue.
    pub(super) fn undo(self: &Rc<Self>, release: ops::Release, expiry: Timestamp) {
        self.send_undo(release, expiry, None);
    }

    /// Like `undo`, for a queued waiter that has no unanswered request. Thousands may leave at
    /// once, so their undos go through flow control, as their attempts did.
    pub(super) fn leave_queue(self: &Rc<Self>, release: ops::Release, expiry: Timestamp) {
        let mut reservation = self.flow(&release.key).reserve(Priority::Queued);
        if reservation.has_entered() {
            return self.send_undo(release, expiry, Some(reservation));
        }
        let in_progress = self.context.releases.begin();
        let unsent = self.context.releases.begin_retrying();
        let primary = Rc::clone(self);
        self.context.calls.spawn(async move {
            reservation.enter(&primary.context.timers).await;
            primary.send_undo(release, expiry, Some(reservation));
            drop(in_progress);
            drop(unsent);
        });
    }

    fn send_undo(
        self: &Rc<Self>,
        release: ops::Release,
        expiry: Timestamp,
        reservation: Option<Reservation>,
    ) {
        let sent = clock::now();
        let mut pending = Pending::undo(Rc::clone(&self.node), release, expiry);
        let moves = self.moves.get();
        let first = pending.send_first();
        let in_progress = self.context.releases.begin();
        let open_undo = self.flow(&pending.release.key).begin_undo(ONLY_SERVER);
        let primary = Rc::clone(self);
        self.context.calls.spawn(async move {
            let _in_progress = in_progress;
            let releases = &primary.context.releases;
            let first = first.await;
            if let Some(reservation) = reservation
                && first.is_ok()
            {
                reservation.record_answer(sent);
            }
            let Ok(answer) = releases.until_undone(&mut pending, first).await else { return };
            drop(open_undo);
            primary.remember(&pending.release, pending.until, moves);
            let has_waited = !pending.release.cleanup.entries.is_empty();
            let group = Release::Other(wire::holder(wire::SHARED.as_bytes()));
            if has_waited && answer.release == group {
                primary.admit_shares(&pending.release).await;
            }
            releases.outlast_old_connections(&mut pending).await;
        });
    }

    /// Continues a release that its first answer has not finished.
    async fn finish_release(
        self: &Rc<Self>,
        pending: &Pending,
        cell: &LeaseCell,
        first: Result<Released, NodeError>,
        moves: u64,
        in_progress: ReleaseInProgress,
    ) {
        let is_left_free = matches!(first, Ok(Released { next: Next::Others, .. }));
        if self.context.releases.until_answered(pending, first).await.is_ok() {
            cell.release().settle();
            self.remember(&pending.release, pending.until, moves);
        }
        drop(in_progress);
        if is_left_free {
            // The lock was left free to give other libraries a chance. Send the release again a
            // little later: if the next waiter has died instead of polling, that hands the lock to
            // the one behind it.
            self.context.timers.sleep_until(clock::now() + LEFT_FREE_CHECK).await;
            _ = pending.send().await;
        }
    }

    /// Lets in the readers that were queued behind a writer that has left the queue. Only the
    /// script that releases a share admits readers, so this calls it with an unused token.
    async fn admit_shares(&self, writer: &ops::Release) {
        let Ok(random) = random::token() else { return };
        let unused = wire::token(random, &HolderLabel::default());
        let unused = wire::share_token(&unused, Share::READER);
        self.serve_queue(&ops::Release::new(writer.key.clone(), unused, writer.policy)).await;
    }

    /// Continues a hand-over that a release left unfinished after removing many dead waiters. The
    /// token no longer holds the lock, so releasing it again takes the lock from nobody.
    async fn serve_queue(&self, released: &ops::Release) {
        let ops::Release { key, token, policy, .. } = released;
        let again = ops::Release::new(key.clone(), token.clone(), *policy);
        let end = clock::now() + MAX_SERVING;
        // After an error, the waiters' own polls find the free lock.
        while let Ok(answer) = self.node.ask(again.clone(), MAX_LIMIT).await
            && answer.next == Next::More
            && clock::now() < end
        {}
    }
}

/// How long after leaving a lock free for other libraries to check whether it has a holder again.
/// By then, the time reserved for those libraries is over.
const LEFT_FREE_CHECK: Duration = Duration::from_millis(400);
const _: () = assert!(LEFT_FREE_CHECK.as_millis() > wire::TURN_OF_OTHERS.as_millis());

/// The longest time that `serve_queue` goes on. Each request removes dead waiters, so the loop ends
/// by itself unless the server misbehaves.
const MAX_SERVING: Duration = Duration::from_secs(10);
