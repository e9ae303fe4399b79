//! Virtual time, and what is planned to happen in it.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
    task::Waker,
    time::Duration,
};

use crate::network::{ConnectionId, Direction};

/// Nanoseconds since the world began, by a clock that is always right.
pub(crate) type Nanos = u64;

/// What a correct wall clock shows when the world begins, in microseconds: 2025-10-09, 08:53:20 UTC.
pub(crate) const EPOCH_US: u64 = 1_760_000_000_000_000;

pub(crate) fn nanos(duration: Duration) -> Nanos {
    u64::try_from(duration.as_nanos()).expect("less than 500 years")
}

/// The current time. Hosts read it while the rest of the world is borrowed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clock(Rc<Cell<Nanos>>);

impl Clock {
    pub(crate) fn now(&self) -> Nanos {
        self.0.get()
    }
}

/// Future events, by time, and then in the order in which they were added.
#[derive(Debug, Default)]
pub(crate) struct Agenda {
    clock: Clock,
    added: u64,
    events: BTreeMap<(Nanos, u64), Event>,
    /// The times of the planned ticks, so that each is planned once.
    ticks: BTreeSet<Nanos>,
}

#[derive(Debug)]
pub(crate) enum Event {
    /// A packet may have arrived.
    Delivery(ConnectionId, Direction),
    /// A time limit of a server or proxy ends, or news reaches a server.
    Tick,
    /// A task has slept long enough.
    Wake(Waker),
}

impl Agenda {
    pub(crate) fn clock(&self) -> Clock {
        self.clock.clone()
    }

    pub(crate) fn now(&self) -> Nanos {
        self.clock.now()
    }

    pub(crate) fn add(&mut self, at: Nanos, event: Event) {
        if matches!(event, Event::Tick) && !self.ticks.insert(at.max(self.now())) {
            return;
        }
        self.added += 1;
        self.events.insert((at.max(self.now()), self.added), event);
    }

    /// The time of the next event.
    pub(crate) fn next_at(&self) -> Option<Nanos> {
        self.events.first_key_value().map(|((at, _), _)| *at)
    }

    pub(crate) fn advance_to(&self, at: Nanos) {
        self.clock.0.set(self.now().max(at));
    }

    /// Takes the next event that is due now.
    pub(crate) fn take_due(&mut self) -> Option<Event> {
        if self.next_at()? > self.now() {
            return None;
        }
        let ((at, _), event) = self.events.pop_first()?;
        if matches!(event, Event::Tick) {
            self.ticks.remove(&at);
        }
        Some(event)
    }
}
