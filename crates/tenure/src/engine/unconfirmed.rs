//! Repeats a call that the counted replicas have not confirmed.
//!
//! A replica that restarts is given up after 3 s. Even a call that does not wait for its lock is
//! repeated for longer than that, so that the restart costs time, but fails no call.

use std::{rc::Rc, time::Duration};

use tenure_core::{Timestamp, replicas::Replicas};

use crate::{
    clock::{self, Timers},
    error::{NodeError, Remedy},
};

/// Until when one call is repeated; zero until it has gone unconfirmed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Repeats(Timestamp);

impl Repeats {
    /// Returns when to repeat a request that was sent at `sent`, or `None` if its error is final.
    pub(super) fn next(&mut self, sent: Timestamp, error: &NodeError) -> Option<Timestamp> {
        if error.remedy() != Remedy::AwaitReplicas {
            return None;
        }
        if !self.have_begun() {
            self.0 = sent + Replicas::REPEAT_FOR;
        }
        Some(clock::now() + PAUSE).filter(|next| *next < self.0)
    }

    /// Whether a request of the call has gone unconfirmed, and so has written at the primary.
    pub(super) fn have_begun(self) -> bool {
        self.0 != Timestamp::default()
    }

    /// Whether the call has gone unconfirmed, and may still be repeated.
    pub(super) fn are_under_way(self) -> bool {
        self.have_begun() && clock::now() < self.0
    }

    /// Like [`Self::next`], but sleeps until then, and returns whether to repeat.
    pub(super) async fn pause(
        &mut self,
        timers: &Rc<Timers>,
        sent: Timestamp,
        error: &NodeError,
    ) -> bool {
        let Some(next) = self.next(sent, error) else { return false };
        timers.sleep_until(next).await;
        true
    }
}

/// Calls `ask` until its result is confirmed or final.
pub(super) async fn until_confirmed<T, F: Future<Output = Result<T, NodeError>>>(
    timers: &Rc<Timers>,
    ask: impl Fn() -> F,
) -> Result<T, NodeError> {
    let sent = clock::now();
    let mut repeats = Repeats::default();
    loop {
        match ask().await {
            Err(error) if repeats.pause(timers, sent, &error).await => {}
            result => return result,
        }
    }
}

/// The pause before a repeat. It is short, since `WAIT` itself has usually waited.
const PAUSE: Duration = Duration::from_millis(5);
