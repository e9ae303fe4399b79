//! What the dashboard knows about one lock.

use std::time::{Duration, Instant};

use tenure::{
    Holder, HolderLabel, Inspection, LockKey, TtlLeft,
    error::NodeErrors,
    list::{ListedLock, LockKind},
};

use super::{
    election::Election,
    hold::{Hold, LockState, TtlSample},
    job_results::JobResults,
    obstacle::Obstacle,
    timeline::{MAX_SAMPLE_DISTANCE, Occupancy, Span, Timeline},
};
use crate::{
    holder::is_cooling_down,
    judgement::{
        Activity, Holding, Job, JobSchedule, Judgement, Outcome, was_granted_between,
        was_granted_within,
    },
};

/// A lock, as the servers read it at some moment between `asked` and `answered`.
#[derive(Debug)]
pub(super) struct Sample {
    pub(super) kind: LockKind,
    pub(super) inspection: Inspection,
    pub(super) judgement: Judgement,
    /// Why the lock's state is unknown.
    pub(super) errors: Option<NodeErrors>,
    pub(super) asked: Instant,
    pub(super) answered: Instant,
}

impl Sample {
    /// Converts an entry of a listing, which has just arrived, into its key and its sample.
    pub(super) fn of(listed: ListedLock, asked: Instant) -> (LockKey, Self) {
        let judgement = Judgement::of_listed(&listed);
        let ListedLock { key, kind, inspection, unknown: errors, .. } = listed;
        (key, Self { kind, inspection, judgement, errors, asked, answered: Instant::now() })
    }

    /// Builds the next sample for a lock that a listing no longer includes, which means that the
    /// lock is free.
    pub(super) fn vacated(&self, asked: Instant, answered: Instant) -> Self {
        let mut inspection = self.inspection.clone();
        inspection.held = None;
        inspection.fault = None;
        inspection.has_leader = false;
        inspection.shares = None;
        inspection.waiters.clear();
        inspection.waiting = inspection.waiting.and(Some(0));
        // Forget the last fencing token. The listing would have included the lock if its last grant
        // were recent.
        inspection.last_number = None;
        let overloaded = inspection.waiting.map(|_| false);
        let activity = Activity { overloaded, is_changing_hands: false };
        let judgement = Judgement { holding: Holding::Free, activity, job: None };
        Self { kind: self.kind, inspection, judgement, errors: None, asked, answered }
    }

    /// Whether the servers knew if the lock is held.
    pub(super) const fn is_known(&self) -> bool {
        self.judgement.is_known()
    }

    pub(super) fn obstacle(&self) -> Option<Obstacle> {
        Obstacle::of(&self.inspection)
    }

    /// Who holds the lock. Data that blocks the lock's key is no holder.
    pub(super) fn holder(&self) -> Option<&Holder> {
        let held = self.inspection.held.as_ref().filter(|_| self.obstacle().is_none())?;
        Some(&held.holder)
    }

    /// Fills in what this sample lacks from the previous one. An unused lock keeps its kind. If the
    /// servers report neither the lock's state nor a job, the lock also keeps its kind, and its
    /// earlier job is marked as unknown, even one that had vanished.
    fn inherit(&mut self, before: &Watched) {
        if !self.is_in_use() {
            self.kind = before.sample.kind;
        }
        if self.is_known() || self.judgement.job.is_some() {
            return;
        }
        self.kind = before.sample.kind;
        if before.job().is_some() || before.has_vanished() {
            self.judgement.job = Some(Job::UNKNOWN);
        }
    }

    /// Whether the lock's job has a schedule or a fixed period, so that further runs are expected.
    /// `None` if there is no record of a run, or the lock's state is unknown.
    fn recurs(&self) -> Option<bool> {
        let job = self.judgement.job.as_ref().filter(|_| self.is_known())?;
        let has_length = job.last_run.as_ref()?.period_length.is_some();
        Some(has_length || !matches!(job.schedule, JobSchedule::None))
    }

    /// Whether `tenure list` would show the lock.
    pub(super) fn is_in_use(&self) -> bool {
        self.judgement.is_in_use(&self.inspection)
    }
}

/// The latest sample of a lock, and what the earlier ones have revealed.
#[derive(Debug)]
pub(super) struct Watched {
    pub(super) sample: Sample,
    pub(super) state: LockState,
    pub(super) timeline: Timeline,
    pub(super) results: JobResults,
    election: Option<Election>,
    hold: Option<Hold>,
    /// How many successive samples have found a new grant.
    new_grants: u8,
    last_used: Instant,
    /// Whether the last record that was seen belongs to a recurring job.
    recurs: bool,
}

impl Watched {
    /// Returns the state of a lock after a new sample. `before` is `None` for the first sample, and
    /// `spans` limits the length of the timeline.
    pub(super) fn after(before: Option<Self>, mut sample: Sample, spans: usize) -> Self {
        if let Some(before) = &before {
            sample.inherit(before);
        }
        let new_grants = before.as_ref().map_or(0, |before| before.new_grants_with(&sample));
        sample.judgement.activity.is_changing_hands = new_grants >= CHANGING_HANDS;
        let Sample { asked, answered, .. } = sample;
        let recurs = sample.recurs().unwrap_or_else(|| before.as_ref().is_some_and(|it| it.recurs));
        let Sample { inspection, judgement, .. } = &sample;
        let results = before.as_ref().map(|before| before.results).unwrap_or_default();
        let results = results.after(judgement.job.as_ref());
        let election = before.as_ref().and_then(|before| before.election);
        let election = Election::after(election, inspection, judgement, answered);
        let (mut timeline, hold, last_used) = match before {
            Some(before) if before.age(asked) > MAX_GAP => {
                (before.timeline, None, before.last_used)
            }
            Some(before) => (before.timeline, before.hold, before.last_used),
            None => (Timeline::default(), None, answered),
        };
        let occupancy =
            sample.is_known().then(|| Occupancy::of(&sample.inspection, sample.judgement.activity));
        timeline.record(Span { from: answered, occupancy }, spans);
        let (state, hold) = match (&sample.judgement.holding, &sample.inspection.held) {
            (Holding::Unknown(_), _) => (LockState::Unknown, hold),
            (Holding::Blocked(_), _) => (LockState::Blocked, None),
            (Holding::Free, _) | (Holding::Held, None) => (LockState::Free, None),
            (Holding::Held, _) if sample.obstacle().is_some() => (LockState::Blocked, None),
            (Holding::Held, Some(held)) if is_cooling_down(&held.holder) => {
                (LockState::CoolingDown, None)
            }
            (Holding::Held, Some(held)) => match held.ttl_left {
                TtlLeft::Never => (LockState::NoExpiry, None),
                TtlLeft::Ends(left) => {
                    let grant = (held.holder.clone(), sample.inspection.last_number);
                    let since_grant = sample.inspection.since_last_grant();
                    let ttl = TtlSample { left, since_grant, asked, answered };
                    let hold = Hold::after(hold, grant, ttl);
                    (hold.state(), Some(hold))
                }
            },
        };
        let is_expected_back = recurs || election.is_some();
        let last_used = if sample.is_in_use() || is_expected_back { answered } else { last_used };
        Self { sample, state, timeline, results, election, hold, new_grants, last_used, recurs }
    }

    fn new_grants_with(&self, next: &Sample) -> u8 {
        let is_near = self.age(next.answered) <= MAX_SAMPLE_DISTANCE;
        if !is_near || !was_granted_within(&next.inspection, RECENT) {
            return 0;
        }
        if was_granted_between(&self.sample.inspection, &next.inspection) {
            return self.new_grants.saturating_add(1);
        }
        // There was no new grant. Keep the count if the lock is marked as "changing hands", so that
        // a single longer hold does not make the mark flicker.
        if self.activity().is_changing_hands { self.new_grants } else { 0 }
    }

    pub(super) const fn activity(&self) -> Activity {
        self.sample.judgement.activity
    }

    /// Returns the state to show on the page, or `None` if the sampled state is momentary and
    /// misleading: a lock that keeps changing hands is neither unused, nor held long enough for a
    /// renewal.
    pub(super) fn lasting_state(&self) -> Option<LockState> {
        match self.state {
            LockState::Free | LockState::Undecided if self.activity().is_changing_hands => None,
            state => Some(state),
        }
    }

    /// Whether the lock was in use recently enough to stay in the table, and so to keep being
    /// sampled.
    pub(super) fn is_followed(&self) -> bool {
        self.sample.answered.saturating_duration_since(self.last_used) < LINGER
    }

    /// How long ago a sample last found the lock in use.
    pub(super) fn unused_for(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.last_used)
    }

    /// The label of the one holder, if it is a client of tenure.
    pub(super) fn label(&self) -> Option<&HolderLabel> {
        let inspection = &self.sample.inspection;
        match &inspection.held.as_ref()?.holder {
            Holder::Tenure(label) if inspection.shares.is_none() => Some(label),
            _ => None,
        }
    }

    /// The labels of the holder, of the listed readers or permit holders, and of the job's last run.
    pub(super) fn labels(&self) -> impl Iterator<Item = &HolderLabel> {
        let shares = self.sample.inspection.shares.iter().flat_map(|shares| &shares.holders);
        let of_shares = shares.filter_map(|one| match &one.holder {
            Holder::Tenure(label) => Some(label),
            _ => None,
        });
        let of_run = self.sample.judgement.last_run().map(|run| &run.holder);
        self.label().into_iter().chain(of_shares).chain(of_run)
    }

    /// The time since the sample.
    fn age(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.sample.answered)
    }

    /// Returns the sample's age, to be added to its hold and wait times so that locks sampled at
    /// different times can be compared. Returns zero for a lock that keeps changing hands, whose
    /// sampled holds and waits have probably ended.
    pub(super) fn advance(&self, now: Instant) -> Duration {
        if self.activity().is_changing_hands { Duration::ZERO } else { self.age(now) }
    }

    /// The earliest time at which the holder may have last renewed; `None` if no renewal was seen.
    pub(super) fn renewed_after(&self) -> Option<Instant> {
        self.hold.as_ref()?.renewed_after()
    }

    pub(super) fn held_for(&self, now: Instant) -> Option<Duration> {
        Some(self.sample.inspection.held_for()? + self.advance(now))
    }

    /// Returns how long the lock has been held, unless the hold is meant to be long, as that of a
    /// leader or a job is.
    pub(super) fn ordinary_hold(&self, now: Instant) -> Option<Duration> {
        if self.is_held_long_on_purpose() {
            return None;
        }
        self.held_for(now)
    }

    /// Returns the longest current wait, unless it is expected to be long, as behind a leader or a
    /// job.
    pub(super) fn ordinary_wait(&self, now: Instant) -> Option<Duration> {
        if self.is_held_long_on_purpose() {
            return None;
        }
        self.longest_wait(now)
    }

    /// Whether a long hold is expected: for a leader, a running job or a minimum hold. Jobs that
    /// hang have a gauge of their own.
    fn is_held_long_on_purpose(&self) -> bool {
        self.sample.inspection.has_leader
            || self.is_running()
            || self.state == LockState::CoolingDown
    }

    /// Whether a run of its job holds the lock.
    pub(super) fn is_running(&self) -> bool {
        self.job().is_some_and(|job| job.outcome == Outcome::Running)
    }

    /// Whether the election has a leader. `None` if the lock is unknown, or is not an election.
    pub(super) fn has_leader(&self) -> Option<bool> {
        if !self.sample.is_known() {
            return None;
        }
        Some(self.election?.has_leader)
    }

    /// When the current term began, since the epoch.
    pub(super) fn leader_since(&self) -> Option<Duration> {
        if self.has_leader() != Some(true) {
            return None;
        }
        let inspection = &self.sample.inspection;
        // The fencing token serves as the start time below. `held_for` returns a value only if the
        // token is a timestamp of the server's clock, so give up otherwise.
        inspection.held_for()?;
        Some(Duration::from_micros(inspection.last_number?.get()))
    }

    pub(super) fn ttl_left(&self, now: Instant) -> Option<Duration> {
        let left = self.sample.inspection.held.as_ref()?.ttl_left.get()?;
        Some(left.saturating_sub(self.advance(now)))
    }

    /// Returns the number of waiters. `None` if the lock is unknown, or on a quorum, which has no
    /// queue.
    pub(super) const fn waiting(&self) -> Option<u64> {
        self.sample.inspection.waiting
    }

    pub(super) const fn job(&self) -> Option<&Job> {
        self.sample.judgement.job.as_ref()
    }

    /// Whether a recurring job has lost its record, without having been retired.
    pub(super) const fn has_vanished(&self) -> bool {
        self.recurs && self.job().is_none()
    }

    pub(super) fn running_for(&self, now: Instant) -> Option<Duration> {
        let job = self.job().filter(|job| job.outcome == Outcome::Running)?;
        Some(job.last_run.as_ref()?.began_ago? + self.age(now))
    }

    pub(super) fn next_run_in(&self, now: Instant) -> Option<Duration> {
        Some(self.sample.judgement.scheduled_runs()?.next_in?.saturating_sub(self.age(now)))
    }

    pub(super) fn longest_wait(&self, now: Instant) -> Option<Duration> {
        let inspection = &self.sample.inspection;
        let known = inspection.waiters.iter().filter_map(|waiter| inspection.waiting_for(waiter));
        Some(known.max()? + self.advance(now))
    }
}

/// How many successive samples must find a new grant for a lock to count as changing hands. A
/// single hand-over is not enough.
const CHANGING_HANDS: u8 = 2;

/// The greatest age of the last grant at which a lock can count as changing hands.
pub(super) const RECENT: Duration = Duration::from_secs(1);

/// The longest time between two samples across which renewals are tracked. Samples that are further
/// apart say nothing about renewals between them.
const MAX_GAP: Duration = Duration::from_secs(150);

/// How long a free lock stays in the table. During that time it is still sampled, so a new holder
/// appears without waiting for a scan for new locks.
const LINGER: Duration = Duration::from_secs(60);
