//! Which callers of a local queue make attempts.
//!
//! Each caller has a [`Rank`](crate::engine::standing::Rank). Its ticket in the server's queue is the
//! same time, so under overload only the best few need to be *admitted*, and the patient ones. Those
//! *outside* cost the server nothing. Where the nodes have no queue, only as many are admitted as
//! could hold, since more would race each other.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
    time::Duration,
};

use tenure_core::{Held, Misses, Share, Ticket, Timestamp, overload::head_start};

use super::{
    member::{Member, Place, Placement},
    observation::{Join, Observation, Queued, RECENT},
};
use crate::{
    clock,
    engine::{
        overload::{MAX_ENTRIES, Overload},
        request::AcquireRequest,
        standing::Standing,
    },
    platform::random,
};

#[derive(Debug)]
pub(in crate::engine) struct Gate(RefCell<State>);

#[derive(Debug, Default)]
struct State {
    /// How many of the callers could hold the lock together.
    holders: usize,
    admitted: BTreeMap<Place, Rc<Member>>,
    outside: BTreeMap<Place, Rc<Member>>,
    patient_outside: BTreeSet<Place>,
    /// Those outside at their deadlines, which the next observation answers.
    on_last_try: BTreeMap<Place, Rc<Member>>,
    latest: Option<Rc<Observation>>,
    /// The entry of these callers that is farthest back in the server's queue.
    last_join: Option<Join>,
    overload: Overload,
    /// The last refusal came from nodes that queue no waiters.
    has_no_queue: bool,
    grants_since_refusal: usize,
}

/// Arrivals and departures.
impl Gate {
    pub(super) fn new(share: Option<Share>, overload: Overload) -> Self {
        let holders = share.map_or(1, |share| share.limit() / share.permits());
        let holders = usize::try_from(holders).unwrap_or(usize::MAX).clamp(1, MAX_ENTRIES);
        Self(RefCell::new(State { holders, overload, ..State::default() }))
    }

    /// Adds a caller that has sent nothing yet.
    pub(in crate::engine) fn add(&self, number: u64, request: &AcquireRequest) -> Rc<Member> {
        let Standing { began, rank_of_set, .. } = request.standing;
        let mut state = self.0.borrow_mut();
        let callers = state.callers();
        let arrival = state.overload.arrive(began, callers, request.wait_limit());
        let drawn = arrival.spread.map(|spread| head_start(spread, random::jitter()));
        let of_set = rank_of_set.filter(|_| !arrival.is_patient);
        let head_start = drawn.max(of_set.map(|rank| rank.head_start_at(began)));
        let member = Member::new(number, began, head_start.unwrap_or_default(), arrival.is_patient);
        state.put_outside(&member);
        state.admit(0);
        member.needs_placement.set(head_start.is_some() || !member.is_admitted());
        member
    }

    /// Adds a caller that has begun its attempts before the queue existed.
    pub(in crate::engine) fn add_admitted(&self, number: u64, standing: Standing) -> Rc<Member> {
        let member = Member::new(number, standing.began, Duration::ZERO, standing.is_patient);
        member.admit();
        member.has_started.set(true);
        self.0.borrow_mut().admitted.insert(member.place, Rc::clone(&member));
        member
    }

    pub(in crate::engine) fn remove(&self, member: &Member) {
        let mut state = self.0.borrow_mut();
        state.take_from_outside(member.place);
        if state.admitted.remove(&member.place).is_some() {
            state.make_room(0);
        }
        if state.callers() == 0 {
            // Nothing watches the lock any longer.
            state.latest = None;
        }
    }

    /// Removes a caller that has got a lease. `excludes`: the state of the lock, if that lease keeps
    /// all other callers out.
    pub(in crate::engine) fn remove_served(&self, member: &Member, excludes: Option<Held>) {
        let mut state = self.0.borrow_mut();
        state.admitted.remove(&member.place);
        state.overload.record_grant();
        state.grants_since_refusal += 1;
        if let Some(held) = excludes {
            state.publish(Observation::now(Ok(held), None));
        }
        // Shares that are granted in a row suggest room for more, so their number doubles with each
        // round trip. Faster growth would queue readers behind the next writer, at two scripts each.
        let more = state.grants_since_refusal.min(state.holders) - 1;
        state.make_room(more);
    }

    /// Sends a caller without an entry outside again, if it would only race better ones, or if an
    /// overload has begun since it was admitted. Returns whether it did.
    pub(in crate::engine) fn give_way(&self, member: &Rc<Member>) -> bool {
        let mut state = self.0.borrow_mut();
        let best = if state.has_no_queue {
            state.racers()
        } else if state.is_overloaded() && !member.was_chosen.get() && !member.is_patient {
            state.entries()
        } else {
            return false;
        };
        if state.is_among(best, member.place) {
            return false;
        }
        state.admitted.remove(&member.place);
        state.put_outside(member);
        member.needs_placement.set(true);
        state.make_room(0);
        true
    }

    /// Whether the lock is overloaded, and this caller is one of the few that keep its queue filled.
    pub(in crate::engine) fn is_among_best(&self, member: &Member) -> bool {
        let state = self.0.borrow();
        state.is_overloaded() && state.is_among(state.entries(), member.place)
    }

    /// The place for a caller that has just been admitted.
    pub(in crate::engine) fn take_placement(&self, member: &Member) -> Option<Placement> {
        if !member.needs_placement.take() {
            return None;
        }
        // Earlier callers have got their tickets some time after their arrivals, and must stay ahead.
        if member.head_start.is_zero()
            && let Some(last) = &mut self.0.borrow_mut().last_join
            && member.began + last.lead <= last.answered
            && let Some(next) = Ticket::new(last.ticket.get() + 1)
        {
            last.ticket = next;
            return Some(Placement::At(next));
        }
        Some(Placement::HeadStart(member.head_start))
    }

    pub(in crate::engine) fn callers(&self) -> usize {
        self.0.borrow().callers()
    }

    /// Ends the pause of an admitted caller.
    pub(in crate::engine) fn try_now(&self) {
        self.0.borrow().try_now();
    }
}

/// What the admitted callers tell those outside.
impl Gate {
    /// Records the outcome of any attempt on these terms. `has_queue`: the nodes queue waiters.
    pub(in crate::engine) fn observe(&self, observation: Rc<Observation>, has_queue: bool) {
        let mut state = self.0.borrow_mut();
        state.grants_since_refusal = 0;
        if observation.outcome.is_ok() {
            state.has_no_queue = !has_queue;
        }
        match observation.queued {
            Some(Queued { spread: Some(spread), .. }) => {
                state.overload.record_spread(observation.at, spread);
            }
            Some(Queued { join: Some(join), .. })
                if state.last_join.is_none_or(|last| last.ticket.get() < join.ticket.get()) =>
            {
                state.last_join = Some(join);
            }
            _ => {}
        }
        state.publish(observation);
        state.admit(0);
    }

    pub(in crate::engine) fn latest(&self) -> Option<Rc<Observation>> {
        self.0.borrow().latest.clone()
    }

    /// What answers a caller at its deadline without a request. Only under overload.
    pub(in crate::engine) fn recent(&self, deadline: Timestamp) -> Option<Rc<Observation>> {
        let latest = self.latest()?;
        let is_overloaded = self.0.borrow().is_overloaded();
        (is_overloaded && deadline.since(latest.at) < RECENT).then_some(latest)
    }

    /// Has an admitted caller make the last try for one outside.
    pub(in crate::engine) fn begin_last_try(&self, member: &Rc<Member>) {
        let mut state = self.0.borrow_mut();
        if state.on_last_try.is_empty() {
            state.try_now();
        }
        state.on_last_try.insert(member.place, Rc::clone(member));
    }

    /// Whether callers wait at nodes that hand no lock over.
    pub(in crate::engine) fn has_racers(&self) -> bool {
        let state = self.0.borrow();
        state.has_no_queue && state.callers() > 0
    }

    /// Whether one caller polls a held lock for a crowd.
    pub(in crate::engine) fn polls_for_crowd(&self) -> bool {
        let state = self.0.borrow();
        let is_held = state.latest.as_ref().is_some_and(|latest| latest.outcome.is_ok());
        state.has_no_queue && is_held && state.is_overloaded()
    }
}

/// The events and results of the [overload rule](Overload).
impl Gate {
    pub(in crate::engine) fn record_miss(&self, waited: Duration, is_surprise: bool) {
        let mut state = self.0.borrow_mut();
        let callers = state.callers();
        state.overload.record_miss(clock::now(), callers, waited, is_surprise);
    }

    pub(in crate::engine) fn report(&self, missed_after: Option<Duration>) -> Option<Misses> {
        let state = self.0.borrow();
        state.overload.report(clock::now(), state.callers(), missed_after)
    }

    pub(super) fn overload(&self) -> Overload {
        self.0.borrow().overload
    }
}

impl State {
    fn callers(&self) -> usize {
        self.admitted.len() + self.outside.len()
    }

    fn is_overloaded(&self) -> bool {
        self.overload.spread(clock::now(), self.callers()).is_some()
    }

    fn entries(&self) -> usize {
        self.overload.entries(clock::now(), self.callers())
    }

    /// How many may be admitted at nodes without a queue. Each grant of a share earns another.
    fn racers(&self) -> usize {
        self.holders.min(1 + self.grants_since_refusal)
    }

    /// Whether fewer than `best` of the admitted callers are ahead of this place.
    fn is_among(&self, best: usize, place: Place) -> bool {
        self.admitted.len() < best || self.admitted.range(..place).take(best).count() < best
    }

    fn put_outside(&mut self, member: &Rc<Member>) {
        member.is_admitted.set(false);
        self.outside.insert(member.place, Rc::clone(member));
        if member.is_patient {
            self.patient_outside.insert(member.place);
        }
    }

    fn take_from_outside(&mut self, place: Place) -> Option<Rc<Member>> {
        self.patient_outside.remove(&place);
        self.on_last_try.remove(&place);
        self.outside.remove(&place)
    }

    /// Admits each caller that is patient, or among the best few, or among so many more.
    fn admit(&mut self, more: usize) {
        let most = if self.has_no_queue { self.racers() } else { MAX_ENTRIES };
        while self.admitted.len() < most
            && let Some(place) = self.next_to_admit(more)
            && let Some(member) = self.outside.get(&place).cloned()
        {
            member.was_chosen.set(self.is_overloaded());
            member.admit();
            self.take_from_outside(place);
            self.admitted.insert(place, member);
        }
    }

    fn next_to_admit(&self, more: usize) -> Option<Place> {
        let (best, _) = self.outside.first_key_value()?;
        if self.is_among(self.entries() + more, *best) {
            return Some(*best);
        }
        // Without an entry, it could be overtaken by a patient caller of another client.
        self.patient_outside.first().copied()
    }

    /// An admitted caller has left.
    fn make_room(&mut self, more: usize) {
        let before = self.admitted.len();
        self.admit(more);
        // It may have been the one that was asked for the last try. A newcomer tries anyway.
        if !self.on_last_try.is_empty() && self.admitted.len() == before {
            self.try_now();
        }
    }

    fn publish(&mut self, observation: Rc<Observation>) {
        while let Some((_, member)) = self.on_last_try.pop_first() {
            member.answer(&observation);
        }
        self.latest = Some(observation);
    }

    /// The last caller asks, since an earlier one may be the successor watch, which must ask later.
    fn try_now(&self) {
        if let Some((_, member)) = self.admitted.last_key_value() {
            member.hurry();
        }
    }
}
