//! Jobs that run once per period, on one of many hosts.

use std::{
    ops::ControlFlow::{self, Break, Continue},
    time::Duration,
};

use tenure_core::{
    FencingToken, Holder, HolderLabel, JobRecord, JobState, JobTurn, LockKey, LossReason, Op,
    RecordName, Recorded, Reply, Timestamp, Ttl, wire,
};

use super::{
    Lock,
    period::{self, KEEP_RUN, Period},
};
use crate::{
    clock,
    engine::{Command, How, ONE_ATTEMPT, RecordRead},
    error::{
        AcquireError, ConfigError, FailedStep, InspectError, Loss, NoQuorum, NodeError, NodeErrors,
        ReleaseError,
    },
    guard::LockGuard,
};

/// An earlier run of a periodic job.
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PastRun {
    /// The fencing number of the lease that the job ran under.
    pub number: FencingToken,
    /// The number of the attempt in its period, from 1. Less by one if the job could not begin
    /// ([`PeriodRun::withdraw`]).
    pub attempt: u32,
    /// The state of the run.
    pub state: JobState,
    /// Who ran it.
    pub holder: HolderLabel,
    /// How long ago it began, by the server's clock; `None` if the number is not a time.
    pub began_ago: Option<Duration>,
    /// How long until the job is due again, if the server's clock was set back by more than a
    /// period since this run. `None` if it was not, and for [`Lock::last_run`].
    pub due_again_in: Option<Duration>,
    /// How much of its period was left for the call that found this run. `None` for a named period,
    /// and for [`Lock::last_run`].
    pub period_ends_in: Option<Duration>,
}

impl PastRun {
    pub(crate) fn new(record: JobRecord, wall_us: u64) -> Self {
        let JobRecord { number, attempt, state, holder, .. } = record;
        let began_ago = wire::age(number, wall_us);
        Self { number, attempt, state, holder, began_ago, due_again_in: None, period_ends_in: None }
    }

    fn in_period(period: &Period, record: JobRecord, wall_us: u64) -> Self {
        let due_again_in = period.due_again_in(record.period, wall_us);
        let period_ends_in = period.left_at(wall_us);
        Self { due_again_in, period_ends_in, ..Self::new(record, wall_us) }
    }
}

/// What [`Lock::once`] found.
#[derive(Debug)]
#[expect(clippy::exhaustive_enums, reason = "every caller must face every answer")]
pub enum Once<R = PeriodRun> {
    /// The job is due, and this client must run it.
    Due(R),
    /// The job succeeded in this period.
    Done(PastRun),
    /// Another client holds the lock. It is running the job, possibly still for an earlier period.
    /// `None` if this client lost the lock before the job could begin.
    Running(Option<Holder>),
    /// The job failed in this period, or its client died, and it has no retries left.
    Failed(PastRun),
}

impl<R> Once<R> {
    pub(crate) fn map<T>(self, change: impl FnOnce(R) -> T) -> Once<T> {
        match self {
            Self::Due(run) => Once::Due(change(run)),
            Self::Done(run) => Once::Done(run),
            Self::Running(holder) => Once::Running(holder),
            Self::Failed(run) => Once::Failed(run),
        }
    }
}

/// The run of a periodic job. Dropping it without [`PeriodRun::succeed`] marks the job as failed.
#[clippy::has_significant_drop]
#[must_use = "if unused, the job counts as failed"]
#[derive(Debug)]
pub struct PeriodRun {
    guard: LockGuard,
    lock: Lock,
    period: Period,
    name: RecordName,
    record: JobRecord,
    /// When the job began, by the local clock and by the servers' clocks.
    began: Timestamp,
    wall_us: u64,
}

impl PeriodRun {
    /// The lock, which is held and renewed until the run ends.
    pub const fn guard(&self) -> &LockGuard {
        &self.guard
    }

    /// The number of this attempt in the period, from 1.
    #[must_use]
    pub const fn attempt(&self) -> u32 {
        self.record.attempt
    }

    /// Records that the job succeeded, and releases the lock. No client runs it again in this
    /// period.
    ///
    /// # Errors
    ///
    /// [`ReleaseError::NotHeld`] if the lock was lost during the job, so nothing was recorded.
    /// [`ReleaseError::Unconfirmed`] if it is unknown whether the success was recorded. Other
    /// clients may then see the job as failed.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future does not undo the request, and releases the lock in the background.
    pub async fn succeed(self) -> Result<(), ReleaseError> {
        let took = self.took();
        self.finish(JobState::Succeeded { took }).await
    }

    /// Records that the job failed, with its exit code if it has one, and releases the lock.
    ///
    /// # Errors
    ///
    /// Those of [`PeriodRun::succeed`].
    ///
    /// # Cancel safety
    ///
    /// See [`PeriodRun::succeed`].
    pub async fn fail(self, code: Option<i32>) -> Result<(), ReleaseError> {
        let took = self.took();
        self.finish(JobState::Failed { took, code }).await
    }

    /// Releases the lock at once and leaves the job to other clients, because it cannot begin here.
    /// This does not count as an attempt.
    ///
    /// # Errors
    ///
    /// Those of [`PeriodRun::succeed`].
    ///
    /// # Cancel safety
    ///
    /// See [`PeriodRun::succeed`].
    pub async fn withdraw(mut self) -> Result<(), ReleaseError> {
        self.record = withdrawn(self.record);
        let recorded = self.record(self.record.state).await;
        let key = self.guard.key().clone();
        self.lock.give_back(self.guard).await?;
        Self::judge(&key, recorded)
    }

    fn took(&self) -> Duration {
        clock::now().since(self.began)
    }

    async fn finish(mut self, state: JobState) -> Result<(), ReleaseError> {
        let recorded = self.record(state).await;
        let key = self.guard.key().clone();
        let released = self.guard.release().await;
        Self::judge(&key, recorded)?;
        match released {
            // The servers write a record only for the holder of the lock, so a loss came later, or
            // was noticed only here.
            Err(ReleaseError::NotHeld(_)) => Ok(()),
            released => released,
        }
    }

    async fn record(&mut self, state: JobState) -> Result<Recorded, InspectError> {
        self.record.state = state;
        let Self { guard, lock, period, name, record, wall_us, began } = self;
        let wall_us = *wall_us + period::micros(clock::now().since(*began));
        let keep = period.keep_at(record.period, wall_us);
        lock.insist_on_record(guard, name, record, keep).await
    }

    fn judge(key: &LockKey, recorded: Result<Recorded, InspectError>) -> Result<(), ReleaseError> {
        let not_held = |reason| Err(ReleaseError::NotHeld(Loss::new(key, reason, None)));
        match recorded {
            Ok(Recorded::Written) => Ok(()),
            Ok(Recorded::Gone) => not_held(LossReason::Gone),
            Ok(Recorded::Other(holder)) => not_held(LossReason::Taken { holder }),
            Err(InspectError::Unanswered(errors)) => Err(ReleaseError::Unconfirmed(errors)),
            Err(_) => Err(ReleaseError::EngineStopped { key: key.clone() }),
        }
    }
}

/// Periodic jobs.
impl Lock {
    /// Acquires the lock if the job that it protects is due in this period. Then this client must
    /// run the job, and no other client runs it until the next period.
    ///
    /// This method never waits. The fencing number of the run is that of the lock. The servers
    /// remember the period. If a single server loses its data, the job may run again. Of several
    /// servers, one that has lost data in this period cannot show that the job has not run; if too
    /// few others answer, the call fails.
    ///
    /// # Errors
    ///
    /// Those of [`Lock::try_acquire`]. Also [`AcquireError::Config`] for an invalid period, and for
    /// a permit or a reader.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future releases the lock. The job may count as failed in this period.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// use std::time::Duration;
    /// use tenure::{Client, Once, Period};
    ///
    /// # async fn send_report() -> bool { true }
    /// # async fn example(client: &Client) -> Result<(), Box<dyn std::error::Error>> {
    /// let daily = Period::every(Duration::from_secs(86_400));
    /// if let Once::Due(run) = client.lock("report").once(&daily).await? {
    ///     match send_report().await {
    ///         true => run.succeed().await?,
    ///         false => run.fail(None).await?,
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn once(&self, period: &Period) -> Result<Once, AcquireError> {
        self.mode.require_exclusive("once").map_err(|error| self.bad_input(error))?;
        let name = period.record_name().map_err(|error| self.bad_input(error))?;
        let first = self.read_record(&name, None).await;
        let first = first.map_err(|error| self.not_begun(FailedStep::Read, error))?;
        let settled = match turn(period, &first) {
            // For a run without a result, only the lock shows whether its client is alive.
            Break(Once::Failed(run)) if run.state == JobState::Started => None,
            turn => turn.break_value(),
        };
        if let Some(settled) = settled {
            if first.is_missing_somewhere {
                // The answer stands without this, and a later call tries again.
                _ = Box::pin(self.restore_record(period, &name, first.wall_us)).await;
            }
            return Ok(settled);
        }
        let guard = match self.acquire_as(How::Try, ONE_ATTEMPT).await? {
            Ok(guard) => guard,
            Err(missed) => return Ok(Once::Running(missed.held.map(|held| held.holder))),
        };
        let (record, wall_us) = match self.begin(&guard, period, &name, first.wall_us).await {
            Ok(Continue(begun)) => begun,
            Ok(Break(not_due)) => {
                self.step_back(guard).await;
                return Ok(not_due);
            }
            Err(error) => {
                self.step_back(guard).await;
                return Err(error);
            }
        };
        Ok(Once::Due(PeriodRun {
            guard,
            lock: self.clone(),
            period: period.clone(),
            name,
            record,
            began: clock::now(),
            wall_us,
        }))
    }

    /// Decides under the lock whether the job is due, and records its start. Returns the record and
    /// the servers' time, or why the job does not begin.
    async fn begin(
        &self,
        guard: &LockGuard,
        period: &Period,
        name: &RecordName,
        earlier_us: u64,
    ) -> Result<ControlFlow<Once, (JobRecord, u64)>, AcquireError> {
        // Another client may have run the job since the first read.
        let read = self.read_record(name, Some(period.open_for(earlier_us))).await;
        let read = read.map_err(|error| self.not_begun(FailedStep::Read, error))?;
        let (number, attempt) = match turn(period, &read) {
            Continue(due) => due,
            Break(settled) => {
                _ = self.write_again(guard, period, name, &read).await;
                return Ok(Break(settled));
            }
        };
        if let Some(errors) = read.doubt {
            return Err(self.no_quorum(FailedStep::RuleOutRun, &errors));
        }
        let holder = match wire::holder(guard.token().as_bytes()) {
            Holder::Tenure(label) => label,
            _ => HolderLabel::default(),
        };
        let record = JobRecord::started(guard.fencing_token(), number, attempt, holder);
        let keep = period.keep_at(number, read.wall_us);
        let not_begun = match self.insist_on_record(guard, name, &record, keep).await {
            Ok(Recorded::Written) => return Ok(Continue((record, read.wall_us))),
            Ok(Recorded::Gone) => Ok(Break(Once::Running(None))),
            Ok(Recorded::Other(holder)) => Ok(Break(Once::Running(Some(holder)))),
            Err(error) => Err(self.not_begun(FailedStep::RecordStart, error)),
        };
        // Some servers may have recorded the start, which must not use up the job's attempt.
        _ = self.write_record(guard, name, &withdrawn(record), keep).await;
        not_begun
    }

    /// Takes the lock for a moment, to give the record of a run to the servers that lack it.
    async fn restore_record(
        &self,
        period: &Period,
        name: &RecordName,
        earlier_us: u64,
    ) -> Option<()> {
        let guard = self.acquire_as(How::Try, ONE_ATTEMPT).await.ok()?.ok()?;
        if let Ok(read) = self.read_record(name, Some(period.open_for(earlier_us))).await {
            // The server that lacks it may not be among those that answered this time.
            let read = RecordRead { is_missing_somewhere: true, ..read };
            _ = self.write_again(&guard, period, name, &read).await;
        }
        self.give_back(guard).await.ok()
    }

    /// Writes a record that some servers lack to all of them, so that it survives their next loss.
    async fn write_again(
        &self,
        guard: &LockGuard,
        period: &Period,
        name: &RecordName,
        read: &RecordRead,
    ) -> Result<(), InspectError> {
        let Some(record) = &read.record else { return Ok(()) };
        if !read.is_missing_somewhere || read.doubt.is_some() {
            return Ok(());
        }
        let last_name = RecordName::last();
        let last = self.read_record(&last_name, None).await?.record;
        let keep = period.keep_again(record, read.wall_us);
        self.write_record(guard, name, record, keep).await?;
        // Each write also replaces the record of the last run, which may be of another period.
        if let Some(last) = last.filter(|last| last.is_newer_than(record)) {
            self.write_record(guard, &last_name, &last, keep).await?;
        }
        Ok(())
    }

    /// Releases the lock of a job that does not begin. Unless a minimum hold would keep it, the
    /// engine does that in the background, and repeats it after a failure.
    async fn step_back(&self, guard: LockGuard) {
        if self.options.min_hold.is_some() {
            // After a failure, the key ends with its TTL.
            _ = self.give_back(guard).await;
        }
    }

    /// Releases the lock by its token, since a minimum hold is for work that has begun.
    pub(super) async fn give_back(&self, guard: LockGuard) -> Result<(), ReleaseError> {
        self.release(&guard.detach()).await
    }

    /// Returns the last run that [`Lock::once`] began, in any period. Runs are remembered for a
    /// week, or as long as their period if that is longer.
    ///
    /// # Errors
    ///
    /// [`InspectError::Unanswered`] if too few servers answered.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: it changes nothing.
    pub async fn last_run(&self) -> Result<Option<PastRun>, InspectError> {
        let read = self.read_record(&RecordName::last(), None).await?;
        Ok(read.record.map(|record| PastRun::new(record, read.wall_us)))
    }

    async fn read_record(
        &self,
        name: &RecordName,
        since: Option<Ttl>,
    ) -> Result<RecordRead, InspectError> {
        let key = self.inspected_key()?;
        let command =
            |reply| Command::ReadRecord { key: key.clone(), name: name.clone(), since, reply };
        let read = self.engine.ask(command).await.ok_or_else(|| super::stopped(&key))?;
        read.map_err(|errors| InspectError::of_nodes(errors, &key))
    }

    /// Writes a record, and repeats that through an outage that the lease survives. Without its
    /// start a job runs nowhere, and without its success it may run again.
    async fn insist_on_record(
        &self,
        guard: &LockGuard,
        name: &RecordName,
        record: &JobRecord,
        keep: Ttl,
    ) -> Result<Recorded, InspectError> {
        let end = clock::now() + MAX_OUTAGE;
        loop {
            // The engine pauses between its own tries, for up to two seconds in total.
            let written = self.write_record(guard, name, record, keep).await;
            let may_change = matches!(&written, Err(InspectError::Unanswered(errors))
                if errors.iter().any(NodeError::is_retryable));
            if !may_change || guard.valid_for().is_none() || clock::now() >= end {
                return written;
            }
        }
    }

    /// Writes a record if the guard still holds the lock.
    async fn write_record(
        &self,
        guard: &LockGuard,
        name: &RecordName,
        record: &JobRecord,
        keep: Ttl,
    ) -> Result<Recorded, InspectError> {
        let op = Op::WriteRecord {
            key: guard.key().clone(),
            token: guard.token().clone(),
            name: name.clone(),
            record: record.clone(),
            keep,
            keep_last: Ttl::new(KEEP_RUN).map_or(keep, |least| keep.max(least)),
        };
        match self.ask_node(guard.key(), op).await? {
            Reply::Recorded(recorded) => Ok(recorded),
            _ => Err(super::stopped(guard.key())),
        }
    }

    /// The error of a job whose record could not be read or written.
    fn not_begun(&self, step: FailedStep, error: InspectError) -> AcquireError {
        match error {
            InspectError::Config { key, error } => AcquireError::Config { key, error },
            InspectError::Unanswered(errors) => self.no_quorum(step, &errors),
            InspectError::NotALock { key, found } => AcquireError::NotALock { key, found },
            InspectError::EngineStopped { .. } => match self.key() {
                Ok(key) => AcquireError::EngineStopped { key: key.clone() },
                Err(error) => AcquireError::Config { key: None, error: ConfigError::Key(error) },
            },
        }
    }

    fn no_quorum(&self, step: FailedStep, errors: &NodeErrors) -> AcquireError {
        let failed = errors.iter().cloned().collect();
        let mut none = NoQuorum::new(0, self.engine.majority(), failed).of_step(step);
        none.key = self.key().ok().cloned();
        AcquireError::NoQuorum(none)
    }
}

/// Continues with the period and the attempt that are due according to a read, or breaks with the
/// run that settles the period.
fn turn(period: &Period, read: &RecordRead) -> ControlFlow<Once, (u64, u32)> {
    let past = |record| PastRun::in_period(period, record, read.wall_us);
    match JobTurn::of(read.record.clone(), period.number_at(read.wall_us), period.retries) {
        JobTurn::Due { period, attempt } => Continue((period, attempt)),
        JobTurn::Done(record) => Break(Once::Done(past(record))),
        JobTurn::Failed(record) => Break(Once::Failed(past(record))),
    }
}

/// The record of a run that did not begin after all, and so does not count as an attempt.
fn withdrawn(mut record: JobRecord) -> JobRecord {
    record.attempt -= 1;
    record.state = JobState::Failed { took: Duration::ZERO, code: None };
    record
}

/// How long a caller waits for the servers to take a record: a restart, or a failover.
const MAX_OUTAGE: Duration = Duration::from_secs(10);
