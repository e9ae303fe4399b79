//! Limits the attempts that one server has yet to answer.
//!
//! A server answers a connection's requests in order. If every caller sent its attempt at once, a
//! renewal or a release would wait behind all of them, and the last attempts would time out at a
//! healthy server. So attempts wait here, where a cancellation costs nothing and the time limit for
//! the answer has not begun. Renewals and releases bypass this limit.
//!
//! Like TCP's congestion window, the limit grows while answers are prompt, and shrinks when
//! requests queue at the server. So a distant server gets many attempts at a time, and a slow one
//! few.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    future::poll_fn,
    rc::Rc,
    task::{Poll, Waker},
    time::Duration,
};

use tenure_core::Timestamp;

use super::Flow;
use crate::{
    clock::{self, Timers},
    engine::limits,
};

#[derive(Debug)]
pub(super) struct Window {
    in_flight: Cell<usize>,
    /// Incremented to write off the requests in flight when they are stuck. Requests of earlier
    /// epochs no longer count as in flight.
    epoch: Cell<u32>,
    limit: Cell<usize>,
    /// The baseline latency: the shortest answer time, measured anew whenever a request that was
    /// alone in flight is answered promptly. Unlike a link's minimum RTT, it includes the delay
    /// caused by other clients, which a smaller window would not shorten.
    fastest: Cell<Duration>,
    last_answer: Cell<Timestamp>,
    last_prompt_answer: Cell<Timestamp>,
    /// The requests that wait for room, in order. The first enters when there is room, and wakes
    /// the next.
    waiting: RefCell<BTreeMap<OrderKey, Option<Waker>>>,
    next_number: Cell<u64>,
}

/// The order in which waiting requests enter the window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::engine) enum Priority {
    /// The request enters even a full window, since the lock would otherwise stay unused.
    Urgent,
    /// The request concerns an entry in the server's queue, which may get the lock at any time.
    Queued,
    Normal,
}

type OrderKey = (Priority, u64);

/// Room in the window for one request, or a position in the queue for such room. Dropping the
/// reservation gives up either.
#[derive(Debug)]
pub(in crate::engine) struct Reservation {
    flow: Rc<Flow>,
    waits_at: Option<OrderKey>,
    /// The requests in flight when this one entered, itself included.
    depth: usize,
    epoch: u32,
    is_probe: bool,
}

impl Window {
    pub(super) fn new() -> Self {
        Self {
            in_flight: Cell::new(0),
            epoch: Cell::new(0),
            limit: Cell::new(FIRST_LIMIT),
            fastest: Cell::new(Duration::MAX),
            last_answer: Cell::default(),
            last_prompt_answer: Cell::default(),
            waiting: RefCell::default(),
            next_number: Cell::new(0),
        }
    }

    fn has_room(&self) -> bool {
        self.in_flight.get() < self.limit.get()
    }

    /// Waits until the request at `order_key` is the first in the queue, and `condition` holds.
    fn until_first(
        &self,
        order_key: OrderKey,
        condition: impl Fn() -> bool,
    ) -> impl Future<Output = ()> {
        poll_fn(move |cx| {
            let mut waiting = self.waiting.borrow_mut();
            if waiting.keys().next() == Some(&order_key) && condition() {
                return Poll::Ready(());
            }
            waiting.insert(order_key, Some(cx.waker().clone()));
            Poll::Pending
        })
    }

    fn wake_first(&self) {
        if let Some((_, Some(first))) = self.waiting.borrow().first_key_value() {
            first.wake_by_ref();
        }
    }
}

impl Flow {
    /// Reserves room in the window for one request, or queues the request if it must wait for room.
    pub(in crate::engine) fn reserve(self: Rc<Self>, priority: Priority) -> Reservation {
        let window = &self.window;
        let mut waits_at = None;
        if priority != Priority::Urgent
            && !(window.has_room() && window.waiting.borrow().is_empty())
        {
            let order_key = (priority, window.next_number.replace(window.next_number.get() + 1));
            window.waiting.borrow_mut().insert(order_key, None);
            waits_at = Some(order_key);
        }
        let mut reservation =
            Reservation { flow: self, waits_at, depth: 0, epoch: 0, is_probe: false };
        if waits_at.is_none() {
            reservation.occupy();
        }
        reservation
    }
}

impl Reservation {
    pub(in crate::engine) fn flow(&self) -> &Flow {
        &self.flow
    }

    pub(in crate::engine) const fn has_entered(&self) -> bool {
        self.waits_at.is_none()
    }

    /// Waits until the request may be sent. Dropping the future keeps the request's position in the
    /// queue.
    ///
    /// The requests in flight may be stuck although the server is idle, for example at a slot that
    /// is being migrated. So if no room becomes free in time, the first waiting request is sent
    /// anyway, as a probe.
    pub(in crate::engine) async fn enter(&mut self, timers: &Rc<Timers>) {
        let Some(order_key) = self.waits_at else { return };
        let window = &self.flow.window;
        window.until_first(order_key, || true).await;
        let room = window.until_first(order_key, || window.has_room());
        let round_trip = window.fastest.get().min(ROUTE_CHANGE);
        self.is_probe =
            timers.timeout_at(clock::now() + 2 * round_trip + MAX_QUEUEING, room).await.is_none();
        window.waiting.borrow_mut().remove(&order_key);
        self.occupy();
        self.flow.window.wake_first();
    }

    fn occupy(&mut self) {
        self.waits_at = None;
        self.flow.window.in_flight.update(|count| count + 1);
        self.depth = self.flow.window.in_flight.get();
        self.epoch = self.flow.window.epoch.get();
    }

    /// When the server last answered a request of this window.
    pub(in crate::engine) fn last_answer(&self) -> Timestamp {
        self.flow.window.last_answer.get()
    }

    /// Records the answer to a request sent at `sent`, and adapts the window's limit. The limit
    /// moves toward the number of requests in flight that would cause just the tolerated queueing
    /// delay.
    pub(in crate::engine) fn record_answer(&self, sent: Timestamp) {
        let window = &self.flow.window;
        let now = clock::now();
        let previous_answer = window.last_answer.replace(now);
        if self.epoch != window.epoch.get() {
            return;
        }
        // This probe was answered before the requests already in flight, so those are stuck. Stop
        // counting them against the limit.
        if self.is_probe && previous_answer <= sent {
            window.epoch.update(|epoch| epoch + 1);
            window.in_flight.set(0);
            return;
        }
        let took = now.since(sent);
        let is_farther =
            self.depth <= MIN_LIMIT && now.since(window.last_prompt_answer.get()) > ROUTE_CHANGE;
        if took < window.fastest.get() || is_farther {
            window.fastest.set(took);
        }
        let queueing = took - window.fastest.get();
        let tolerated = window.fastest.get() + MAX_QUEUEING;
        let limit = window.limit.get();
        let fitting = || {
            let depth = self.depth as u128 * tolerated.as_micros() / queueing.as_micros().max(1);
            usize::try_from(depth).unwrap_or(usize::MAX)
        };
        if queueing > tolerated {
            window.limit.set(fitting().clamp(MIN_LIMIT, limit));
            return;
        }
        window.last_prompt_answer.set(now);
        if self.depth == 1 {
            window.fastest.set(took);
        }
        let most = (self.depth * MAX_GROWTH).clamp(FIRST_LIMIT, MAX_LIMIT);
        if limit < most {
            window.limit.set(fitting().clamp(limit, most));
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if let Some(order_key) = self.waits_at {
            self.flow.window.waiting.borrow_mut().remove(&order_key);
        } else if self.epoch == self.flow.window.epoch.get() {
            self.flow.window.in_flight.update(|count| count - 1);
        }
        self.flow.window.wake_first();
    }
}

/// The window's initial limit. A server answers that many requests within a millisecond.
const FIRST_LIMIT: usize = 16;

/// The window's smallest limit. It keeps a server busy, and causes little queueing even if each
/// request takes milliseconds.
const MIN_LIMIT: usize = 4;

/// The window's largest limit: enough to keep a server busy that is 40 ms away, at 50 000 requests
/// a second.
const MAX_LIMIT: usize = 2_048;

/// The largest factor by which the limit grows in one round trip. An acquisition of a set of keys
/// increases its concurrent attempts by the same factor.
const MAX_GROWTH: usize = 8;

/// The queueing delay that is tolerated in addition to one round trip. It is less than half of the
/// shortest time limit of a renewal.
const MAX_QUEUEING: Duration = Duration::from_millis(20);
const _: () = assert!(2 * MAX_QUEUEING.as_millis() < limits::MIN_LIMIT.as_millis());

/// How long answers must stay slow, even at the smallest limit, before their latency becomes the
/// new baseline. By then this client's own requests cannot be the cause.
const ROUTE_CHANGE: Duration = Duration::from_millis(500);
