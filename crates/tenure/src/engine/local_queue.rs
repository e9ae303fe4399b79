//! The callers of one client that wait for a lock on the same terms.
//!
//! Each caller normally has its own entry in the server's queue, which keeps the exact order across
//! clients. That fails under overload: each caller that gives up costs several scripts, and the
//! first in the queue is always about to leave. So once more callers give up than are served, they
//! wait *locally*, and the client keeps a few *shared entries* on the server. A shared entry is an
//! acquisition without a deadline, whose grant goes to the oldest local caller. Where the nodes have
//! no queue, callers always share, since they would only race each other.
//!
//! This file has the state and its rules. `acquire/caller.rs` and `acquire/shared_entry.rs` wait and
//! send.

use std::{
    cell::{Cell, OnceCell, RefCell},
    collections::BTreeMap,
    future::poll_fn,
    rc::{Rc, Weak},
    task::{Context, Poll, Waker},
    time::Duration,
};

use foldhash::HashMap;
use tenure_core::{Held, LockKey, Ticket, Timestamp, Wait};
use tokio::sync::Notify;

use super::{
    command::{AcquireReply, Acquired},
    release::{ReleaseInProgress, Releases},
    request::AcquireRequest,
};
use crate::{
    clock,
    error::{AcquireError, NoQuorum},
};

/// The local queues of a client. A lock that is granted at once needs none.
#[derive(Debug, Default)]
pub(super) struct LocalQueues {
    by_terms: Rc<ByTerms>,
    arrivals: Cell<u64>,
    last_key: RefCell<Option<LockKey>>,
}

type ByTerms = RefCell<HashMap<Rc<AcquireRequest>, Weak<LocalQueue>>>;

impl LocalQueues {
    /// The place of a new caller in the order of this client.
    pub(super) fn next_arrival(&self) -> u64 {
        self.arrivals.replace(self.arrivals.get() + 1)
    }

    /// The queue that a new caller joins before its first attempt. Callers that arrive together for one
    /// key get one at once, since at a slow server they may give up before any answer.
    pub(super) fn at_arrival(
        &self,
        request: &AcquireRequest,
        others: usize,
    ) -> Option<Rc<LocalQueue>> {
        if others >= ENTRIES
            && self.last_key.replace(Some(request.key.clone())).as_ref() == Some(&request.key)
        {
            return Some(self.find_or_add(request));
        }
        self.find(request)
    }

    fn find(&self, request: &AcquireRequest) -> Option<Rc<LocalQueue>> {
        self.by_terms.borrow().get(request)?.upgrade()
    }

    pub(super) fn find_or_add(&self, request: &AcquireRequest) -> Rc<LocalQueue> {
        if let Some(queue) = self.find(request) {
            return queue;
        }
        let request = AcquireRequest { wait: Wait::Forever, deadline: None, ..request.clone() };
        let queue = Rc::new(LocalQueue {
            request: Rc::new(request),
            registry: Rc::clone(&self.by_terms),
            state: RefCell::default(),
        });
        self.by_terms.borrow_mut().insert(Rc::clone(&queue.request), Rc::downgrade(&queue));
        queue
    }
}

#[derive(Debug)]
pub(super) struct LocalQueue {
    /// The request of the shared entries.
    pub(super) request: Rc<AcquireRequest>,
    registry: Rc<ByTerms>,
    state: RefCell<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The callers that make their own attempts, by arrival.
    independent: BTreeMap<u64, Rc<Member>>,
    /// The callers that wait for a shared entry, by arrival.
    local: BTreeMap<u64, Rc<Member>>,
    /// Of the callers that have become local, and do not know that yet.
    recalled: Vec<Waker>,
    /// Oldest first.
    entries: Vec<Rc<SharedEntry>>,
    latest: Option<Rc<Observation>>,
    /// The local callers at their deadlines, which the next observation answers.
    on_last_try: Vec<Weak<Member>>,
    /// The last entry that joined at the end of the server's queue.
    last_join: Option<Join>,
    /// The last refusal came from nodes that queue no waiters.
    has_no_queue: bool,
    /// Of shared entries.
    grants: usize,
    grants_since_refusal: usize,
    /// Until when this client takes the lock again at once, at nodes without a queue.
    streak_end: Option<Timestamp>,
    /// By how many the recent callers that gave up outnumber those that were served.
    pressure: u8,
    overloaded_until: Timestamp,
}

/// A caller in a local queue.
#[derive(Debug)]
pub(super) struct Member {
    arrival: u64,
    began: Timestamp,
    deadline: Cell<Timestamp>,
    /// The place of its own entry, which a shared entry can take over.
    ticket: Cell<Option<Ticket>>,
    is_local: Cell<bool>,
    /// The queue answers a local caller, so that a grant can pass over one that has just gone.
    reply: RefCell<Option<AcquireReply>>,
    last_try: RefCell<Option<Rc<Observation>>>,
    waker: RefCell<Option<Waker>>,
}

/// What an attempt has shown, if not a grant.
#[derive(Debug)]
pub(super) struct Observation {
    at: Timestamp,
    join: Option<Join>,
    pub(super) outcome: Result<Held, NoQuorum>,
    /// Whether this client is the holder. Finding out examines every lease, so it is done once.
    pub(super) is_own: OnceCell<bool>,
}

/// How an entry has joined the server's queue.
#[derive(Clone, Copy, Debug)]
pub(super) struct Join {
    pub(super) sent: Timestamp,
    pub(super) ticket: Ticket,
    pub(super) position: u64,
}

/// Controls the acquisition of a shared entry.
#[derive(Debug, Default)]
pub(super) struct SharedEntry {
    /// The earlier place that it takes in the server's queue.
    pub(super) ticket: Option<Ticket>,
    /// The queue had few entries before it.
    pub(super) is_among_first: bool,
    pub(super) try_now: Notify,
    pub(super) withdrawn: Notify,
    /// Delays the exit of the program until the undo of a withdrawn entry is counted.
    undo: OnceCell<ReleaseInProgress>,
}

impl Observation {
    pub(super) fn now(outcome: Result<Held, NoQuorum>, join: Option<Join>) -> Rc<Self> {
        Rc::new(Self { at: clock::now(), join, outcome, is_own: OnceCell::new() })
    }
}

impl Member {
    pub(super) fn new(arrival: u64, began: Timestamp, deadline: Timestamp) -> Rc<Self> {
        Rc::new(Self {
            arrival,
            began,
            deadline: Cell::new(deadline),
            ticket: Cell::default(),
            is_local: Cell::new(false),
            reply: RefCell::default(),
            last_try: RefCell::default(),
            waker: RefCell::default(),
        })
    }

    pub(super) fn set_ticket(&self, ticket: Ticket) {
        self.ticket.set(Some(ticket));
    }

    /// Whether the caller must end its own attempts, and wait for a shared entry.
    pub(super) fn is_local(&self) -> bool {
        self.is_local.get()
    }

    /// Wakes this task when the queue has news for the caller.
    pub(super) fn register(&self, cx: &Context<'_>) {
        self.waker.replace(Some(cx.waker().clone()));
    }

    /// Ready once a local caller has been answered, or has gone.
    pub(super) fn poll_over(&self, cx: &mut Context<'_>) -> Poll<()> {
        self.register(cx);
        self.reply.borrow_mut().as_mut().map_or(Poll::Ready(()), |reply| reply.poll_closed(cx))
    }

    /// The outcome of the try that [`LocalQueue::begin_last_try`] has asked for.
    pub(super) fn last_try(&self) -> impl Future<Output = Rc<Observation>> {
        poll_fn(|cx| {
            self.register(cx);
            self.last_try.take().map_or(Poll::Pending, Poll::Ready)
        })
    }

    pub(super) fn set_reply(&self, reply: AcquireReply) {
        self.reply.replace(Some(reply));
    }

    /// `None` if the queue has answered the caller.
    pub(super) fn take_reply(&self) -> Option<AcquireReply> {
        self.reply.take()
    }

    fn still_waits(&self, now: Timestamp) -> bool {
        now < self.deadline.get() && self.reply.borrow().as_ref().is_some_and(|it| !it.is_closed())
    }

    fn wake(&self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}

/// For callers.
impl LocalQueue {
    pub(super) fn add(&self, member: &Rc<Member>) {
        let mut state = self.state.borrow_mut();
        state.independent.insert(member.arrival, Rc::clone(member));
        state.share_if_needed();
    }

    pub(super) fn remove(&self, member: &Member) {
        let mut state = self.state.borrow_mut();
        state.independent.remove(&member.arrival);
        state.local.remove(&member.arrival);
        if state.callers() == 0 {
            // Nothing watches the lock any longer.
            state.latest = None;
            state.on_last_try.clear();
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.state.borrow().callers() == 0
    }

    pub(super) fn is_overloaded(&self) -> bool {
        self.state.borrow().is_overloaded()
    }

    pub(super) fn record_served(&self) {
        let mut state = self.state.borrow_mut();
        state.pressure = state.pressure.saturating_sub(1);
    }

    /// Records that a caller has left without the lock, at its deadline or by a cancellation.
    pub(super) fn record_give_up(&self, member: &Member) {
        let mut state = self.state.borrow_mut();
        if state.callers() < ENTRIES {
            return;
        }
        state.pressure = (state.pressure + 1).min(2 * OVERLOAD);
        if state.pressure >= OVERLOAD {
            // Callers that came together give up together, one wait later.
            let now = clock::now();
            let until = now + (2 * now.since(member.began)).max(MIN_OVERLOAD);
            state.overloaded_until = state.overloaded_until.max(until);
            state.share_if_needed();
        }
    }

    pub(super) fn latest(&self) -> Option<Rc<Observation>> {
        self.state.borrow().latest.clone()
    }

    /// What answers a local caller at its deadline without a request. Only under overload.
    pub(super) fn recent(&self, deadline: Timestamp) -> Option<Rc<Observation>> {
        let latest = self.latest()?;
        (self.is_overloaded() && deadline.since(latest.at) < RECENT).then_some(latest)
    }

    /// Has a shared entry make the last try of a caller, which accepts a grant until `end`.
    pub(super) fn begin_last_try(&self, member: &Rc<Member>, end: Timestamp) {
        member.deadline.set(end);
        let mut state = self.state.borrow_mut();
        state.try_now();
        if state.on_last_try.len() > 2 * state.local.len() {
            state.on_last_try.retain(|member| member.strong_count() > 0);
        }
        state.on_last_try.push(Rc::downgrade(member));
    }

    /// Records the outcome of any attempt on these terms. `has_queue`: the nodes queue waiters.
    pub(super) fn observe(&self, observation: Rc<Observation>, has_queue: bool) {
        let mut state = self.state.borrow_mut();
        state.grants_since_refusal = 0;
        state.last_join = observation.join.or(state.last_join);
        if observation.outcome.is_ok() {
            state.has_no_queue = !has_queue;
            state.share_if_needed();
        }
        state.publish(observation);
    }
}

/// For shared entries.
impl LocalQueue {
    pub(super) fn take_recalled(&self) -> Vec<Waker> {
        std::mem::take(&mut self.state.borrow_mut().recalled)
    }

    /// Adds a shared entry, if the local callers need another one.
    pub(super) fn next_entry(&self) -> Option<Rc<SharedEntry>> {
        let mut state = self.state.borrow_mut();
        if state.entries.len() >= state.local.len().min(self.max_entries(&state)) {
            return None;
        }
        let entry = Rc::new(SharedEntry {
            ticket: state.take_ticket(),
            is_among_first: state.entries.len() < ENTRIES,
            ..SharedEntry::default()
        });
        state.entries.push(Rc::clone(&entry));
        Some(entry)
    }

    /// Withdraws the newest entries if there are too many. A spare entry stays, since another caller
    /// usually follows one that has given up.
    pub(super) fn withdraw_surplus(&self, releases: &Releases) {
        let mut state = self.state.borrow_mut();
        let mut kept = 2 * state.local.len();
        // Without a queue, an entry withdraws itself once it is refused.
        if !state.has_no_queue && state.entries.len() > ENTRIES {
            kept = kept.min(self.max_entries(&state));
        }
        while state.entries.len() > kept
            && let Some(entry) = state.entries.pop()
        {
            entry.undo.get_or_init(|| releases.begin());
            entry.withdrawn.notify_one();
        }
    }

    /// Withdraws an entry that was not granted, if it would only race the others.
    pub(super) fn withdraw_if_racing(&self, entry: &Rc<SharedEntry>) {
        let state = self.state.borrow();
        if state.has_no_queue && state.entries.len() > 1 {
            drop(state);
            self.remove_entry(entry);
            entry.withdrawn.notify_one();
        }
    }

    pub(super) fn remove_entry(&self, entry: &Rc<SharedEntry>) {
        let entries = &mut self.state.borrow_mut().entries;
        if let Some(index) = entries.iter().position(|it| Rc::ptr_eq(it, entry)) {
            entries.remove(index);
        }
    }

    fn max_entries(&self, state: &State) -> usize {
        let holders = self.request.share.map_or(1, |share| share.limit() / share.permits());
        let holders = usize::try_from(holders).unwrap_or(usize::MAX).min(MAX_ENTRIES);
        if state.has_no_queue {
            return holders.min(1 + state.grants_since_refusal);
        }
        if !state.is_overloaded() {
            return usize::MAX;
        }
        // Grants earn the further entries, so a lock that serves nobody costs little.
        holders.min(state.grants).max(ENTRIES)
    }

    /// When the caller that gets the next grant began to wait.
    pub(super) fn oldest_wait(&self) -> Option<Timestamp> {
        Some(self.state.borrow().first_waiting()?.began)
    }

    /// Gives the result of an entry to the oldest caller that still waits. Without one, returns it.
    pub(super) fn deliver(
        &self,
        mut result: Result<Acquired, AcquireError>,
    ) -> Option<Result<Acquired, AcquireError>> {
        let mut state = self.state.borrow_mut();
        while let Some(member) = state.first_waiting()
            && let Some(reply) = member.take_reply()
        {
            state.local.remove(&member.arrival);
            member.wake();
            match reply.send(result) {
                Ok(()) => return None,
                Err(unwanted) => result = unwanted,
            }
        }
        Some(result)
    }

    /// Records that a local caller has got a lease. `excludes`: the state of the lock, if that
    /// lease keeps all other callers out.
    pub(super) fn record_grant(&self, excludes: Option<Held>) {
        let mut state = self.state.borrow_mut();
        state.grants += 1;
        state.grants_since_refusal += 1;
        if let Some(held) = excludes {
            state.publish(Observation::now(Ok(held), None));
        }
    }

    /// If the lease that was just granted ends before the returned time, the next caller should try
    /// at once. Later it competes with other clients, by the usual pause. `None` if the nodes hand
    /// the lock over themselves.
    pub(super) fn continue_streak(&self) -> Option<Timestamp> {
        let mut state = self.state.borrow_mut();
        if !state.has_no_queue {
            return None;
        }
        Some(*state.streak_end.get_or_insert_with(|| clock::now() + STREAK))
    }

    pub(super) fn end_streak(&self, end: Timestamp) {
        self.state.borrow_mut().streak_end.take_if(|current| *current == end);
    }

    pub(super) fn try_now(&self) {
        self.state.borrow().try_now();
    }

    /// Whether one entry polls a held lock for a crowd.
    pub(super) fn polls_for_crowd(&self) -> bool {
        let state = self.state.borrow();
        let is_held = state.latest.as_ref().is_some_and(|latest| latest.outcome.is_ok());
        state.has_no_queue && is_held && state.is_overloaded()
    }
}

impl Drop for LocalQueue {
    fn drop(&mut self) {
        self.registry.borrow_mut().remove(&self.request);
    }
}

impl State {
    fn callers(&self) -> usize {
        self.independent.len() + self.local.len()
    }

    fn is_overloaded(&self) -> bool {
        self.overloaded_until > Timestamp::default() && clock::now() < self.overloaded_until
    }

    fn share_if_needed(&mut self) {
        let would_race = self.has_no_queue && self.callers() > 1;
        // After an overload, a newcomer must not pass callers that have no entry yet.
        let would_overtake = self.local.len() > self.entries.len();
        if !would_race && !would_overtake && !self.is_overloaded() {
            return;
        }
        while let Some((arrival, member)) = self.independent.pop_first() {
            member.is_local.set(true);
            self.recalled.extend(member.waker.take());
            self.local.insert(arrival, member);
        }
    }

    fn first_waiting(&self) -> Option<Rc<Member>> {
        let now = clock::now();
        self.local.values().find(|member| member.still_waits(now)).cloned()
    }

    fn publish(&mut self, observation: Rc<Observation>) {
        for member in self.on_last_try.drain(..).filter_map(|member| member.upgrade()) {
            member.last_try.replace(Some(Rc::clone(&observation)));
            member.wake();
        }
        self.latest = Some(observation);
    }

    /// The newest entry asks, since an older one may be the successor watch, which must ask later.
    fn try_now(&self) {
        if let Some(entry) = self.entries.last() {
            entry.try_now.notify_one();
        }
    }

    /// The place for a new entry, unless it joins at the end of the server's queue.
    ///
    /// A caller that had an entry keeps its place. Otherwise clients take turns, each with its few
    /// entries. But in a long queue, clients with an entry for each caller would get nearly all
    /// grants. There the entry takes the place that its caller would have got at its arrival: a
    /// ticket is a time on the server's clock.
    fn take_ticket(&self) -> Option<Ticket> {
        // Beyond this, finding the caller for each entry would take quadratic time.
        if self.entries.len() >= MAX_ENTRIES {
            return None;
        }
        let member = self.local.values().nth(self.entries.len())?;
        if let Some(ticket) = member.ticket.take() {
            return Some(ticket);
        }
        let join = self.last_join?;
        if join.position < LONG_QUEUE || join.sent <= member.began {
            return None;
        }
        let earlier_us = u64::try_from(join.sent.since(member.began).as_micros()).ok()?;
        Ticket::new(join.ticket.get().checked_sub(earlier_us)?)
    }
}

/// The pressure from which callers share entries. Below it, the server's work for callers that give
/// up is bounded by that for the holds, and a few cancellations cost nobody its exact place.
const OVERLOAD: u8 = 8;

const MIN_OVERLOAD: Duration = Duration::from_secs(1);

/// The shared entries for an exclusive lock. They keep the queue filled while new ones are on their
/// way, and give the client a useful part of a short queue.
const ENTRIES: usize = 4;

/// For shares: as many as can hold at once, up to this. A server admits so many in 10 ms.
const MAX_ENTRIES: usize = 64;

/// In a shorter queue, a client's shared entries get at least an eighth of the grants.
const LONG_QUEUE: u64 = 8 * ENTRIES as u64;

/// As old as what a waiter knows that polls.
const RECENT: Duration = Duration::from_millis(250);

/// Several times the pause after which the next client takes the lock, so that pauses cost little.
const STREAK: Duration = Duration::from_millis(50);
