//! Searches all states, in the order of their distance from the first.

use std::{
    collections::HashSet,
    hash::{BuildHasherDefault, Hasher},
};

use crate::{
    config::Config,
    model::Model,
    print::{Fingerprint, Printer},
    report::{Counterexample, Report, TakenSteps},
    violation::{Kind, Violation},
    world::World,
};

/// The limits of a search.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "plain settings of a search")]
pub struct Limits {
    /// The maximum number of states. The report says if there are more.
    pub states: usize,
    /// Tests liveness from one in this many states; 1 means all, 0 none.
    pub liveness_every: usize,
    /// Continues until this rule is broken, and ignores others. States after a broken rule are not
    /// searched, except after [`Kind::Belief`].
    pub seeking: Option<Kind>,
    /// Distinguishes the order of clients, although they are interchangeable.
    pub as_they_are: bool,
}

impl Default for Limits {
    fn default() -> Self {
        Self { states: 1_000_000, liveness_every: 1, seeking: None, as_they_are: false }
    }
}

/// Searches all states of a model. The search is breadth-first, so it finds the shortest
/// counterexample.
#[must_use]
pub fn search(config: Config, limits: Limits) -> Report {
    let mut printer = Printer::new(config.clients, limits.as_they_are);
    search_world(&Model::new(config), limits, |state| printer.print(state))
}

/// Searches all states of any model, distinguished by their fingerprints.
pub(crate) fn search_world<W: World>(
    world: &W,
    limits: Limits,
    print: impl FnMut(&W::State) -> Fingerprint,
) -> Report {
    let seen = HashSet::default();
    let report = Report::default();
    let taken = TakenSteps::new();
    let mut search = Search { world, limits, print, seen, ways: Vec::new(), taken, report };
    search.run(world.first());
    search.report.states = search.ways.len();
    search.report.kinds_of_step = search.taken.kinds();
    search.report
}

struct Search<'a, W: World, P> {
    world: &'a W,
    limits: Limits,
    print: P,
    seen: HashSet<Fingerprint, BuildHasherDefault<AsItIs>>,
    /// For each state, the state and the step from which it was first reached; no step for the
    /// first state.
    ways: Vec<(u32, Option<W::Step>)>,
    taken: TakenSteps<W::Step>,
    report: Report,
}

/// The search has ended.
struct Over;

impl<W: World, P: FnMut(&W::State) -> Fingerprint> Search<'_, W, P> {
    fn run(&mut self, first: W::State) {
        _ = self.is_new(&first, 0, None);
        let mut level = vec![(0, first)];
        while !level.is_empty() {
            let mut next = Vec::new();
            for (id, state) in &level {
                if self.expand(*id, state, &mut next).is_err() {
                    return;
                }
            }
            self.report.depth += usize::from(!next.is_empty());
            level = next;
        }
    }

    /// Tests the liveness of a state, and takes all its steps.
    fn expand(
        &mut self,
        id: u32,
        state: &W::State,
        next: &mut Vec<(u32, W::State)>,
    ) -> Result<(), Over> {
        let nth = usize::try_from(id).unwrap_or(0);
        if self.limits.liveness_every > 0
            && nth.is_multiple_of(self.limits.liveness_every)
            && let Err((violation, way)) = self.world.try_liveness(state, nth, &mut self.report)
        {
            return self.note(violation, id, &way, way.len());
        }
        let mut steps = Vec::new();
        self.world.steps(state, &mut steps);
        for step in steps {
            self.taken.record(step);
            let mut state = state.clone();
            if let Err(violation) = self.world.take(&mut state, step) {
                // A belief without a lock is harmless until another client has the lock as well.
                let goes_on = violation.kind() == Kind::Belief;
                self.note(violation, id, &[step], 0)?;
                if !goes_on {
                    continue;
                }
            }
            if let Some(id) = self.is_new(&state, id, Some(step)) {
                if self.ways.len() > self.limits.states {
                    self.report.capped = true;
                    return Err(Over);
                }
                next.push((id, state));
            }
        }
        Ok(())
    }

    /// Records a state unless it is known. Returns its number if it is new.
    fn is_new(&mut self, state: &W::State, from: u32, by: Option<W::Step>) -> Option<u32> {
        let new = self.seen.insert((self.print)(state));
        new.then(|| {
            self.ways.push((from, by));
            u32::try_from(self.ways.len() - 1).expect("fewer states than memory has room for")
        })
    }

    /// Records a broken rule, and ends the search unless it seeks another.
    fn note(
        &mut self,
        violation: Violation,
        at: u32,
        then: &[W::Step],
        fairly: usize,
    ) -> Result<(), Over> {
        if self.limits.seeking.is_some_and(|kind| kind != violation.kind()) {
            return Ok(());
        }
        let mut way: Vec<W::Step> = then.iter().rev().copied().collect();
        let mut id = at;
        while id != 0 {
            let (from, by) = self.ways[usize::try_from(id).unwrap_or(0)];
            way.extend(by);
            id = from;
        }
        way.reverse();
        self.report.found = Some(Counterexample {
            violation,
            steps: way.len() - fairly,
            trace: self.world.trace(&way),
        });
        Err(Over)
    }
}

/// Fingerprints need no further hashing.
#[derive(Default)]
struct AsItIs(u64);

impl Hasher for AsItIs {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|byte| self.0 = self.0 << 8 | u64::from(*byte));
    }

    fn write_u128(&mut self, print: u128) {
        self.0 = u64::try_from(print >> 64).unwrap_or(0);
    }
}
