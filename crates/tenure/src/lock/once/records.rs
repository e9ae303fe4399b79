//! Reading and writing the records of a job.

use std::time::Duration;

use tenure_core::{JobRecord, RecordName, Recorded, Ttl};

use super::{
    call::{Call, ServerTime},
    grant::GrantTerms,
};
use crate::{
    clock,
    engine::{Command, Engine, ONE_ATTEMPT, RecordRead, ops},
    error::{AcquireError, ConfigError, FailedStep, InspectError, NoQuorum, NodeError, NodeErrors},
    guard::LockGuard,
    lock::{Lock, period::KEEP_RUN},
    node::MAX_LIMIT,
};

impl Lock {
    pub(super) async fn read_record(
        &self,
        name: &RecordName,
        since: Option<Ttl>,
    ) -> Result<RecordRead, InspectError> {
        let key = self.inspected_key()?;
        let read = ops::ReadRecord { key: key.clone(), name: name.clone() };
        self.ask_nodes(&key, |reply| Command::ReadRecord { read, since, reply }).await
    }

    /// Reads a record for a caller that wants to run the job.
    pub(super) async fn read_for_run(
        &self,
        name: &RecordName,
        since: Option<Ttl>,
    ) -> Result<RecordRead, AcquireError> {
        let read = self.read_record(name, since).await;
        read.map_err(|error| self.not_begun(FailedStep::Read, error))
    }

    /// Writes a record, and retries through an outage while the lease is valid and `patience` lasts.
    /// A job whose start is not recorded runs nowhere, and one whose success is not recorded may run
    /// again.
    pub(super) async fn insist_on_record(
        &self,
        guard: &LockGuard,
        name: &RecordName,
        record: &JobRecord,
        keep: Ttl,
        patience: Patience,
    ) -> Result<Recorded, InspectError> {
        let mut left = patience.total;
        loop {
            let sent = clock::now();
            // No pause is needed here: the engine pauses between its own tries, for up to two
            // seconds in total.
            let written = self.write_record(guard, name, record, keep).await;
            let may_change = matches!(&written, Err(InspectError::Unanswered(errors))
                if errors.iter().any(NodeError::is_retryable));
            left = left.saturating_sub(clock::now().since(sent).min(patience.per_try));
            if !may_change || guard.valid_for().is_none() || left.is_zero() {
                return written;
            }
        }
    }

    /// Writes a record if the guard still holds the lock.
    pub(super) async fn write_record(
        &self,
        guard: &LockGuard,
        name: &RecordName,
        record: &JobRecord,
        keep: Ttl,
    ) -> Result<Recorded, InspectError> {
        let write = write_of(guard, name, record, keep);
        let lease = guard.lease_id();
        self.ask_nodes(guard.key(), |reply| Command::WriteRecord { lease, write, reply }).await
    }

    /// Returns a value that writes the withdrawal of a start in the background when it is dropped.
    /// Its lifetime is the guard's, so the withdrawal precedes the release.
    pub(super) fn withdraw_when_dropped<'a>(
        &'a self,
        guard: &'a LockGuard,
        name: &RecordName,
        record: &JobRecord,
        keep: Ttl,
    ) -> WithdrawOnDrop<'a> {
        let write = write_of(guard, name, record, keep);
        let command = Command::WithdrawStart { lease: guard.lease_id(), write };
        WithdrawOnDrop { engine: &self.engine, command: Some(command) }
    }

    /// Takes the lock for a moment, to give the record of a run to the servers that lack it.
    pub(super) async fn restore_record(&self, call: &Call<'_>, earlier: ServerTime) -> Option<()> {
        let terms = GrantTerms { wait: ONE_ATTEMPT, must_be_collected: true, max_outage: None };
        let guard = self.acquire_for_job(terms).await.ok()?.ok()?;
        if let Ok(read) = self.read_record(call.name, Some(call.open_for(earlier))).await {
            // Write in any case, since the server that lacks the record may not be among those that
            // answered this time.
            let read = RecordRead { is_missing_somewhere: true, ..read };
            _ = self.write_again(&guard, call, &read).await;
        }
        guard.release().await.ok()
    }

    /// If `read` shows that some servers lack the job's record, writes it to all servers again, so
    /// that it survives when another server loses its data. Does nothing if the read is in doubt
    /// (`read.doubt`).
    pub(super) async fn write_again(
        &self,
        guard: &LockGuard,
        call: &Call<'_>,
        read: &RecordRead,
    ) -> Result<(), InspectError> {
        let Some(record) = &read.record else { return Ok(()) };
        if !read.is_missing_somewhere || read.doubt.is_some() {
            return Ok(());
        }
        let last_name = RecordName::last();
        let last = self.read_record(&last_name, None).await?.record;
        let keep = call.period.keep_again(record, read.wall_us);
        self.write_record(guard, call.name, record, keep).await?;
        // Every write also replaces the job's "last run" record. If that held a newer run, from
        // another period, put it back.
        if let Some(last) = last.filter(|last| last.is_newer_than(record)) {
            self.write_record(guard, &last_name, &last, keep).await?;
        }
        Ok(())
    }

    /// Converts a failure to read or write a job's record into the error of its acquisition.
    pub(super) fn not_begun(&self, step: FailedStep, error: InspectError) -> AcquireError {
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

    pub(super) fn no_quorum(&self, step: FailedStep, errors: &NodeErrors) -> AcquireError {
        let failed = errors.iter().cloned().collect();
        let mut none =
            NoQuorum::new(0, self.engine.protocol().quorum().needed(), failed).of_step(step);
        none.key = self.key().ok().cloned();
        AcquireError::NoQuorum(none)
    }
}

/// The withdrawal of a start, which is written if the future that owns this value is cancelled.
pub(super) struct WithdrawOnDrop<'a> {
    engine: &'a Engine,
    command: Option<Command>,
}

impl WithdrawOnDrop<'_> {
    /// Writes nothing after all.
    pub(super) fn disarm(mut self) {
        self.command = None;
    }
}

impl Drop for WithdrawOnDrop<'_> {
    fn drop(&mut self) {
        if let Some(command) = self.command.take() {
            self.engine.send(command);
        }
    }
}

fn write_of(
    guard: &LockGuard,
    name: &RecordName,
    record: &JobRecord,
    keep: Ttl,
) -> Box<ops::WriteRecord> {
    Box::new(ops::WriteRecord {
        key: guard.key().clone(),
        token: guard.token().clone(),
        name: name.clone(),
        record: record.clone(),
        keep,
        keep_last: Ttl::new(KEEP_RUN).map_or(keep, |least| keep.max(least)),
    })
}

/// How long a caller retries writing a record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Patience {
    total: Duration,
    /// The most that one try uses up of the total.
    per_try: Duration,
}

impl Patience {
    /// For a start, its withdrawal, or a failure. Without its record, a failed run counts as
    /// unfinished and is retried alike, so work that a signal has interrupted need not wait longer.
    pub(super) const BRIEF: Self = Self { total: MAX_OUTAGE, per_try: MAX_OUTAGE };

    /// For a success: as long as a lease can outlast an outage, since an earlier release would let
    /// another client repeat the job. Time in which the caller is blocked, and so makes no try, does
    /// not count.
    pub(super) fn for_success(ttl: Ttl) -> Self {
        Self { total: ttl.get().max(MAX_OUTAGE), per_try: MAX_TRY }
    }
}

/// Long enough for a restart of the server.
const MAX_OUTAGE: Duration = Duration::from_secs(10);

/// How long the engine takes for a write that fails: it repeats the request for two seconds, and the
/// last one may take as long to time out.
const MAX_TRY: Duration = Duration::from_secs(4);
const _: () = assert!(MAX_TRY.as_millis() >= 2 * MAX_LIMIT.as_millis());
