//! The steps of the model.

use tenure_core::JobDecision;

use super::state::{DueRun, JobPhase, PeriodsConfig, PeriodsFlaw, PeriodsState, RecordedRun};
use crate::{Kind, Violation, world::World};

/// The model, with its size and its flaw.
#[derive(Debug)]
pub(super) struct PeriodsModel(pub(super) PeriodsConfig);

/// A step of the model.
#[derive(Clone, Copy, Debug)]
pub(super) enum PeriodsStep {
    /// A client reads the record, and believes that this is the current period.
    Read(u8, u8),
    /// A client asks for the lock.
    Acquire(u8),
    /// A client records the start, and runs the job.
    Begin(u8),
    /// The job ends, with or without success. Its client records the result and releases the lock.
    End(u8, bool),
    Die(u8),
    /// The lock's key expires.
    Expire,
    /// The next period begins.
    Tick,
}

impl World for PeriodsModel {
    type State = PeriodsState;
    type Step = PeriodsStep;

    fn first(&self) -> PeriodsState {
        PeriodsState { period: 1, ..PeriodsState::default() }
    }

    fn steps(&self, state: &PeriodsState, steps: &mut Vec<PeriodsStep>) {
        steps.clear();
        for who in 0..self.0.clients {
            let phase = state.clients[usize::from(who)];
            match phase {
                JobPhase::Idle | JobPhase::Holding(_) => {
                    let periods = 1..=state.period;
                    steps.extend(periods.map(|period| PeriodsStep::Read(who, period)));
                }
                JobPhase::Due(_) => steps.push(PeriodsStep::Acquire(who)),
                JobPhase::Beginning(_) => steps.push(PeriodsStep::Begin(who)),
                JobPhase::Running(_) => {
                    steps.extend([true, false].map(|success| PeriodsStep::End(who, success)));
                }
                JobPhase::Dead => continue,
            }
            steps.push(PeriodsStep::Die(who));
        }
        steps.extend(state.lock.map(|_| PeriodsStep::Expire));
        steps.extend((state.period < self.0.periods).then_some(PeriodsStep::Tick));
    }

    fn take(&self, state: &mut PeriodsState, step: PeriodsStep) -> Result<(), Violation> {
        match step {
            PeriodsStep::Read(who, period) => self.read(state, who, period),
            PeriodsStep::Acquire(who) => self.acquire(state, who),
            PeriodsStep::Begin(who) => return self.begin(state, who),
            PeriodsStep::End(who, success) => self.end(state, who, success),
            PeriodsStep::Die(who) => state.clients[usize::from(who)] = JobPhase::Dead,
            PeriodsStep::Expire => state.lock = None,
            PeriodsStep::Tick => state.period += 1,
        }
        Ok(())
    }

    fn in_words(_before: &PeriodsState, step: PeriodsStep, after: &PeriodsState) -> String {
        let PeriodsState { lock, record, period, .. } = after;
        format!("{step:?}  [period {period}, lock {lock:?}, {record:?}]")
    }
}

impl PeriodsModel {
    fn read(&self, state: &mut PeriodsState, who: u8, period: u8) {
        let last = state.record.map(RecordedRun::record);
        let due = match JobDecision::of(last, period.into(), self.0.retries.into()) {
            JobDecision::Due { period, attempt } => Some((period, attempt)),
            JobDecision::Done(_) | JobDecision::Failed(_) => None,
        };
        let small = |number: u64| u8::try_from(number).expect("a small number");
        let due = due.map(|(period, attempt)| (small(period), small(attempt.into())));
        let phase = &mut state.clients[usize::from(who)];
        *phase = match (*phase, due) {
            (JobPhase::Holding(DueRun { number, .. }), Some((period, attempt))) => {
                JobPhase::Beginning(DueRun { period, attempt, number })
            }
            (_, Some((period, attempt))) => JobPhase::Due(DueRun { period, attempt, number: 0 }),
            (JobPhase::Holding(DueRun { number, .. }), None) => {
                state.lock.take_if(|lock| *lock == number);
                JobPhase::Idle
            }
            (_, None) => JobPhase::Idle,
        };
    }

    fn acquire(&self, state: &mut PeriodsState, who: u8) {
        let phase = &mut state.clients[usize::from(who)];
        let JobPhase::Due(turn) = *phase else { return };
        if state.lock.is_some() || state.last_number == self.0.holds {
            *phase = JobPhase::Idle;
            return;
        }
        state.last_number += 1;
        state.lock = Some(state.last_number);
        let turn = DueRun { number: state.last_number, ..turn };
        *phase = match self.0.flaw {
            Some(PeriodsFlaw::ReadsOnce) => JobPhase::Beginning(turn),
            _ => JobPhase::Holding(turn),
        };
    }

    fn begin(&self, state: &mut PeriodsState, who: u8) -> Result<(), Violation> {
        let phase = &mut state.clients[usize::from(who)];
        let JobPhase::Beginning(turn) = *phase else { return Ok(()) };
        if !self.may_write(state.lock, turn) {
            *phase = JobPhase::Idle;
            return Ok(());
        }
        *phase = JobPhase::Running(turn);
        if self.0.flaw != Some(PeriodsFlaw::RecordsTheEndAlone) {
            state.record = Some(RecordedRun { turn, success: None });
        }
        let (times, has_succeeded) = &mut state.begun[usize::from(turn.period)];
        *times += 1;
        if *times > self.0.retries + 1 || *has_succeeded {
            let words = format!("the job began {times} times in period {}", turn.period);
            return Err(Violation::new(Kind::RanTwice, words));
        }
        Ok(())
    }

    fn end(&self, state: &mut PeriodsState, who: u8, success: bool) {
        let phase = &mut state.clients[usize::from(who)];
        let JobPhase::Running(turn) = *phase else { return };
        *phase = JobPhase::Idle;
        if self.may_write(state.lock, turn) {
            state.record = Some(RecordedRun { turn, success: Some(success) });
            state.begun[usize::from(turn.period)].1 |= success;
        }
        state.lock.take_if(|lock| *lock == turn.number);
    }

    fn may_write(&self, lock: Option<u8>, turn: DueRun) -> bool {
        lock == Some(turn.number) || self.0.flaw == Some(PeriodsFlaw::WritesWithoutTheLock)
    }
}
