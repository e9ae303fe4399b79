//! The *board*: the shared state that the sampler writes, and that pages and Prometheus scrapes
//! read.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use tenure::LockKey;
use tenure_core::Shown;
use tokio::{sync::Notify, time::timeout_at};

use super::{
    checkup::Checkup,
    demand::Demand,
    table::Row,
    timeline::{self, Span, Timeline},
    trouble::Trouble,
    watched::{Sample, Watched},
};
use crate::{args::Selection, judgement::Job, messages::print_message};

/// A handle to the board.
#[derive(Clone, Debug)]
pub(super) struct SharedBoard {
    board: Arc<Mutex<Board>>,
    demand_changed: Arc<Notify>,
}

impl SharedBoard {
    pub(super) fn new(selection: Selection) -> Self {
        let started = Instant::now();
        let board = Board {
            demand: Demand::default(),
            selection,
            started,
            locks: BTreeMap::new(),
            round: None,
            round_error: None,
            scan: None,
            scan_error: None,
            is_blind: true,
            status_since: started,
            refused_at: None,
            is_truncated: false,
            checkup: None,
        };
        Self { board: Arc::new(Mutex::new(board)), demand_changed: Arc::default() }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Board> {
        self.board.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn change_demand(&self, change: impl FnOnce(&mut Demand)) {
        change(&mut self.lock().demand);
        self.demand_changed.notify_waiters();
    }

    pub(super) async fn until(&self, condition: impl Fn(&Demand) -> bool) {
        loop {
            let changed = self.demand_changed.notified();
            if condition(&self.lock().demand) {
                return;
            }
            changed.await;
        }
    }

    /// Notes a page's request, which keeps the sampler running. If the sampler was idle, waits
    /// briefly for fresh samples.
    pub(super) async fn refresh_for_page(&self) {
        self.change_demand(|demand| demand.visit(Instant::now()));
        self.until_awake().await;
    }

    /// Makes the sampler read each lock once for a Prometheus scrape, unless an open page already
    /// keeps the samples current.
    pub(super) async fn refresh_for_scrape(&self) {
        if self.lock().demand.has_page() {
            return self.until_awake().await;
        }
        let began = Instant::now();
        self.change_demand(|demand| demand.scan.wanted = Some(began));
        let scan = self.until(|demand| demand.scan.was_tried_since(began));
        _ = timeout_at((began + SCRAPE_WAIT / 2).into(), scan).await;
        // Then ask for a round, which rereads the known locks. It covers those that the scan has
        // not reached, or that no longer exist.
        let scanned = Instant::now();
        self.change_demand(|demand| demand.round.wanted = Some(scanned));
        let round = self.until(|demand| demand.round.was_tried_since(scanned));
        _ = timeout_at((began + SCRAPE_WAIT).into(), round).await;
    }

    async fn until_awake(&self) {
        let Some(since) = self.lock().demand.page_open_since(Instant::now()) else { return };
        let both = self.until(|demand| {
            demand.scan.was_tried_since(since) && demand.round.was_tried_since(since)
        });
        _ = timeout_at((since + PAGE_WAIT).into(), both).await;
    }
}

/// The locks, and whether their samples are current.
#[derive(Debug)]
pub(super) struct Board {
    pub(super) selection: Selection,
    pub(super) started: Instant,
    demand: Demand,
    locks: BTreeMap<LockKey, Watched>,
    round: Option<Round>,
    round_error: Option<Trouble>,
    /// The last complete search for new locks.
    scan: Option<Scan>,
    scan_error: Option<Trouble>,
    /// Whether no lock had a known state after the last round of samples. This is also true before
    /// the first round, and for an empty table.
    is_blind: bool,
    /// When the last outage, full or partial, began or ended.
    status_since: Instant,
    /// When a scan last found a lock for which there was no room.
    refused_at: Option<Instant>,
    is_truncated: bool,
    checkup: Option<Checkup>,
}

/// The timing of a round, which is one pass that samples each lock in the table.
#[derive(Clone, Copy, Debug)]
pub(super) struct Round {
    pub(super) began: Instant,
    pub(super) ended: Instant,
    /// The time from the beginning of this round to that of the next.
    pub(super) interval: Duration,
}

/// One search for new locks.
#[derive(Clone, Copy, Debug)]
struct Scan {
    began: Instant,
    /// The least time from the beginning of this scan to that of the next.
    interval: Duration,
}

/// The methods that the sampler uses.
impl Board {
    /// Returns the keys to read in the next round, and whether those are all locks in the table.
    /// For a scrape, the keys that the scan has just read are left out.
    pub(super) fn keys_to_read(&self) -> (Vec<LockKey>, bool) {
        let scraped = self.demand.scan.wanted.filter(|_| !self.demand.has_page());
        let followed = self.locks.iter().filter(|(_, lock)| lock.is_followed());
        let (read, unread): (Vec<_>, Vec<_>) =
            followed.partition(|(_, lock)| scraped.is_some_and(|time| lock.sample.asked >= time));
        (unread.into_iter().map(|(key, _)| key.clone()).collect(), read.is_empty())
    }

    /// Returns the keys of the running jobs, which are polled between two Prometheus scrapes so
    /// that their end is seen. Returns none if there was no recent scrape, or if a page is open,
    /// since all locks are then sampled anyway.
    pub(super) fn running_jobs(&self, now: Instant) -> Vec<LockKey> {
        let is_scraped = self.demand.scan.wanted.is_some_and(|it| now < it + MAX_SCRAPE_INTERVAL);
        if !is_scraped || self.demand.has_page() {
            return Vec::new();
        }
        let running = self.locks.iter().filter(|(_, lock)| lock.is_running());
        running.map(|(key, _)| key.clone()).take(MAX_RUNNING_JOBS).collect()
    }

    /// Records the result of a round that read these keys. A key without a sample is free. `error`
    /// says why some samples are unknown.
    pub(super) fn record_round(
        &mut self,
        round: Round,
        keys: Vec<LockKey>,
        mut samples: HashMap<LockKey, Sample>,
        error: Option<Trouble>,
    ) {
        for key in keys {
            // Skip a key that a scan has read since this round began, since the scan's sample may
            // be newer.
            if self.locks.get(&key).is_some_and(|lock| lock.sample.answered > round.began) {
                continue;
            }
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

    /// Records a round that failed: the state of all locks is unknown since their last sample.
    pub(super) fn record_failed_round(&mut self, error: Trouble) {
        let capacity = timeline::capacity(self.locks.len());
        for lock in self.locks.values_mut().filter(|lock| lock.is_followed()) {
            lock.timeline.record(Span { from: lock.sample.answered, occupancy: None }, capacity);
        }
        self.is_blind = true;
        self.change_status(|board| board.round_error = Some(error));
    }

    /// Records a lock that a scan has found. For a lock that is already in the table, the sample is
    /// ignored in two cases: a page is open, so the lock is sampled regularly anyway, or the stored
    /// sample may be newer.
    pub(super) fn discover(&mut self, key: LockKey, sample: Sample) {
        let has_page = self.demand.has_page();
        match self.locks.get(&key) {
            Some(lock)
                if lock.is_followed() && (has_page || lock.sample.answered > sample.asked) => {}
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
        self.scan = Some(Scan { began, interval });
        self.change_status(|board| board.scan_error = None);
    }

    pub(super) fn record_failed_scan(&mut self, error: Trouble) {
        self.change_status(|board| board.scan_error = Some(error));
    }

    /// Whether `doctor` should run now.
    pub(super) fn needs_checkup(&self, now: Instant) -> bool {
        let has_page = self.demand.has_page();
        let last = if has_page { self.checkup_for_page(now) } else { self.checkup() };
        last.is_none_or(|last| last.is_due(now, has_page))
    }

    pub(super) fn record_checkup(&mut self, checkup: Checkup) {
        self.checkup = Some(checkup);
    }

    fn observe(&mut self, key: LockKey, sample: Sample) {
        let capacity = timeline::capacity(self.locks.len());
        let before = self.locks.remove(&key);
        let was_reported = before.as_ref().is_some_and(Watched::has_vanished);
        let was_running = before.as_ref().is_some_and(Watched::is_running);
        let lock = Watched::after(before, sample, capacity);
        // Log the failure: the next run replaces the job's record, so this line may be the only
        // trace.
        if was_running && lock.job().and_then(Job::has_failed) == Some(true) {
            print_message(&format!("the job {} has failed", Shown::quoted(key.as_bytes())));
        }
        if lock.has_vanished() && !was_reported {
            let key = Shown::quoted(key.as_bytes());
            print_message(&format!(
                "the record of the job {key} has vanished: the job has stopped, or a server has \
                 lost data"
            ));
        }
        self.locks.insert(key, lock);
    }

    fn change_status(&mut self, change: impl FnOnce(&mut Self)) {
        let had_trouble = self.trouble().is_some();
        change(self);
        match (had_trouble, self.trouble()) {
            (false, Some((error, _))) => {
                print_message(&format!("{}; trying again", error.message()));
            }
            (true, None) => print_message("the servers answer again"),
            _ => return,
        }
        self.status_since = Instant::now();
    }
}

/// The methods that pages and metrics use.
impl Board {
    /// Returns the samples for a page. Returns `None` while no lock can be read, or if the last
    /// round of samples began before the page was opened.
    pub(super) fn current(&self) -> Option<Current<'_>> {
        self.latest().filter(|latest| self.demand.is_of_this_visit(latest.round.began))
    }

    /// Returns the samples for a Prometheus scrape, which also reports their age. They may date
    /// from the previous scrape, if reading all locks takes longer than a scrape can wait.
    pub(super) fn recent(&self, now: Instant) -> Option<Current<'_>> {
        self.latest().filter(|latest| now < latest.round.ended + MAX_SCRAPE_INTERVAL)
    }

    fn latest(&self) -> Option<Current<'_>> {
        if self.is_blind && self.trouble().is_some() {
            return None;
        }
        Some(Current { board: self, round: self.round? })
    }

    /// Why some or all locks cannot be read, and since when.
    pub(super) fn trouble(&self) -> Option<(&Trouble, Instant)> {
        let error = self.round_error.as_ref().or(self.scan_error.as_ref())?;
        Some((error, self.status_since))
    }

    /// Returns the latest run of `doctor`, unless an outage has begun or ended since that run
    /// began.
    fn checkup(&self) -> Option<&Checkup> {
        self.checkup.as_ref().filter(|checkup| checkup.began >= self.status_since)
    }

    /// Returns the latest run of `doctor`, if a page may show it as the present state. Outages go
    /// unnoticed while no page is open, so a run from before the visit does not count.
    pub(super) fn checkup_for_page(&self, now: Instant) -> Option<&Checkup> {
        self.checkup().filter(|last| self.demand.is_of_this_visit(last.began) && last.is_fresh(now))
    }

    /// The time between two rounds; `None` before the first.
    pub(super) fn round_interval(&self) -> Option<Duration> {
        self.round.map(|round| round.interval)
    }

    /// Returns the time between two scans, or `None` until the first scan since a page was opened
    /// has ended.
    pub(super) fn scan_interval(&self) -> Option<Duration> {
        self.scan.filter(|scan| self.demand.is_of_this_visit(scan.began)).map(|scan| scan.interval)
    }

    /// Whether the last complete scan is recent enough to count the locks for a scrape. During an
    /// outage any complete scan suffices, and the counts are only lower bounds.
    pub(super) fn has_recent_scan(&self, now: Instant) -> bool {
        self.scan.is_some_and(|scan| {
            self.trouble().is_some() || now < scan.began + 2 * scan.interval + MAX_SCRAPE_INTERVAL
        })
    }

    /// Whether there are more than [`MAX_LOCKS`] locks.
    pub(super) const fn is_truncated(&self) -> bool {
        self.is_truncated
    }

    /// Returns the history of the lock with this name. Unlike the current samples, it is available
    /// during an outage.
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
        let answers = self.rows().map(|(_, lock)| lock.sample.answered);
        now.saturating_duration_since(answers.fold(self.round.began, Instant::min))
    }

    /// Whether all servers answered the last round and the last scan, and each lock is in the
    /// table and known.
    pub(super) fn is_complete(self) -> bool {
        self.board.trouble().is_none()
            && !self.board.is_truncated
            && self.rows().all(|(_, lock)| lock.sample.is_known())
    }

    pub(super) fn checkup(self) -> Option<&'a Checkup> {
        self.board.checkup()
    }
}

/// The longest time that a page's request waits for fresh samples. It is less than the 5 s after
/// which a page gives up.
const PAGE_WAIT: Duration = Duration::from_secs(2);

/// The longest time that a scrape waits for fresh samples. It is less than the 10 s after which
/// Prometheus gives up by default.
const SCRAPE_WAIT: Duration = Duration::from_secs(6);

/// The longest expected time between two scrapes. Prometheus itself drops a sample at this age.
const MAX_SCRAPE_INTERVAL: Duration = Duration::from_secs(5 * 60);

/// The most locks that the board tracks. This bounds the memory, and the work of a round.
const MAX_LOCKS: usize = 50_000;

/// The most running jobs that are polled between two scrapes, to bound that work.
const MAX_RUNNING_JOBS: usize = 1_000;

/// How long the timeline of a free lock is kept, as long as there is room.
const MEMORY: Duration = Duration::from_secs(3_600);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::{CommandLine, parse};

    /// A board after one scan and one round, which have found nothing.
    fn sampled_at(began: Instant) -> SharedBoard {
        let parsed = parse(["tenure", "dashboard", "--local"].map(Into::into));
        let Ok(CommandLine::Dashboard(wanted)) = parsed else { panic!("{parsed:?}") };
        let board = SharedBoard::new(wanted.selection);
        let round = Round { began, ended: began, interval: Duration::ZERO };
        board.lock().record_scan(began, Duration::ZERO);
        board.lock().record_round(round, Vec::new(), HashMap::new(), None);
        board
    }

    #[test]
    fn a_table_without_room_for_a_lock_is_incomplete() {
        let now = Instant::now();
        let board = sampled_at(now);
        assert!(board.lock().recent(now).unwrap().is_complete());
        board.lock().is_truncated = true;
        assert!(!board.lock().recent(now).unwrap().is_complete());
    }

    #[test]
    fn samples_from_before_a_long_rest_are_not_served() {
        let now = Instant::now();
        let board = sampled_at(now);
        let later = now + MAX_SCRAPE_INTERVAL;
        board.change_demand(|demand| demand.visit(later));
        let board = board.lock();
        assert!(board.current().is_none() && board.scan_interval().is_none());
        assert!(board.recent(later).is_none() && !board.has_recent_scan(later));
    }
}
