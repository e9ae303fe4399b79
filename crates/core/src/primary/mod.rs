//! All that a client knows about one primary: its replicas, its evictions and its restarts.
//!
//! A reply goes in, and [`Actions`] come out. The client asks with a *look*, which is usually `INFO`.
//! Each connection has one with its greeting, and a later one goes ahead of a request that leaves
//! anyway, so it costs no round trip. [`eviction`](crate::eviction) and
//! [`replicas`](crate::replicas) judge the replies, and this module joins them.
//!
//! If the user may not run `INFO`, the client is *blind*, and lets the answers to `WAIT` stand for a
//! listing of unnamed replicas.
//!
//! `testing/models/src/counting.rs` searches this code for lost writes. Go has the same rule, and
//! both clients run the cases in `testing/replicas`.

mod invariants;
mod look;
mod server_info;
#[cfg(test)]
mod tests;

use std::{mem, sync::Arc, time::Duration};

pub use self::{
    look::{DueLook, Look, LookReply, Scope},
    server_info::ServerInfo,
};
use crate::{
    Timestamp,
    eviction::{Eviction, Pressure},
    replicas::{Address, Listing, PAUSE, Replicas, Role, Verdict, Wait, Warning, Witness},
};

/// What a client knows about one primary. Each `witness` argument asks the sentinels or the cluster.
#[derive(Clone, Debug, Default, Hash)]
pub struct Primary {
    settings: Settings,
    replicas: Replicas,
    address: Address,
    eviction: Eviction,
    /// The server process that the latest new connection has met.
    run_id: Option<Arc<str>>,
    grace_end: Timestamp,
    may_have_former_primary: bool,
    /// Since when a departure demands a new connection, but no stall. The next write that passes
    /// one ends this.
    must_reconnect_since: Option<Timestamp>,
    /// Whether the latest `WAIT` has confirmed nothing.
    is_failing: bool,
    /// `Some` while the client is blind.
    blindness: Option<Blindness>,
    has_uncountable: bool,
    has_warned_of_uncountable: bool,
}

/// The choices of the user that the rule depends on.
#[derive(Clone, Copy, Debug, Default, Hash)]
#[expect(clippy::exhaustive_structs, reason = "the engine builds it")]
pub struct Settings {
    /// Whether locks and jobs go on at a server that evicts keys.
    pub accepts_eviction: bool,
    /// Whether the client counts the replicas itself, since the user has named no number.
    pub counts_replicas: bool,
    /// Whether only a new connection shows a failover. Sentinels and clusters announce theirs.
    pub is_at_single_address: bool,
}

/// When a blind client looks next.
#[derive(Clone, Copy, Debug, Hash)]
struct Blindness {
    /// When it tries `INFO` again.
    next_info: Timestamp,
    /// From when `WAIT 0` may show further replicas.
    next_count: Timestamp,
}

/// The part of a [`Primary`] that requests depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Standing {
    /// Whether each write needs a `WAIT`, and a verdict.
    pub must_confirm: bool,
    /// Whether connections that the client does not own may lead to another primary than its own.
    pub may_have_former_primary: bool,
    /// Until when no caller may get a new lock, so that the holders from before a restart can notice
    /// their loss first.
    pub grace_end: Timestamp,
}

/// What the client must do about a reply.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use]
#[non_exhaustive]
pub struct Actions {
    /// Replace all connections that may lead to another server than the one that has replied.
    pub leave: bool,
    /// Let all holders ask whether they still have their keys.
    pub check_leases: bool,
    /// Open a connection only for its greeting, which shows where the address leads.
    pub check_address: bool,
    /// Do not use the new connection, which leads to a replaced primary.
    pub refuse: bool,
    /// Tell the user this about the replicas.
    pub warning: Option<Warning>,
    /// Tell the user that new locks begin to be refused, for this reason.
    pub refusal: Option<Pressure>,
}

/// The `WAIT` that must follow the next writes.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct NextWait {
    /// The number of replicas to ask for.
    pub asked: usize,
    /// The timeout to give the server.
    pub timeout: Duration,
    /// Whether `INFO replication` follows it, which shows who has confirmed.
    pub has_look: bool,
}

impl Primary {
    /// The knowledge before the first look.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, ..Self::default() }
    }

    /// Records that what seemed a single address is that of a cluster's node.
    pub const fn record_cluster(&mut self) {
        self.settings.is_at_single_address = false;
    }

    /// The settings in force.
    #[must_use]
    pub const fn settings(&self) -> Settings {
        self.settings
    }

    /// What requests must know now.
    #[must_use]
    pub const fn standing(&self) -> Standing {
        Standing {
            must_confirm: self.replicas.must_confirm() || self.must_reconnect_since.is_some(),
            may_have_former_primary: self.may_have_former_primary,
            grace_end: self.grace_end,
        }
    }

    /// What is known about the replicas.
    #[must_use]
    pub const fn replicas(&self) -> &Replicas {
        &self.replicas
    }

    /// Whether the user may not run `INFO`.
    #[must_use]
    pub const fn is_blind(&self) -> bool {
        self.blindness.is_some()
    }

    /// Whether the server lists a replica in a form that does not show which writes it has.
    #[must_use]
    pub const fn has_uncountable(&self) -> bool {
        self.has_uncountable
    }

    /// The policy by which the server evicts keys, even if the user accepts that.
    #[must_use]
    pub fn eviction_policy(&self) -> Option<&str> {
        self.eviction.policy()
    }

    /// What is known about evictions, unless the user accepts them.
    #[must_use]
    pub fn heeded_eviction(&self) -> Option<&Eviction> {
        (!self.settings.accepts_eviction).then_some(&self.eviction)
    }

    /// Why new acquisitions must be refused now; `None` if they may go on.
    #[must_use]
    pub fn pressure(&self, now: Timestamp) -> Option<Pressure> {
        self.heeded_eviction()?.pressure(now)
    }

    /// Returns the look that the next request must take along, and plans the one after it.
    /// `reads_job` says that this request reads the record of a job.
    pub fn take_due_look(&mut self, now: Timestamp, reads_job: bool) -> Option<DueLook> {
        if self.is_blind() {
            let scope = self.take_due_blind_look(now)?;
            return Some(DueLook { scope, has_statistics: false });
        }
        let has_statistics = self.take_due_count(now);
        if self.heeded_eviction().is_some_and(|it| it.is_look_due(now, reads_job)) {
            return Some(DueLook { scope: Scope::All, has_statistics });
        }
        let is_due = self.replicas.take_due_look(now) || has_statistics;
        is_due.then_some(DueLook { scope: Scope::Replication, has_statistics })
    }

    /// Returns whether a look with statistics is due. This part of [`Self::take_due_look`] is enough
    /// for a request whose `WAIT` has a look behind it.
    pub fn take_due_count(&mut self, now: Timestamp) -> bool {
        // The counts while a replica fails keep its departure from being taken for an unseen one.
        let do_replicas_confirm = self.replicas.would_reveal_failover() && !self.is_failing;
        self.settings.is_at_single_address
            && !self.is_blind()
            && self.replicas.takes_looks(now)
            && self.address.take_due_count(now, do_replicas_confirm)
    }

    fn take_due_blind_look(&mut self, now: Timestamp) -> Option<Scope> {
        let blindness = self.blindness.as_mut()?;
        if now >= blindness.next_info {
            blindness.next_info = now + PAUSE;
            return Some(Scope::All);
        }
        if now < blindness.next_count || self.replicas.lacks_wait(now) {
            return None;
        }
        // `WAIT 0` misses a replica unless that has just acknowledged, so each request takes one
        // along until a replica counts.
        let is_due = !self.replicas.counts_any() || self.replicas.take_due_look(now);
        is_due.then_some(Scope::Acknowledgements)
    }

    /// Whether a waiter's heartbeat takes `INFO replication` along. So the clients in a queue all
    /// miss a dead replica at the same time.
    #[must_use]
    pub const fn looks_with_heartbeats(&self) -> bool {
        self.standing().must_confirm && !self.is_blind()
    }

    /// Records the first look of a new connection, which also shows the server's process.
    pub fn record_greeting(
        &mut self,
        now: Timestamp,
        server: &ServerInfo,
        look: &Look,
        witness: impl Fn() -> Witness,
    ) -> Actions {
        let before = self.snapshot(now);
        let actions = self.apply_greeting(now, server, look, witness);
        self.check_look(now, before, &actions);
        actions
    }

    fn apply_greeting(
        &mut self,
        now: Timestamp,
        server: &ServerInfo,
        look: &Look,
        witness: impl Fn() -> Witness,
    ) -> Actions {
        let listing = Listing::read(look.reply.text());
        if self.address.is_replaced(now, &listing) {
            return Actions { refuse: true, ..Actions::default() };
        }
        // A server that hides its run ID shows no restart, and a replica grants nothing.
        let run_id = server.id().filter(|_| listing.role != Role::Replica);
        let earlier = run_id.and_then(|run_id| self.run_id.replace(Arc::clone(run_id)));
        if earlier.is_none() || earlier == self.run_id {
            return self.apply_look(now, look, witness);
        }
        self.address.forget_count();
        let mut actions = self.apply_look(now, look, witness);
        // After a departure, no `WAIT` may reveal the former primary. Otherwise the address may also
        // be that of a proxy with several servers.
        if self.address.is_checked() {
            self.leave(&mut actions);
            actions.check_leases = true;
        }
        // The uptime spares a client that has been idle, and one whose address now leads to a
        // promoted replica.
        if server.least_uptime < RESTART_GRACE {
            self.grace_end = now + RESTART_GRACE.saturating_sub(server.least_uptime);
            actions.check_leases = true;
        }
        actions
    }

    /// Records a look that has followed no `WAIT`.
    pub fn record_look(
        &mut self,
        now: Timestamp,
        look: &Look,
        witness: impl Fn() -> Witness,
    ) -> Actions {
        let before = self.snapshot(now);
        let actions = self.apply_look(now, look, witness);
        self.check_look(now, before, &actions);
        actions
    }

    fn apply_look(
        &mut self,
        now: Timestamp,
        look: &Look,
        witness: impl Fn() -> Witness,
    ) -> Actions {
        let mut actions = Actions::default();
        if let Some(listing) = self.read(now, look) {
            if self.address.is_replaced(now, &listing) {
                return actions;
            }
            self.replicas.record_look(now, look.sent, &listing, witness);
            actions = self.watch(now, &listing, look.statistics.as_deref());
        }
        if look.scope == Scope::All {
            actions.refusal = self.record_evictions(now, &look.reply);
        }
        actions
    }

    /// Returns what a look shows of the replicas; `None` if it shows nothing, or they are not
    /// counted.
    fn read<'a>(&mut self, now: Timestamp, look: &'a Look) -> Option<Listing<'a>> {
        if !self.settings.counts_replicas || matches!(look.reply, LookReply::Failed) {
            return None;
        }
        if look.scope != Scope::Acknowledgements {
            self.set_blind(now, matches!(look.reply, LookReply::Denied));
            return Some(Listing::read(look.reply.text()));
        }
        let blindness = self.blindness.as_mut().filter(|it| now >= it.next_count)?;
        let LookReply::Count(count) = look.reply else {
            blindness.next_count = now + PAUSE;
            return None;
        };
        // Only a `WAIT` that blocks shows that a replica is missing.
        (count >= self.replicas.counted().len()).then(|| Listing::of_unnamed(count))
    }

    fn set_blind(&mut self, now: Timestamp, is_blind: bool) {
        if is_blind == self.is_blind() {
            return;
        }
        self.blindness = is_blind.then(|| Blindness { next_info: now + PAUSE, next_count: now });
        // The counted replicas cannot keep their names, but the next `WAIT` must ask for as many.
        let unnamed = if is_blind { self.replicas.counted().len() } else { 0 };
        self.replicas.count_only(&Listing::of_unnamed(unnamed));
    }

    /// Returns the pressure if it is new.
    fn record_evictions(&mut self, now: Timestamp, reply: &LookReply) -> Option<Pressure> {
        let was_refusing = self.pressure(now).is_some();
        match reply {
            LookReply::Failed => self.eviction.record_failed_look(now),
            reply => self.eviction.record_look(now, reply.text()),
        }
        if was_refusing { None } else { self.pressure(now) }
    }

    /// Draws the conclusions from a listing that concern no single replica.
    fn watch(
        &mut self,
        now: Timestamp,
        listing: &Listing<'_>,
        statistics: Option<&str>,
    ) -> Actions {
        let mut actions = Actions::default();
        if listing.role != Role::Primary || self.is_blind() {
            return actions;
        }
        self.has_uncountable = listing.has_uncountable;
        if self.has_uncountable && !mem::replace(&mut self.has_warned_of_uncountable, true) {
            actions.warning = Some(Warning::Uncountable);
        }
        if !self.settings.is_at_single_address {
            return actions;
        }
        self.address.record_look(now, listing);
        let has_left = statistics.is_some_and(|it| self.address.record_count(now, listing, it));
        if self.replicas.would_reveal_failover() {
            return actions;
        }
        // A connected follower may have raised the count itself, as a tool or Valkey's second
        // channel does.
        if has_left && (listing.has_follower || !self.replicas.count_unseen(now)) {
            self.must_reconnect_since = Some(now);
        }
        actions.check_address = self.address.take_due_check(now);
        actions
    }

    /// The `WAIT` for the next writes, which may take up to `timeout`.
    #[must_use]
    pub fn next_wait(&self, timeout: Duration) -> NextWait {
        NextWait {
            asked: self.replicas.to_ask_for(),
            timeout: self.replicas.limit(timeout),
            has_look: !self.is_blind(),
        }
    }

    /// Judges a `WAIT` by the look that has followed it on its connection, if any. The `WAIT` must
    /// follow a write, since any other succeeds without a replica.
    pub fn judge(
        &mut self,
        now: Timestamp,
        wait: Wait,
        look: Option<&Look>,
        witness: impl Fn() -> Witness,
    ) -> (Verdict, Actions) {
        let before = self.snapshot(now);
        let (verdict, actions) = match self.listing_behind(now, wait, look) {
            Some(listing) => self.judge_by(now, wait, &listing, witness),
            None => (Verdict::Lagging, Actions::default()),
        };
        self.is_failing = verdict != Verdict::Confirmed;
        self.check_verdict(now, before, verdict, &actions);
        (verdict, actions)
    }

    /// Returns the listing by which to judge a `WAIT`; `None` if the look has failed, or is missing.
    fn listing_behind<'a>(
        &mut self,
        now: Timestamp,
        wait: Wait,
        look: Option<&'a Look>,
    ) -> Option<Listing<'a>> {
        let listing = look.and_then(|look| self.read(now, look));
        if self.is_blind() { Some(Listing::of_unnamed(wait.count.unwrap_or(0))) } else { listing }
    }

    fn judge_by(
        &mut self,
        now: Timestamp,
        wait: Wait,
        listing: &Listing<'_>,
        witness: impl Fn() -> Witness,
    ) -> (Verdict, Actions) {
        if self.address.is_replaced(now, listing) {
            return (Verdict::InDoubt, Actions::default());
        }
        let (mut verdict, warning) = self.replicas.judge(now, wait, listing, witness);
        let has_reconnected = |since: &mut Timestamp| wait.connected.is_none_or(|at| at >= *since);
        let mut must_leave = self.must_reconnect_since.take_if(has_reconnected).is_some();
        if self.must_reconnect_since.is_some() {
            verdict = Verdict::InDoubt;
        }
        if let Some(Warning::GaveUp(names)) = &warning {
            // A new connection's `WAIT 0` also counts a frozen replica, until the server drops it.
            if let Some(blindness) = &mut self.blindness {
                blindness.next_count = now + PAUSE;
            }
            if self.settings.is_at_single_address {
                self.address.record_departure(now);
                // That replica may be the new primary, and no `WAIT` would reveal the former one now.
                must_leave |= names.iter().any(|name| !name.is_heard_in(listing));
            }
        }
        let mut actions = self.watch(now, listing, None);
        actions.warning = warning.or(actions.warning);
        if must_leave {
            self.leave(&mut actions);
        }
        (verdict, actions)
    }

    const fn leave(&mut self, actions: &mut Actions) {
        self.may_have_former_primary = true;
        actions.leave = true;
    }
}

/// How long a restart keeps new locks from their callers. The server may have lost its keys, and this
/// is twice as long as a holder needs to notice that it is back.
///
/// A call with a shorter wait still succeeds afterwards, unless it is cancelled or its Go context
/// ends. Renewals, releases and commits are not delayed. Nor is anything once the server reports
/// two seconds of uptime, so a failover to a replica has no delay.
pub const RESTART_GRACE: Duration = Duration::from_secs(1);
