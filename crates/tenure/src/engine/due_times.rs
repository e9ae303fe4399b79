//! Due times, and a sleep until the earliest.

use std::{
    cell::{Cell, RefCell},
    hash::Hash,
    rc::Rc,
};

use tenure_core::Timestamp;
use tokio::sync::Notify;

use crate::clock::{Agenda, Timers};

/// Due times, for a single task that sleeps until the earliest.
#[derive(Debug)]
pub(super) struct DueTimes<I> {
    due: RefCell<Agenda<I>>,
    /// The time until which the task sleeps.
    sleeping_until: Cell<Timestamp>,
    sooner: Notify,
}

impl<I: Copy + Ord + Hash> DueTimes<I> {
    pub(super) fn new() -> Self {
        let due = RefCell::new(Agenda::new());
        Self { due, sleeping_until: Cell::default(), sooner: Notify::new() }
    }

    /// Adds a due time; [`Timestamp::MAX`] means never.
    pub(super) fn insert(&self, due: Timestamp, id: I) {
        if due != Timestamp::MAX {
            self.due.borrow_mut().insert(due, id, ());
        }
        self.wake_by(due);
    }

    /// Ends the task's sleep if it would last beyond this time.
    pub(super) fn wake_by(&self, time: Timestamp) {
        if time < self.sleeping_until.get() {
            self.sooner.notify_one();
        }
    }

    pub(super) fn remove(&self, due: Timestamp, id: I) {
        self.due.borrow_mut().remove(due, id);
    }

    /// The earliest due time; [`Timestamp::MAX`] if there is none.
    pub(super) fn first(&self) -> Timestamp {
        self.due.borrow_mut().first()
    }

    /// Removes and returns, earliest first, up to `most` entries that are due by `end` and that
    /// `goes_along` accepts.
    pub(super) fn take_until(
        &self,
        end: Timestamp,
        most: usize,
        goes_along: impl Fn(Timestamp, I) -> bool,
    ) -> Vec<(Timestamp, I)> {
        let mut due = self.due.borrow_mut();
        let mut taken = Vec::new();
        let mut left = Vec::new();
        while taken.len() < most
            && let Some((at, id, ())) = due.pop_until(end)
        {
            if goes_along(at, id) {
                taken.push((at, id));
            } else {
                left.push((at, id));
            }
        }
        for (at, id) in left {
            due.insert(at, id, ());
        }
        taken
    }

    /// Sleeps until `until`. Returns false if something is due earlier.
    pub(super) async fn sleep_until(&self, timers: &Rc<Timers>, until: Timestamp) -> bool {
        self.sleeping_until.set(until);
        tokio::select! {
            biased;
            () = timers.sleep_until(until) => true,
            () = self.sooner.notified() => false,
        }
    }
}
