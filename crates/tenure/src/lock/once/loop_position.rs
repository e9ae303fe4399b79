//! Which scheduled times a job's loop tries to run. Go has the same rule, and both clients run the
//! cases in `testing/jobs/loops.txt`.

use std::{ops::ControlFlow::Continue, time::Duration};

use tenure_core::HolderLabel;

use super::call::{Call, WITHDRAWN};
use crate::{
    engine::RecordRead,
    lock::period::{Interval, OtherSchedule::Former, Period},
};

/// How far a job's loop has come, by the servers' clocks.
#[derive(Debug)]
pub(super) struct LoopPosition {
    /// How late the loop's first read may be for a missed time.
    pub(super) catch_up: Duration,
    /// The label under which this instance records its runs.
    label: HolderLabel,
    /// The loop is done with all scheduled times up to this one. `None` before its first read.
    passed_us: Option<u64>,
}

impl LoopPosition {
    pub(super) const fn new(catch_up: Duration, label: HolderLabel) -> Self {
        Self { catch_up, label, passed_us: None }
    }

    /// Whether the loop should try to run the `latest` scheduled time, for which `call` is made.
    /// `began_us` is when the loop began. If the loop is done with that time, `call` may be moved
    /// back to the last run of a former schedule.
    ///
    /// Only the first read can lead to a catch-up. If a later one shows a missed time that the loop
    /// has passed, the servers have lost that run's record.
    pub(super) fn should_try(
        &mut self,
        call: &mut Call<'_>,
        read: &RecordRead,
        latest: Interval,
        began_us: u64,
    ) -> bool {
        let passed_us = *self.passed_us.get_or_insert_with(|| {
            let late_by = Duration::from_micros(read.wall_us.saturating_sub(latest.scheduled_us));
            if late_by < self.catch_up && was_missed(call, read, latest) {
                latest.scheduled_us.saturating_sub(1).min(began_us)
            } else {
                began_us
            }
        });
        if latest.scheduled_us > passed_us {
            return true;
        }
        if let Some(covered_us) = covered_by_former_run(call.period, read) {
            call.began_us = call.began_us.min(covered_us);
        }
        self.has_retry_left(call, read, latest)
    }

    /// Leaves all scheduled times up to that of this read behind. If the servers' clocks were set
    /// back, the position follows them, and the job's record prevents a second run.
    pub(super) const fn pass(&mut self, wall_us: u64) {
        self.passed_us = Some(wall_us);
    }

    /// Leaves all scheduled times before `latest` behind. Returns the first and the last of those
    /// that the loop was not done with.
    pub(super) fn skip_to(
        &mut self,
        latest: Interval,
        period: &Period,
    ) -> Option<(Interval, Interval)> {
        let before_us = latest.scheduled_us.checked_sub(1)?;
        let passed_us = self.passed_us.filter(|passed_us| *passed_us < before_us)?;
        self.passed_us = Some(before_us);
        let (_, first) = period.intervals_around(passed_us)?;
        let (last, _) = period.intervals_around(before_us)?;
        (first.scheduled_us <= last.scheduled_us).then_some((first, last))
    }

    /// Whether a run in this period has begun, and this instance may try it again. An instance that
    /// has withdrawn a retry may not, or it would get that retry again at once.
    fn has_retry_left(&self, call: &Call<'_>, read: &RecordRead, interval: Interval) -> bool {
        let Some(last) = &read.record else { return false };
        let Ok(Continue(due)) = call.decide(read) else { return false };
        // A run of a former schedule has a period of that schedule, which its retry keeps.
        let is_former = matches!(call.period.other_schedule_of(last), Some((_, Former)));
        let period = if is_former { due.period } else { interval.number };
        // After a withdrawn first attempt, `attempt` is 0.
        let has_begun = last.period == period && last.attempt > 0;
        // A start that the loop itself has withdrawn, as in an outage, never reached the work.
        let is_own_try = call.withdrawal.as_ref().is_some_and(|own| own.number == last.number);
        let has_withdrawn = last.state == WITHDRAWN && last.holder == self.label && !is_own_try;
        has_begun && !has_withdrawn
    }
}

/// Returns the latest scheduled time up to that of the last run, if that run had a former schedule
/// and its period lasts. A call for that time can only retry the run, whereas one for a later time
/// would run the job even after a success.
fn covered_by_former_run(period: &Period, read: &RecordRead) -> Option<u64> {
    let last = read.record.as_ref()?;
    let (theirs, other) = period.other_schedule_of(last)?;
    if other != Former || !theirs.lasts_at(read.wall_us) {
        return None;
    }
    let (covered, _) = period.intervals_around(period.scheduled_us(last.period)?)?;
    Some(covered.scheduled_us)
}

/// Whether the job has run before, and is due in this period. After a change of schedule, nothing
/// is missed while the period of the last run lasts.
fn was_missed(call: &Call<'_>, read: &RecordRead, interval: Interval) -> bool {
    let Some(last) = &read.record else { return false };
    let lasts = last.calendar.as_ref().is_some_and(|its| its.lasts_at(interval.scheduled_us));
    (last.period == interval.number || !lasts) && is_due(call, read)
}

fn is_due(call: &Call<'_>, read: &RecordRead) -> bool {
    matches!(call.decide(read), Ok(Continue(_)))
}
