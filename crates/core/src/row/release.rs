//! Releasing a lock.

use super::{NodeTime, Row, Stored, StoredValue, holder, holds, queue::Outbox};
use crate::{Channel, CoolDown, Next, Release, Released, Reply, Token};

impl Row {
    /// Takes the lock from any holder and hands it to the next waiter.
    pub(super) fn force_release(
        &mut self,
        at: NodeTime,
        token: &Token,
        any: bool,
        outbox: &mut Outbox<'_>,
    ) -> Reply {
        if let Some(refusal) = self.given_up(token) {
            return refusal;
        }
        match self.lock.as_ref().map(holder).filter(|holder| !any && !holder.may_be_lock()) {
            Some(holder) => {
                Reply::Released(Released { release: Release::Other(holder), next: Next::Nobody })
            }
            None => self.release(at, None, None, outbox),
        }
    }

    /// Releases the lock if the token holds it, or in any case without a token, and hands it to the
    /// next waiter. `own` is the channel over which the token has waited.
    pub(super) fn release(
        &mut self,
        at: NodeTime,
        token: Option<&Token>,
        own: Option<&Channel>,
        outbox: &mut Outbox<'_>,
    ) -> Reply {
        let was_released = token.is_some_and(|token| self.was_released(token));
        let release = match &self.lock {
            None if was_released => Release::AlreadyReleased,
            None => Release::Free,
            Some(stored) if token.is_none_or(|token| holds(stored, token)) => {
                Release::Released(holder(stored))
            }
            Some(stored) => {
                let others = || Release::Other(holder(stored));
                let release = if was_released { Release::AlreadyReleased } else { others() };
                return Reply::Released(Released { release, next: Next::Nobody });
            }
        };
        let next = self.serve(at, None, own, None, None, outbox).next();
        if next != Next::Waiter {
            self.lock = None;
        }
        Reply::Released(Released { release, next })
    }

    /// Keeps the lock for a while if the token holds it. `None` if it does not, and has not done
    /// this before.
    pub(super) fn cool_down(
        &mut self,
        at: NodeTime,
        token: &Token,
        CoolDown { token: cooling, ms }: &CoolDown,
        outbox: &mut Outbox<'_>,
    ) -> Option<Reply> {
        let stored = self.lock.as_mut()?;
        let release = if holds(stored, token) {
            Release::Released(holder(stored))
        } else if holds(stored, cooling) {
            return Some(Reply::Released(Released {
                release: Release::AlreadyReleased,
                next: Next::Nobody,
            }));
        } else {
            return None;
        };
        *stored = Stored {
            value: StoredValue::Bytes(cooling.as_bytes().to_vec()),
            ends_ms: Some(at.ttl_ms + ms),
        };
        self.raise(at, *ms, Some(outbox.policy.retention));
        self.name_successor_watch(None, *ms, outbox);
        Some(Reply::Released(Released { release, next: Next::Nobody }))
    }
}
