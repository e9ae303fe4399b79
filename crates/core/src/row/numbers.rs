//! The fencing numbers of one lock, in plain Rust.

use super::{NodeTime, Row, Stored, StoredValue, held, holds, is_string, raise};
use crate::{
    Confirmation, CoolDown, FenceFault, FencingToken, Reply, Retention, Token, Ttl, is_far_ahead,
    least_number, next_number,
};

impl Row {
    /// Adds to the answer what the client needs for its next proposal.
    pub(super) fn voted(&self, at: NodeTime, reply: Reply) -> Reply {
        let last_number = self.last_number().ok().flatten();
        Reply::Voted { reply: Box::new(reply), last_number, wall_us: at.wall_us }
    }

    /// Raises the last number to this one if the token holds the lock.
    pub(super) fn confirm(
        &mut self,
        at: NodeTime,
        token: &Token,
        ttl: Ttl,
        retention: Retention,
        number: FencingToken,
    ) -> Confirmation {
        match &self.lock {
            None => Confirmation::Gone,
            Some(stored) if holds(stored, token) => {
                match self.raise_number(at, number, ttl.as_millis(), retention) {
                    Ok(number) => Confirmation::Ours(number),
                    Err(fault) => Confirmation::Faulty(fault),
                }
            }
            Some(stored) => Confirmation::Other(held(stored, at)),
        }
    }

    /// Raises the last number to that of a lease which its token releases. An invalid counter is
    /// ignored, since the lock must be released in any case.
    pub(super) fn agree(&mut self, at: NodeTime, number: FencingToken, retention: Retention) {
        if let Ok(last) = self.last_number()
            && last.is_none_or(|last| last < number)
        {
            _ = self.raise_number(at, number, 0, retention);
        }
    }

    /// Lets the retention begin now if the lock has ended, or at the end of the caller's minimum hold.
    /// Another holder relies on the TTL that it has set.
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
        let Ok(Some(last)) = self.last_number() else { return };
        let ends_ms = at.ttl_ms + retention.fence_ms(lock_ms, last, at.wall_us);
        if let Some(fence) = &mut self.fence {
            fence.ends_ms = fence.ends_ms.map(|before| before.min(ends_ms));
        }
    }

    /// Raises the last number to this one, and its TTL for a lock with `lock_ms` left. Returns
    /// the last number. Refuses a number that is far ahead.
    fn raise_number(
        &mut self,
        at: NodeTime,
        number: FencingToken,
        lock_ms: u64,
        retention: Retention,
    ) -> Result<FencingToken, FenceFault> {
        let last = self.last_number()?;
        if is_far_ahead(number, last, at.wall_us) {
            return Err(FenceFault::Ahead);
        }
        let number = last.map_or(number, |last| last.max(number));
        let ends_ms = self.fence.as_ref().and_then(|stored| stored.ends_ms);
        let value = StoredValue::Bytes(number.to_string().into_bytes());
        self.fence = Some(Stored { value, ends_ms });
        raise(self.fence.as_mut(), at, retention.fence_ms(lock_ms, number, at.wall_us));
        Ok(number)
    }

    pub(super) fn grant(
        &mut self,
        at: NodeTime,
        token: &Token,
        ttl_ms: u64,
        retention: Retention,
        proposal: Option<FencingToken>,
    ) -> Reply {
        match self.next_number(at, proposal) {
            Ok(number) => {
                self.set(at, token.as_bytes(), ttl_ms, retention, number);
                Reply::Granted(number)
            }
            Err(fault) => Reply::Faulty(fault),
        }
    }

    /// Writes the fence key, then the lock. The caller has checked the number, so neither is
    /// written alone.
    pub(super) fn set(
        &mut self,
        at: NodeTime,
        token: &[u8],
        ttl_ms: u64,
        retention: Retention,
        number: FencingToken,
    ) {
        self.set_number(at, ttl_ms, retention, number);
        self.lock = Some(Stored {
            value: StoredValue::Bytes(token.to_vec()),
            ends_ms: Some(at.ttl_ms + ttl_ms),
        });
    }

    /// Writes the fence key of a lock with this TTL.
    pub(super) fn set_number(
        &mut self,
        at: NodeTime,
        ttl_ms: u64,
        retention: Retention,
        number: FencingToken,
    ) {
        self.fence = Some(Stored {
            value: StoredValue::Bytes(number.to_string().into_bytes()),
            ends_ms: Some(at.ttl_ms + retention.fence_ms(ttl_ms, number, at.wall_us)),
        });
    }

    /// Raises the TTL of the lock to at least this, and with a retention that of the fence key.
    pub(super) fn raise(&mut self, at: NodeTime, ttl_ms: u64, retention: Option<Retention>) {
        raise(self.lock.as_mut(), at, ttl_ms);
        if let Some(retention) = retention {
            raise(self.fence.as_mut(), at, ttl_ms + retention.as_millis());
        }
    }

    pub(super) fn next_number(
        &self,
        at: NodeTime,
        proposal: Option<FencingToken>,
    ) -> Result<FencingToken, FenceFault> {
        let last = self.last_number()?.map_or(0, FencingToken::get);
        next_number(last, least_number(proposal, at.wall_us))
    }

    pub(super) fn last_number(&self) -> Result<Option<FencingToken>, FenceFault> {
        let Some(stored) = &self.fence else { return Ok(None) };
        let StoredValue::Bytes(bytes) = &stored.value else { return Err(FenceFault::Type) };
        // Only digits, as scripts write them, and few enough for a double to represent the number
        // exactly.
        FencingToken::parse(bytes).map(Some).ok_or(FenceFault::Value)
    }
}
