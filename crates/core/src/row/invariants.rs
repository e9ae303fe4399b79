//! What each op must leave behind. Only debug builds check it.
//!
//! A row may hold anything, since other programs and older releases write there too. So no check
//! expects a well-formed row: each compares the row with what it was, or with the op's reply.

use super::{NodeTime, Row, Stored, holds};
use crate::{
    Confirm, FenceFault, FencingToken, Next, Notification, Op, Released, Reply, Share, Token,
    WaiterInfo,
};

/// The parts of a row with which the checks compare it after an op. The queue and the shares are
/// left out, since they may be long.
pub(super) struct Snapshot {
    lock: Option<Stored>,
    fencing_token: Result<Option<FencingToken>, FenceFault>,
    is_shared: bool,
    covers_shares: bool,
    /// Whether the lock's key holds a token of the op, or that of the writer which downgrades to it.
    is_own: bool,
}

impl Row {
    /// Takes the snapshot of a row from which the expired keys were removed.
    pub(super) fn snapshot(&self, at: NodeTime, op: &Op) -> Snapshot {
        let is_own = |token: &Token| {
            self.has_value(token.as_str()) || self.has_value(Share::split(token.as_str()).0)
        };
        let is_own = match op {
            Op::Acquire { token, .. }
            | Op::Confirm(Confirm { token, .. })
            | Op::Release { token, .. }
            | Op::Resume { token, .. }
            | Op::Steal { token, .. } => is_own(token),
            Op::Renew(leases) => leases.iter().any(|lease| is_own(&lease.token)),
            _ => false,
        };
        Snapshot {
            lock: self.lock.clone(),
            fencing_token: self.last_fencing_token(),
            is_shared: self.is_shared(),
            covers_shares: self.covers_shares(at),
            is_own,
        }
    }

    /// Checks an op with its reply, and the notifications that it has `sent`.
    pub(super) fn check_op(
        &self,
        at: NodeTime,
        before: &Snapshot,
        op: &Op,
        reply: &Reply,
        sent: &[Notification],
    ) {
        // The inner op has had its own check.
        if matches!(op, Op::Checked { .. }) {
            return;
        }
        self.check_fence(before);
        self.check_holder(at, before, op);
        self.check_reply(at, before, op, reply);
        for notification in sent {
            if let Notification::Grant { token, .. } = notification {
                debug_assert!(
                    self.has_value(token) || self.is_shared() && self.has_share(at, token),
                    "a grant message goes only to a holder"
                );
            }
        }
    }

    fn check_fence(&self, before: &Snapshot) {
        let last = self.last_fencing_token();
        match before.fencing_token {
            Ok(None) => {}
            Ok(earlier) => debug_assert!(
                last.is_ok_and(|last| last >= earlier),
                "the last fencing token never falls"
            ),
            Err(fault) => debug_assert_eq!(last, Err(fault), "a foreign fence key is left alone"),
        }
    }

    /// Checks mutual exclusion: what an op may do to a lock that is held.
    fn check_holder(&self, at: NodeTime, before: &Snapshot, op: &Op) {
        if let Some(lock) = &self.lock
            && self.lock != before.lock
        {
            debug_assert!(lock.ends_ms.is_some(), "no op writes a lock that never expires");
        }
        let Some(earlier) = &before.lock else { return };
        if matches!(op, Op::Steal { .. } | Op::ForceRelease(_)) {
            return;
        }
        if before.is_own {
            if !op.is_of_share() && !matches!(op, Op::Release { .. }) {
                let is_kept =
                    |lock: &Stored| lock.value == earlier.value && lock.ends_ms >= earlier.ends_ms;
                debug_assert!(self.lock.as_ref().is_some_and(is_kept), "a lease never shrinks");
            }
        } else if before.is_shared && op.is_of_share() {
            debug_assert!(
                self.covers_shares(at) || !before.covers_shares,
                "a group holds the lock until its last share ends"
            );
        } else {
            debug_assert!(
                self.lock == before.lock && self.last_fencing_token() == before.fencing_token,
                "only its holder changes a held lock"
            );
        }
    }

    /// Checks that the row is as the reply says.
    fn check_reply(&self, at: NodeTime, before: &Snapshot, op: &Op, reply: &Reply) {
        match reply {
            Reply::Voted { reply, .. } => self.check_reply(at, before, op, reply),
            Reply::Granted(fencing_token) => self.check_grant(at, before, op, *fencing_token),
            Reply::Shared { fencing_token, .. } => {
                debug_assert!(self.is_shared(), "a share excludes writers");
                debug_assert!(self.covers_shares(at), "a share ends before its group's lock");
                self.check_new_fencing_token(before, *fencing_token);
            }
            Reply::Queued { ticket, .. } => {
                if let Op::Acquire {
                    waiter_info: Some(WaiterInfo { ticket: Some(earlier), .. }),
                    ..
                } = op
                {
                    debug_assert!(ticket <= earlier, "a waiter keeps its place");
                }
                debug_assert!(
                    self.queue.as_ref().is_none_or(|queue| queue.ends_ms.is_some()),
                    "the queue of dead waiters expires"
                );
            }
            Reply::Released(Released { next: Next::Nobody, .. }) if self.lock.is_none() => {
                debug_assert!(
                    self.entries().next().is_none() || self.next_fencing_token(at, None).is_err(),
                    "a release leaves no waiter behind at a free lock"
                );
            }
            Reply::Released(Released { next: Next::Waiter, .. }) => {
                debug_assert!(self.lock.is_some(), "a hand-over never frees the lock");
            }
            _ => {}
        }
    }

    fn check_grant(&self, at: NodeTime, before: &Snapshot, op: &Op, fencing_token: FencingToken) {
        let (Op::Acquire { token, ttl, .. }
        | Op::Resume { token, ttl, .. }
        | Op::Steal { token, ttl, .. }) = op
        else {
            return;
        };
        let lasts = |stored: &Stored| stored.ends_ms >= Some(at.ttl_ms + ttl.as_millis());
        debug_assert!(
            self.lock.as_ref().is_some_and(|lock| holds(lock, token) && lasts(lock)),
            "a grant holds the lock for its whole TTL"
        );
        debug_assert!(self.fence.as_ref().is_some_and(lasts), "the fence key outlives a grant");
        if !before.is_own {
            self.check_new_fencing_token(before, fencing_token);
            debug_assert!(!self.is_cancelled(token), "nothing is granted to a released token");
        }
    }

    fn check_new_fencing_token(&self, before: &Snapshot, fencing_token: FencingToken) {
        debug_assert_eq!(self.last_fencing_token(), Ok(Some(fencing_token)), "a grant is recorded");
        debug_assert!(
            before.fencing_token.is_ok_and(|earlier| earlier < Some(fencing_token)),
            "a new lease has a larger fencing token than all before it"
        );
    }
}
