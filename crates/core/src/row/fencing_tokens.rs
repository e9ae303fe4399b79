//! The fencing tokens of one lock, in plain Rust.

use super::{NodeTime, Row, Stored, StoredValue, held, holds, is_string, raise};
use crate::{
    Confirmation, CoolDown, FenceFault, FencingToken, Reply, Retention, Token, Ttl, is_far_ahead,
    least_fencing_token, next_fencing_token,
};

impl Row {
    /// Wraps a reply with the last fencing token and the node's clock, which the client needs for
    /// its next proposal.
    pub(super) fn voted(&self, at: NodeTime, reply: Reply) -> Reply {
        let last_fencing_token = self.last_fencing_token().ok().flatten();
        Reply::Voted { reply: Box::new(reply), last_fencing_token, wall_us: at.wall_us }
    }

    /// Raises the last fencing token to the given one, if the lock token holds the lock.
    pub(super) fn confirm(
        &mut self,
        at: NodeTime,
        token: &Token,
        ttl: Ttl,
        retention: Retention,
        fencing_token: FencingToken,
    ) -> Confirmation {
        match &self.lock {
            None => Confirmation::Gone,
            Some(stored) if holds(stored, token) => {
                match self.raise_fencing_token(at, fencing_token, ttl.as_millis(), retention) {
                    Ok(fencing_token) => Confirmation::Ours(fencing_token),
                    Err(fault) => Confirmation::Faulty(fault),
                }
            }
            Some(stored) => Confirmation::Other(held(stored, at)),
        }
    }

    /// Raises the last fencing token to that of a lease that is being released. An invalid counter
    /// is ignored, since the lock must be released in any case.
    pub(super) fn agree(
        &mut self,
        at: NodeTime,
        fencing_token: FencingToken,
        retention: Retention,
    ) {
        if let Ok(last) = self.last_fencing_token()
            && last.is_none_or(|last| last < fencing_token)
        {
            _ = self.raise_fencing_token(at, fencing_token, 0, retention);
        }
    }

    /// Shortens the fence key's TTL after a release, so that the retention begins now, or at the
    /// end of the caller's minimum hold. Does nothing if another client holds the lock, since that
    /// holder relies on the TTL that it has set.
    pub(super) fn shorten_fence(
        &mut self,
        at: NodeTime,
        cool_down: Option<&CoolDown>,
        retention: Retention,
    ) {
        let lock_ms = match (self.lock.as_ref().filter(|stored| is_string(stored)), cool_down) {
            (None, _) => 0,
            (Some(stored), Some(cool_down)) if holds(stored, &cool_down.token) => cool_down.ms,
            (Some(_), _) => return,
        };
        let Ok(Some(last)) = self.last_fencing_token() else { return };
        let ends_ms = at.ttl_ms + retention.fence_ms(lock_ms, last, at.wall_us);
        if let Some(fence) = &mut self.fence {
            fence.ends_ms = fence.ends_ms.map(|before| before.min(ends_ms));
        }
    }

    /// Raises the last fencing token to the given one, and the fence key's TTL to suit a lock with
    /// `lock_ms` left. Returns the resulting fencing token. Refuses one that is far ahead.
    fn raise_fencing_token(
        &mut self,
        at: NodeTime,
        fencing_token: FencingToken,
        lock_ms: u64,
        retention: Retention,
    ) -> Result<FencingToken, FenceFault> {
        let last = self.last_fencing_token()?;
        if is_far_ahead(fencing_token, last, at.wall_us) {
            return Err(FenceFault::Ahead);
        }
        let fencing_token = last.map_or(fencing_token, |last| last.max(fencing_token));
        let ends_ms = self.fence.as_ref().and_then(|stored| stored.ends_ms);
        let value = StoredValue::Bytes(fencing_token.to_string().into_bytes());
        self.fence = Some(Stored { value, ends_ms });
        raise(self.fence.as_mut(), at, retention.fence_ms(lock_ms, fencing_token, at.wall_us));
        Ok(fencing_token)
    }

    pub(super) fn grant(
        &mut self,
        at: NodeTime,
        token: &Token,
        ttl_ms: u64,
        retention: Retention,
        proposal: Option<FencingToken>,
    ) -> Reply {
        match self.next_fencing_token(at, proposal) {
            Ok(fencing_token) => {
                self.set(at, token.as_bytes(), ttl_ms, retention, fencing_token);
                Reply::Granted(fencing_token)
            }
            Err(fault) => Reply::Faulty(fault),
        }
    }

    /// Writes the fence key, then the lock's key. The caller has already checked the fencing token,
    /// so nothing can fail between the two writes.
    pub(super) fn set(
        &mut self,
        at: NodeTime,
        token: &[u8],
        ttl_ms: u64,
        retention: Retention,
        fencing_token: FencingToken,
    ) {
        self.set_fencing_token(at, ttl_ms, retention, fencing_token);
        self.lock = Some(Stored {
            value: StoredValue::Bytes(token.to_vec()),
            ends_ms: Some(at.ttl_ms + ttl_ms),
        });
    }

    /// Writes the fence key of a lock with this TTL.
    pub(super) fn set_fencing_token(
        &mut self,
        at: NodeTime,
        ttl_ms: u64,
        retention: Retention,
        fencing_token: FencingToken,
    ) {
        self.fence = Some(Stored {
            value: StoredValue::Bytes(fencing_token.to_string().into_bytes()),
            ends_ms: Some(at.ttl_ms + retention.fence_ms(ttl_ms, fencing_token, at.wall_us)),
        });
    }

    /// Raises the TTL of the lock to at least `ttl_ms`. Given a retention, it also makes the fence
    /// key outlive that TTL by the retention.
    pub(super) fn raise(&mut self, at: NodeTime, ttl_ms: u64, retention: Option<Retention>) {
        raise(self.lock.as_mut(), at, ttl_ms);
        if let Some(retention) = retention {
            raise(self.fence.as_mut(), at, ttl_ms + retention.as_millis());
        }
    }

    pub(super) fn next_fencing_token(
        &self,
        at: NodeTime,
        proposal: Option<FencingToken>,
    ) -> Result<FencingToken, FenceFault> {
        let last = self.last_fencing_token()?.map_or(0, FencingToken::get);
        next_fencing_token(last, least_fencing_token(proposal, at.wall_us))
    }

    pub(super) fn last_fencing_token(&self) -> Result<Option<FencingToken>, FenceFault> {
        let Some(stored) = &self.fence else { return Ok(None) };
        let StoredValue::Bytes(bytes) = &stored.value else { return Err(FenceFault::Type) };
        // Accept only what scripts write: plain digits, of a number that a double represents
        // exactly.
        FencingToken::parse(bytes).map(Some).ok_or(FenceFault::Value)
    }
}
