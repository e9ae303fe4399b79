//! What the loops of a job promise, judged by the history of a plan.

use std::{collections::BTreeSet, time::Duration};

use super::{
    history::{History, Hold, NEVER, Process, Run},
    plan::{
        FaultKind,
        InstanceFault::{self, Block, Kill, Pause, Stop, Unplug},
        LOG_LIMIT, LoopPlan, ServerFault, Span, overlap,
    },
    situation::Situation,
};
use crate::{Logged, Trouble, runs::Breach, time::EPOCH_US};

/// Work that has succeeded under its lease is not repeated.
const NOT_REPEATED: &str = "not repeated";
/// A scheduled time gets a start once a loop, the server and the lock are available.
const STARTED: &str = "started";
/// A loop that has seen a period pass without a start logs a cause.
const EXPLAINED: &str = "explained";
/// Nothing warns before the first trouble.
const QUIET: &str = "quiet";

/// Returns the first broken rule, and the situations in which the rules have applied.
pub(super) fn judge(plan: &LoopPlan, history: &History) -> (Option<Breach>, BTreeSet<Situation>) {
    let mut judge = Judge { plan, history, reached: BTreeSet::new() };
    let breach = judge.check_all().err();
    (breach, judge.reached)
}

struct Judge<'a> {
    plan: &'a LoopPlan,
    history: &'a History,
    reached: BTreeSet<Situation>,
}

impl Judge<'_> {
    fn check_all(&mut self) -> Result<(), Breach> {
        for run in &self.history.runs {
            self.check_not_repeated(run)?;
        }
        for index in 0..self.plan.works.len() {
            let period = self.plan.time(index)..self.plan.time(index + 1);
            self.check_started(&period)?;
            self.check_explained(&period)?;
        }
        self.check_quiet()
    }

    fn note(&mut self, situation: Situation, is_reached: bool) {
        if is_reached {
            self.reached.insert(situation);
        }
    }

    /// The spans and kinds of the servers' faults.
    fn server_faults(&self) -> impl Iterator<Item = (&Span, ServerFault)> {
        self.plan.faults.iter().filter_map(|fault| match fault.kind {
            FaultKind::Server(kind) => Some((&fault.span, kind)),
            _ => None,
        })
    }

    /// When the loop of a process did not wait for a run, in order.
    fn absences(&self, process: usize) -> Vec<Span> {
        let faults = self.history.processes[process].spans_of(&[Block, Pause, Stop, Kill]);
        let runs = self.history.runs.iter().filter(|run| run.process == process);
        let mut spans: Vec<_> = faults.chain(runs.map(|run| &run.span)).cloned().collect();
        spans.sort_by_key(|span| span.start);
        spans
    }

    /// The processes whose loops began before a period, and waited for a run throughout `span`.
    fn waiting(&self, period: &Span, span: &Span) -> Vec<usize> {
        let has_waited = |process: &usize| {
            self.history.processes[*process].began < period.start
                && !self.absences(*process).iter().any(|absence| overlap(absence, span))
        };
        (0..self.history.processes.len()).filter(has_waited).collect()
    }

    fn has_stranger_at(&self, moment: Duration) -> bool {
        self.history.holds.iter().any(|it| it.process.is_none() && it.span.contains(&moment))
    }
}

/// The rule [`NOT_REPEATED`].
impl Judge<'_> {
    fn check_not_repeated(&mut self, run: &Run) -> Result<(), Breach> {
        let Some(succeeded) = run.succeeded else { return Ok(()) };
        if !self.can_record(run, succeeded) {
            return Ok(());
        }
        let same_time = || self.history.runs.iter().filter(|it| it.scheduled == run.scheduled);
        if let Some(again) = same_time().find(|it| it.span.start > run.span.start) {
            let Run { scheduled, span, .. } = again;
            let words = format!(
                "the work for {scheduled:?} succeeded at {succeeded:?}, and began again at {:?}",
                span.start
            );
            return Err(Breach::new(NOT_REPEATED, words));
        }
        let has_retry_left = run.attempt <= self.plan.retries;
        let outage = self.server_faults().find(|(span, _)| span.contains(&succeeded));
        if has_retry_left && let Some((span, kind)) = outage {
            let is_long = span.end - succeeded > LONG_OUTAGE;
            let was_blocked = self.blocked_until(run, succeeded).is_some();
            self.note(Situation::ResultInOutage, true);
            self.note(Situation::ResultWhileBlocked, was_blocked);
            self.note(Situation::ResultInLongOutage, is_long);
            self.note(Situation::ResultInFailover, kind == ServerFault::Failover);
        }
        Ok(())
    }

    /// Whether the process lives until it has recorded its success, and its lease outlasts each
    /// outage around that time.
    fn can_record(&self, run: &Run, succeeded: Duration) -> bool {
        let ttl = self.plan.ttl;
        let process = &self.history.processes[run.process];
        let last_step = self.blocked_until(run, succeeded).unwrap_or(succeeded);
        let around = succeeded.saturating_sub(ttl)..last_step + ttl;
        let is_killed = process.spans_of(&[Kill]).any(|span| overlap(span, &run.span));
        let is_cut_short = self.plan.max_hold.is_some_and(|it| run.span.start + it < around.end);
        let mut outages = self.outages_of(process).into_iter();
        let has_long_outage =
            outages.any(|it| overlap(&it, &around) && it.end - it.start > ttl / 2);
        !is_killed && !is_cut_short && !has_long_outage
    }

    /// When the caller of a run went on, if it was blocked while it recorded its success.
    fn blocked_until(&self, run: &Run, succeeded: Duration) -> Option<Duration> {
        let recording = succeeded..run.span.end;
        let blocks = self.history.processes[run.process].spans_of(&[Block]);
        blocks.filter(|span| overlap(span, &recording)).map(|span| span.end).max()
    }

    /// When the engine of a process could not write. Outages count as one unless the time between
    /// them is enough for a renewal, which is due every third of the TTL.
    fn outages_of(&self, process: &Process) -> Vec<Span> {
        let of_servers = self.server_faults().map(|(span, _)| span);
        let mut spans: Vec<_> = of_servers.chain(process.spans_of(&[Pause, Unplug])).collect();
        spans.sort_by_key(|span| span.start);
        let mut outages: Vec<Span> = Vec::new();
        for span in spans {
            match outages.last_mut() {
                Some(last) if span.start < last.end + self.plan.ttl / 3 => {
                    last.end = last.end.max(span.end);
                }
                _ => outages.push(span.clone()),
            }
        }
        outages
    }
}

/// The 10 s for which a start is repeated, and the 2 s of its last try.
const LONG_OUTAGE: Duration = Duration::from_secs(12);

/// The rule [`STARTED`].
impl Judge<'_> {
    fn check_started(&mut self, period: &Span) -> Result<(), Breach> {
        let margin = (self.plan.ttl * 5).max(MIN_MARGIN);
        if margin > self.plan.interval {
            return Ok(());
        }
        let last_part = period.end - margin..period.end;
        let is_plugged_in = |process: &usize| {
            let mut spans = self.history.processes[*process].spans_of(&[Unplug]);
            !spans.any(|span| overlap(span, &last_part))
        };
        let has_loop = self.waiting(period, &last_part).iter().any(is_plugged_in);
        let has_server = !self.server_faults().any(|(span, _)| overlap(span, &last_part));
        let is_in_use = self.history.holds.iter().any(|it| self.is_in_use(it, period, &last_part));
        if !has_loop || !has_server || is_in_use {
            return Ok(());
        }
        if !self.history.started.contains(&period.start) {
            let words = format!("the time {:?} had no start", period.start);
            return Err(Breach::new(STARTED, words));
        }
        let had_outage = self.server_faults().any(|(span, _)| span.contains(&period.start));
        self.note(Situation::StartAfterOutage, had_outage);
        self.note(Situation::StartAfterStranger, self.has_stranger_at(period.start));
        for hold in self.history.holds.iter().filter(|it| it.span.start < period.start) {
            let is_blocked = self
                .faults_of(hold, Block)
                .any(|span| span.contains(&hold.span.start) && span.end > period.end);
            let is_killed = self.faults_of(hold, Kill).any(|span| hold.span.contains(&span.start));
            self.note(Situation::StartPastBlockedCaller, is_blocked);
            self.note(Situation::StartAfterKill, is_killed);
        }
        Ok(())
    }

    /// Whether a hold may keep the job from starting in this part of a period: it is the
    /// stranger's, or that of a run for another time, or its caller was blocked only after the
    /// grant. Any other hold must end within a TTL, or lead to the start.
    fn is_in_use(&self, hold: &Hold, period: &Span, part: &Span) -> bool {
        let held = hold.span.start.max(part.start)..hold.span.end.min(part.end);
        if held.is_empty() {
            return false;
        }
        let Some(process) = hold.process else { return true };
        let is_at_work = self.history.runs.iter().any(|run| {
            run.process == process && run.scheduled != period.start && overlap(&run.span, &held)
        });
        let mut blocks = self.faults_of(hold, Block);
        is_at_work || blocks.any(|span| span.start > hold.span.start && overlap(span, &held))
    }

    /// When the process that had a hold had a fault of this kind.
    fn faults_of(&self, hold: &Hold, kind: InstanceFault) -> impl Iterator<Item = &Span> {
        let process = hold.process.map(|index| &self.history.processes[index]);
        let faults = process.into_iter().flat_map(|process| &process.faults);
        faults.filter(move |(_, it)| *it == kind).map(|(span, _)| span)
    }
}

/// With a short TTL, reconnecting and the pause after an error take longer than five TTLs.
const MIN_MARGIN: Duration = Duration::from_secs(30);

/// The rule [`EXPLAINED`].
impl Judge<'_> {
    fn check_explained(&mut self, period: &Span) -> Result<(), Breach> {
        if self.history.started.contains(&period.start) {
            return Ok(());
        }
        for process in self.waiting(period, period) {
            let Some(deadline) = self.log_deadline(process, period.end) else { continue };
            let name = &self.history.processes[process].name;
            let has_error = self.has_reported_outage(process, period);
            let mut warnings = self.history.warnings.iter().filter(|it| it.client == *name);
            let has_warning = warnings.any(|it| it.at <= deadline && names(it, period.start));
            if !has_error && !has_warning {
                let words = format!("{name} logged no cause for the time {:?}", period.start);
                return Err(Breach::new(EXPLAINED, words));
            }
            self.note_causes(period);
        }
        Ok(())
    }

    /// Whether a loop had an outage in a period, and returned an error at about that time.
    fn has_reported_outage(&self, process: usize, period: &Span) -> bool {
        let outages = self.outages_of(&self.history.processes[process]);
        // With a short interval, the last error may stand for this period, too.
        let in_time =
            period.start.min(period.end.saturating_sub(ERROR_INTERVAL))..period.end + LOG_LIMIT;
        let mut errors = self.history.errors.iter().filter(|it| it.process == process);
        let call = period.start..period.end + LAST_REQUESTS;
        outages.iter().any(|it| overlap(it, &call)) && errors.any(|it| in_time.contains(&it.at))
    }

    /// When a loop has first waited for [`LOG_LIMIT`] on end after a period, if it ever has. A loop
    /// logs nothing during its work, or while it is not polled.
    fn log_deadline(&self, process: usize, period_end: Duration) -> Option<Duration> {
        let mut deadline = period_end + LOG_LIMIT;
        for absence in self.absences(process) {
            if absence.start < deadline {
                deadline = deadline.max(absence.end.saturating_add(LOG_LIMIT));
            }
        }
        (deadline <= self.plan.end()).then_some(deadline)
    }

    fn note_causes(&mut self, period: &Span) {
        let covers = |span: &Span| span.start <= period.start && span.end >= period.end;
        let is_held = self.history.holds.iter().any(|it| it.process.is_none() && covers(&it.span));
        let is_overrun = self.history.runs.iter().any(|run| covers(&run.span));
        let fault = self.server_faults().find(|(span, _)| covers(span)).map(|(_, kind)| kind);
        let refuses = matches!(fault, Some(ServerFault::Refuse(it)) if it != Trouble::Loading);
        self.note(Situation::MissedForStranger, is_held && fault.is_none());
        self.note(Situation::MissedForOverrun, is_overrun && fault.is_none());
        self.note(Situation::MissedInOutage, fault.is_some() && !refuses);
        self.note(Situation::MissedInRefusal, refuses);
    }
}

/// How long the call for a scheduled time can outlast its period. It reads the record once more after
/// its wait, so an outage that begins then makes it return an error.
const LAST_REQUESTS: Duration = Duration::from_millis(100);

/// The least time between two errors of a loop.
const ERROR_INTERVAL: Duration = Duration::from_secs(10);

/// Whether a warning about missed times covers this one.
fn names(warning: &Logged, time: Duration) -> bool {
    let (Some(first), Some(last)) = (warning.fields.get("first"), warning.fields.get("last"))
    else {
        return false;
    };
    // Each plan ends on the world's first day, and such texts sort as their times do.
    let secs = (Duration::from_micros(EPOCH_US) + time).as_secs() % 86_400;
    let text = format!("2025-10-09T{:02}:{:02}:{:02}Z", secs / 3_600, secs / 60 % 60, secs % 60);
    (first..=last).contains(&&text)
}

/// The rule [`QUIET`].
impl Judge<'_> {
    fn check_quiet(&mut self) -> Result<(), Breach> {
        let trouble = self.first_trouble();
        if let Some(warning) = self.history.warnings.iter().find(|it| it.at < trouble) {
            return Err(Breach::new(QUIET, format!("at {:?}, {warning}", warning.at)));
        }
        if let Some(error) = self.history.errors.iter().find(|it| it.at < trouble) {
            let words = format!("at {:?}, a loop returned: {}", error.at, error.text);
            return Err(Breach::new(QUIET, words));
        }
        let was_stopped = self.history.runs.iter().any(|run| {
            let mut stops = self.history.processes[run.process].spans_of(&[Stop]);
            stops.any(|stop| run.span.contains(&stop.start))
        });
        self.note(Situation::QuietStop, was_stopped && trouble == NEVER);
        Ok(())
    }

    /// When the first fault, failure or overrun begins. An orderly stop is no trouble.
    fn first_trouble(&self) -> Duration {
        let faults = self.plan.faults.iter();
        let faults = faults.filter(|it| !matches!(it.kind, FaultKind::Instance(_, Stop)));
        let bad_runs = self.history.runs.iter().filter(|run| {
            let work = self.plan.work_at(run.scheduled);
            work.failures > 0 || run.span.start + work.takes >= run.scheduled + self.plan.interval
        });
        let starts = faults.map(|it| it.span.start).chain(bad_runs.map(|it| it.span.start));
        starts.min().unwrap_or(NEVER)
    }
}
