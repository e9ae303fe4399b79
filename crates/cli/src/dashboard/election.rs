//! Remembers that a lock is an election. The servers show that only while it has a leader.

use std::time::{Duration, Instant};

use tenure::{FencingToken, Inspection};

use crate::judgement::{Job, Judgement};

/// The state of an election, as of the last sample in which its lock's state was known.
#[derive(Clone, Copy, Debug)]
pub(super) struct Election {
    pub(super) has_leader: bool,
    /// The fencing token of the latest term.
    term: Option<FencingToken>,
    last_led: Instant,
}

impl Election {
    /// Returns the election's state after another sample, or `None` if the lock is not, or no
    /// longer, an election.
    pub(super) fn after(
        before: Option<Self>,
        lock: &Inspection,
        judgement: &Judgement,
        now: Instant,
    ) -> Option<Self> {
        if !judgement.is_known() {
            return before;
        }
        if lock.has_leader {
            return Some(Self { has_leader: true, term: lock.last_number, last_led: now });
        }
        let before = before?;
        let retirement = judgement.job.as_ref().filter(|job| Job::is_retired(job));
        let retirement = retirement.and_then(|job| job.last_run.as_ref());
        if retirement.is_some_and(|run| Some(run.fencing_token) > before.term) {
            return None;
        }
        let is_remembered = now.saturating_duration_since(before.last_led) < MEMORY;
        is_remembered.then_some(Self { has_leader: false, ..before })
    }
}

/// An election without a leader is forgotten after this time, so that removed ones do not pile up.
const MEMORY: Duration = Duration::from_secs(7 * 86_400);
