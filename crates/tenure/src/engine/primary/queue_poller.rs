//! The queue poller: polls for many queued waiters in one request.
//!
//! The server notifies a waiter when it gets the lock, so waiters poll only in case a notification
//! is lost. With ten thousand waiters, separate polls would cause hundreds of scripts per second,
//! nearly all of which would find nothing new. So the queue poller polls for them, and wakes a
//! waiter only when it may acquire.
//!
//! One script polls for up to 64 waiters that are due, or due soon. A client's first waiter for a
//! lock polls soon after each lease ends, and the others later, by their position. A poll grants
//! nothing and does not reorder the queue, so it cannot break the protocol. Unless it is woken to
//! acquire, a waiter sends its own request only at its deadline, or to check whether a hand-over
//! went unused (a *successor watch*).

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeSet, HashMap},
    rc::Rc,
    time::Duration,
};

use tenure_core::{
    Channel, FencingToken, Held, LockKey, PROVISIONAL_TTL, Poll, PollAnswer, Timestamp, Waiting,
};

use crate::{
    clock::{self, Timers},
    engine::{
        context::EngineContext,
        count::OpenCount,
        due_times::DueTimes,
        limits::MAX_LIMIT,
        local_queue::LocalQueues,
        ops::{self, Recipient as _},
        request::AcquireRequest,
    },
    error::NodeError,
    node::{
        Awaited, Link, Node, QueueWaiter, WaiterEvent, Watch, Watched,
        batch::{self, Batch},
    },
    platform::random,
    runtime::task,
};

/// Polls on behalf of this client's *parked* waiters: those that sleep while they are in a server's
/// queue.
#[derive(Debug)]
pub(super) struct QueuePoller {
    node: Rc<dyn Node>,
    timers: Rc<Timers>,
    /// This client's acquisitions in progress, parked or not.
    acquiring: Rc<OpenCount>,
    local_queues: Rc<LocalQueues>,
    parked: RefCell<HashMap<u64, Parked>>,
    /// The ids of the parked waiters of each lock. The first of them polls soon after the holder's
    /// lease is due to end, whatever its position in the server's queue. So the others can poll
    /// rarely.
    by_lock: RefCell<BTreeSet<(LockKey, u64)>>,
    /// When to poll for which waiter, earliest first. Waiters with a poll in progress are not in
    /// it.
    due: DueTimes<u64>,
    /// Polls in progress.
    calls: OpenCount,
    /// The id for the next registration. A waiter gets a new id each time it is parked, so that a
    /// late answer cannot reach a later registration.
    next_id: Cell<u64>,
}

/// The options for parking a waiter, which hands its polling over to the queue poller.
#[derive(Clone, Copy, Debug)]
pub(super) struct Parking {
    /// Whether the waiter is the first in the queue, and a client of another library holds the
    /// lock.
    pub(super) is_next_after_foreign: bool,
}

/// A waiter that sleeps while the queue poller polls for it.
#[derive(Debug)]
struct Parked {
    key: LockKey,
    waiter: Rc<QueueWaiter>,
    /// When the wait ends. The waiter makes the last attempt itself.
    deadline: Timestamp,
    /// When the latest request for the waiter was sent.
    asked: Timestamp,
    due: Timestamp,
    /// Whether the planned poll repeats a request whose reply was late.
    repeats: bool,
    /// The watch that notifies the waiter as soon as the lock's key is gone. Only the head of the
    /// queue gets one.
    watch: Option<Rc<Watch>>,
}

impl Parked {
    /// Sets and returns the time of the next poll, after a reply that suggests `next`.
    fn plan(&mut self, next: Timestamp) -> Timestamp {
        // If the reply is late, this process may have been frozen, and the server may have skipped
        // the waiter meanwhile. So poll again at once, but not twice in a row, since the node may
        // just be overloaded.
        let now = clock::now();
        let time_to_answer = self.waiter.grant_ttl().get().min(PROVISIONAL_TTL);
        self.repeats = !self.repeats && now.since(self.asked) > time_to_answer / 2;
        // If the next poll would come after the deadline, plan it so late that no batch takes it
        // early. The waiter has left by then, so the poll is sent only if this process is frozen
        // meanwhile.
        let next = if next < self.deadline { next } else { self.deadline + 2 * MAX_AHEAD };
        self.due = if self.repeats { now } else { next };
        self.due
    }

    /// Asks the node to watch the lock's key for the first waiter in the queue, since no message
    /// reports a deletion by hand or another library's release. Returns false if the waiter must
    /// poll often instead. `is_foreign` says whether another library holds the lock.
    fn is_watched(&mut self, is_foreign: bool, link: &dyn Link) -> bool {
        if self.watch.is_some() {
            return true;
        }
        let awaited = if is_foreign { Awaited::ForeignRelease } else { Awaited::Release };
        let watch = watch_for(&self.waiter, self.key.clone(), awaited);
        match link.watch(&watch) {
            Watched::Yes => {
                self.watch = Some(watch);
                true
            }
            // The limit on watches is reached. With so many locks, polling often for each would
            // cost too much, so only a waiter behind a foreign holder does.
            Watched::Full => !is_foreign,
            Watched::Never => false,
        }
    }
}

/// Creates a watch on `key` that tells the waiter to make an attempt.
fn watch_for(waiter: &Rc<QueueWaiter>, key: LockKey, awaited: Awaited) -> Rc<Watch> {
    let waiter = Rc::downgrade(waiter);
    Watch::new(key, awaited, move || {
        if let Some(waiter) = waiter.upgrade() {
            waiter.notify(WaiterEvent::Acquire);
        }
    })
}

/// The registration of a parked waiter. The poller polls for it until this is dropped.
struct Registration<'a> {
    poller: &'a QueuePoller,
    id: u64,
}

impl Drop for Registration<'_> {
    fn drop(&mut self) {
        self.poller.unregister(self.id);
    }
}

impl QueuePoller {
    pub(super) fn new(node: &Rc<dyn Node>, context: &EngineContext) -> Self {
        Self {
            node: Rc::clone(node),
            timers: Rc::clone(&context.timers),
            acquiring: Rc::clone(&context.acquiring),
            local_queues: Rc::clone(&context.local_queues),
            parked: RefCell::default(),
            by_lock: RefCell::default(),
            due: DueTimes::new(),
            calls: OpenCount::default(),
            next_id: Cell::default(),
        }
    }

    fn link(&self, key: &LockKey) -> Rc<dyn Link> {
        Rc::clone(&self.node).link(Some(key))
    }

    /// Sleeps until it is time to try again, or until the waiter is notified. Returns the fencing
    /// token if the notification was of a hand-over to this waiter.
    ///
    /// With `parking`, the poller polls on the waiter's behalf from `next` on. The waiter itself
    /// makes the last attempt, exactly at its deadline.
    pub(super) async fn pause(
        &self,
        request: &AcquireRequest,
        waiter: &Rc<QueueWaiter>,
        waiting: &mut Waiting,
        next: Timestamp,
        parking: Option<Parking>,
    ) -> Option<FencingToken> {
        let deadline = waiting.deadline();
        let mut registration = parking.map(|parking| {
            let key = request.key.clone();
            let waiter = Rc::clone(waiter);
            let asked = waiter.proof.get().map_or_else(clock::now, |proof| proof.sent());
            let mut parked =
                Parked { key, waiter, deadline, asked, due: next, repeats: false, watch: None };
            if parking.is_next_after_foreign {
                // Watch at once: the foreign holder may release soon, and other clients would
                // retake the lock immediately.
                let link = self.link(&parked.key);
                parked.is_watched(true, &*link);
            }
            self.register(parked)
        });
        let mut until = if registration.is_some() { deadline } else { next };
        until = until.min(waiting.latest_try());
        let mut turn_of_others = None;
        loop {
            let event = tokio::select! {
                biased;
                () = self.timers.sleep_until(until) => return None,
                event = waiter.event() => event,
            };
            match event {
                WaiterEvent::Acquire => return None,
                WaiterEvent::Granted(fencing_token) => return Some(fencing_token),
                WaiterEvent::SuccessorWatch { grant_ttl_ms, granted } => {
                    let key = &request.key;
                    // The server asks this waiter to check whether a hand-over goes unused. So it
                    // leaves the poller, since only its own request can name the client that got
                    // the grant.
                    let own_poll = if registration.take().is_some() { next } else { until };
                    if granted == Channel::nobody() {
                        // The server has left the lock free, to give other libraries a chance.
                        // Watch the key, so that the waiter learns when one of them takes it.
                        let watch = watch_for(waiter, key.clone(), Awaited::Change);
                        self.link(key).watch(&watch);
                        drop(turn_of_others.replace(watch));
                    } else if let Some(queue) = self.local_queues.find(request) {
                        queue.suspect.record(&granted, Duration::from_millis(grant_ttl_ms));
                    }
                    let now = clock::now();
                    let is_share = waiter.token().share().is_some();
                    if !is_share {
                        // There has been a newer hand-over, so forget the client that got the
                        // previous one. Only the latest grant can expire unused.
                        drop(waiting.take_suspect());
                    }
                    until =
                        waiting.handle_successor_watch(now, grant_ttl_ms, granted).unwrap_or(now);
                    // Several shares can be handed over at once, and any of them may expire unused.
                    // So a waiter for a share must not postpone the poll that it had planned.
                    if is_share {
                        until = until.min(own_poll);
                    }
                }
            }
        }
    }

    /// Polls for a waiter from now on, and notifies it when it should acquire.
    fn register(&self, mut parked: Parked) -> Registration<'_> {
        let id = self.next_id.replace(self.next_id.get() + 1);
        self.due.insert(parked.plan(parked.due), id);
        self.by_lock.borrow_mut().insert((parked.key.clone(), id));
        self.parked.borrow_mut().insert(id, parked);
        self.due.wake_by(self.next(clock::now()));
        Registration { poller: self, id }
    }

    /// Stops polling for a waiter. If it was a lock's first parked waiter, the second one takes
    /// over its next poll.
    fn unregister(&self, id: u64) {
        let mut parked = self.parked.borrow_mut();
        let Some(leaving) = parked.remove(&id) else { return };
        self.due.remove(leaving.due, id);
        self.by_lock.borrow_mut().remove(&(leaving.key.clone(), id));
        let Some(next_id) = self.first_of(&leaving.key).filter(|next_id| *next_id > id) else {
            return;
        };
        let Some(next) = parked.get_mut(&next_id) else { return };
        let due = leaving.due.max(clock::now() + MAX_AHEAD);
        // Only move the next waiter's poll earlier. If that poll is in progress, its due time is in
        // the past and stays unchanged, since the answer plans the following one.
        if due < next.due {
            self.due.remove(next.due, next_id);
            next.due = due;
            self.due.insert(due, next_id);
        }
    }

    /// This client's first parked waiter for a lock.
    fn first_of(&self, key: &LockKey) -> Option<u64> {
        let by_lock = self.by_lock.borrow();
        let (first_key, id) = by_lock.range((key.clone(), 0)..).next()?;
        (first_key == key).then_some(*id)
    }

    /// Returns the time of the first poll for a waiter that is about to be parked. `next` is the
    /// time that its position in the queue suggests.
    pub(super) fn first_poll(&self, key: &LockKey, held: &Held, next: Timestamp) -> Timestamp {
        match self.first_of(key) {
            Some(_) => next,
            None => next.min(Waiting::latest_poll(clock::now(), held)),
        }
    }

    /// Returns when the poller must wake up, which is normally when the first poll is due.
    ///
    /// With several acquisitions in progress, it sleeps at most `MAX_SLEEP`, to detect that this
    /// process was frozen. The server may then have skipped this client's waiters, and it tells
    /// only the first of them, which may not be one that the poller serves.
    fn next(&self, now: Timestamp) -> Timestamp {
        let longest = if self.acquiring.get() > 1 { MAX_SLEEP } else { Duration::MAX };
        self.due.first().min(now + longest)
    }

    /// Makes all polls due now. Called after this process was frozen: a hand-over may have expired
    /// unused, so the server may have skipped this client's waiters, and it notifies only the first
    /// of them.
    fn poll_for_all(&self, now: Timestamp) {
        let mut parked = self.parked.borrow_mut();
        for (at, id) in self.due.take_until(Timestamp::MAX, usize::MAX, |_, _| true) {
            if let Some(one) = parked.get_mut(&id) {
                one.due = now.min(at);
                self.due.insert(one.due, id);
            }
        }
    }

    /// The polls to send now in one request: those that are due, and those that are due soon enough
    /// to join them.
    fn take_due(&self, now: Timestamp) -> Vec<(u64, Poll)> {
        let mut parked = self.parked.borrow_mut();
        if self.due.first() > now {
            return Vec::new();
        }
        let goes_along = |at: Timestamp, id| {
            parked.get(&id).is_none_or(|one| at <= now + ahead(at.since(one.asked)))
        };
        let taken = self.due.take_until(now + MAX_AHEAD, MAX_IN_A_BATCH, goes_along);
        let poll = |(_, id)| {
            let Parked { key, waiter, asked, .. } = parked.get_mut(&id)?;
            *asked = now;
            // A poll cannot tell whether there is room for a share, so such a waiter makes a real
            // attempt.
            if waiter.token().share().is_some() {
                waiter.notify(WaiterEvent::Acquire);
                return None;
            }
            // A parked waiter has an entry in the queue.
            let key = key.clone();
            let token = waiter.token().clone();
            let entry = waiter.entry()?;
            Some((id, Poll { key, token, entry }))
        };
        let mut polls: Vec<_> = taken.into_iter().filter_map(poll).collect();
        // Sort by lock, so that the node needs to read each lock only once.
        polls.sort_by(|(_, one), (_, other)| one.key.cmp(&other.key));
        polls
    }

    /// Handles one answer. If the waiter has left the queue poller in the meantime, the answer is
    /// not needed.
    fn answer(&self, id: u64, answer: &PollAnswer) {
        let mut parked = self.parked.borrow_mut();
        let Some(one) = parked.get_mut(&id) else { return };
        let now = clock::now();
        let next = match answer {
            PollAnswer::Go => None,
            PollAnswer::Waits { held, position } => {
                let link = self.link(&one.key);
                let watched = *position > 0 || one.is_watched(held.holder.is_foreign(), &*link);
                let random = random::jitter();
                let next = Waiting::next_poll(one.deadline, now, held, *position, watched, random);
                if self.first_of(&one.key) == Some(id) {
                    next.map(|next| next.min(Waiting::latest_poll(now, held)))
                } else {
                    next
                }
            }
        };
        match next {
            Some(next) => self.due.insert(one.plan(next), id),
            None => one.waiter.notify(WaiterEvent::Acquire),
        }
    }

    /// Polls for the waiters, for as long as the engine runs.
    pub(super) async fn run(self: Rc<Self>) {
        loop {
            if self.calls.get() >= MAX_CALLS {
                self.calls.one_ended().await;
                continue;
            }
            let next = self.next(clock::now());
            if !self.due.sleep_until(&self.timers, next).await {
                continue;
            }
            let now = clock::now();
            if now.since(next) >= OVERSLEPT {
                self.poll_for_all(now);
            }
            let polls = self.take_due(now);
            if !polls.is_empty() {
                let node = Rc::clone(&self.node);
                let asked = batch::ask(node, Polls(Rc::clone(&self)), polls);
                let calling = self.calls.begin();
                task::spawn(async move {
                    asked.await;
                    drop(calling);
                });
            }
            // Lets other requests be queued between the batches.
            tokio::task::yield_now().await;
        }
    }
}

/// The polls for parked waiters, by their ids.
struct Polls(Rc<QueuePoller>);

impl Batch for Polls {
    type Item = (u64, Poll);
    type Answer = PollAnswer;

    fn lock((_, poll): &Self::Item) -> &LockKey {
        &poll.key
    }

    /// No answer counts as a denial, since a wrong `Go` costs only one attempt by the waiter.
    fn denies(_: &PollAnswer) -> bool {
        false
    }

    fn ask(
        &self,
        polls: &[Self::Item],
    ) -> impl Future<Output = Result<Vec<PollAnswer>, NodeError>> + use<> {
        let polls = polls.iter().map(|(_, poll)| poll.clone()).collect();
        self.0.node.ask(ops::Poll(polls), MAX_LIMIT)
    }

    fn answered(&self, (id, _): Self::Item, answer: Result<PollAnswer, NodeError>) {
        // Treat an error as `Go`, which wakes the waiter. Its own attempt then finds out what is
        // wrong, and whether to keep waiting.
        self.0.answer(id, &answer.unwrap_or(PollAnswer::Go));
    }
}

/// Returns how much earlier than planned a poll may be sent to join a batch, if it is due `pause`
/// after the last poll.
fn ahead(pause: Duration) -> Duration {
    (pause / GO_ALONG).min(MAX_AHEAD)
}

/// The most polls in one script. For 64 locks, the script blocks a server for about 0.4 ms; for a
/// single lock, half of that.
const MAX_IN_A_BATCH: usize = 64;

/// The most batches of polls in flight. This limits the memory for ten thousand polls that are due
/// at once, and how long other requests wait behind them.
const MAX_CALLS: usize = 8;

/// A poll may be sent early to join a batch, by at most its pause divided by this number. So
/// batching adds at most 7 % more polls, and a foreign holder is polled at most 11 times a second.
const GO_ALONG: u32 = 16;

/// The longest time by which a poll is sent early to join a batch. One request per second is cheap
/// enough.
const MAX_AHEAD: Duration = Duration::from_secs(1);

/// The longest sleep while several acquisitions are in progress.
const MAX_SLEEP: Duration = Duration::from_millis(500);

/// If a sleep takes this much longer than planned, the process counts as having been frozen. With
/// sleeps of at most `MAX_SLEEP`, this detects every freeze as long as `PROVISIONAL_TTL`, the time
/// that a waiter usually has to confirm a hand-over.
const OVERSLEPT: Duration = Duration::from_millis(300);
const _: () = assert!(MAX_SLEEP.as_millis() + OVERSLEPT.as_millis() < PROVISIONAL_TTL.as_millis());

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_pause_is_cut_by_a_second_and_a_short_one_by_little() {
        assert_eq!(ahead(Duration::from_secs(60)), MAX_AHEAD);
        assert_eq!(ahead(Duration::from_secs(8)), Duration::from_millis(500));
        assert_eq!(ahead(Duration::from_millis(96)), Duration::from_millis(6));
    }
}
