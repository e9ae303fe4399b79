//! Detects the loss of any of several leases that one guard holds.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{Mutex, MutexGuard, PoisonError},
    task::{Poll, ready},
};

use tenure_core::Timestamp;
use tokio::sync::Notify;

use crate::{clock, error::Loss};

/// Tells whether one of many leases is lost, without checking each of them at every poll.
///
/// A lease's deadline never gets earlier, and the engine reports every loss other than an expiry
/// here. So without a report, all leases are held until the earliest deadline found by the last
/// check.
#[derive(Debug, Default)]
pub(crate) struct LeaseGroup {
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// The time until which all leases are known to be held. From then on, each must be checked
    /// again.
    held_until: Timestamp,
    reports: u64,
    last_report: Option<Loss>,
}

impl LeaseGroup {
    /// Counts one more lease, which is valid until `deadline`.
    pub(super) fn add(&self, deadline: Timestamp) {
        let mut state = self.state();
        state.held_until = state.held_until.min(deadline);
    }

    pub(super) fn report(&self, loss: Loss) {
        let mut state = self.state();
        state.held_until = Timestamp::default();
        state.reports += 1;
        state.last_report = Some(loss);
        drop(state);
        self.changed.notify_waiters();
    }

    /// Fails if a lease is lost. `visit` checks all of them, and returns the earliest deadline.
    pub(crate) fn ensure_held(
        &self,
        visit: impl FnOnce() -> Result<Timestamp, Loss>,
    ) -> Result<(), Loss> {
        // Keep the mutex locked during `visit`, so that its result cannot overwrite a loss that is
        // reported meanwhile.
        let mut state = self.state();
        if clock::now() >= state.held_until {
            state.held_until = visit()?;
        }
        Ok(())
    }

    /// Waits until a lease is lost. Each poll calls `ensure_held`, since after the process was
    /// frozen the caller may run before the engine reports the expiry.
    pub(crate) async fn lost(&self, ensure_held: impl Fn() -> Result<(), Loss>) -> Loss {
        let mut changed = pin!(self.changed.notified());
        let reports = self.state().reports;
        poll_fn(move |cx| {
            loop {
                if let Err(loss) = ensure_held() {
                    return Poll::Ready(loss);
                }
                // A lease may have been lost and restored before this task ran. Report that loss
                // anyway.
                if let Some(loss) = self.report_after(reports) {
                    return Poll::Ready(loss);
                }
                ready!(changed.as_mut().poll(cx));
                changed.set(self.changed.notified());
            }
        })
        .await
    }

    /// Returns the last reported loss, if the number of reports has grown beyond `reports`.
    fn report_after(&self, reports: u64) -> Option<Loss> {
        let state = self.state();
        if state.reports > reports { state.last_report.clone() } else { None }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, time::Duration};

    use tenure_core::{LockKey, LossReason};

    use super::*;

    #[test]
    fn the_leases_are_visited_only_after_a_report_or_a_deadline() {
        let group = LeaseGroup::default();
        let visits = Cell::new(0);
        let visits_after_polls = || {
            for _ in 0..10 {
                let visit = || {
                    visits.update(|visits| visits + 1);
                    Ok(clock::now() + Duration::from_secs(3_600))
                };
                group.ensure_held(visit).unwrap();
            }
            visits.get()
        };
        assert_eq!(visits_after_polls(), 1);
        group.add(clock::now());
        assert_eq!(visits_after_polls(), 2);
        group.report(Loss::new(&LockKey::new(b"k").unwrap(), LossReason::Gone, None));
        assert_eq!(visits_after_polls(), 3);
    }
}
