//! What the sampler has learned, and all pages read.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use tenure::{LockKey, doctor::Report};

use super::{
    table::Row,
    timeline::{self, Span, Timeline},
    watched::{Sample, Watched},
};
use crate::{args::Selection, messages::print_message};

/// A handle to the board.
#[derive(Clone, Debug)]
pub(super) struct SharedBoard(Arc<Mutex<Board>>);

impl SharedBoard {
    pub(super) fn new(selection: Selection) -> Self {
        let started = Instant::now();
        Self(Arc::new(Mutex::new(Board {
            selection,
            started,
            locks: BTreeMap::new(),
            round: None,
            round_error: None,
            scan_interval: None,
            scan_error: None,
            is_blind: true,
            status_since: started,
            refused_at: None,
            is_truncated: false,
            checkup: None,
        })))
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Board> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The locks, and whether their samples are current.
#[derive(Debug)]
pub(super) struct Board {
    pub(super) selection: Selection,
    pub(super) started: Instant,
    locks: BTreeMap<LockKey, Watched>,
    round: Option<Round>,
    round_error: Option<String>,
    scan_interval: Option<Duration>,
    scan_error: Option<String>,
    /// Whether the last round gave the state of no lock.
    is_blind: bool,
    /// When the last trouble began or ended.
    status_since: Instant,
    /// When a scan last found a lock for which there was no room.
    refused_at: Option<Instant>,
    is_truncated: bool,
    checkup: Option<Checkup>,
}

/// One sample of each lock in the table.
#[derive(Clone, Copy, Debug)]
pub(super) struct Round {
    pub(super) began: Instant,
    pub(super) ended: Instant,
    /// From its beginning to that of the next.
    pub(super) interval: Duration,
}

/// One run of `doctor`.
#[derive(Debug)]
pub(super) struct Checkup {
    pub(super) began: Instant,
    pub(super) report: Result<Report, String>,
}

/// For the sampler.
impl Board {
    /// The keys for the next round.
    pub(super) fn followed_keys(&self) -> Vec<LockKey> {
        let followed = self.locks.iter().filter(|(_, lock)| lock.is_followed());
        followed.map(|(key, _)| key.clone()).collect()
    }

    /// Takes the result of a round that asked for these keys. Those without a sample are free.
    /// `error` says why some samples are unknown.
    pub(super) fn record_round(
        &mut self,
        round: Round,
        keys: Vec<LockKey>,
        mut samples: HashMap<LockKey, Sample>,
        error: Option<String>,
    ) {
        for key in keys {
            let vacated = || Some(self.locks.get(&key)?.sample.vacated(round.began, round.ended));
            if let Some(sample) = samples.remove(&key).or_else(vacated) {
                self.observe(key, sample);
            }
        }
        let is_full = self.locks.len() >= MAX_LOCKS;
        let is_remembered = |lock: &Watched| !is_full && lock.unused_for(round.ended) < MEMORY;
        self.locks.retain(|_, lock| lock.is_followed() || is_remembered(lock));
        self.round = Some(round);
        let is_known = |lock: &Watched| lock.is_followed() && lock.sample.is_known();
        self.is_blind = !self.locks.values().any(is_known);
        self.change_status(|board| board.round_error = error);
    }

    /// Notes that nothing is known since the last round.
    pub(super) fn record_failed_round(&mut self, error: String) {
        let capacity = timeline::capacity(self.locks.len());
        for lock in self.locks.values_mut().filter(|lock| lock.is_followed()) {
            lock.timeline.record(Span { from: lock.sample.answered, occupancy: None }, capacity);
        }
        self.is_blind = true;
        self.change_status(|board| board.round_error = Some(error));
    }

    /// Takes a lock that a scan has found. One that is in the table is left to the rounds, since a
    /// round may already have a newer sample.
    pub(super) fn discover(&mut self, key: LockKey, sample: Sample) {
        match self.locks.get(&key) {
            Some(lock) if lock.is_followed() => {}
            None if self.locks.len() >= MAX_LOCKS => {
                self.refused_at = Some(sample.answered);
                self.is_truncated = true;
            }
            _ => self.observe(key, sample),
        }
    }

    /// Notes a complete scan, and the time from its beginning to that of the next.
    pub(super) fn record_scan(&mut self, began: Instant, interval: Duration) {
        self.is_truncated = self.refused_at.is_some_and(|refused| refused >= began);
        self.scan_interval = Some(interval);
        self.change_status(|board| board.scan_error = None);
    }

    pub(super) fn record_failed_scan(&mut self, error: String) {
        self.change_status(|board| board.scan_error = Some(error));
    }

    pub(super) fn record_checkup(&mut self, checkup: Checkup) {
        self.checkup = Some(checkup);
    }

    fn observe(&mut self, key: LockKey, sample: Sample) {
        let capacity = timeline::capacity(self.locks.len());
        let before = self.locks.remove(&key);
        self.locks.insert(key, Watched::after(before, sample, capacity));
    }

    fn change_status(&mut self, change: impl FnOnce(&mut Self)) {
        let had_trouble = self.trouble().is_some();
        change(self);
        match (had_trouble, self.trouble()) {
            (false, Some((error, _))) => print_message(&format!("{error}; trying again")),
            (true, None) => print_message("the servers answer again"),
            _ => return,
        }
        self.status_since = Instant::now();
    }
}

/// For pages and metrics.
impl Board {
    /// The only way to the samples, so that no answer has old ones. `None` before the first round,
    /// and while no lock can be read.
    pub(super) fn current(&self) -> Option<Current<'_>> {
        if self.is_blind && self.trouble().is_some() {
            return None;
        }
        Some(Current { board: self, round: self.round? })
    }

    /// Why some or all locks cannot be read, and since when.
    pub(super) fn trouble(&self) -> Option<(&str, Instant)> {
        let error = self.round_error.as_deref().or(self.scan_error.as_deref())?;
        Some((error, self.status_since))
    }

    /// The latest checkup, unless a trouble has begun or ended since it began.
    pub(super) fn checkup(&self) -> Option<&Checkup> {
        self.checkup.as_ref().filter(|checkup| checkup.began >= self.status_since)
    }

    /// The time between two rounds; `None` before the first.
    pub(super) fn round_interval(&self) -> Option<Duration> {
        self.round.map(|round| round.interval)
    }

    /// The time between two scans; `None` until the first has ended.
    pub(super) const fn scan_interval(&self) -> Option<Duration> {
        self.scan_interval
    }

    /// Whether there are more than [`MAX_LOCKS`] locks.
    pub(super) const fn is_truncated(&self) -> bool {
        self.is_truncated
    }

    /// The history of the lock with this name, which stays true in an outage.
    pub(super) fn timeline(&self, name: &[u8]) -> Option<&Timeline> {
        self.named(name).map(|lock| &lock.timeline)
    }

    fn named(&self, name: &[u8]) -> Option<&Watched> {
        let key = [self.selection.prefix.as_str().as_bytes(), name].concat();
        self.locks.get(&LockKey::new(key).ok()?)
    }
}

/// The board while its samples are current.
#[derive(Clone, Copy, Debug)]
pub(super) struct Current<'a> {
    board: &'a Board,
    round: Round,
}

impl<'a> Current<'a> {
    /// The table, in the order of the keys.
    pub(super) fn rows(self) -> impl Iterator<Item = Row<'a>> {
        let followed = self.board.locks.iter().filter(|(_, lock)| lock.is_followed());
        followed.filter_map(move |(key, lock)| Some((self.board.selection.name_of(key)?, lock)))
    }

    /// The lock with this name, if it is in the table.
    pub(super) fn lock(self, name: &[u8]) -> Option<&'a Watched> {
        self.board.named(name).filter(|lock| lock.is_followed())
    }

    pub(super) fn sample_age(self, now: Instant) -> Duration {
        now.saturating_duration_since(self.round.began)
    }

    /// Whether all servers answered the last round and the last scan, and knew each lock.
    pub(super) fn is_complete(self) -> bool {
        self.board.trouble().is_none() && self.rows().all(|(_, lock)| lock.sample.is_known())
    }

    pub(super) fn checkup(self) -> Option<&'a Checkup> {
        self.board.checkup()
    }
}

/// Bounds the memory, and the work of a round.
const MAX_LOCKS: usize = 50_000;

/// How long the timeline of a free lock is kept, as long as there is room.
const MEMORY: Duration = Duration::from_secs(3_600);
