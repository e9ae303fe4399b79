//! The state of a held lease: when to renew it, and when it is lost.

use std::time::Duration;

use crate::{LossReason, Pause, Timestamp, Ttl, backoff::jittered, loss_margin};

/// Settings of a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_structs, reason = "plain settings, all needed")]
pub struct LeaseSettings {
    /// The TTL of the grant and of each renewal.
    pub ttl: Ttl,
    /// Whether to renew in the background.
    pub renewed: bool,
    /// The longest time that the lease may be held.
    pub max_hold: Option<Duration>,
}

/// A held lease, until it is lost. A loss is final, except an expiry by the local clock: if the key
/// is still on the server, the lease can be restored.
///
/// The caller must call [`LeaseState::handle_time`] at [`LeaseState::poll_timeout`], send a renewal
/// whenever [`LeaseState::poll_renewal`] returns true, and pass in each answer with the time before
/// its request was queued. An expiry is detected without any answer from a server.
#[derive(Clone, Debug)]
pub struct LeaseState {
    settings: LeaseSettings,
    granted: Timestamp,
    /// The end of validity: the time before the last successful request was sent, plus the TTL,
    /// less the drift allowance.
    deadline: Timestamp,
    /// When the next renewal is due. With manual renewal it is `Timestamp::MAX`, except after an
    /// extension. It is then `excuse()`: a wake-up at that time shows that the process still ran,
    /// so a later expiry is not reported as `Paused`.
    renew_at: Timestamp,
    in_flight: bool,
    /// Whether the last renewal went unanswered.
    failing: bool,
    /// Why the lease was lost, if it was. Boxed, since most leases are never lost.
    lost: Option<Box<LossReason>>,
}

impl LeaseState {
    /// Creates the state of a lease whose request was queued at `sent`.
    #[must_use]
    pub fn new(sent: Timestamp, settings: LeaseSettings) -> Self {
        let validity = settings.ttl.validity();
        Self {
            settings,
            granted: sent,
            deadline: sent + validity,
            renew_at: if settings.renewed { sent + validity / 3 } else { Timestamp::MAX },
            in_flight: false,
            failing: false,
            lost: None,
        }
    }

    /// Creates the state of a lease that was handed over after a request that was queued at `sent`.
    /// Its validity counts from then, and its maximum hold from `now`.
    #[must_use]
    pub fn handed_over(now: Timestamp, sent: Timestamp, settings: LeaseSettings) -> Self {
        Self { granted: now, ..Self::new(sent, settings) }
    }

    /// When the successful request was queued or, for a lock that was handed over, when the
    /// notification arrived.
    #[must_use]
    pub const fn granted(&self) -> Timestamp {
        self.granted
    }

    /// The end of validity. It never moves back.
    #[must_use]
    pub const fn deadline(&self) -> Timestamp {
        self.deadline
    }

    /// Why the lease was lost, if it was.
    #[must_use]
    pub fn lost(&self) -> Option<&LossReason> {
        self.lost.as_deref()
    }

    /// The TTL that renewals ask for.
    #[must_use]
    pub const fn ttl(&self) -> Ttl {
        self.settings.ttl
    }

    /// When the maximum hold is over.
    #[must_use]
    pub fn hold_until(&self) -> Timestamp {
        self.settings.max_hold.map_or(Timestamp::MAX, |longest| self.granted + longest)
    }

    /// Brings the end of the maximum hold forward to `end`, unless it is earlier already. A
    /// downgrade uses this, so that the reader keeps the writer's limit.
    pub fn limit_hold(&mut self, end: Timestamp) {
        if end < self.hold_until() {
            self.move_hold_end(end);
        }
    }

    /// Moves the end of the maximum hold to `end`, whether that is earlier or later. A lost lease
    /// stays lost.
    pub fn move_hold_end(&mut self, end: Timestamp) {
        self.settings.max_hold = Some(end.since(self.granted));
    }

    /// When to call [`LeaseState::handle_time`] or [`LeaseState::poll_renewal`] next.
    #[must_use]
    pub fn poll_timeout(&self) -> Timestamp {
        if self.lost.is_some() {
            return Timestamp::MAX;
        }
        let renewal = if self.in_flight { Timestamp::MAX } else { self.renew_at };
        renewal.min(self.lost_at()).min(self.hold_until())
    }

    /// Marks the lease as lost if its time is over.
    pub fn handle_time(&mut self, now: Timestamp) {
        if now >= self.lost_at() {
            self.lose(LossReason::Expired);
        } else if now >= self.hold_until() {
            self.lose(LossReason::MaxHold);
        }
        self.check_held(now);
    }

    /// Whether to send a renewal now. If so, it counts as in flight until its answer is passed in.
    ///
    /// A renewal that is due within `ahead` is sent early, so that it can share a batch with one
    /// that is due now.
    #[must_use]
    pub fn poll_renewal(&mut self, now: Timestamp, ahead: Duration) -> bool {
        self.handle_time(now);
        let due = !self.in_flight && self.lost.is_none() && now + ahead >= self.renew_at;
        if due && !self.settings.renewed {
            // With manual renewal there is nothing to send. This wake-up only shows that the
            // process still ran at `excuse()`, so a later expiry is reported as `Expired`, not
            // `Paused`.
            self.renew_at = Timestamp::MAX;
            return false;
        }
        self.in_flight |= due;
        due
    }

    /// Records a successful renewal that was queued at `sent`. It can only move the deadline
    /// forward.
    pub fn handle_renewed(&mut self, now: Timestamp, sent: Timestamp) {
        self.in_flight = false;
        self.handle_extended(now, sent, self.settings.ttl);
    }

    /// Records that the caller extended the lease to `ttl` with a request queued at `sent`. It can
    /// only move the deadline forward; a renewal in flight stays in flight.
    pub fn handle_extended(&mut self, now: Timestamp, sent: Timestamp, ttl: Ttl) {
        // The answer may arrive after the lease has ended. Check the time first, since a late
        // answer must not undo a loss.
        self.handle_time(now);
        if self.lost.is_some() {
            return;
        }
        let earlier_deadline = self.deadline;
        self.failing = false;
        self.deadline = self.deadline.max(sent + ttl.validity());
        self.renew_at = self.renewal_after(sent);
        debug_assert!(self.deadline >= earlier_deadline, "the deadline never moves back");
        debug_assert!(self.renew_at <= self.lost_at(), "the next renewal precedes the loss");
    }

    /// Records a renewal that was not answered. It is repeated after a twelfth of the validity, or
    /// after half of the remaining time if that is less. Without a minimum pause, renewals that
    /// fail at once would follow each other ever faster towards the end of the lease.
    pub fn handle_unknown(&mut self, now: Timestamp, random: u64) {
        self.repeat_renewal(now, Duration::MAX, random);
    }

    /// Records a renewal that the counted replicas have not confirmed. It is repeated soon, since a
    /// client gives up only a replica that keeps failing.
    pub fn handle_unconfirmed(&mut self, now: Timestamp, random: u64) {
        self.repeat_renewal(now, UNCONFIRMED_PAUSE, random);
    }

    fn repeat_renewal(&mut self, now: Timestamp, longest_pause: Duration, random: u64) {
        self.in_flight = false;
        let left = self.lost_at().since(now);
        let pause = (self.settings.ttl.validity() / 12).min(left / 2);
        let pause = pause.clamp(Duration::from_millis(1), longest_pause);
        self.renew_at = now + jittered(pause, random);
        self.handle_time(now);
        self.failing = true;
    }

    /// Records that the lock has moved to another server, as in a failover. That server may have
    /// missed the last renewal, so the next renewal is due at once.
    pub fn handle_move(&mut self, now: Timestamp) {
        if self.settings.renewed {
            self.renew_at = self.renew_at.min(now);
        }
    }

    /// Records a pause of this process, so that a loss caused by it is reported as
    /// [`LossReason::Paused`].
    pub fn handle_pause(&mut self, pause: Pause) {
        if self.lost.is_none() && pause.to >= self.lost_at() && pause.from <= self.excuse() {
            self.lose(LossReason::Paused { pause: pause.length() });
        }
    }

    /// An expiry is reported as `Paused` only if the process's pause began by this time. A pause
    /// that began later left enough time to renew before it. Returns time zero, which rules out
    /// every pause, if the last renewal failed, or if a manually renewed lease was never extended.
    #[must_use]
    pub fn excuse(&self) -> Timestamp {
        let was_extended = self.deadline > self.granted + self.settings.ttl.validity();
        if (self.settings.renewed || was_extended) && !self.failing {
            self.lost_at().before(self.settings.ttl.validity() / 3)
        } else {
            Timestamp::default()
        }
    }

    /// When to renew after a successful request that was queued at `sent`. That is a third of the
    /// validity later, or sooner if less than two thirds would be left by then, as after a short
    /// extension that did not move the deadline. With manual renewal, returns the wake-up time
    /// `excuse()`.
    fn renewal_after(&self, sent: Timestamp) -> Timestamp {
        if !self.settings.renewed {
            return self.excuse();
        }
        let third = self.settings.ttl.validity() / 3;
        (sent + third).min(self.deadline.before(2 * third))
    }

    /// Returns why the lease is lost for good at `now`, if it is. An expiry is not final, since
    /// [`LeaseState::handle_proved`] can undo it.
    #[must_use]
    pub fn final_loss(&self, now: Timestamp) -> Option<LossReason> {
        match self.lost() {
            None | Some(LossReason::Expired | LossReason::Paused { .. }) => {
                (now >= self.hold_until()).then_some(LossReason::MaxHold)
            }
            Some(reason) => Some(reason.clone()),
        }
    }

    /// Records that a request queued at `sent` found our key and raised its TTL. Nothing can create
    /// that key again, so it has existed since the grant. A lease that had expired by the local
    /// clock is therefore held again, as if it had been renewed at `sent`.
    pub fn handle_proved(&mut self, now: Timestamp, sent: Timestamp) {
        self.handle_time(now);
        let was_final = cfg!(debug_assertions) && self.final_loss(now).is_some();
        let ends = sent + self.settings.ttl.validity();
        let is_soon_enough = now < ends.before(loss_margin(self.settings.ttl));
        if is_soon_enough && self.final_loss(now).is_none() {
            self.lost = None;
            self.deadline = self.deadline.max(ends);
        }
        self.handle_renewed(now, sent);
        debug_assert!(!was_final || self.lost.is_some(), "only an expiry can be undone");
    }

    /// Records the loss of the lease. The first reason stays.
    pub fn lose(&mut self, reason: LossReason) {
        self.lost.get_or_insert_with(|| Box::new(reason));
    }

    /// Checks, in debug builds, a lease that still counts as held at `now`.
    fn check_held(&self, now: Timestamp) {
        if self.lost.is_some() {
            return;
        }
        let end = self.deadline.min(self.hold_until());
        debug_assert!(now < end, "no lease is held beyond its validity or its maximum hold");
        debug_assert!(self.poll_timeout() <= end, "the caller wakes in time to report the loss");
    }

    fn lost_at(&self) -> Timestamp {
        // With a very long TTL the deadline saturates, and then the lease never expires.
        if self.deadline == Timestamp::MAX {
            return Timestamp::MAX;
        }
        self.deadline.before(loss_margin(self.settings.ttl))
    }
}

/// The longest pause after a renewal that replicas have not confirmed.
const UNCONFIRMED_PAUSE: Duration = Duration::from_millis(250);

#[cfg(test)]
mod tests;
