//! Releasing a lock.

use super::{
    NodeTime, Row, Stored, StoredValue, holder, holds, is_string,
    others::is_of_others,
    queue::{Leaver, Outbox},
};
use crate::{
    Channel, CoolDown, FencingToken, Next, Release, Released, Reply, Token,
    queue::FAR_WATCH_CANDIDATES,
};

/// How often the first waiter polls while a tenure client holds the lock.
const OWN_POLL_MS: u64 = 1_000;

/// How often the first waiter polls while another library holds the lock.
const FOREIGN_POLL_MS: u64 = 100;

impl Row {
    /// Handles the release of a token: gives up the exclusive lock if the token holds it, and
    /// removes the token's entries from the queue.
    pub(super) fn release_token(
        &mut self,
        at: NodeTime,
        leaver: Leaver<'_>,
        cool_down: Option<&CoolDown>,
        fencing_token: Option<FencingToken>,
        outbox: &mut Outbox<'_>,
    ) -> Reply {
        let Leaver { token, entries, .. } = leaver;
        let is_holder = self.lock.as_ref().is_some_and(|stored| holds(stored, token));
        let is_held = self.lock.as_ref().is_some_and(is_string);
        let is_own = |first: Vec<u8>| entries.iter().any(|entry| entry.member(token) == first);
        let was_first = !is_holder && self.first_entry().is_some_and(is_own);
        self.leave(at, leaver, is_holder);
        if is_holder && let Some(fencing_token) = fencing_token {
            self.agree(at, fencing_token, outbox.policy.retention);
        }
        let kept = cool_down.and_then(|it| self.cool_down(at, token, it, outbox));
        let own = entries.last().map(|entry| &entry.channel);
        let reply = kept.unwrap_or_else(|| self.release(at, Some(token), own, outbox));
        let is_turn = matches!(reply, Reply::Released(Released { next: Next::Others, .. }));
        if was_first && (is_held || is_turn) {
            self.remind_next_waiter(at, outbox);
        }
        reply
    }

    /// After the first waiter has left, tells the next one to take over its polling. No message
    /// announces the end of a minimum hold, of another library's hold, or of a period left free for
    /// other libraries. The poll is delayed by the usual interval, so that waiters which leave in
    /// quick succession cause no requests.
    fn remind_next_waiter(&mut self, at: NodeTime, outbox: &mut Outbox<'_>) {
        let is_ours = self.lock.as_ref().is_some_and(|stored| !is_of_others(stored));
        let mut after_ms = if is_ours { OWN_POLL_MS } else { FOREIGN_POLL_MS };
        if let Some(ends_ms) = self.lock.as_ref().and_then(|stored| stored.ends_ms) {
            after_ms = ends_ms.saturating_sub(at.ttl_ms).clamp(1, after_ms);
        }
        let no_suspect = Channel::no_suspect();
        self.find_successor_watch(FAR_WATCH_CANDIDATES, None, &no_suspect, after_ms, outbox);
    }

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

    /// Releases the lock if `token` holds it, and hands it to the next waiter. If `token` is
    /// `None`, any holder loses the lock. `own` is the channel over which the token has waited.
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
        let next = self.serve(at, None, own, None, outbox).next();
        if next != Next::Waiter {
            self.lock = None;
        }
        Reply::Released(Released { release, next })
    }

    /// Keeps the lock for the rest of its minimum hold, by replacing the holder's token with a
    /// placeholder. Returns `None` if the key holds neither the token nor the placeholder of an
    /// earlier call.
    fn cool_down(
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
