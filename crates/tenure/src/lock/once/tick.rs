//! Recognizes a run for the same tick of the hosts' schedulers as a call, although the two fall
//! into different periods. Go has the same rules, and both clients run the cases in
//! `testing/jobs/records.txt`.

use std::time::Duration;

use tenure_core::JobRecord;

use super::past_run::period_length;
use crate::lock::period::{Period, micros};

/// The moment at which a scheduler made a call, by the servers' clocks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tick<'a> {
    pub(super) period: &'a Period,
    pub(super) at_us: u64,
}

impl Tick<'_> {
    /// Whether the call belongs to the period of `run`, which is in the job's own record, because
    /// only a boundary of `Period::every` has come between them.
    ///
    /// That never holds for a loop, whose calls are for the middle of a period.
    pub(super) fn joins(self, run: &JobRecord, wall_us: u64) -> bool {
        let Some(window) = self.window() else { return false };
        let earlier = self.period.number_at(self.at_us.saturating_sub(micros(window)));
        self.period.has_fixed_length()
            && run.period == earlier
            && self.is_served_by(run, window, wall_us)
    }

    /// Whether a run in another interval can keep this call from running the job.
    pub(super) fn can_clash(self) -> bool {
        self.window().is_some()
    }

    /// Whether `last`, the job's last run of any kind, has served this tick in another interval, or
    /// in another kind of period. `own` is the record of the call's own kind.
    pub(super) fn clashes(self, last: &JobRecord, own: Option<&JobRecord>, wall_us: u64) -> bool {
        let Some(window) = self.window() else { return false };
        let is_named = last.period == 0;
        // The number of its period identifies a run whose own record is lost.
        let is_own = own.is_some_and(|own| own.number >= last.number)
            || last.period == self.period.number_at(self.at_us);
        // The previous tick of a shorter interval is not this tick.
        let window = period_length(last).map_or(window, |length| window.min(window_of(length)));
        !is_named && !is_own && self.is_served_by(last, window, wall_us)
    }

    /// How far apart two calls for one tick may be. `None` for a named or a forced period, in which
    /// the caller has said which run it wants.
    fn window(self) -> Option<Duration> {
        if self.period.is_forced {
            return None;
        }
        self.period.length_at(self.at_us).map(window_of)
    }

    /// Whether a run began within `window` before this tick, or since. Its fencing token gives that
    /// time, unless the token has run ahead of the clock.
    fn is_served_by(self, run: &JobRecord, window: Duration, wall_us: u64) -> bool {
        // In a quorum, the token may come from a clock that is slightly ahead.
        let latest_us = wall_us.saturating_add(micros(window));
        let earliest_us = self.at_us.saturating_sub(micros(window));
        let has_begun = run.attempt > 0;
        has_begun && run.number.get() > earliest_us && run.number.get() <= latest_us
    }
}

/// How far apart two calls for one tick may be, in periods of this length. A sixteenth is far less
/// than the time between two ticks.
fn window_of(length: Duration) -> Duration {
    (length / 16).min(MAX_WINDOW)
}

/// The resolution of cron, whose next tick is never sooner.
const MAX_WINDOW: Duration = Duration::from_secs(60);
