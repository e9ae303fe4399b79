//! Decides which suites run at the same time.

use super::cost::Cost;
use super::suite::{Load, Suite, Tier};

/// The suites of a run, in the order of the table.
#[derive(Debug)]
pub(super) struct Schedule<'a> {
    pub(super) rows: Vec<(&'a Suite, Progress)>,
    processors: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Pending,
    Running,
    Passed(Cost),
    Failed(Cost),
    /// This suite, which it needs, has failed or was skipped.
    Skipped(&'static str),
}

impl<'a> Schedule<'a> {
    pub(super) fn new(suites: &[&'a Suite], processors: usize) -> Self {
        let rows = suites.iter().map(|suite| (*suite, Progress::Pending)).collect();
        Self { rows, processors }
    }

    /// The first suite that may start now. It counts as running from here on.
    pub(super) fn start_next(&mut self) -> Option<&'a Suite> {
        let mut is_crowd_waiting = false;
        for suite in self.ready() {
            // Otherwise smaller suites could keep that one waiting until the end.
            if is_crowd_waiting && matches!(suite.load, Load::Waits | Load::Computes) {
                continue;
            }
            if self.has_room_for(suite.load) {
                self.set(suite.name, Progress::Running);
                return Some(suite);
            }
            is_crowd_waiting |= suite.load == Load::Crowds;
        }
        None
    }

    /// Records a result. After a failure, the suites that need this one are skipped.
    pub(super) fn finish(&mut self, name: &'static str, result: Progress) {
        self.set(name, result);
        if matches!(result, Progress::Passed(_)) {
            return;
        }
        let pending = self.with(Progress::Pending);
        let dependants: Vec<_> =
            pending.filter(|suite| self.needs(suite).contains(&name)).collect();
        for suite in dependants {
            self.finish(suite.name, Progress::Skipped(name));
        }
    }

    pub(super) fn is_running(&self) -> bool {
        self.with(Progress::Running).next().is_some()
    }

    fn ready(&self) -> Vec<&'a Suite> {
        let is_open = |(suite, progress): &(&Suite, Progress), name: &str| {
            suite.name == name && !matches!(progress, Progress::Passed(_))
        };
        let waits_for = |name: &&str| self.rows.iter().any(|row| is_open(row, name));
        self.with(Progress::Pending)
            .filter(|suite| !self.needs(suite).iter().any(waits_for))
            .collect()
    }

    /// The suites that must have passed before this one starts.
    fn needs(&self, suite: &Suite) -> Vec<&'static str> {
        let mut needs = suite.needs.to_vec();
        if suite.tier != Tier::First {
            let first = self.rows.iter().filter(|(other, _)| other.tier == Tier::First);
            needs.extend(first.map(|(other, _)| other.name));
        }
        needs
    }

    fn has_room_for(&self, load: Load) -> bool {
        let running = |load| self.with(Progress::Running).filter(|it| it.load == load).count();
        if running(Load::Alone) > 0 {
            return false;
        }
        let in_real_time = running(Load::Waits) + running(Load::Computes);
        let has_slot = running(Load::Crowds) == 0 && in_real_time < WAITING_AT_ONCE;
        match load {
            Load::Builds | Load::BuildsGo => running(load) == 0,
            // Each has phases in which it uses only one processor.
            Load::Busy => running(Load::Busy) < self.processors,
            Load::Waits => has_slot,
            // The next build starts when one ends, since it stands earlier in the table.
            Load::Computes => has_slot && running(Load::Builds) == 0,
            Load::Crowds => running(Load::Crowds) + in_real_time == 0,
            Load::Alone => !self.is_running(),
        }
    }

    fn with(&self, wanted: Progress) -> impl Iterator<Item = &'a Suite> {
        self.rows.iter().filter(move |(_, progress)| *progress == wanted).map(|(suite, _)| *suite)
    }

    fn set(&mut self, name: &str, progress: Progress) {
        if let Some(row) = self.rows.iter_mut().find(|(suite, _)| suite.name == name) {
            row.1 = progress;
        }
    }
}

/// On any host, since each suite starts more tests at once where there are more processors.
const WAITING_AT_ONCE: usize = 2;

#[cfg(test)]
pub(super) mod tests {
    use std::iter;
    use std::time::Duration;

    use super::{Cost, Progress, Schedule};
    use crate::ci::suite::{Load, Suite, Tier};

    const FREE: Cost = Cost { elapsed: Duration::ZERO, cpu: Duration::ZERO };
    const PASSED: Progress = Progress::Passed(FREE);
    const FAILED: Progress = Progress::Failed(FREE);

    pub(in crate::ci) fn suite(name: &'static str, load: Load) -> Suite {
        let tier = Tier::Ordinary;
        Suite { name, tier, budget: 100, needs: &[], reads: &[], load, run: |_| Ok(()) }
    }

    fn started(schedule: &mut Schedule<'_>) -> Vec<&'static str> {
        iter::from_fn(|| schedule.start_next()).map(|suite| suite.name).collect()
    }

    #[test]
    fn suites_that_wait_overlap_each_other_and_one_build() {
        let loads = [Load::Builds, Load::Builds, Load::Waits, Load::Waits, Load::Waits, Load::Busy];
        let names = ["a", "b", "c", "d", "e", "f"].into_iter();
        let suites: Vec<_> = names.zip(loads).map(|(name, load)| suite(name, load)).collect();
        let mut schedule = Schedule::new(&suites.iter().collect::<Vec<_>>(), 2);
        assert_eq!(started(&mut schedule), ["a", "c", "d", "f"]);
        schedule.finish("c", PASSED);
        assert_eq!(started(&mut schedule), ["e"]);
    }

    #[test]
    fn a_crowd_is_not_overtaken_and_has_no_neighbour_that_waits() {
        let suites = [suite("a", Load::Waits), suite("b", Load::Crowds), suite("c", Load::Waits)];
        let mut schedule = Schedule::new(&suites.each_ref(), 2);
        assert_eq!(started(&mut schedule), ["a"]);
        schedule.finish("a", PASSED);
        assert_eq!(started(&mut schedule), ["b"]);
    }

    #[test]
    fn a_suite_that_computes_in_real_time_follows_the_builds_and_takes_a_slot() {
        let loads = [Load::Builds, Load::Builds, Load::Computes, Load::Waits, Load::Waits];
        let names = ["a", "b", "c", "d", "e"].into_iter();
        let mut suites: Vec<_> = names.zip(loads).map(|(name, load)| suite(name, load)).collect();
        suites.last_mut().unwrap().needs = &["b"];
        let mut schedule = Schedule::new(&suites.iter().collect::<Vec<_>>(), 2);
        assert_eq!(started(&mut schedule), ["a", "d"]);
        schedule.finish("a", PASSED);
        assert_eq!(started(&mut schedule), ["b"]);
        schedule.finish("b", PASSED);
        assert_eq!(started(&mut schedule), ["c"]);
    }

    #[test]
    fn nothing_runs_beside_a_suite_that_needs_a_quiet_host() {
        let suites = [suite("a", Load::Busy), suite("b", Load::Alone), suite("c", Load::Alone)];
        let mut schedule = Schedule::new(&suites.each_ref(), 2);
        assert_eq!(started(&mut schedule), ["a"]);
        schedule.finish("a", PASSED);
        assert_eq!(started(&mut schedule), ["b"]);
    }

    #[test]
    fn nothing_else_starts_until_the_first_suites_have_passed() {
        let first = |name| Suite { tier: Tier::First, ..suite(name, Load::Busy) };
        let suites = [first("a"), first("b"), suite("c", Load::Waits)];
        for (result, next) in [(PASSED, vec!["c"]), (FAILED, vec![])] {
            let mut schedule = Schedule::new(&suites.each_ref(), 2);
            assert_eq!(started(&mut schedule), ["a", "b"]);
            schedule.finish("a", result);
            assert!(started(&mut schedule).is_empty());
            schedule.finish("b", PASSED);
            assert_eq!(started(&mut schedule), next);
        }
    }

    #[test]
    fn a_failure_skips_only_the_suites_that_need_the_failed_one() {
        let suites = [
            suite("a", Load::Builds),
            Suite { needs: &["a"], ..suite("b", Load::Waits) },
            Suite { needs: &["b"], ..suite("c", Load::Waits) },
            suite("d", Load::Builds),
        ];
        let mut schedule = Schedule::new(&suites.each_ref(), 2);
        assert_eq!(started(&mut schedule), ["a"]);
        schedule.finish("a", FAILED);
        assert_eq!(started(&mut schedule), ["d"]);
        let results: Vec<_> = schedule.rows.iter().map(|(_, progress)| *progress).collect();
        let skipped = ["a", "b"].map(Progress::Skipped);
        assert_eq!(results, [FAILED, skipped[0], skipped[1], Progress::Running]);
    }
}
