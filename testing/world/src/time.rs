//! Virtual time.

use std::{cell::Cell, rc::Rc, time::Duration};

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

    pub(crate) fn advance_to(&self, at: Nanos) {
        self.0.set(self.now().max(at));
    }
}

pub(crate) const SECOND: Nanos = 1_000_000_000;

/// When a server last did what it does each second, such as a ping. That is half a second out of
/// step with the wall clock, so that whole seconds are rounded both ways.
pub(crate) const fn last_beat(now: Nanos) -> Nanos {
    now.saturating_sub((now + SECOND / 2) % SECOND)
}
