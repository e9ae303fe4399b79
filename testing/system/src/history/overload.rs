//! When a lock was overloaded, and what it achieved then. All of that follows from the callers'
//! own records, and from no report of the library.

use std::collections::{BTreeMap, BTreeSet};

use super::{Event, History, Hold, Micros, OPEN, Outcome, Wait, micros};

/// So many callers in a row must run out of time before a lock may give up the arrival order.
const MISSES: usize = 3;
const MAX_SPREAD: Micros = 5_000_000;
/// Only a caller that arrives within so many spreads after a waiter may overtake it.
const SPREADS: Micros = 12;

/// A time in which callers of a lock may draw head starts.
#[derive(Debug)]
pub(super) struct Overload<'a> {
    key: &'a str,
    begin: Micros,
    end: Micros,
    /// Twice the longest wait of a caller that ran out of time.
    spread: Micros,
}

impl Overload<'_> {
    /// Whether the rival may have drawn a place ahead of the earlier wait.
    pub(super) fn excuses(&self, wait: &Wait, rival: &Wait, delay: Micros) -> bool {
        let may_have_drawn = self.begin <= rival.end && rival.begin <= self.end;
        let is_within_reach = rival.begin <= wait.begin + SPREADS * self.spread + delay;
        self.key == wait.key && may_have_drawn && is_within_reach
    }
}

/// Clients with the same number of workers, and of the same version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    workers: usize,
    is_released: bool,
}

impl History {
    /// Each streak of misses, from its third to two waits after its last.
    pub(super) fn overloads(&self) -> Vec<Overload<'_>> {
        let delay = micros(self.limits.delay);
        let mut overloads = Vec::new();
        for key in self.keys() {
            let mut streak = Overload { key, begin: OPEN, end: 0, spread: 0 };
            let mut count = 0;
            for [called, at] in self.misses(key) {
                if at > streak.end {
                    overloads.push(streak);
                    streak = Overload { key, begin: OPEN, end: 0, spread: 0 };
                    count = 0;
                }
                count += 1;
                if count == MISSES {
                    // A caller records its miss after its client has reported it.
                    streak.begin = at.saturating_sub(delay);
                }
                let spread = (2 * (at - called)).min(MAX_SPREAD);
                streak.end = streak.end.max(at + spread + delay);
                streak.spread = streak.spread.max(spread);
            }
            overloads.push(streak);
        }
        overloads.retain(|streak| streak.begin != OPEN);
        overloads
    }

    /// The beginning and the end of each call whose time ran out, in the order of their ends.
    fn misses(&self, key: &str) -> Vec<[Micros; 2]> {
        let has_left = |wait: &&Wait| matches!(wait.outcome, Outcome::Busy | Outcome::Cancelled);
        let waits = self.waits_for(key).filter(has_left).map(|wait| [wait.begin, wait.end]);
        let holds = self.holds_of(key).filter_map(|hold| Some([hold.called, hold.timed_out?]));
        let mut misses: Vec<_> = waits.chain(holds).collect();
        misses.sort_by_key(|[_, at]| *at);
        misses
    }

    /// The holds of the run itself. Later ones are short, and have fewer and fewer rivals.
    fn holds_before_finish(&self) -> impl Iterator<Item = &Hold> {
        self.holds.iter().filter(|hold| hold.begin < self.finish.unwrap_or(OPEN))
    }

    /// In the arrival order, only the first few holders of an overloaded lock have time to finish.
    pub(super) fn unfinished_work(&self) -> Vec<String> {
        const MAX_RATIO: usize = 4;
        let holds = self.holds_before_finish().count();
        let finished = self.holds_before_finish().filter(|hold| hold.timed_out.is_none()).count();
        if finished * MAX_RATIO < holds {
            return vec![format!("only {finished} of {holds} holders finished their work")];
        }
        Vec::new()
    }

    /// Compares each group's share of the finished work with its share of the calls. The margin is
    /// wide, since the places are drawn.
    pub(super) fn starved_groups(&self) -> Vec<String> {
        const MAX_RATIO: usize = 5;
        let groups = self.groups();
        let is_finished = |hold: &&Hold| hold.timed_out.is_none();
        let finished: Vec<_> = self.holds_before_finish().filter(is_finished).collect();
        let is_in_run = |wait: &&Wait| wait.end < self.finish.unwrap_or(OPEN);
        let calls: Vec<_> = self.waits.iter().filter(is_in_run).collect();
        let mut found = Vec::new();
        for group in groups.values().collect::<BTreeSet<_>>() {
            let is_member = |client| groups.get(&client) == Some(group);
            let own = finished.iter().filter(|hold| is_member(hold.worker.0)).count();
            let own_calls = calls.iter().filter(|wait| is_member(wait.worker.0)).count();
            if own * MAX_RATIO * calls.len() < own_calls * finished.len() {
                found.push(format!(
                    "{group:?} made {own_calls} of {} calls, and finished {own} of {} holds",
                    calls.len(),
                    finished.len()
                ));
            }
        }
        found
    }

    /// The group of each client.
    fn groups(&self) -> BTreeMap<usize, Group> {
        let mut groups = BTreeMap::new();
        for worker in self.called.keys() {
            groups.entry(worker.0).or_insert(Group { workers: 0, is_released: false }).workers += 1;
        }
        for entry in &self.others {
            if let Event::Released { client } = &entry.event
                && let Some(group) = groups.get_mut(client)
            {
                group.is_released = true;
            }
        }
        groups
    }
}
