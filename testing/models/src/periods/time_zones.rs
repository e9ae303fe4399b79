//! Hosts whose versions of the time zone database put the same scheduled time an hour apart.
//!
//! Each host calls at its own times, and may miss any of them. A call is one step, since the lock
//! orders the starts. No scheduled time runs twice. If the times are far apart, no time is skipped
//! at which a host calls.

use std::sync::Arc;

use tenure_core::{FencingToken, HolderLabel, JobRecord, RecordedCalendar};

use crate::{Kind, Limits, Report, Violation, print::digest, search::search_world, world::World};

/// How a host decides that a time belongs to the last run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    /// The rule of the library.
    Real,
    /// Every time before the recorded end of the run's period.
    BeforeTheEnd,
    /// Such a time, unless it is nearer to that end than to the run's time.
    NearerToTheRun,
    /// Only the run's own time.
    Equal,
}

const HOUR_US: u64 = 3_600_000_000;

/// How long before a scheduled time its period begins.
const TOLERANCE_US: u64 = 60_000_000;

/// Scheduled times in hours. The last one only ends a period.
const EVERY_TWO_HOURS: [u64; 6] = [2, 4, 6, 8, 10, 12];
const AT_NINE_AND_ELEVEN: [u64; 6] = [9, 11, 33, 35, 57, 59];
const EVERY_SIX_HOURS: [u64; 6] = [6, 12, 18, 24, 30, 36];
const MONTHLY: [u64; 6] = [3, 747, 1_467, 2_211, 2_931, 3_675];

struct Fleet {
    hours: [u64; 6],
    rule: Rule,
    /// Whether to report a skipped time.
    must_run: bool,
}

/// A call of a host for the scheduled time with this index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Call {
    host: u8,
    time: u8,
}

#[derive(Clone, Debug, Default)]
struct State {
    /// How many calls have been made or missed. The two hosts take turns.
    calls: u8,
    /// All runs so far. The last one is the record.
    runs: Vec<Call>,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Call,
    Miss,
}

impl Fleet {
    fn scheduled_us(&self, host: u8, time: u8) -> u64 {
        (self.hours[usize::from(time)] + u64::from(host)) * HOUR_US
    }

    fn is_due(&self, call: Call, last: Call) -> bool {
        let scheduled_us = self.scheduled_us(call.host, call.time);
        let ran_us = self.scheduled_us(last.host, last.time);
        let ends_us = self.scheduled_us(last.host, last.time + 1) - TOLERANCE_US;
        let calendar = RecordedCalendar::new("", "", ends_us);
        let is_of_last = match self.rule {
            Rule::Real => {
                let period = ran_us / 1_000_000;
                let label = HolderLabel::default();
                let mut record = JobRecord::started(FencingToken::MIN, period, 1, label);
                record.calendar = Some(Arc::new(calendar));
                record.covers(scheduled_us)
            }
            Rule::BeforeTheEnd => calendar.lasts_at(scheduled_us),
            Rule::NearerToTheRun => 2 * scheduled_us <= ran_us + ends_us,
            Rule::Equal => false,
        };
        scheduled_us > ran_us && !is_of_last
    }
}

impl World for Fleet {
    type State = State;
    type Step = Step;

    fn first(&self) -> State {
        State::default()
    }

    fn steps(&self, state: &State, steps: &mut Vec<Step>) {
        steps.clear();
        if usize::from(state.calls / 2) + 1 < self.hours.len() {
            steps.extend([Step::Call, Step::Miss]);
        }
    }

    fn take(&self, state: &mut State, step: Step) -> Result<(), Violation> {
        let call = Call { host: state.calls % 2, time: state.calls / 2 };
        state.calls += 1;
        if matches!(step, Step::Miss) {
            return Ok(());
        }
        let has_run = state.runs.iter().any(|run| run.time == call.time);
        let is_due = state.runs.last().is_none_or(|last| self.is_due(call, *last));
        if is_due && has_run {
            return Err(Violation::new(Kind::RanTwice, format!("{call:?} ran its time again")));
        }
        if !is_due && !has_run && self.must_run {
            return Err(Violation::new(Kind::Skipped, format!("{call:?} did not run its time")));
        }
        if is_due {
            state.runs.push(call);
        }
        Ok(())
    }

    fn in_words(_before: &State, step: Step, after: &State) -> String {
        format!("{step:?}  [{after:?}]")
    }
}

fn search(hours: [u64; 6], rule: Rule, must_run: bool) -> Report {
    let limits = Limits { liveness_every: 0, ..Limits::default() };
    search_world(&Fleet { hours, rule, must_run }, limits, |State { calls, runs }| {
        let mut bytes = vec![*calls];
        for Call { host, time } in runs {
            bytes.extend([*host, *time]);
        }
        digest(&bytes)
    })
}

#[test]
fn hosts_an_hour_apart_run_no_time_twice() {
    for hours in [EVERY_TWO_HOURS, AT_NINE_AND_ELEVEN, EVERY_SIX_HOURS, MONTHLY] {
        search(hours, Rule::Real, false).assert_sound_in_all_states(&["Call", "Miss"]);
    }
}

#[test]
fn hosts_an_hour_apart_skip_no_time_if_the_times_are_six_hours_apart() {
    for hours in [EVERY_SIX_HOURS, MONTHLY] {
        search(hours, Rule::Real, true).assert_sound_in_all_states(&["Call", "Miss"]);
    }
}

#[test]
fn simpler_rules_for_time_zones_skip_a_time_or_run_it_twice() {
    for (hours, rule, kind) in [
        (MONTHLY, Rule::BeforeTheEnd, Kind::Skipped),
        (MONTHLY, Rule::Equal, Kind::RanTwice),
        (EVERY_TWO_HOURS, Rule::NearerToTheRun, Kind::RanTwice),
        (AT_NINE_AND_ELEVEN, Rule::NearerToTheRun, Kind::RanTwice),
    ] {
        let report = search(hours, rule, kind == Kind::Skipped);
        let found = report.found.as_ref().expect("a violation");
        assert_eq!(found.violation.kind(), kind, "{rule:?}: {report}");
    }
}
