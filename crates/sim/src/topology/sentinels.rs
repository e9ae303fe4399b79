//! Three sentinels that disagree about the primary, and a client that chooses among their answers.
//!
//! # What can happen
//!
//! Any sentinel that is up to date leads a failover, and for a while its `SENTINEL MASTER` shows the
//! new epoch with the old address. The others learn of it at any later time, or never. A sentinel
//! becomes unreachable, and the client then forgets its answer. The client starts at any time, asks
//! at any time, and gets each answer late. All sentinels may be set up anew, with epoch 0.
//!
//! # The rule
//!
//! A new client waits for a majority, or for a time limit. It then follows the real
//! [`choose_primary`], which takes the highest epoch among the latest answers, and a lower one than
//! before only from a majority. Only answers to questions sent after the last choice count for that
//! majority.
//!
//! # What must hold
//!
//! The client never chooses a primary that most sentinels had left when it last chose or started
//! ([`Kind::FormerPrimary`]). It may return to one that they had not left: their leader may be dead.
//! Once a majority has answered twice, it uses the newest primary that they know
//! ([`Kind::WrongPrimary`]).
//!
//! Not modelled: a sentinel that learns of a failover between the two commands of one question, and
//! so gives the old epoch with the new address.

use tenure_core::topology::{HostPort, Opinion, choose_primary};

use crate::{
    Kind, Limits, Report, Violation, print::print_fields, search::search_world, world::World,
};

/// The size of the model of sentinels, and its flaw.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "plain settings of a search")]
pub struct SentinelsConfig {
    /// The number of failovers.
    pub failovers: u8,
    /// Whether the sentinels may be set up anew, once. Epochs then say nothing about the order of
    /// primaries, so [`Kind::FormerPrimary`] is not checked afterwards.
    pub reset: bool,
    /// The flaw, if any.
    pub flaw: Option<SentinelsFlaw>,
}

/// A simpler way to choose the primary, which is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all flaws that there are")]
pub enum SentinelsFlaw {
    /// A new client follows the first answer.
    FirstAnswerWins,
    /// The client follows each answer.
    LatestAnswerWins,
    /// The address is that of `SENTINEL MASTER`.
    AddressFromMaster,
    /// Answers to questions from before the client's last choice count against that choice.
    CountsEarlierAnswers,
    /// The client ignores every epoch that is lower than its own.
    NeverStepsDown,
}

/// Searches all states breadth first, so a violation is found with the fewest steps.
#[must_use]
pub fn search_sentinels(config: SentinelsConfig, limits: Limits) -> Report {
    search_world(&SentinelsModel(config), limits, |state| {
        // Sentinels are interchangeable.
        let mut state = *state;
        state.sentinels.sort_unstable();
        print_fields(&state)
    })
}

const SENTINELS: usize = 3;
const MAJORITY: usize = 2;

/// A sentinel's configuration. Primaries are numbered in the order of their promotion.
#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq, PartialOrd, Ord)]
struct EpochView {
    epoch: u8,
    address: u8,
}

impl EpochView {
    fn opinion(self) -> Opinion {
        let primary = HostPort::new("primary", 1 + u16::from(self.address)).expect("an address");
        Opinion { epoch: self.epoch.into(), primary }
    }
}

#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq, PartialOrd, Ord)]
struct EpochAnswer {
    view: EpochView,
    /// Whether the question was sent after the client's last choice.
    is_fresh: bool,
}

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq, PartialOrd, Ord)]
struct SentinelState {
    view: EpochView,
    /// Whether it leads a failover that has not ended.
    leads: bool,
    on_its_way: Option<EpochAnswer>,
    latest: Option<EpochAnswer>,
}

#[derive(Clone, Copy, Debug, Default, Hash)]
struct SentinelsState {
    sentinels: [SentinelState; SENTINELS],
    newest: EpochView,
    was_reset: bool,
    started: bool,
    adopted: Option<EpochView>,
    /// The oldest primary that the client may still choose.
    oldest_allowed: u8,
}

impl SentinelsState {
    /// The newest primary that a majority has reached or passed.
    fn majority_address(&self) -> u8 {
        let mut addresses = self.sentinels.map(|sentinel| sentinel.view.address);
        addresses.sort_unstable();
        addresses[SENTINELS - MAJORITY]
    }

    fn answers(&self) -> impl Iterator<Item = EpochAnswer> {
        self.sentinels.into_iter().filter_map(|sentinel| sentinel.latest)
    }

    fn adopt(&mut self, view: EpochView) -> Result<(), Violation> {
        if self.adopted == Some(view) {
            return Ok(());
        }
        self.adopted = Some(view);
        if view.address < self.oldest_allowed && !self.was_reset {
            let words = format!("most sentinels had left primary {}", view.address);
            return Err(Violation::new(Kind::FormerPrimary, words));
        }
        self.oldest_allowed = self.majority_address().min(view.address);
        for sentinel in &mut self.sentinels {
            for answer in sentinel.on_its_way.iter_mut().chain(&mut sentinel.latest) {
                answer.is_fresh = false;
            }
        }
        Ok(())
    }
}

#[derive(Clone, Copy, Debug)]
enum SentinelsStep {
    Lead(usize),
    EndFailover(usize),
    Learn(usize),
    Reset,
    Start,
    Ask(usize),
    Answer(usize),
    Disconnect(usize),
    /// A new client has waited long enough for a majority.
    TimeOut,
}

struct SentinelsModel(SentinelsConfig);

impl World for SentinelsModel {
    type State = SentinelsState;
    type Step = SentinelsStep;

    fn first(&self) -> SentinelsState {
        SentinelsState::default()
    }

    fn steps(&self, state: &SentinelsState, steps: &mut Vec<SentinelsStep>) {
        for (which, sentinel) in state.sentinels.iter().enumerate() {
            if sentinel.leads {
                steps.push(SentinelsStep::EndFailover(which));
            } else if sentinel.view != state.newest {
                steps.push(SentinelsStep::Learn(which));
            } else if state.newest.address < self.0.failovers {
                steps.push(SentinelsStep::Lead(which));
            }
            if sentinel.on_its_way.is_some() {
                steps.push(SentinelsStep::Answer(which));
            } else if state.started {
                steps.push(SentinelsStep::Ask(which));
            }
            steps.push(SentinelsStep::Disconnect(which));
        }
        if self.0.reset && !state.was_reset {
            steps.push(SentinelsStep::Reset);
        }
        if !state.started {
            steps.push(SentinelsStep::Start);
        }
        if state.adopted.is_none() && state.answers().next().is_some() {
            steps.push(SentinelsStep::TimeOut);
        }
    }

    fn take(&self, state: &mut SentinelsState, step: SentinelsStep) -> Result<(), Violation> {
        match step {
            SentinelsStep::Lead(which) => {
                state.newest.epoch += 1;
                state.newest.address += 1;
                state.sentinels[which].view = state.newest;
                state.sentinels[which].leads = true;
            }
            SentinelsStep::EndFailover(which) => state.sentinels[which].leads = false,
            SentinelsStep::Learn(which) => state.sentinels[which].view = state.newest,
            SentinelsStep::Reset => {
                state.newest.epoch = 0;
                state.sentinels = [SentinelState { view: state.newest, ..Default::default() }; 3];
                state.was_reset = true;
            }
            SentinelsStep::Start => {
                state.started = true;
                state.oldest_allowed = state.majority_address();
            }
            SentinelsStep::Ask(which) => {
                let sentinel = &mut state.sentinels[which];
                let mut view = sentinel.view;
                if sentinel.leads && self.has(SentinelsFlaw::AddressFromMaster) {
                    view.address -= 1;
                }
                sentinel.on_its_way = Some(EpochAnswer { view, is_fresh: true });
            }
            SentinelsStep::Answer(which) => {
                let Some(answer) = state.sentinels[which].on_its_way.take() else { return Ok(()) };
                state.sentinels[which].latest = Some(answer);
                if self.has(SentinelsFlaw::LatestAnswerWins) && state.adopted.is_some() {
                    return state.adopt(answer.view);
                }
                return self.choose(state, self.has(SentinelsFlaw::FirstAnswerWins));
            }
            SentinelsStep::Disconnect(which) => {
                state.sentinels[which].on_its_way = None;
                state.sentinels[which].latest = None;
                return self.choose(state, false);
            }
            SentinelsStep::TimeOut => {
                // Nothing is promised about the word of a minority.
                state.oldest_allowed = 0;
                return self.choose(state, true);
            }
        }
        Ok(())
    }

    fn in_words(_before: &SentinelsState, step: SentinelsStep, after: &SentinelsState) -> String {
        let epochs = after.sentinels.map(|sentinel| sentinel.view.epoch);
        format!("{step:?}  [epochs {epochs:?}, client {:?}]", after.adopted)
    }

    fn try_liveness(
        &self,
        state: &SentinelsState,
        _seed: usize,
        report: &mut Report,
    ) -> Result<(), (Violation, Vec<SentinelsStep>)> {
        if !state.started {
            return Ok(());
        }
        report.tried += 1;
        (0..SENTINELS).try_for_each(|unreachable| self.ask_a_majority(*state, unreachable))
    }
}

impl SentinelsModel {
    fn has(&self, flaw: SentinelsFlaw) -> bool {
        self.0.flaw == Some(flaw)
    }

    fn choose(&self, state: &mut SentinelsState, timed_out: bool) -> Result<(), Violation> {
        let counts_all = self.has(SentinelsFlaw::CountsEarlierAnswers);
        let fresh = state.answers().filter(|answer| answer.is_fresh || counts_all).count();
        let has_majority = fresh >= MAJORITY;
        if state.adopted.is_none() && !has_majority && !timed_out {
            return Ok(());
        }
        let adopted = state.adopted.map(EpochView::opinion);
        let opinions: Vec<_> = state.answers().map(|answer| answer.view.opinion()).collect();
        let may_step_down = has_majority && !self.has(SentinelsFlaw::NeverStepsDown);
        let chosen = choose_primary(adopted.as_ref(), &opinions, may_step_down);
        let named = state.answers().zip(&opinions).find(|(_, opinion)| chosen == Some(opinion));
        match named {
            Some((answer, _)) => state.adopt(answer.view),
            None => Ok(()),
        }
    }

    /// One sentinel is unreachable, and the others learn nothing more and answer twice.
    fn ask_a_majority(
        &self,
        mut state: SentinelsState,
        unreachable: usize,
    ) -> Result<(), (Violation, Vec<SentinelsStep>)> {
        let reachable = (0..SENTINELS).filter(|which| *which != unreachable);
        let mut way = vec![SentinelsStep::Disconnect(unreachable)];
        way.extend(reachable.clone().map(SentinelsStep::Answer));
        for which in reachable.clone().chain(reachable.clone()) {
            way.extend([SentinelsStep::Ask(which), SentinelsStep::Answer(which)]);
        }
        for (taken, step) in way.iter().enumerate() {
            self.take(&mut state, *step)
                .map_err(|violation| (violation, way[..=taken].to_vec()))?;
        }
        let known = reachable.map(|which| state.sentinels[which].view.address).max();
        if state.adopted.map(|view| view.address) != known {
            let words = format!("the sentinels that answer know primary {known:?}");
            return Err((Violation::new(Kind::WrongPrimary, words), way));
        }
        Ok(())
    }
}
