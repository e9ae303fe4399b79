//! The metrics, in the text format of Prometheus. Each label has a fixed set of values.

use std::{
    fmt::{Display, Write as _},
    time::{Duration, Instant},
};

use tenure::{
    JobState,
    doctor::{Report, Severity},
};

use super::{
    board::{Board, Current},
    table::Counts,
    watched::Watched,
};

/// All metrics. What is not known now is left out, so that Prometheus marks it as stale.
pub(super) fn text(board: &Board, now: Instant) -> String {
    let mut gauges = Gauges::default();
    let current = board.current();
    let is_up = u8::from(current.is_some());
    gauges.one("tenure_dashboard_up", "Whether the dashboard can read the locks.", is_up);
    if let Some(current) = current {
        let age = current.sample_age(now).as_secs_f64();
        gauges.one("tenure_dashboard_sample_age_seconds", "Age of the oldest sample.", age);
        // The first scan finds the locks one by one, and a part of them would look like all.
        if board.scan_interval().is_some() {
            let help = "Whether there are more locks than the dashboard counts.";
            gauges.one("tenure_dashboard_truncated", help, u8::from(board.is_truncated()));
            of_locks(&mut gauges, current, now);
        }
        if let Some(Ok(report)) = current.checkup().map(|checkup| &checkup.report) {
            of_servers(&mut gauges, report);
        }
    }
    gauges.0
}

fn of_locks(gauges: &mut Gauges, current: Current<'_>, now: Instant) {
    let counts = Counts::of(current.rows());
    let by_state = counts.by_state.map(|(state, count)| (state.id(), count));
    gauges.by("tenure_locks", "Locks in each state.", "state", by_state);
    gauges.one("tenure_contended_locks", "Locks that have waiters.", counts.waited);
    gauges.one("tenure_waiters", "Waiters in all queues.", counts.waiters);
    let longest = |duration: fn(&Watched, Instant) -> Option<Duration>| {
        let durations = current.rows().filter_map(|(_, lock)| duration(lock, now));
        durations.max().unwrap_or_default().as_secs_f64()
    };
    let wait = longest(Watched::longest_wait);
    gauges.one("tenure_longest_wait_seconds", "Longest wait that still lasts.", wait);
    let hold = longest(Watched::held_for);
    gauges.one("tenure_longest_hold_seconds", "Longest hold that still lasts.", hold);
    let runs = current.rows().filter_map(|(_, lock)| lock.sample.last_run.as_ref());
    let failed = runs.filter(|run| matches!(run.state, JobState::Failed { .. })).count();
    gauges.one("tenure_failed_jobs", "Jobs whose last run failed.", failed);
}

fn of_servers(gauges: &mut Gauges, report: &Report) {
    gauges.one("tenure_servers", "Primaries or voters.", report.servers.len());
    let voting = report.servers.iter().filter(|server| server.votes).count();
    gauges.one("tenure_voting_servers", "Primaries or voters that grant locks.", voting);
    let by_severity = [Severity::Critical, Severity::Warning, Severity::Unknown].map(|severity| {
        let findings = report.findings.iter().chain(&report.unknowns);
        (severity.id(), findings.filter(|finding| finding.severity == severity).count())
    });
    gauges.by("tenure_doctor_findings", "Findings of tenure doctor.", "severity", by_severity);
}

/// Text to which gauges are appended. Writing into a `String` cannot fail.
#[derive(Debug, Default)]
struct Gauges(String);

impl Gauges {
    fn one(&mut self, name: &str, help: &str, value: impl Display) {
        self.declare(name, help);
        _ = writeln!(self.0, "{name} {value}");
    }

    fn by(
        &mut self,
        name: &str,
        help: &str,
        label: &str,
        values: impl IntoIterator<Item = (&'static str, impl Display)>,
    ) {
        self.declare(name, help);
        for (id, value) in values {
            _ = writeln!(self.0, "{name}{{{label}=\"{id}\"}} {value}");
        }
    }

    fn declare(&mut self, name: &str, help: &str) {
        _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} gauge");
    }
}
