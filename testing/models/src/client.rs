//! A client: what its engine does with replies, notifications, timers and losses.

use tenure_core::{Timestamp, TtlLeft, Wait, Waiting, wire};

use crate::{
    Violation,
    attempt::{Belief, ClientAttempt, Force, Keep, Phase, WaiterNotification},
    check::believes,
    config::Flaw,
    grant::{grant_ttl, received, validity_of_grant},
    ids::Who,
    message::{Ask, Content, Delivery, PendingRequest},
    model::Model,
    names::{line, rank_of, ticket},
    proof::NumberedGrant,
    rank::Rank,
    state::QueueState,
    time::{GRANT_TTL, HERE, LEASE, Left, RENEWED, ticks_until, validity},
    violation::Kind,
};

impl Model {
    /// Sends a request on the client's connection, which must exist.
    pub(crate) fn send(state: &mut QueueState, who: Who, ask: Ask) {
        let client = state.client(who.client);
        let request = PendingRequest { who, epoch: client.epoch, age: 0, ask };
        client.requests.push_back(request);
    }

    /// Acquires the lock, or polls for a waiter's place.
    pub(crate) fn acquire(&self, state: &mut QueueState, who: Who) {
        let epoch = state.client(who.client).epoch;
        let attempt = state.attempt_mut(who);
        let last = attempt.asked.checked_ilog2().and_then(|last| u8::try_from(last).ok());
        let previous = last.filter(|last| *last != epoch);
        let no_ticket = self.config.flaw == Some(Flaw::NoTicket);
        let ticket = attempt.ticket.filter(|_| !no_ticket);
        attempt.asked |= 1 << epoch;
        attempt.asking = true;
        attempt.due = None;
        attempt.notification = None;
        let suspect = attempt.suspect.take();
        Self::send(state, who, Ask::Acquire { ticket, previous, suspect });
    }

    pub(crate) fn renew(state: &mut QueueState, who: Who) {
        state.attempt_mut(who).renewing = true;
        Self::send(state, who, Ask::Renew);
    }

    /// Sends a forced command.
    pub(crate) fn force(state: &mut QueueState, who: Who, force: Force) {
        let attempt = state.attempt_mut(who);
        attempt.phase = Phase::Forcing(force);
        attempt.asking = true;
        Self::send(state, who, Ask::Force(force));
    }

    /// Sends a request with the token of a held lease.
    pub(crate) fn keep(state: &mut QueueState, who: Who, keep: Keep) {
        state.attempt_mut(who).asking = true;
        Self::send(state, who, Ask::Keep(keep));
    }

    /// Releases the lock, or cancels the wait. Sends the release at once if there is a connection.
    pub(crate) fn give_up(&self, state: &mut QueueState, who: Who) {
        let attempt = state.attempt_mut(who);
        let waited = matches!(attempt.phase, Phase::Waiting | Phase::Forcing(_));
        attempt.phase = Phase::Releasing { waited };
        (attempt.ticket, attempt.suspect, attempt.due) = (None, None, None);
        (attempt.notification, attempt.belief, attempt.proof) = (None, None, None);
        if state.client(who.client).connected {
            self.release(state, who);
        }
    }

    pub(crate) fn release(&self, state: &mut QueueState, who: Who) {
        let attempt = state.attempt(who);
        let waited = attempt.phase == Phase::Releasing { waited: true };
        let leave_tombstone = attempt.ambiguous && self.config.flaw != Some(Flaw::NoTombstone);
        // The grant removed the holder's queue entry, and only a late command can add one again.
        let asked = if waited || attempt.ambiguous { attempt.asked } else { 0 };
        Self::send(state, who, Ask::Release { asked, leave_tombstone, waited });
    }

    /// Handles a message from the server.
    pub(crate) fn receive(
        &self,
        state: &mut QueueState,
        message: &Delivery,
    ) -> Result<(), Violation> {
        let Delivery { who, content } = *message;
        let attempt = state.attempt_mut(who);
        let waits = attempt.phase == Phase::Waiting;
        let forces = matches!(attempt.phase, Phase::Forcing(_));
        if matches!(
            content,
            Content::Granted { .. }
                | Content::Queued { .. }
                | Content::More
                | Content::Cancelled
                | Content::Kept
        ) {
            attempt.asking = false;
        }
        match content {
            Content::Granted { number, age } if forces => {
                let left = validity(LEASE, age);
                if left > 0 {
                    return Self::hold(state, who, left, Some(number));
                }
                attempt.ambiguous = true;
                self.give_up(state, who);
            }
            // The lock was released, so the attempt is finished.
            Content::Released { .. } if forces => attempt.end(),
            Content::Cancelled if forces => {
                return Err(Violation::new(
                    Kind::Row,
                    "a forced command is refused as released".into(),
                ));
            }
            Content::Granted { number, age } if waits => {
                let late = self.config.flaw == Some(Flaw::BelieveFromReply);
                let left = validity(LEASE, if late { 0 } else { age });
                if left > 0 {
                    return Self::hold(state, who, left, Some(number));
                }
                // The grant is too late to be used, so it is treated as unknown.
                attempt.ambiguous = true;
                attempt.due = Some(0);
            }
            Content::Queued { left, ticket, position, proof } if waits => {
                attempt.proof = proof.map(|proof| received(&self.config, proof));
                self.queued(state, who, left, ticket, position);
            }
            Content::More if waits && self.config.flaw != Some(Flaw::MoreIsForgotten) => {
                self.acquire(state, who);
            }
            Content::Cancelled if waits => {
                return Err(Violation::new(Kind::Row, "a waiter is refused as released".into()));
            }
            Content::Granted { .. }
            | Content::Queued { .. }
            | Content::More
            | Content::Cancelled
            | Content::Kept => {}
            Content::Renewed { age } => {
                attempt.renewing = false;
                if let Some(belief) = &mut attempt.belief {
                    belief.left = belief.left.max(validity(RENEWED, age));
                }
            }
            Content::Lost => (attempt.renewing, attempt.belief) = (false, None),
            Content::Released { more } => {
                attempt.release_known = true;
                if more && self.config.flaw != Some(Flaw::MoreIsForgotten) {
                    self.release(state, who);
                } else {
                    attempt.end();
                }
            }
            Content::Grant(grant) if waits => return self.handed_over(state, who, grant),
            Content::SuccessorWatch { granted } if waits => {
                self.notified(state, who, WaiterNotification::SuccessorWatch { granted });
            }
            // The notification is too late: a release follows, or is on its way.
            Content::Grant(_) | Content::SuccessorWatch { .. } => {}
        }
        Ok(())
    }

    /// Handles the notification of a hand-over: the waiter believes it, or acquires the lock.
    fn handed_over(
        &self,
        state: &mut QueueState,
        who: Who,
        grant: Option<NumberedGrant>,
    ) -> Result<(), Violation> {
        let left = match grant {
            Some(grant) => validity_of_grant(&self.config, state.attempt(who), grant),
            None if self.config.flaw == Some(Flaw::BelieveMessage) => Some(validity(GRANT_TTL, 0)),
            None => None,
        };
        if let Some(left) = left {
            return Self::hold(state, who, left, grant.map(|grant| grant.number));
        }
        self.notified(state, who, WaiterNotification::Acquire);
        Ok(())
    }

    fn hold(
        state: &mut QueueState,
        who: Who,
        left: Left,
        number: Option<Rank>,
    ) -> Result<(), Violation> {
        let attempt = state.attempt_mut(who);
        attempt.phase = Phase::Holding;
        attempt.belief = Some(Belief { left, number });
        (attempt.ticket, attempt.suspect, attempt.due) = (None, None, None);
        (attempt.notification, attempt.proof) = (None, None);
        believes(state, who, number)
    }

    /// Records the waiter's place, and then handles notifications that arrived before.
    fn queued(&self, state: &mut QueueState, who: Who, left: Left, place: Rank, position: u8) {
        let holder = self.names.holder(who);
        let ttl_left = TtlLeft::Ends(millis(left));
        let held = wire::held(holder, ttl_left);
        let attempt = state.attempt_mut(who);
        let mut waiting = self.waiting(attempt);
        _ = waiting.handle_queued(HERE, &held, ticket(place), position.into(), RANDOM);
        // This skips the head's first poll and its frequent ones, which acquire nothing new.
        let due = Waiting::next_poll(Timestamp::MAX, HERE, &held, position.into(), true, RANDOM);
        attempt.ticket = waiting.ticket().map(rank_of);
        attempt.suspect = waiting.take_suspect().map(|suspect| line(&suspect));
        let blind = self.config.flaw == Some(Flaw::OnlyHeadPolls) && position > 0;
        attempt.due = due.map(ticks_until).filter(|_| !blind);
        if let Some(notification) = attempt.notification.take() {
            self.notified(state, who, notification);
        }
    }

    /// Handles a notification for a waiter.
    pub(crate) fn notified(
        &self,
        state: &mut QueueState,
        who: Who,
        notification: WaiterNotification,
    ) {
        let attempt = state.attempt_mut(who);
        let ttl = grant_ttl(&self.config);
        match notification {
            _ if attempt.asking => {
                // A grant takes precedence over notifications before and after it.
                attempt.notification = attempt
                    .notification
                    .filter(|old| *old == WaiterNotification::Acquire)
                    .or(Some(notification));
            }
            WaiterNotification::Acquire => self.acquire(state, who),
            WaiterNotification::SuccessorWatch { granted } => {
                let mut waiting = self.waiting(attempt);
                let channel = self.names.channel(granted).clone();
                let due = waiting.handle_successor_watch(HERE, ttl.into(), channel);
                attempt.suspect = waiting.take_suspect().map(|suspect| line(&suspect));
                attempt.due = due.map(ticks_until);
            }
        }
    }

    /// The real `Waiting`, with what this attempt knows.
    fn waiting(&self, attempt: &ClientAttempt) -> Waiting {
        let mut waiting = Waiting::new(HERE, Wait::Forever);
        if let Some(suspect) = attempt.suspect {
            let channel = self.names.channel(suspect).clone();
            _ = waiting.handle_successor_watch(HERE, grant_ttl(&self.config).into(), channel);
        }
        waiting
    }

    /// Ends a client's connection. Everything on its way to the client is lost.
    pub(crate) fn cut(&self, state: &mut QueueState, client: u8) {
        let stale = self.config.flaw == Some(Flaw::StaleStanding);
        let forgets = self.config.flaw == Some(Flaw::RepairIsForgotten);
        let client = state.client(client);
        client.connected = false;
        client.inbox.clear();
        for attempt in &mut client.attempts {
            let releasing = matches!(attempt.phase, Phase::Releasing { .. });
            let forgotten = forgets && attempt.phase == Phase::Holding;
            attempt.ambiguous |= attempt.asking && !(stale && releasing) && !forgotten;
            (attempt.asking, attempt.renewing) = (false, false);
            (attempt.notification, attempt.proof) = (None, None);
            if matches!(attempt.phase, Phase::Forcing(_)) {
                // A forced command is sent only once. Its outcome is unknown, so it is undone.
                attempt.phase = Phase::Releasing { waited: true };
            }
        }
    }

    /// Opens a new connection: waiters poll, holders renew, and pending releases are repeated.
    pub(crate) fn connect(&self, state: &mut QueueState, client: u8) {
        let one = state.client(client);
        one.connected = true;
        one.epoch += 1;
        one.seen |= 1 << one.epoch;
        for who in state.everyone().filter(|who| who.client == client) {
            let attempt = state.attempt(who);
            match attempt.phase {
                Phase::Waiting if self.config.flaw == Some(Flaw::NoPollAfterReconnect) => {}
                Phase::Waiting => self.acquire(state, who),
                Phase::Holding if attempt.belief.is_some() => Self::renew(state, who),
                Phase::Releasing { .. } => self.release(state, who),
                Phase::Idle | Phase::Forcing(_) | Phase::Holding | Phase::Done => {}
            }
        }
    }
}

fn millis(ms: Left) -> std::time::Duration {
    std::time::Duration::from_millis(ms.into())
}

/// The middle of the jitter's range. The timers of waiters in our queue have no jitter.
const RANDOM: u64 = 500;
