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
    /// When the next renewal is due. Without background renewal, it is `Timestamp::MAX`, except
    /// after an extension: it is then the time of a check that this process still runs. A pause
    /// that begins later is not blamed for an expiry.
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

    /// When the request that was granted was queued, or when the hand-over arrived.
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

    /// Ends the lease at this time at the latest, for a maximum hold that begins after the grant.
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
    }

    /// Whether to send a renewal now. If so, it counts as in flight until its answer is passed in.
    ///
    /// `ahead` allows sending renewals that are due soon together with one that is due now.
    #[must_use]
    pub fn poll_renewal(&mut self, now: Timestamp, ahead: Duration) -> bool {
        self.handle_time(now);
        let due = !self.in_flight && self.lost.is_none() && now + ahead >= self.renew_at;
        if due && !self.settings.renewed {
            // There is no background renewal. This timer only checked that the process still runs,
            // so that no pause is wrongly blamed for an expiry.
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
        // The answer may arrive after the loss, and a reported loss stays.
        self.handle_time(now);
        if self.lost.is_some() {
            return;
        }
        self.failing = false;
        self.deadline = self.deadline.max(sent + ttl.validity());
        self.renew_at = self.renewal_after(sent);
    }

    /// Records a renewal that was not answered. It is repeated after a twelfth of the validity, or
    /// after half of the remaining time if that is less. Without a minimum pause, renewals that
    /// fail at once would follow each other ever faster towards the end of the lease.
    pub fn handle_unknown(&mut self, now: Timestamp, random: u64) {
        self.in_flight = false;
        let left = self.lost_at().since(now);
        let pause = (self.settings.ttl.validity() / 12).min(left / 2).max(Duration::from_millis(1));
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

    /// The latest start of a pause that can be blamed for the loss. A pause that began later left
    /// enough time for a renewal before it. No pause is blamed after a failed renewal, nor for a
    /// lease that nobody has renewed or extended.
    #[must_use]
    pub fn excuse(&self) -> Timestamp {
        let was_extended = self.deadline > self.granted + self.settings.ttl.validity();
        if (self.settings.renewed || was_extended) && !self.failing {
            self.lost_at().before(self.settings.ttl.validity() / 3)
        } else {
            Timestamp::default()
        }
    }

    /// When to renew after a success at `sent`: after a third of the validity, and at least two
    /// thirds of it before the deadline. A shorter extension by the caller does not move the
    /// deadline.
    fn renewal_after(&self, sent: Timestamp) -> Timestamp {
        if !self.settings.renewed {
            return self.excuse();
        }
        let third = self.settings.ttl.validity() / 3;
        (sent + third).min(self.deadline.before(2 * third))
    }

    /// The loss at `now` that even a [proof](LeaseState::handle_proved) cannot undo: any reason but
    /// an expiry.
    #[must_use]
    pub fn final_loss(&self, now: Timestamp) -> Option<LossReason> {
        match self.lost() {
            None | Some(LossReason::Expired | LossReason::Paused { .. }) => {
                (now >= self.hold_until()).then_some(LossReason::MaxHold)
            }
            Some(reason) => Some(reason.clone()),
        }
    }

    /// Records the proof that the key has existed since the grant: the nodes raised its TTL when
    /// asked at `sent`, and nothing can have created it again. A lease that had expired is held
    /// again, as if it had been renewed then.
    pub fn handle_proved(&mut self, now: Timestamp, sent: Timestamp) {
        self.handle_time(now);
        let ends = sent + self.settings.ttl.validity();
        let is_soon_enough = now < ends.before(loss_margin(self.settings.ttl));
        if is_soon_enough && self.final_loss(now).is_none() {
            self.lost = None;
            self.deadline = self.deadline.max(ends);
        }
        self.handle_renewed(now, sent);
    }

    /// Records the loss of the lease. The first reason stays.
    pub fn lose(&mut self, reason: LossReason) {
        self.lost.get_or_insert_with(|| Box::new(reason));
    }

    fn lost_at(&self) -> Timestamp {
        // With a very long TTL the deadline saturates, and then the lease never expires.
        if self.deadline == Timestamp::MAX {
            return Timestamp::MAX;
        }
        self.deadline.before(loss_margin(self.settings.ttl))
    }
}

#[cfg(test)]
mod tests;
