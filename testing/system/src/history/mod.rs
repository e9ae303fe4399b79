//! What the processes of a run believed and when, and the checker that judges a run by that alone.
//! Nothing here knows the library or a server.
#![expect(clippy::exhaustive_enums, clippy::exhaustive_structs, reason = "suites build events")]

mod event;
mod overload;
mod rules;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};
use std::path::Path;
use std::{fmt, fs};

pub use self::event::{
    Claim, Effect, Entry, Event, Limits, Micros, Recorder, Worker, micros, now, seconds,
};
pub use self::rules::{Rule, Violation};

/// The events of a run, paired into spans of time. Each list is in the order of their beginnings.
#[derive(Debug)]
#[expect(missing_docs, reason = "the types describe the fields")]
pub struct History {
    pub limits: Limits,
    pub waits: Vec<Wait>,
    pub holds: Vec<Hold>,
    pub commits: Vec<Commit>,
    pub faults: Vec<Fault>,
    /// When the faults were over.
    pub finish: Option<Micros>,
    failures: Vec<Failure>,
    /// The fencing tokens of each key's stored commits.
    stored: HashMap<String, BTreeSet<u64>>,
    /// The entries that belong to no span.
    others: Vec<Entry>,
    /// The indices of the spans that have not ended.
    waiting: HashMap<Worker, usize>,
    holding: HashMap<Worker, usize>,
    /// When the latest call of each worker began.
    called: HashMap<Worker, Micros>,
}

/// From a worker's first call for a lock to its outcome, through any retries.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "as in the events")]
pub struct Wait {
    pub worker: Worker,
    pub key: String,
    pub claim: Claim,
    pub begin: Micros,
    pub end: Micros,
    pub outcome: Outcome,
}

/// How a wait ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "as in the events")]
pub enum Outcome {
    Granted,
    Busy,
    Cancelled,
    Killed,
    Open,
}

/// The time in which a worker had the right to believe that it held a lock.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "as in the events")]
pub struct Hold {
    pub worker: Worker,
    pub key: String,
    pub claim: Claim,
    pub token: Option<u64>,
    pub slots: Vec<u32>,
    /// When the wait began.
    pub called: Micros,
    pub begin: Micros,
    /// The release, the loss or the end of the validity. A lease that was lost before its first
    /// use ends before `begin`.
    pub end: Micros,
    /// When the worker stopped using the lock, or was killed.
    pub ended: Option<Micros>,
    pub loss: Option<String>,
    /// When the worker's time ran out, if that ended its work.
    pub timed_out: Option<Micros>,
    first_valid_until: Option<Micros>,
}

/// A commit that a worker was told is stored.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "as in the events")]
pub struct Commit {
    pub worker: Worker,
    pub key: String,
    pub token: u64,
    pub at: Micros,
}

/// From a fault to its healing.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "as in the events")]
pub struct Fault {
    pub name: String,
    pub client: Option<usize>,
    pub effect: Effect,
    pub begin: Micros,
    pub end: Micros,
}

/// A call that failed.
#[derive(Debug)]
struct Failure {
    worker: Worker,
    text: String,
    begin: Micros,
    end: Micros,
}

/// The end of a span that has not ended. Limits can be added to it.
const OPEN: Micros = Micros::MAX / 2;

impl History {
    /// Reads a history, also while its run goes on.
    ///
    /// # Errors
    /// If the file is unreadable or malformed.
    pub fn read(path: &Path) -> Result<Self, String> {
        let file = path.display();
        let text = fs::read_to_string(path).map_err(|e| format!("{file}: {e}"))?;
        let lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        let parse = |line| serde_json::from_str(line).map_err(|e| format!("{file}: {e}: {line}"));
        Self::new(lines.map(parse).collect::<Result<_, _>>()?)
    }

    /// Pairs entries, which may be in any order.
    ///
    /// # Errors
    /// If the start is missing, or the beginning of something that ends.
    pub fn new(mut entries: Vec<Entry>) -> Result<Self, String> {
        entries.sort_by_key(|entry| entry.at);
        let Some(&Entry { event: Event::Start { limits }, .. }) = entries.first() else {
            return Err("the history does not begin with its limits".to_owned());
        };
        let mut history = Self {
            limits,
            waits: Vec::new(),
            holds: Vec::new(),
            commits: Vec::new(),
            faults: Vec::new(),
            finish: None,
            failures: Vec::new(),
            stored: HashMap::new(),
            others: Vec::new(),
            waiting: HashMap::new(),
            holding: HashMap::new(),
            called: HashMap::new(),
        };
        for Entry { at, event } in entries {
            history.add(at, event).ok_or_else(|| format!("the event at {at} has no beginning"))?;
        }
        Ok(history)
    }

    /// `None` if the event belongs to a span that is not open.
    fn add(&mut self, at: Micros, event: Event) -> Option<()> {
        match event {
            Event::Wait { worker, key, claim } => {
                self.called.insert(worker, at);
                self.waiting.insert(worker, self.waits.len());
                let outcome = Outcome::Open;
                self.waits.push(Wait { worker, key, claim, begin: at, end: OPEN, outcome });
            }
            Event::Busy { worker } => _ = self.end_wait(worker, at, Outcome::Busy)?,
            Event::Cancel { worker } => _ = self.end_wait(worker, at, Outcome::Cancelled)?,
            Event::Error { worker, text } => {
                let begin = self.called.insert(worker, at).unwrap_or(at);
                self.failures.push(Failure { worker, text, begin, end: at });
            }
            Event::Begin { worker, token, slots, valid_until } => {
                let wait = self.end_wait(worker, at, Outcome::Granted)?.clone();
                self.holding.insert(worker, self.holds.len());
                self.holds.push(Hold {
                    worker,
                    key: wait.key,
                    claim: wait.claim,
                    token,
                    slots,
                    called: wait.begin,
                    begin: at,
                    end: valid_until.unwrap_or(OPEN).min(OPEN),
                    ended: None,
                    loss: None,
                    timed_out: None,
                    first_valid_until: valid_until,
                });
            }
            Event::Renewal { worker, valid_until } => {
                self.holds.get_mut(*self.holding.get(&worker)?)?.end = valid_until;
            }
            Event::End { worker, loss } => self.end_hold(worker, at, loss)?,
            Event::Commit { worker, key, token } => {
                self.commits.push(Commit { worker, key, token, at });
            }
            Event::Stored { key, tokens } => _ = self.stored.insert(key, tokens),
            Event::Timeout { worker } => {
                self.holds.iter_mut().rfind(|hold| hold.worker == worker)?.timed_out = Some(at);
            }
            Event::Fault { name, client, effect: effect @ Effect::Kill } => {
                self.faults.push(Fault { name, client, effect, begin: at, end: at });
                let workers = self.called.keys().filter(|worker| Some(worker.0) == client);
                for worker in workers.copied().collect::<Vec<_>>() {
                    self.end_wait(worker, at, Outcome::Killed);
                    self.abandon_hold(worker, at);
                }
            }
            Event::Fault { name, client, effect } => {
                self.faults.push(Fault { name, client, effect, begin: at, end: OPEN });
            }
            Event::Healed { name, client } => {
                let mut open = self.faults.iter_mut().filter(|fault| fault.end == OPEN);
                open.find(|fault| fault.name == name && fault.client == client)?.end = at;
            }
            Event::Finish => self.finish = Some(at),
            event => self.others.push(Entry { at, event }),
        }
        Some(())
    }

    fn end_wait(&mut self, worker: Worker, at: Micros, outcome: Outcome) -> Option<&Wait> {
        let wait = self.waits.get_mut(self.waiting.remove(&worker)?)?;
        wait.end = at;
        wait.outcome = outcome;
        Some(wait)
    }

    fn end_hold(&mut self, worker: Worker, at: Micros, loss: Option<String>) -> Option<()> {
        let hold = self.holds.get_mut(self.holding.remove(&worker)?)?;
        hold.end = hold.end.min(at);
        // A client that does not tell its validity may have lost the lease at any time in a pause.
        if hold.first_valid_until.is_none()
            && loss.is_some()
            && let Some(pause) = self.faults.iter().rfind(|fault| fault.pauses(worker))
            && pause.end > hold.begin
        {
            hold.end = hold.end.min(pause.begin);
        }
        hold.ended = Some(at);
        hold.loss = loss;
        self.called.insert(worker, at);
        Some(())
    }

    /// Nobody releases the lease of a killed holder, so it lasts for its known validity.
    fn abandon_hold(&mut self, worker: Worker, at: Micros) -> Option<()> {
        let hold = self.holds.get_mut(self.holding.remove(&worker)?)?;
        if hold.first_valid_until.is_none() {
            hold.end = hold.end.min(at);
        }
        hold.ended = Some(at);
        Some(())
    }

    /// The holds that had a length.
    fn valid_holds(&self) -> impl Iterator<Item = &Hold> {
        self.holds.iter().filter(|hold| hold.begin < hold.end)
    }

    /// Each hold, with those that had its key when it began.
    fn concurrent_holds(&self) -> impl Iterator<Item = (&Hold, Vec<&Hold>)> {
        let mut of_keys = HashMap::<&str, Vec<&Hold>>::new();
        self.valid_holds().map(move |hold| {
            let present = of_keys.entry(&hold.key).or_default();
            present.retain(|earlier| earlier.end > hold.begin);
            let earlier = present.clone();
            present.push(hold);
            (hold, earlier)
        })
    }

    /// Each pair of holds that should have excluded each other, whether or not a fault excuses it.
    /// The earlier hold comes first.
    #[must_use]
    pub fn overlaps(&self) -> Vec<(&Hold, &Hold)> {
        self.concurrent_holds()
            .flat_map(|(hold, present)| present.into_iter().map(move |earlier| (earlier, hold)))
            .filter(|(earlier, later)| [earlier.claim, later.claim].contains(&Claim::Exclusive))
            .collect()
    }

    /// The commits that were reported as stored, but that the last primary lacks.
    fn lost_commits(&self) -> impl Iterator<Item = &Commit> {
        self.commits.iter().filter(|commit| {
            !self.stored.get(&commit.key).is_some_and(|tokens| tokens.contains(&commit.token))
        })
    }

    /// The term that runs at this time, if the observer shows it.
    #[must_use]
    pub fn leader_at(&self, at: Micros) -> Option<&Hold> {
        let shown = self.others.iter().rev().find_map(|entry| match &entry.event {
            Event::Observed { leader } if entry.at <= at => Some(leader.as_ref()),
            _ => None,
        });
        let token = Some(shown??.1);
        self.holds.iter().find(|hold| hold.token == token && (hold.begin..hold.end).contains(&at))
    }

    /// Sums up the run.
    #[must_use]
    pub fn figures(&self) -> Figures {
        let overlaps = self.overlaps();
        let lengths = overlaps.iter().map(|(first, next)| first.end.min(next.end) - next.begin);
        let mut figures = Figures {
            faults: self.faults.len(),
            holds: self.holds.len(),
            commits: self.commits.len(),
            lost_commits: self.lost_commits().count(),
            overlaps: overlaps.len(),
            longest_overlap: lengths.max().unwrap_or(0),
            losses: self.holds.iter().filter(|hold| hold.loss.is_some()).count(),
            errors: self.failures.len(),
            longest_wait: self.holds.iter().map(|hold| hold.begin - hold.called).max().unwrap_or(0),
            longest_stall: self.stalls().iter().map(|stall| stall.length).max().unwrap_or(0),
            ..Figures::default()
        };
        for entry in &self.others {
            if let Event::Counters { writes, plain, accepted, fenced, .. } = entry.event {
                figures.lost_updates += writes.abs_diff(plain);
                figures.lost_fenced_updates += accepted.abs_diff(fenced);
                figures.refused_writes += writes.abs_diff(accepted);
            }
        }
        figures
    }
}

impl Fault {
    fn concerns(&self, worker: Worker) -> bool {
        self.client.is_none_or(|client| client == worker.0)
    }

    fn pauses(&self, worker: Worker) -> bool {
        self.effect == Effect::Pause && self.concerns(worker)
    }
}

/// The counts and extremes of a history.
#[derive(Clone, Copy, Debug, Default)]
#[expect(missing_docs, reason = "the names say what is counted")]
pub struct Figures {
    pub faults: usize,
    pub holds: usize,
    pub commits: usize,
    pub lost_commits: usize,
    pub overlaps: usize,
    pub longest_overlap: Micros,
    pub losses: usize,
    pub errors: usize,
    pub longest_wait: Micros,
    /// The longest time outside of faults in which a wanted lock had no holder.
    pub longest_stall: Micros,
    pub lost_updates: usize,
    pub lost_fenced_updates: usize,
    pub refused_writes: usize,
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { faults, holds, overlaps, losses, errors, .. } = self;
        let Self { lost_updates, lost_fenced_updates, refused_writes, .. } = self;
        let [overlap, wait, stall] =
            [self.longest_overlap, self.longest_wait, self.longest_stall].map(seconds);
        write!(
            f,
            "{faults} faults, {holds} holds, {overlaps} overlaps, {losses} lost leases, {errors} \
             errors; longest overlap {overlap:.2} s, wait {wait:.2} s, stall {stall:.2} s; \
             {lost_updates} lost updates, {lost_fenced_updates} with a fence, which refused or forgot \
             {refused_writes}"
        )?;
        if self.commits > 0 {
            write!(f, "; {} of {} commits lost", self.lost_commits, self.commits)?;
        }
        Ok(())
    }
}
