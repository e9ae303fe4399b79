//! The record of a run on several servers that fail, answer late, and lose their data.
//!
//! Calls follow one another, since the lock orders them; the model beside this one checks that.
//! Each call reaches any majority, of which any majority answers first. Any server may lose its
//! data, but after a loss a call reaches all servers before the next loss. The job must run once.

use tenure_core::Quorum;

use crate::{Kind, Limits, Report, Violation, print::digest, search::search_world, world::World};

/// How a call decides that the job has not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    /// The rule of the engine: by [`Quorum::has_read_enough`], and a missing record is written again.
    Witnesses,
    /// The first majority that answers decides.
    FirstMajority,
    /// All servers that can be reached decide.
    AllThatAnswer,
    /// The rule of the engine, but no record is written again.
    WitnessesWithoutRepair,
}

struct Records {
    servers: usize,
    rule: Rule,
}

/// A set of servers, one bit each.
type Servers = u8;

#[derive(Clone, Copy, Debug, Default)]
struct State {
    have_record: Servers,
    have_lost_data: Servers,
    /// No call has reached all servers since the last loss.
    is_loss_recent: bool,
    has_run: bool,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Call { reached: Servers, first: Servers },
    LoseData(Servers),
}

impl Records {
    fn quorum(&self) -> Quorum {
        Quorum::new(self.servers).expect("some servers")
    }

    fn all(&self) -> Servers {
        (1 << self.servers) - 1
    }

    fn has_read_enough(&self, state: &State, answered: Servers) -> bool {
        self.quorum().has_read_enough(count(answered), count(answered & !state.have_lost_data))
    }

    fn call(&self, state: &mut State, reached: Servers, first: Servers) -> Result<(), Violation> {
        let uses_witnesses = matches!(self.rule, Rule::Witnesses | Rule::WitnessesWithoutRepair);
        let is_first_enough = state.have_record & first != 0
            || self.rule == Rule::FirstMajority
            || uses_witnesses && self.has_read_enough(state, first);
        let answered = if is_first_enough { first } else { reached };
        state.is_loss_recent &= reached != self.all();
        if state.have_record & answered != 0 {
            let is_missing = answered & !state.have_record != 0;
            if self.rule == Rule::Witnesses && is_missing && self.has_read_enough(state, reached) {
                state.have_record |= reached;
            }
            return Ok(());
        }
        if uses_witnesses && !self.has_read_enough(state, answered) {
            return Ok(());
        }
        if state.has_run {
            return Err(Violation::new(Kind::RanTwice, "the job began twice".to_owned()));
        }
        state.has_run = true;
        // A write counts once a majority has it, and may never reach the others.
        state.have_record |= first;
        Ok(())
    }
}

impl World for Records {
    type State = State;
    type Step = Step;

    fn first(&self) -> State {
        State::default()
    }

    fn steps(&self, state: &State, steps: &mut Vec<Step>) {
        steps.clear();
        let majorities = || (0..=self.all()).filter(|set| count(*set) >= self.quorum().needed());
        for reached in majorities() {
            let firsts = majorities().filter(|first| first & !reached == 0);
            steps.extend(firsts.map(|first| Step::Call { reached, first }));
        }
        if !state.is_loss_recent {
            steps.extend((0..self.servers).map(|server| Step::LoseData(1 << server)));
        }
    }

    fn take(&self, state: &mut State, step: Step) -> Result<(), Violation> {
        match step {
            Step::Call { reached, first } => return self.call(state, reached, first),
            Step::LoseData(server) => {
                state.have_record &= !server;
                state.have_lost_data |= server;
                state.is_loss_recent = true;
            }
        }
        Ok(())
    }

    fn in_words(_before: &State, step: Step, after: &State) -> String {
        format!("{step:?}  [{after:?}]")
    }
}

fn count(servers: Servers) -> usize {
    servers.count_ones() as usize
}

fn search(servers: usize, rule: Rule) -> Report {
    let limits = Limits { liveness_every: 0, ..Limits::default() };
    search_world(&Records { servers, rule }, limits, |state| {
        let State { have_record, have_lost_data, is_loss_recent, has_run } = *state;
        digest(&[have_record, have_lost_data, is_loss_recent.into(), has_run.into()])
    })
}

#[test]
fn a_job_runs_once_while_servers_lose_their_data_one_by_one() {
    for servers in 3..=5 {
        let report = search(servers, Rule::Witnesses);
        println!("{servers} servers: {report}");
        report.assert_sound_in_all_states(&["Call", "LoseData"]);
    }
}

#[test]
fn simpler_ways_to_read_a_record_run_a_job_twice() {
    for (rule, steps) in
        [(Rule::FirstMajority, 3), (Rule::AllThatAnswer, 3), (Rule::WitnessesWithoutRepair, 5)]
    {
        let report = search(3, rule);
        let found = report.found.as_ref().expect("a violation");
        assert_eq!(found.violation.kind(), Kind::RanTwice);
        assert_eq!(found.steps, steps, "{rule:?}: {report}");
    }
}
