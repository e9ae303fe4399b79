//! What each op does if its token is that of a share.

use super::{
    NodeTime, Row, Stored, StoredValue,
    group::MAX_ENDED,
    held, holder, holds, is_string, left,
    others::held_by_others,
    queue::{Leaver, Outbox, Parsed, Served, parse},
    raise,
};
use crate::{
    Channel, FencingToken, Held, Holder, Next, Notification, Release, Released, RenewRequest,
    RenewalAnswer, Reply, Share, Token, Ttl, TtlLeft, WaiterInfo, share::SHARED,
};

/// The most waiters that one op examines for admission to the group. Each admitted waiter sends a
/// request to confirm its share, and that op examines the next ones.
const MAX_EXAMINED: usize = 8;

/// The most queue entries that one op searches for a share that would fit, but is held up by the
/// first waiter.
const MAX_HINDERED: usize = 64;

/// Why an admission of waiters has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stop {
    /// The caller is the first waiter, and fits.
    Me,
    /// Nobody waits any more.
    Nobody,
    /// The group is full, or the first waiter does not fit, or is a writer.
    Blocked,
    /// The op has reached one of its limits.
    More,
}

/// The caller of an op that admits waiters.
#[derive(Clone, Copy, Default)]
struct Caller<'a> {
    /// The caller's lock token, if it wants a share.
    me: Option<&'a Token>,
    /// The channel over which the caller has waited.
    own: Option<&'a Channel>,
    suspect: Option<&'a Channel>,
    /// Whether an earlier reply has given the caller its ticket.
    has_ticket: bool,
}

impl Row {
    /// Whether a group of shares holds the lock.
    pub(super) fn is_shared(&self) -> bool {
        self.has_value(SHARED)
    }

    pub(super) fn acquire_share(
        &mut self,
        at: NodeTime,
        token: &Token,
        ttl: Ttl,
        waiter_info: Option<&WaiterInfo>,
        outbox: &mut Outbox<'_>,
    ) -> Reply {
        let own = waiter_info.map(|waiter_info| &waiter_info.entry.channel);
        let suspect = waiter_info.and_then(|waiter_info| waiter_info.suspect.as_ref());
        let has_ticket = waiter_info.is_some_and(|waiter_info| waiter_info.ticket.is_some());
        let holder = Caller { me: None, own, suspect, has_ticket };
        if self.is_entitled(at, token) {
            return self.hold_share(at, token, ttl, holder, outbox);
        }
        if let Some(refusal) = self.given_up(token) {
            return refusal;
        }
        if let Some(stored) = self.lock.as_ref().filter(|stored| !is_string(stored)) {
            return Reply::Held(held(stored, at));
        }
        if let Err(fault) = self.next_fencing_token(at, None) {
            return Reply::Faulty(fault);
        }

        // Join an existing queue first, so that waiters are served in order. Without a queue, the
        // caller joins only later, if it gets no share.
        let early = if self.queue.is_some() { waiter_info } else { None };
        let ticket = early.map(|waiter_info| self.join(at, token, waiter_info));
        let mut turn = None;
        let stop = if self.lock.is_none() {
            self.remove_suspect(suspect, Some(token), outbox);
            match self.serve(at, Some(token), own, None, outbox) {
                Served::Me | Served::Nobody => Stop::Me,
                Served::More => Stop::More,
                Served::Waiter => Stop::Blocked,
                Served::Others(left_ms) => {
                    turn = Some(left_ms);
                    Stop::Blocked
                }
            }
        } else if self.is_shared() {
            let (stop, has_granted) = self.admit(at, Caller { me: Some(token), ..holder }, outbox);
            if has_granted {
                self.cover(at);
            }
            if stop == Stop::Nobody && !self.fits(token.as_str()) { Stop::Blocked } else { stop }
        } else {
            Stop::Blocked
        };

        match stop {
            Stop::Me | Stop::Nobody => self.hold_share(at, token, ttl, holder, outbox),
            Stop::More => {
                if ticket.is_some() {
                    self.keep_queue(at, 0);
                }
                Reply::More
            }
            Stop::Blocked => {
                let joined =
                    waiter_info.map(|it| (ticket.unwrap_or_else(|| self.join(at, token, it)), it));
                let held = turn.map(held_by_others).or_else(|| self.held_for_share(at));
                let Some(held) = held else { return Reply::More };
                self.refuse(at, token, held, joined, outbox.policy)
            }
        }
    }

    /// Returns the holder to report to a refused share. While a group holds the lock, the TTL is
    /// that of the share that ends first, since each share that ends may make room.
    fn held_for_share(&self, at: NodeTime) -> Option<Held> {
        let mut held = held(self.lock.as_ref()?, at);
        if self.is_shared()
            && let Some(left) = self.first_end(at)
        {
            held.ttl_left = TtlLeft::Ends(left);
        }
        Some(held)
    }

    pub(super) fn resume_share(
        &mut self,
        at: NodeTime,
        token: &Token,
        ttl: Ttl,
        outbox: &mut Outbox<'_>,
    ) -> Reply {
        match &self.lock {
            _ if self.is_entitled(at, token) => {
                self.hold_share(at, token, ttl, Caller::default(), outbox)
            }
            Some(stored) if !self.is_shared() => Reply::Held(held(stored, at)),
            _ => Reply::Free,
        }
    }

    /// Renews shares of this lock, and admits the waiters that fit.
    pub(super) fn renew_shares(
        &mut self,
        at: NodeTime,
        leases: &[RenewRequest],
        outbox: &mut Outbox<'_>,
    ) -> Vec<RenewalAnswer> {
        if !self.is_shared() {
            let answer = |lease: &RenewRequest| match &self.lock {
                Some(stored) if !holds(stored, &lease.token) => {
                    RenewalAnswer::Other(holder(stored))
                }
                _ => RenewalAnswer::Gone,
            };
            return leases.iter().map(answer).collect();
        }
        let renew = |lease: &RenewRequest| {
            let is_held = self.prolong(at, lease.token.as_str(), lease.ttl.as_millis());
            if is_held { RenewalAnswer::Renewed } else { RenewalAnswer::Gone }
        };
        let answers = leases.iter().map(renew).collect();
        self.admit(at, Caller::default(), outbox);
        let retention = leases.iter().filter_map(|lease| lease.retention).max();
        if let Some((ttl_ms, retention)) = self.cover(at).zip(retention) {
            raise(self.fence.as_mut(), at, ttl_ms + retention.as_millis());
        }
        debug_assert!(self.covers_shares(at), "a renewed share ends before its group's lock");
        answers
    }

    /// Releases a share. Returns `None` if the lock is held neither by a group nor by the writer
    /// that was downgrading to this share. The token must then be released like any other.
    pub(super) fn release_share(
        &mut self,
        at: NodeTime,
        leaver: Leaver<'_>,
        outbox: &mut Outbox<'_>,
    ) -> Option<Reply> {
        let Leaver { token, entries, .. } = leaver;
        // A writer that downgrades adds a share's suffix to its token. If the downgrade has not
        // arrived, the key still holds the token without that suffix.
        let is_writer = self.has_value(Share::split(token.as_str()).0);
        if !is_writer && !self.is_shared() {
            return None;
        }
        let is_holder = is_writer || self.has_share(at, token.as_str());
        self.leave(at, leaver, is_holder);
        let own = entries.last().map(|entry| &entry.channel);
        if is_writer {
            return Some(self.release(at, None, own, outbox));
        }

        if is_holder {
            self.leave_group(token.as_bytes());
        }
        let mut next = match self.admit(at, Caller { own, ..Caller::default() }, outbox) {
            (_, true) => Next::Waiter,
            (Stop::More, false) => Next::More,
            _ => Next::Nobody,
        };
        let has_shares = self.cover(at).is_some();
        if is_holder && !has_shares {
            self.lock = None;
            self.shares = None;
            next = self.serve(at, None, own, None, outbox).next();
        }
        let release = if is_holder {
            Release::Released(Holder::from_value(token.as_bytes()))
        } else if self.was_released(token) {
            Release::AlreadyReleased
        } else {
            Release::Free
        };
        Some(Reply::Released(Released { release, next }))
    }

    /// Whether the token may have its share without queueing. It may if it already has the share,
    /// if a hand-over gave it the whole lock, or if it belongs to the writer that is downgrading.
    fn is_entitled(&self, at: NodeTime, token: &Token) -> bool {
        if self.is_shared() {
            return self.has_share(at, token.as_str());
        }
        self.has_value(token.as_str()) || self.has_value(Share::split(token.as_str()).0)
    }

    /// Gives the token its share, or prolongs it, with a new fencing token.
    fn hold_share(
        &mut self,
        at: NodeTime,
        token: &Token,
        ttl: Ttl,
        caller: Caller<'_>,
        outbox: &mut Outbox<'_>,
    ) -> Reply {
        let fencing_token = match self.next_fencing_token(at, None) {
            Ok(fencing_token) => fencing_token,
            Err(fault) => return Reply::Faulty(fault),
        };
        let mut ttl_ms = ttl.as_millis();
        if !self.is_shared() {
            ttl_ms = ttl_ms.max(left(self.lock.as_ref(), at));
            // A new group begins. Delete any shares left by an earlier group that was released by
            // force, or they would become valid again.
            self.shares = None;
            self.lock = Some(Stored { value: StoredValue::Bytes(SHARED.into()), ends_ms: None });
        }
        if !self.prolong(at, token.as_str(), ttl_ms) {
            self.enter(at, token.as_str(), ttl_ms);
        }
        let admitted = self.admit(at, caller, outbox);
        let lock_ms = self.cover(at).unwrap_or_default();
        self.set_fencing_token(at, lock_ms, outbox.policy.retention, fencing_token);
        // If `admit` reached one of its limits before it admitted anybody, have the caller repeat
        // its request. No other request would reach the live waiters behind many dead ones.
        if admitted == (Stop::More, false) {
            return Reply::More;
        }
        let slots = token.share().map(|share| self.slots(token.as_str(), share));
        Reply::Shared { fencing_token, slots: slots.unwrap_or_default() }
    }

    /// Removes expired shares. Then admits waiters in order while they fit: each gets a short-lived
    /// share, which it must confirm. Waiters that are dead or have missed a liveness check are
    /// removed. Returns why it stopped, and whether a waiter got a share.
    fn admit(&mut self, at: NodeTime, caller: Caller<'_>, outbox: &mut Outbox<'_>) -> (Stop, bool) {
        let ended = self.remove_ended(at);
        // If a share has expired without a release, it may be the unconfirmed grant to the channel
        // that the caller suspects of being frozen. So remove that channel's waiters.
        if ended > 0 && caller.me.is_some() {
            self.remove_suspect(caller.suspect, caller.me, outbox);
        }
        if ended == MAX_ENDED {
            return (Stop::More, false);
        }
        let mut stop = Stop::More;
        let mut granted = None;
        // A first waiter that does not fit, while there is room for others.
        let mut head = None;
        for _ in 0..MAX_EXAMINED.min(outbox.most) {
            // If the group is full, stop without removing dead waiters. As behind an exclusive
            // holder, they are removed only when they could be served.
            if self.is_full() {
                stop = Stop::Blocked;
                break;
            }
            let Some(entry) = self.first_entry() else {
                stop = Stop::Nobody;
                break;
            };
            let is_me = |token| caller.me.is_some_and(|me| me.as_str() == token);
            // Drop the entry if its waiter is dead or already has a share. Admitting a leftover
            // entry would give that share other slots.
            let waiter = parse(&entry).filter(|Parsed { token, channel, .. }| {
                (is_me(*token) || (outbox.present)(channel)) && !self.has_share(at, token)
            });
            if waiter.as_ref().is_some_and(|waiter| !self.fits(waiter.token)) {
                if self.skip_if_silent(at, &entry, caller.me, outbox) {
                    self.remove(&entry);
                    continue;
                }
                head = Some(entry);
                stop = Stop::Blocked;
                break;
            }
            self.remove(&entry);
            let Some(Parsed { token, channel, grant_ttl }) = waiter else { continue };
            if is_me(token) {
                stop = Stop::Me;
                break;
            }
            self.enter(at, token, grant_ttl.as_millis());
            let to = channel.clone();
            outbox.notify(Notification::Grant {
                to,
                token: token.into(),
                fencing_token: Some(NO_FENCING_TOKEN),
            });
            granted = Some((channel, grant_ttl));
        }
        if let Some((channel, grant_ttl)) = &granted {
            self.watch_hand_over(caller.me, caller.own, channel, grant_ttl.as_millis(), outbox);
        }
        // Send the liveness check last. A waiter obeys only its latest message, so a later one
        // could make the first waiter miss the check.
        if let Some(head) = head {
            self.watch_head(at, &head, caller, outbox);
        }
        (stop, granted.is_some())
    }

    /// Starts a liveness check of the first waiter, if it blocks a share of another connection that
    /// would fit. The blocked waiter is told to ask again when the answer is due. It may be frozen
    /// too, so a blocked caller is told as well. That happens only if the caller is new or started
    /// the check, so that not all waiters return for every check.
    fn watch_head(
        &mut self,
        at: NodeTime,
        head: &[u8],
        caller: Caller<'_>,
        outbox: &mut Outbox<'_>,
    ) {
        let Some(Parsed { channel: channel_of_head, .. }) = parse(head) else { return };
        let me = caller.me.map(Token::as_str);
        let is_hindered =
            caller.own != Some(&channel_of_head) && me.is_some_and(|me| self.fits(me));
        let would_enter = |Parsed { token, channel, .. }: &Parsed<'_>| {
            *channel != channel_of_head
                && self.fits(token)
                && !self.has_share(at, token)
                && (me == Some(token) || (outbox.present)(channel))
        };
        let first =
            self.entries().take(MAX_HINDERED).filter_map(|(_, it)| parse(it)).find(would_enter);
        let first = first.map(|waiter| (waiter.token.to_owned(), waiter.channel));
        if first.is_none() && !is_hindered {
            return;
        }
        let Some(question) = self.question(at, head, outbox) else { return };
        let is_first = first.as_ref().is_some_and(|(token, _)| me == Some(token));
        if let Some((token, channel)) = first {
            outbox.remind(&token, channel, question.left_ms);
        }
        if let (Some(me), Some(own)) = (me, caller.own)
            && is_hindered
            && !is_first
            && (question.is_new || !caller.has_ticket)
        {
            outbox.remind(me, own.clone(), question.left_ms);
        }
    }

    pub(super) fn has_value(&self, value: &str) -> bool {
        matches!(&self.lock, Some(Stored { value: StoredValue::Bytes(its), .. })
            if its == value.as_bytes())
    }
}

/// The placeholder for the fencing token in a grant message to a share, which gets its real fencing
/// token when it confirms the grant.
const NO_FENCING_TOKEN: FencingToken = FencingToken::FIRST;
