//! The sorted set of a group of shares. `lib/share_set.lua` describes its members.

use std::time::Duration;

use super::{NodeTime, Row, Stored, StoredValue, queue::Members};
use crate::{Holder, Share, ShareHolder, Shares};

/// The base of the scores that store each share's limit. Lower scores are the slots of permits.
pub(super) const LIMITS: u64 = 10_000_000_000;

/// The base of the scores that store each share's expiry time, in milliseconds.
pub(super) const ENDS: u64 = 20_000_000_000;
const _: () = assert!(ENDS > LIMITS + u32::MAX as u64);

/// The longest TTL of a share, so that scripts can compute its end exactly.
const MAX_SHARE_MS: u64 = 4_000_000_000_000_000;

/// The most expired shares that one op removes.
pub(super) const MAX_ENDED: usize = 64;

impl Row {
    /// Moves the expiry times of all shares by `by_ms`. A store calls this when the clock that
    /// measures its TTLs has restarted.
    pub fn shift_shares(&mut self, by_ms: i64) {
        let shift = |(score, member): (u64, Vec<u8>)| match score {
            ENDS.. => (score.saturating_add_signed(by_ms).max(ENDS), member),
            _ => (score, member),
        };
        self.change_group(|group| *group = std::mem::take(group).into_iter().map(shift).collect());
    }

    /// Whether the token has a share that has not ended.
    pub(super) fn has_share(&self, at: NodeTime, token: &str) -> bool {
        self.live_shares(at).any(|(_, member)| member == token.as_bytes())
    }

    /// Whether the share that this token asks for can enter the group without exceeding its own
    /// limit or that of any holder. False for the token of an exclusive lock.
    pub(super) fn fits(&self, token: &str) -> bool {
        let (_, Some(share)) = Share::split(token) else { return false };
        let limit = self.least_limit().min(share.limit().into());
        self.permits_in_use() + u64::from(share.permits()) <= limit
    }

    /// Whether the permits in use have reached the lowest limit of any holder.
    pub(super) fn is_full(&self) -> bool {
        self.permits_in_use() >= self.least_limit()
    }

    /// Adds a share, in the lowest free slots.
    pub(super) fn enter(&mut self, at: NodeTime, token: &str, ttl_ms: u64) {
        let (_, Some(share)) = Share::split(token) else { return };
        for permit in 1..=share.permits() {
            let slots = self.scored(0, LIMITS).map(|(slot, _)| *slot);
            let slot = (0..).zip(slots).take_while(|(rank, slot)| rank == slot).count() as u64;
            self.change_group(|group| group.insert((slot, slot_member(permit, token))));
        }
        self.change_group(|group| {
            group.insert((LIMITS + u64::from(share.limit()), format!("<{token}").into_bytes()));
            group.insert((end_score(at, ttl_ms), token.into()));
        });
        debug_assert!(self.permits_in_use() <= self.least_limit(), "no share exceeds a limit");
    }

    /// Removes a share.
    pub(super) fn leave_group(&mut self, token: &[u8]) {
        let is_own = |member: &[u8]| {
            member
                .strip_suffix(token)
                .is_some_and(|rest| matches!(rest, [] | [b'<'] | [b'#', .., b' ']))
        };
        self.change_group(|group| group.retain(|(_, member)| !is_own(member)));
    }

    /// Removes shares that have ended. Returns how many.
    pub(super) fn remove_ended(&mut self, at: NodeTime) -> usize {
        let ended = self.scored(ENDS, end_score(at, 0)).take(MAX_ENDED);
        let ended: Vec<_> = ended.map(|(_, token)| token.clone()).collect();
        ended.iter().for_each(|token| self.leave_group(token));
        ended.len()
    }

    /// Extends a share to expire `ttl_ms` from now, and never shortens it. Returns whether the
    /// token has a share.
    pub(super) fn prolong(&mut self, at: NodeTime, token: &str, ttl_ms: u64) -> bool {
        let old = self.live_shares(at).find(|(_, member)| member == token.as_bytes()).cloned();
        let Some(old) = old else { return false };
        self.change_group(|group| {
            group.remove(&old);
            group.insert((old.0.max(end_score(at, ttl_ms)), old.1));
        });
        true
    }

    /// Makes the lock's key and the set of shares expire with the share that ends last. Returns
    /// their TTL, or `None` without a share.
    pub(super) fn cover(&mut self, at: NodeTime) -> Option<u64> {
        let (latest, _) = self.live_shares(at).next_back()?;
        // Add 1 ms, since a server deletes a key with a TTL of zero.
        let ttl_ms = latest - end_score(at, 0) + 1;
        for stored in [&mut self.lock, &mut self.shares].into_iter().flatten() {
            stored.ends_ms = Some(at.ttl_ms + ttl_ms);
        }
        Some(ttl_ms)
    }

    /// Whether the lock's key lasts as long as all shares. True unless a group holds the lock.
    pub(super) fn covers_shares(&self, at: NodeTime) -> bool {
        if !self.is_shared() {
            return true;
        }
        let Some((latest, _)) = self.live_shares(at).next_back() else { return true };
        let ends_ms = self.lock.as_ref().and_then(|lock| lock.ends_ms);
        ends_ms.is_none_or(|ends_ms| ends_ms >= latest - ENDS)
    }

    /// The slots of a share, in the order of its permits.
    pub(super) fn slots(&self, token: &str, share: Share) -> Vec<u32> {
        let slot = |permit| {
            let own = slot_member(permit, token);
            let (slot, _) = self.scored(0, LIMITS).find(|(_, member)| *member == own)?;
            u32::try_from(*slot).ok()
        };
        (1..=share.permits()).filter_map(slot).collect()
    }

    /// The time until the first share ends.
    pub(super) fn first_end(&self, at: NodeTime) -> Option<Duration> {
        let (score, _) = self.live_shares(at).next()?;
        Some(Duration::from_millis(score - end_score(at, 0)))
    }

    pub(super) fn inspect_shares(&self, at: NodeTime, max_listed: usize) -> Shares {
        let holder = |(score, token): &(u64, Vec<u8>)| {
            let ttl_left = Duration::from_millis(score - end_score(at, 0));
            Some(ShareHolder { holder: Holder::from_value(token), share: terms(token)?, ttl_left })
        };
        Shares {
            holders: self.live_shares(at).take(max_listed).filter_map(holder).collect(),
            count: self.live_shares(at).count() as u64,
            permits_in_use: self.live_shares(at).map(|(_, token)| permits_of(token)).sum(),
        }
    }

    fn least_limit(&self) -> u64 {
        self.scored(LIMITS, ENDS).next().map_or(u64::MAX, |(score, _)| score - LIMITS)
    }

    fn permits_in_use(&self) -> u64 {
        self.scored(0, LIMITS).count() as u64
    }

    /// Returns the expiry score and the token of each share that has not ended, the earliest first.
    fn live_shares(&self, at: NodeTime) -> impl DoubleEndedIterator<Item = &(u64, Vec<u8>)> {
        self.scored(end_score(at, 0), u64::MAX)
    }

    /// The members with scores from `from` to below `to`.
    fn scored(&self, from: u64, to: u64) -> impl DoubleEndedIterator<Item = &(u64, Vec<u8>)> {
        const NONE: &Members = &Members::new();
        let group = match &self.shares {
            Some(Stored { value: StoredValue::Sorted(group), .. }) => group,
            _ => NONE,
        };
        group.range((from, Vec::new())..(to, Vec::new()))
    }

    /// Applies `change` to the set of shares. As on a server, an emptied sorted set is deleted, and
    /// a new one has no TTL yet.
    fn change_group<T>(&mut self, change: impl FnOnce(&mut Members) -> T) {
        let (mut group, ends_ms) = match self.shares.take() {
            Some(Stored { value: StoredValue::Sorted(group), ends_ms }) => (group, ends_ms),
            _ => (Members::new(), None),
        };
        change(&mut group);
        if !group.is_empty() {
            self.shares = Some(Stored { value: StoredValue::Sorted(group), ends_ms });
        }
    }
}

pub(super) fn end_score(at: NodeTime, ttl_ms: u64) -> u64 {
    ENDS + at.ttl_ms + ttl_ms.min(MAX_SHARE_MS)
}

pub(super) fn permits_of(token: &[u8]) -> u64 {
    terms(token).map_or(0, |share| share.permits().into())
}

fn terms(token: &[u8]) -> Option<Share> {
    Share::split(std::str::from_utf8(token).ok()?).1
}

fn slot_member(permit: u32, token: &str) -> Vec<u8> {
    format!("#{permit} {token}").into_bytes()
}
