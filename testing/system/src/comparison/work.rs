//! The application, which is the same for all libraries: the drivers only make the lock's calls.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::Library;
use crate::history::{Claim, Entry, Event, History, Limits, Micros, Worker, now};
use crate::{Program, Trouble};

pub(super) const KEY: &str = "lock:0:compared";
/// Near the libraries' defaults (8 to 30 s), so that their default timeouts fit.
pub(super) const TTL: Duration = Duration::from_secs(10);
/// From the grant to the fault: halfway to the first renewal, which is the average case.
pub(super) const ONSET: Duration = Duration::from_millis(1_650);
/// From the read of an update to its write.
const STEP: Duration = Duration::from_millis(100);
/// Enough for both jobs and two expiries.
const TIME_LIMIT: Duration = Duration::from_secs(45);

/// What a holder asks its library between two updates.
#[derive(Clone, Copy, Debug)]
pub(super) enum Probe {
    /// Nothing: the library renews, and has no loss signal.
    Never,
    /// An extension after each third of the TTL: the library does not renew.
    Extend,
    /// Whether the server still has the lock. That is what `extend` does in Redisson's driver.
    Poll,
    /// Whether the library has signalled a loss.
    Check,
}

/// When a holder got a refusal or an error from its library.
#[derive(Clone, Copy, Debug)]
pub(super) enum Notice {
    NoGrant,
    NoLoss,
    AtWork(Micros),
    AtRelease(Micros),
    StillBlocked(Micros),
}

/// What the two workers of a trial share.
pub(super) struct Work {
    library: Library,
    deadline: Instant,
    entries: Mutex<Vec<Entry>>,
    resource: Mutex<Resource>,
    longest_delay: Mutex<Duration>,
}

impl Work {
    pub(super) fn new(library: Library) -> Self {
        let start = Entry { at: now(), event: Event::Start { limits: Limits::new(TTL) } };
        let deadline = Instant::now() + TIME_LIMIT;
        Self {
            library,
            deadline,
            entries: Mutex::new(vec![start]),
            resource: Mutex::default(),
            longest_delay: Mutex::default(),
        }
    }

    /// Acquires the lock, and makes updates for `length` or until the library objects. `at_onset`
    /// runs between a read and its write.
    pub(super) fn run(
        &self,
        worker: Worker,
        program: &mut Program,
        length: Duration,
        at_onset: impl FnOnce(&Program),
    ) -> Result<Notice, Trouble> {
        self.record(now(), Event::Wait { worker, key: KEY.into(), claim: Claim::Exclusive });
        if !self.acquire(program)? {
            self.record(now(), Event::Cancel { worker });
            return Ok(Notice::NoGrant);
        }
        let token = self.library.has_tokens().then(|| program.fencing_token(KEY)).transpose()?;
        self.record(now(), Event::Begin { worker, token, slots: Vec::new(), valid_until: None });
        let begin = Instant::now();
        let mut extended = begin;
        let mut at_onset = Some(at_onset);
        let (last_write, notice) = loop {
            let reading = locked(&self.resource).read(worker, token);
            self.spend(STEP / 2);
            if let Some(at_onset) = at_onset.take_if(|_| begin.elapsed() >= ONSET) {
                at_onset(program);
            }
            self.spend(STEP / 2);
            locked(&self.resource).write(worker, reading);
            let written = now();
            let order = match self.library.probe {
                _ if begin.elapsed() >= length => "release",
                Probe::Extend if extended.elapsed() >= TTL / 3 => {
                    extended = Instant::now();
                    "extend"
                }
                Probe::Never | Probe::Extend => continue,
                Probe::Poll => "extend",
                Probe::Check => "check",
            };
            match self.ask(program, order)?.as_deref() {
                Some("held" | "extended") => {}
                Some("released") => break (written, Notice::NoLoss),
                Some(_) if order == "release" => break (written, Notice::AtRelease(now())),
                Some(_) => {
                    program.order(&format!("release {KEY}"))?;
                    break (written, Notice::AtWork(now()));
                }
                None => break (written, Notice::StillBlocked(now())),
            }
        };
        // A holder that is blocked in its last call does no harm, so that time is no overlap.
        self.record(last_write, Event::End { worker, loss: None });
        Ok(notice)
    }

    fn spend(&self, time: Duration) {
        let due = Instant::now() + time;
        sleep(time);
        let mut longest = locked(&self.longest_delay);
        *longest = due.elapsed().max(*longest);
    }

    /// By how much a sleep overran at most. A busy host distorts all times of a trial.
    pub(super) fn longest_delay(&self) -> Duration {
        *locked(&self.longest_delay)
    }

    /// Retries after errors. Returns whether the lock was granted before the deadline.
    fn acquire(&self, program: &mut Program) -> Result<bool, Trouble> {
        while let Some(answer) = self.ask(program, "acquire")? {
            if answer == "held" {
                return Ok(true);
            }
            sleep(STEP);
        }
        Ok(false)
    }

    /// `None` if the call has not returned by the deadline.
    fn ask(&self, program: &mut Program, order: &str) -> Result<Option<String>, Trouble> {
        program.order(&format!("{order} {KEY}"))?;
        let answer = program.answer_within(self.deadline.saturating_duration_since(Instant::now()));
        if answer.is_none() && Instant::now() < self.deadline {
            return Err(format!("the driver of {} ended in {order}", self.library.label).into());
        }
        Ok(answer.map(|(_, answer)| answer))
    }

    fn record(&self, at: Micros, event: Event) {
        locked(&self.entries).push(Entry { at, event });
    }

    /// Takes the history, once both workers have returned.
    pub(super) fn history(&self) -> Result<History, Trouble> {
        let Resource { writes, plain, accepted, fenced, .. } = *locked(&self.resource);
        self.record(now(), Event::Counters { key: KEY.into(), writes, plain, accepted, fenced });
        Ok(History::new(locked(&self.entries).split_off(0))?)
    }
}

/// Two counters that get the same updates. One checks fencing tokens, since other libraries
/// have no `read` and `commit`.
#[derive(Default)]
struct Resource {
    writes: usize,
    plain: usize,
    accepted: usize,
    fenced: usize,
    largest_token: Option<u64>,
    /// The first to show that token.
    owner: Option<Worker>,
}

impl Resource {
    fn read(&mut self, worker: Worker, token: Option<u64>) -> (usize, usize) {
        if token > self.largest_token {
            self.largest_token = token;
            self.owner = Some(worker);
        }
        (self.plain, self.fenced)
    }

    fn write(&mut self, worker: Worker, (plain, fenced): (usize, usize)) {
        self.writes += 1;
        self.plain = plain + 1;
        if self.owner == Some(worker) {
            self.accepted += 1;
            self.fenced = fenced + 1;
        }
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
