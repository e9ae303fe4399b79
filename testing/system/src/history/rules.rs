//! The rules that a history must keep.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::overload::Overload;
use super::{
    Claim, Effect, Event, Fault, History, Hold, Micros, OPEN, Outcome, Wait, Worker, micros,
};

/// What must hold, unless the [`Effect`] of a fault excuses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Rule {
    /// The run did what was planned, so that the other rules had something to judge.
    Complete,
    /// Nobody holds a lock beside an exclusive holder.
    Exclusion,
    /// The permits in use exceed the limit of no holder.
    Limit,
    /// A share has a slot for each permit, below its limit, and nobody else has that slot.
    Slots,
    /// An exclusive hold has a larger fencing token than all before it. A share's is larger than
    /// those of the exclusive holds before it, and than the last one in each of its slots.
    TokensGrow,
    /// Each hold ends with its validity at the latest, so each loss was reported by then.
    TimelyLoss,
    /// If lost data has led to two holders, one of them is told.
    ToldOfLoss,
    /// No lease is lost.
    KeptLease,
    /// No call fails. A caller that is turned away at a held lock gets "busy".
    NoFailedCall,
    /// A key that only one worker uses is never busy.
    FreeKey,
    /// Each wait ends.
    NoLostWaiter,
    /// No lock stays idle beside a waiter.
    Recovery,
    /// Each lease begins with enough validity.
    MinValidity,
    /// Each probe succeeds.
    Probes,
    /// No waiter is overtaken, except under overload by a caller that came soon after it. A quorum
    /// keeps no order.
    Order,
    /// After the last fault, each client that waits for a lock gets a share of its holds.
    NoStarvation,
    /// Clients of each size and version finish work in proportion to their calls.
    FairShare,
    /// Holders have time left to finish their work.
    FinishedWork,
    /// There was a fault, and each lock has been granted after the last one.
    Resumed,
    /// Each key's fenced counter gets updates and loses none. Its plain one loses some only if leases
    /// may be lost.
    Counters,
    /// A control has overlaps and loses updates, which shows that the run can see them.
    ControlFails,
    /// There were commits, and the last primary has each that was reported as stored.
    KeptCommits,
    /// In a control, each client that has committed before the first fault loses a commit.
    ControlLosesCommits,
    /// A writer held the lock, and shares held it together.
    Mixed,
    /// The observer shows terms in their order and with their values, and ends at the leader.
    Observer,
}

impl Rule {
    /// The rules for every setup and workload.
    pub const ALWAYS: &[Self] = &[
        Self::Complete,
        Self::Exclusion,
        Self::Limit,
        Self::Slots,
        Self::TokensGrow,
        Self::TimelyLoss,
        Self::ToldOfLoss,
        Self::KeptLease,
        Self::NoFailedCall,
        Self::FreeKey,
        Self::NoLostWaiter,
        Self::Recovery,
        Self::MinValidity,
        Self::Probes,
    ];
}

/// A broken rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The rule.
    pub rule: Rule,
    /// What broke it, with the times at which to look in the history.
    pub details: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.rule, self.details)
    }
}

/// A time in which a lock had a waiter, but neither a holder nor a fault. Each hand-over is one.
pub(super) struct Stall<'a> {
    key: &'a str,
    begin: Micros,
    pub(super) length: Micros,
}

impl History {
    /// Checks these rules.
    ///
    /// # Errors
    /// With the number of violations, and the first of each rule.
    pub fn judge(&self, rules: &[Rule]) -> Result<(), String> {
        let mut violations = self.check(rules);
        if violations.is_empty() {
            return Ok(());
        }
        let count = violations.len();
        violations.sort_by_key(|violation| violation.rule);
        violations.dedup_by_key(|violation| violation.rule);
        let firsts: Vec<_> = violations.iter().map(ToString::to_string).collect();
        Err(format!("{count} violations; the first of each rule:\n{}", firsts.join("\n")))
    }

    /// The violations of these rules.
    #[must_use]
    pub fn check(&self, rules: &[Rule]) -> Vec<Violation> {
        let mut found = Vec::new();
        for &rule in rules {
            found
                .extend(self.breaches(rule).into_iter().map(|details| Violation { rule, details }));
        }
        found
    }

    fn breaches(&self, rule: Rule) -> Vec<String> {
        let holds = self.holds.iter();
        match rule {
            Rule::Complete => self.omissions(),
            Rule::Exclusion => list(self.overlaps(), |(_, later)| !self.follows_data_loss(later)),
            Rule::Limit => list(self.concurrent_holds(), |(hold, present)| {
                exceeds_limit(hold, present) && !self.follows_data_loss(hold)
            }),
            Rule::Slots => list(self.concurrent_holds(), |(hold, present)| {
                let mut taken = present.iter().flat_map(|earlier| &earlier.slots);
                let is_taken = taken.any(|slot| hold.slots.contains(slot));
                !has_its_slots(hold) || (is_taken && !self.follows_data_loss(hold))
            }),
            Rule::TokensGrow => self.stale_tokens(),
            Rule::TimelyLoss => list(holds, |hold| self.ends_late(hold)),
            Rule::ToldOfLoss => list(self.overlaps(), |(earlier, later)| {
                let end = earlier.end.min(later.end);
                let after = self.limits.recovery.max(self.limits.ttl);
                self.follows_data_loss(later)
                    && !self.is_excused(Effect::Delay, earlier.worker, [end, end], after)
            }),
            Rule::KeptLease => list(holds, |hold| {
                let span = [hold.begin, hold.ended.unwrap_or(OPEN)];
                hold.loss.is_some()
                    && !self.is_excused(Effect::Outage, hold.worker, span, self.limits.recovery)
            }),
            Rule::NoFailedCall => self.failed_calls(),
            Rule::FreeKey => self.busy_free_keys(),
            Rule::NoLostWaiter => list(&self.waits, |wait| wait.outcome == Outcome::Open),
            Rule::Recovery => self.long_stalls(),
            Rule::MinValidity => list(holds, |hold| {
                let left = hold.first_valid_until.unwrap_or(OPEN).saturating_sub(hold.begin);
                let mut faults = self.faults_in([hold.called, hold.begin], Duration::ZERO);
                left < micros(self.limits.min_validity) && !faults.any(|it| it.pauses(hold.worker))
            }),
            Rule::Probes => {
                list(&self.others, |it| matches!(it.event, Event::Probe { error: Some(_), .. }))
            }
            Rule::Order => {
                let overloads = self.overloads();
                list(&self.waits, |wait| self.is_overtaken(wait, &overloads))
            }
            Rule::FairShare => self.starved_groups(),
            Rule::FinishedWork => self.unfinished_work(),
            Rule::NoStarvation => self.starved_clients(),
            Rule::Resumed => {
                let healed = self.last_healing().unwrap_or(OPEN);
                list(self.keys(), |key| !self.holds_of(key).any(|hold| hold.begin > healed))
            }
            Rule::Counters => self.wrong_counters(),
            Rule::ControlFails => {
                list([self.figures()], |figures| figures.overlaps == 0 || figures.lost_updates == 0)
            }
            Rule::KeptCommits => self.missing_commits(),
            Rule::ControlLosesCommits => self.clients_without_lost_commits(),
            Rule::Mixed => {
                let has_writer = self.valid_holds().any(|hold| hold.claim == Claim::Exclusive);
                let is_shared = self.concurrent_holds().any(|(_, present)| !present.is_empty());
                list(["no writer, or no shares together"], |_| !has_writer || !is_shared)
            }
            Rule::Observer => self.wrong_observations(),
        }
    }

    /// The faults that meet this span, if each lasts for `after` beyond its healing.
    fn faults_in(&self, [from, to]: [Micros; 2], after: Duration) -> impl Iterator<Item = &Fault> {
        let from = from.saturating_sub(micros(after));
        self.faults.iter().filter(move |fault| fault.begin <= to && from <= fault.end)
    }

    fn is_excused(&self, by: Effect, worker: Worker, span: [Micros; 2], after: Duration) -> bool {
        self.faults_in(span, after).any(|fault| fault.effect >= by && fault.concerns(worker))
    }

    fn follows_data_loss(&self, hold: &Hold) -> bool {
        let mut faults = self.faults_in([hold.begin; 2], self.limits.recovery);
        faults.any(|fault| fault.effect == Effect::DataLoss)
    }

    fn last_healing(&self) -> Option<Micros> {
        self.faults.iter().map(|fault| fault.end).max()
    }

    pub(super) fn keys(&self) -> BTreeSet<&str> {
        self.waits.iter().map(|wait| wait.key.as_str()).collect()
    }

    pub(super) fn holds_of(&self, key: &str) -> impl Iterator<Item = &Hold> {
        self.holds.iter().filter(move |hold| hold.key == key)
    }

    pub(super) fn waits_for(&self, key: &str) -> impl Iterator<Item = &Wait> {
        self.waits.iter().filter(move |wait| wait.key == key)
    }

    fn omissions(&self) -> Vec<String> {
        let open = self.faults.iter().filter(|fault| fault.end == OPEN);
        let mut found: Vec<_> = open.map(|fault| format!("{} never healed", fault.name)).collect();
        if self.finish.is_none() {
            found.push("the run did not finish".to_owned());
        }
        if self.holds.len() < self.limits.min_holds {
            found.push(format!("only {} of {} holds", self.holds.len(), self.limits.min_holds));
        }
        let mut missing = BTreeMap::<&str, i64>::new();
        for entry in &self.others {
            match &entry.event {
                Event::Planned { name } => *missing.entry(name).or_default() += 1,
                Event::Probe { name, .. } => *missing.entry(name).or_default() -= 1,
                _ => {}
            }
        }
        for fault in &self.faults {
            *missing.entry(&fault.name).or_default() -= 1;
        }
        missing.retain(|_, count| *count > 0);
        found
            .extend(missing.iter().map(|(name, count)| format!("{name} is missing {count} times")));
        found
    }

    fn stale_tokens(&self) -> Vec<String> {
        let mut found = Vec::new();
        for key in self.keys() {
            let mut of_all = None;
            let mut of_exclusive = None;
            let mut of_slots = HashMap::<u32, Option<u64>>::new();
            for hold in self.holds_of(key).filter(|hold| hold.token.is_some()) {
                if hold.end <= hold.begin {
                    found.extend(list(self.holds_of(key), |other| self.is_misplaced(hold, other)));
                    continue;
                }
                let in_slots = hold.slots.iter().filter_map(|slot| of_slots.get(slot).copied());
                let mut before = in_slots.fold(of_exclusive, Ord::max);
                of_slots.extend(hold.slots.iter().map(|slot| (*slot, hold.token)));
                if hold.claim == Claim::Exclusive {
                    before = of_all;
                    of_exclusive = hold.token;
                }
                if hold.token <= before && !self.follows_data_loss(hold) {
                    found.push(format!("{hold:?} follows {before:?}"));
                }
                of_all = of_all.max(hold.token);
            }
        }
        found
    }

    /// A lease that was lost before its first use was granted at some time during its call.
    fn is_misplaced(&self, unused: &Hold, other: &Hold) -> bool {
        let is_wrong = other.token == unused.token
            || (other.token > unused.token && other.begin < unused.called)
            || (other.token < unused.token && other.called > unused.begin);
        is_wrong
            && !std::ptr::eq(unused, other)
            && [unused.claim, other.claim].contains(&Claim::Exclusive)
            && !self.follows_data_loss(unused)
    }

    fn ends_late(&self, hold: &Hold) -> bool {
        let Some(ended) = hold.ended else { return true };
        ended > hold.end.max(hold.begin) + micros(self.limits.delay)
            && !self.faults_in([ended; 2], self.limits.delay).any(|it| it.pauses(hold.worker))
    }

    fn failed_calls(&self) -> Vec<String> {
        let failed = self.failures.iter().filter(|call| {
            let span = [call.begin, call.end];
            !self.is_excused(Effect::Errors, call.worker, span, self.limits.reconnect)
        });
        failed.map(|call| format!("{:?} at {}: {}", call.worker, call.end, call.text)).collect()
    }

    fn busy_free_keys(&self) -> Vec<String> {
        let mut users = HashMap::<&str, BTreeSet<_>>::new();
        for Wait { key, worker, .. } in &self.waits {
            users.entry(key).or_default().insert((worker.0, worker.1));
        }
        // A failed call may leave its key behind.
        let after = self.limits.reconnect + self.limits.ttl;
        list(&self.waits, |wait| {
            wait.outcome == Outcome::Busy
                && users.get(wait.key.as_str()).is_some_and(|users| users.len() == 1)
                && !self.is_excused(Effect::Errors, wait.worker, [wait.begin, wait.end], after)
        })
    }

    pub(super) fn stalls(&self) -> Vec<Stall<'_>> {
        let mut stalls = Vec::new();
        for key in self.keys() {
            // The changes in the numbers of waiters, and of reasons to wait.
            let mut changes = Vec::new();
            for wait in self.waits_for(key).filter(|wait| wait.outcome != Outcome::Open) {
                changes.extend([(wait.begin, 1, 0), (wait.end, -1, 0)]);
            }
            for hold in self.holds_of(key).filter(|hold| hold.begin < hold.end) {
                changes.extend([(hold.begin, 0, 1), (hold.end, 0, -1)]);
            }
            for fault in self.faults.iter().filter(|fault| fault.effect >= Effect::Delay) {
                // A killed process may have a grant that it has not recorded.
                let after = if fault.effect == Effect::Kill { micros(self.limits.ttl) } else { 0 };
                changes.extend([(fault.begin, 0, 1), (fault.end + after, 0, -1)]);
            }
            changes.sort_by_key(|(at, ..)| *at);
            let mut waiters = 0;
            let mut reasons = 0;
            let mut since = None;
            for (at, more_waiters, more_reasons) in changes {
                waiters += more_waiters;
                reasons += more_reasons;
                if waiters > 0 && reasons == 0 {
                    since.get_or_insert(at);
                } else if let Some(begin) = since.take() {
                    stalls.push(Stall { key, begin, length: at - begin });
                }
            }
        }
        stalls
    }

    fn long_stalls(&self) -> Vec<String> {
        let long = self.stalls().into_iter().filter(|it| it.length > micros(self.limits.recovery));
        long.map(|it| format!("{} is idle for {} µs from {}", it.key, it.length, it.begin))
            .collect()
    }

    /// Whether a rival came clearly later, and was served clearly earlier.
    fn is_overtaken(&self, wait: &Wait, overloads: &[Overload<'_>]) -> bool {
        let delay = micros(self.limits.delay);
        let first = self.waits.partition_point(|rival| rival.begin <= wait.begin + delay);
        let rivals = self.waits.iter().skip(first).take_while(|rival| rival.begin < wait.end);
        let mut served = rivals.filter(|it| it.outcome == Outcome::Granted && it.key == wait.key);
        let is_excused = |rival: &Wait| {
            if overloads.iter().any(|overload| overload.excuses(wait, rival, delay)) {
                return true;
            }
            let faults = self.faults_in([rival.begin, rival.end + delay], self.limits.recovery);
            // After a fault of the servers, the waiter needs its time to join the new queue.
            faults
                .filter(|fault| fault.effect >= Effect::Delay && fault.concerns(wait.worker))
                .any(|fault| fault.client.is_none() || rival.begin < fault.end + delay)
        };
        wait.outcome != Outcome::Open
            && served.any(|rival| rival.end + delay < wait.end && !is_excused(rival))
    }

    /// Counts holds instead of measuring times, which a busy host would stretch.
    fn starved_clients(&self) -> Vec<String> {
        /// A queue serves all clients alike; one that polls beside it gets next to nothing.
        const MAX_RATIO: usize = 20;
        let from = self.last_healing().map_or(0, |at| at + micros(self.limits.reconnect));
        let to = self.finish.unwrap_or(OPEN);
        let mut found = Vec::new();
        for key in self.keys() {
            let waits = self.waits_for(key).filter(|wait| wait.begin < to && from < wait.end);
            let mut wanted = BTreeMap::new();
            for wait in waits {
                let span = wanted.entry(wait.worker.0).or_insert_with(|| wait.begin.max(from)..0);
                span.end = span.end.max(wait.end.min(to));
            }
            for (client, span) in &wanted {
                let holds = || self.holds_of(key).filter(|hold| span.contains(&hold.begin));
                let all = holds().count();
                let own = holds().filter(|hold| hold.worker.0 == *client).count();
                if (own + 1) * MAX_RATIO * wanted.len() < all {
                    found.push(format!("client {client} had {own} of {all} holds of {key}"));
                }
            }
        }
        found
    }

    fn wrong_counters(&self) -> Vec<String> {
        let mut missing: BTreeSet<_> = self.holds.iter().map(|hold| &hold.key).collect();
        let may_lose = self.faults.iter().any(|fault| fault.effect >= Effect::Outage);
        let mut found = list(&self.others, |entry| match &entry.event {
            Event::Counters { key, writes, plain, accepted, fenced } => {
                missing.remove(key);
                *accepted == 0 || fenced != accepted || (plain != writes && !may_lose)
            }
            _ => false,
        });
        found.extend(missing.iter().map(|key| format!("the counters of {key} are missing")));
        found
    }

    fn missing_commits(&self) -> Vec<String> {
        if self.commits.is_empty() {
            return vec!["nothing was committed".to_owned()];
        }
        let may_lose = self.faults.iter().any(|fault| fault.effect == Effect::DataLoss);
        list(self.lost_commits(), |_| !may_lose)
    }

    fn clients_without_lost_commits(&self) -> Vec<String> {
        let first_fault = self.faults.first().map_or(OPEN, |fault| fault.begin);
        let early = self.commits.iter().filter(|commit| commit.at < first_fault);
        let mut clients: BTreeSet<_> = early.map(|commit| commit.worker.0).collect();
        if clients.is_empty() {
            return vec!["nothing was committed before the fault".to_owned()];
        }
        for commit in self.lost_commits() {
            clients.remove(&commit.worker.0);
        }
        clients.iter().map(|client| format!("client {client} has lost no commit")).collect()
    }

    fn wrong_observations(&self) -> Vec<String> {
        let mut last = 0;
        let mut found = list(&self.others, |entry| {
            let Event::Observed { leader: Some((value, token)) } = &entry.event else {
                return false;
            };
            // A candidate with only a provisional grant has no term.
            let term = self.holds.iter().find(|hold| hold.token == Some(*token));
            let is_older = *token < last;
            last = *token;
            is_older || term.is_some_and(|term| term.worker.0.to_string() != *value)
        });
        if self.finish.is_some_and(|finish| self.leader_at(finish).is_none()) {
            found.push("the observer does not end at the current leader".to_owned());
        }
        found
    }
}

/// Describes the items that break a rule.
fn list<T: fmt::Debug>(
    items: impl IntoIterator<Item = T>,
    is_wrong: impl FnMut(&T) -> bool,
) -> Vec<String> {
    items.into_iter().filter(is_wrong).map(|item| format!("{item:?}")).collect()
}

fn exceeds_limit(hold: &Hold, present: &[&Hold]) -> bool {
    let claims = || present.iter().map(|earlier| earlier.claim).chain([hold.claim]);
    let permits: u32 = claims().map(Claim::permits).sum();
    claims().any(|claim| permits > claim.limit())
}

fn has_its_slots(hold: &Hold) -> bool {
    let valid: BTreeSet<_> = hold.slots.iter().filter(|slot| **slot < hold.claim.limit()).collect();
    let permits = hold.claim.permits() as usize;
    valid.len() == permits && hold.slots.len() == permits
}
