//! Limits how fast batches of renewals follow each other.

use std::{rc::Rc, time::Duration};

use crate::{
    clock::{self, Timers},
    engine::count::{Counted, OpenCount},
};

/// Counts the batches of renewals that are not answered yet, to pace further ones.
#[derive(Debug, Default)]
pub(in crate::engine) struct RenewalPace(OpenCount);

impl RenewalPace {
    /// Counts a batch for as long as the returned value lives.
    pub(in crate::engine) fn begin_batch(&self) -> Counted {
        self.0.begin()
    }

    /// Pauses between two batches, which lets other requests be queued and bounds the memory of
    /// thousands of renewals. A hung node must not delay the other batches, so the pause is brief.
    pub(in crate::engine) async fn pause(&self, timers: &Rc<Timers>) {
        tokio::task::yield_now().await;
        if self.0.get() >= MAX_OPEN_BATCHES {
            timers.timeout_at(clock::now() + MAX_PAUSE, self.0.one_ended()).await;
        }
    }
}

/// The most renewals in one script. A full batch blocks a server for about 0.4 ms.
pub(in crate::engine) const MAX_IN_A_BATCH: usize = 128;

const MAX_OPEN_BATCHES: usize = 16;

/// The longest pause between two batches. A server answers a batch in about this time.
const MAX_PAUSE: Duration = Duration::from_millis(1);
