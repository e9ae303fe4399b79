//! Callers that wait for the lock, and that may disagree on the calendar of a job.
//!
//! A call reads the record, waits for any time, and then gets the lock. The model beside this one
//! shows that the lock orders the starts, so here a start is one step. A run may fail.
//!
//! A scheduled time begins at most once, plus once for a retry, and never after its success. A call
//! that began before the period of a run had ended does not run the job by another calendar,
//! except to retry a run that a later call has begun.

use std::time::Duration;

use tenure_core::{FencingToken, HolderLabel, JobDecision, JobRecord, JobState, RecordedCalendar};

use crate::{Kind, Limits, Report, Violation, print::digest, search::search_world, world::World};

/// How a call decides that the job is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    /// The rule of the library: under the lock, by one record that names its calendar.
    Real,
    /// Each calendar has its own record.
    RecordPerCalendar,
    /// One record without a calendar: a later scheduled time is due.
    LaterTimeIsDue,
    /// The read before the wait decides.
    DecidesBeforeTheWait,
    /// Another calendar's period must have ended by the end of the wait, not by its beginning.
    ComparesAfterTheWait,
}

/// The scheduled times of two calendars. They share some.
const CALENDARS: [&[u8]; 2] = [&[0, 2, 4, 6], &[0, 1, 4, 5, 6]];
const LAST_TICK: u8 = 5;
const RETRIES: u8 = 1;
const CALLS: u8 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Call {
    calendar: u8,
    began: u8,
    /// The attempt that was due before the wait, or zero.
    first_answer: u8,
}

#[derive(Clone, Copy, Debug)]
struct Run {
    calendar: u8,
    scheduled: u8,
    attempt: u8,
    has_succeeded: bool,
}

#[derive(Clone, Debug, Default)]
struct State {
    now: u8,
    calls: u8,
    waiters: Vec<Call>,
    /// All runs so far. The last one is the record.
    runs: Vec<Run>,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Call { calendar: u8 },
    GetLock { waiter: usize, succeeds: bool },
    Tick,
}

/// The latest scheduled time, and the next one.
fn period_at(calendar: u8, time: u8) -> (u8, u8) {
    let times = CALENDARS[usize::from(calendar)];
    let next = times.partition_point(|scheduled| *scheduled <= time);
    (times[next - 1], times[next])
}

impl Run {
    fn ends(self) -> u8 {
        period_at(self.calendar, self.scheduled).1
    }

    fn record(self) -> JobRecord {
        let label = HolderLabel::default();
        let period = self.scheduled.into();
        let mut record = JobRecord::started(FencingToken::MIN, period, self.attempt.into(), label);
        if self.has_succeeded {
            record.state = JobState::Succeeded { took: Duration::ZERO };
        }
        record
    }
}

impl Rule {
    /// The scheduled time and the attempt that are due for a call.
    fn due(self, state: &State, call: Call) -> Option<(u8, u8)> {
        let (scheduled, _) = period_at(call.calendar, call.began);
        let is_ours = |run: &Run| run.calendar == call.calendar;
        let last = state.runs.iter().rfind(|run| self != Self::RecordPerCalendar || is_ours(run));
        if let Some(other) = last.filter(|last| !is_ours(last))
            && self != Self::LaterTimeIsDue
        {
            let at = if self == Self::ComparesAfterTheWait { state.now } else { call.began };
            let theirs = RecordedCalendar::new("", "", other.ends().into());
            return (!theirs.lasts_at(at.into())).then_some((scheduled, 1));
        }
        let small = |number: u64| u8::try_from(number).expect("a small number");
        match JobDecision::of(last.map(|run| run.record()), scheduled.into(), RETRIES.into()) {
            JobDecision::Due { period, attempt } => Some((small(period), small(attempt.into()))),
            JobDecision::Done(_) | JobDecision::Failed(_) => None,
        }
    }

    fn get_lock(self, state: &mut State, call: Call, succeeds: bool) -> Result<(), Violation> {
        let due = if self == Self::DecidesBeforeTheWait {
            Some((period_at(call.calendar, call.began).0, call.first_answer))
        } else {
            self.due(state, call)
        };
        let Some((scheduled, attempt)) = due else { return Ok(()) };
        let twice = |words: &str| Err(Violation::new(Kind::RanTwice, words.to_owned()));
        let (ours, theirs): (Vec<&Run>, Vec<&Run>) =
            state.runs.iter().partition(|run| run.calendar == call.calendar);
        let earlier = ours.iter().filter(|run| run.scheduled == scheduled);
        let is_retry = earlier.clone().next().is_some();
        if !is_retry && theirs.iter().any(|run| call.began < run.ends()) {
            return twice("the job ran by two calendars in one period");
        }
        if earlier.clone().count() > RETRIES.into() || earlier.clone().any(|run| run.has_succeeded)
        {
            return twice("a scheduled time ran again");
        }
        let calendar = call.calendar;
        state.runs.push(Run { calendar, scheduled, attempt, has_succeeded: succeeds });
        Ok(())
    }
}

impl World for Rule {
    type State = State;
    type Step = Step;

    fn first(&self) -> State {
        State::default()
    }

    fn steps(&self, state: &State, steps: &mut Vec<Step>) {
        steps.clear();
        if state.calls < CALLS {
            steps.extend([0, 1].map(|calendar| Step::Call { calendar }));
        }
        for waiter in 0..state.waiters.len() {
            steps.extend([true, false].map(|succeeds| Step::GetLock { waiter, succeeds }));
        }
        steps.extend((state.now < LAST_TICK).then_some(Step::Tick));
    }

    fn take(&self, state: &mut State, step: Step) -> Result<(), Violation> {
        match step {
            Step::Call { calendar } => {
                state.calls += 1;
                let call = Call { calendar, began: state.now, first_answer: 0 };
                if let Some((_, first_answer)) = self.due(state, call) {
                    state.waiters.push(Call { first_answer, ..call });
                    // Waiters get the lock in any order.
                    state.waiters.sort_unstable();
                }
            }
            Step::GetLock { waiter, succeeds } => {
                let call = state.waiters.remove(waiter);
                return self.get_lock(state, call, succeeds);
            }
            Step::Tick => state.now += 1,
        }
        Ok(())
    }

    fn in_words(_before: &State, step: Step, after: &State) -> String {
        format!("{step:?}  [{after:?}]")
    }
}

fn search(rule: Rule) -> Report {
    let limits = Limits { liveness_every: 0, ..Limits::default() };
    search_world(&rule, limits, |State { now, calls, waiters, runs }| {
        let mut bytes = vec![*now, *calls];
        for Call { calendar, began, first_answer } in waiters {
            bytes.extend([*calendar, *began, *first_answer]);
        }
        bytes.push(u8::MAX);
        for Run { calendar, scheduled, attempt, has_succeeded } in runs {
            bytes.extend([*calendar, *scheduled, *attempt, u8::from(*has_succeeded)]);
        }
        digest(&bytes)
    })
}

#[test]
fn waiters_with_two_calendars_run_each_scheduled_time_once() {
    let report = search(Rule::Real);
    println!("{report}");
    report.assert_sound_in_all_states(&["Call", "GetLock", "Tick"]);
}

#[test]
fn simpler_rules_for_waiters_and_calendars_run_a_job_twice() {
    for (rule, steps) in [
        (Rule::RecordPerCalendar, 4),
        (Rule::LaterTimeIsDue, 4),
        (Rule::DecidesBeforeTheWait, 4),
        (Rule::ComparesAfterTheWait, 5),
    ] {
        let report = search(rule);
        let found = report.found.as_ref().expect("a violation");
        assert_eq!(found.violation.kind(), Kind::RanTwice);
        assert_eq!(found.steps, steps, "{rule:?}: {report}");
    }
}
