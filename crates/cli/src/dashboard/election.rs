//! Remembers that a lock is an election. The servers show that only while it has a leader.

use std::time::{Duration, Instant};

use tenure::{FencingToken, Inspection};

use crate::{
    holder::is_cooling_down,
    judgement::{Job, Judgement},
};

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
        let led = Self { has_leader: true, term: lock.last_number, last_led: now };
        if lock.has_leader {
            return Some(led);
        }
        let before = before?;
        let retirement = judgement.job.as_ref().filter(|job| Job::is_retired(job));
        let retirement = retirement.and_then(|job| job.last_run.as_ref());
        if retirement.is_some_and(|run| Some(run.fencing_token) > before.term) {
            return None;
        }
        // In a known election, treat any holder as the leader, since candidates of tenure before
        // 0.1.2 do not mark their lock token. The exception is a released lock that only waits out
        // its minimum hold.
        if lock.held.as_ref().is_some_and(|held| !is_cooling_down(&held.holder)) {
            return Some(Self { term: before.term, ..led });
        }
        let is_remembered = now.saturating_duration_since(before.last_led) < MEMORY;
        is_remembered.then_some(Self { has_leader: false, ..before })
    }
}

/// An election without a leader is forgotten after this time, so that removed ones do not pile up.
const MEMORY: Duration = Duration::from_secs(7 * 86_400);
