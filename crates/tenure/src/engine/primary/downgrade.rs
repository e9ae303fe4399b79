//! Downgrades an exclusive lease (the writer) to a share of a read-write lock (the reader).
//!
//! The reader's lock token is the writer's token with the terms of a share added. A request to
//! resume the reader's token performs the downgrade, and is safe to repeat. A release of that token
//! frees the lock, whether or not the downgrade has happened.

use std::{rc::Rc, time::Duration};

use tenure_core::{Backoff, Timestamp};

use super::PrimaryProtocol;
use crate::{
    clock,
    engine::{
        acquire::{Acquiring as _, Caller, discard, token_for, until_settled},
        command::{AcquireReply, Acquired, Holding},
        count::Counted,
        ops,
        release::MIN_PAUSE,
        request::AcquireRequest,
    },
    error::{AcquireError, NodeError},
    platform::random,
};

/// A downgrade in progress: the writer's lease has ended, and the reader's has not begun. Dropping
/// it releases the lock, unless the reader has got its lease.
struct Downgrade {
    primary: Rc<PrimaryProtocol>,
    request: Box<AcquireRequest>,
    /// The end of the writer's validity.
    deadline: Timestamp,
    /// The end of the writer's maximum hold, which binds the reader too.
    max_hold_end: Timestamp,
    /// The writer's `max_hold` setting, from which `max_hold_end` follows.
    max_hold: Option<Duration>,
    /// When the writer's key has expired at the latest.
    expiry: Timestamp,
    undo: Option<ops::Release>,
    _acquiring: Counted,
}

impl PrimaryProtocol {
    pub(super) fn begin_downgrade(
        self: &Rc<Self>,
        mut writer: Holding,
        mut request: Box<AcquireRequest>,
        reply: AcquireReply,
    ) {
        request.policy = self.adapt(request.policy);
        let token = match token_for(&request) {
            Ok(token) => token,
            Err(error) => return drop(reply.send(Err(error))),
        };
        // Stop the writer's renewals first, since they would mistake the group of readers for
        // another holder.
        let Some(entry) = self.leases.remove(writer.disarm()) else { return };
        let undo = ops::Release::new(request.key.clone(), token, request.policy).with_tombstone();
        let downgrade = Downgrade {
            primary: Rc::clone(self),
            request,
            deadline: entry.lease.deadline().min(entry.lease.hold_until()),
            max_hold_end: entry.lease.hold_until(),
            max_hold: entry.cell.max_hold(),
            expiry: entry.latest_expiry(),
            undo: Some(undo),
            _acquiring: self.context.acquiring.begin(),
        };
        entry.settle();
        self.context.calls.spawn(downgrade.run(reply));
    }
}

impl Downgrade {
    async fn run(mut self, mut reply: AcquireReply) {
        let primary = Rc::clone(&self.primary);
        let result = tokio::select! {
            biased;
            result = self.until_answered() => result,
            () = reply.closed() => return,
            () = primary.context.closing.notified() => return,
        };
        if let Ok(Acquired::Yes(reader)) = &result {
            self.undo = None;
            self.primary.leases.limit_hold(reader.id(), self.max_hold_end, self.max_hold);
        }
        // Drop first, so that any undo is counted before the caller can end its process.
        drop(self);
        if let Err(unwanted) = reply.send(result) {
            discard(&primary, unwanted);
        }
    }

    /// Repeats the request for as long as the writer's lease would have been valid.
    async fn until_answered(&mut self) -> Result<Acquired, AcquireError> {
        let mut backoff = Backoff::new(MIN_PAUSE, MAX_PAUSE);
        loop {
            let caller = Caller::arrive(&*self.primary, &mut self.request);
            let result = until_settled(&self.primary, &caller).await;
            let Err(AcquireError::NoQuorum(failure)) = &result else { return result };
            if !failure.failed.iter().any(NodeError::is_retryable) {
                return result;
            }
            let now = clock::now();
            // Pause for at most half of the lease's remaining time, as between retries of a
            // renewal.
            let longest = (self.deadline.since(now) / 2).max(MIN_PAUSE);
            let pause = backoff.next_delay(random::jitter()).min(longest);
            self.primary.context.timers.sleep_until((now + pause).min(self.deadline)).await;
            // Stop at the writer's deadline. After it, the key may have expired and been set again
            // by a late request, so a success would not show that the lock was held throughout.
            if clock::now() >= self.deadline {
                return result;
            }
        }
    }
}

impl Drop for Downgrade {
    fn drop(&mut self) {
        if let Some(undo) = self.undo.take() {
            let share_expiry = clock::now() + self.request.settings.ttl.get();
            self.primary.undo(undo, self.expiry.max(share_expiry));
        }
    }
}

/// The longest pause between two requests for a downgrade, which equals a waiter's polling
/// interval.
const MAX_PAUSE: Duration = Duration::from_millis(250);
