//! Sends a call over the engine's connections, and resends it until there is an answer.

use std::{error::Error as _, time::Duration};

use tenure_core::{Backoff, Shown, Timestamp, script::Answer};

use super::{
    call::{GuardedCall, MIN_TIME_LIMIT, code_and_error_text},
    confirmer::{Carrier, Confirmer},
    leases::{invalid, unavailable},
    receipt::CommitReceipt,
};
use crate::{
    clock,
    engine::{Command, Engine},
    error::{GuardError, NodeError, NodeErrorKind},
    node::{DataAttempt, DataReply, LATEST_ARRIVAL, MAX_DATA_SIZE},
    platform::random,
};

/// The state of one guarded call while it is sent and retried.
pub(super) struct Delivery<'a> {
    call: &'a GuardedCall,
    attempt: DataAttempt,
    /// Whether a commit may have been applied: an attempt is under way, has run, or has ended
    /// without an answer.
    may_have_written: bool,
    /// Where the replicas have yet to confirm the commit.
    confirmer: Option<Confirmer>,
    has_missed_grant: bool,
    began: Timestamp,
}

impl<'a> Delivery<'a> {
    pub(super) fn new(call: &'a GuardedCall) -> Result<Self, GuardError> {
        let now = clock::now();
        let attempt = DataAttempt {
            lock: call.lock.clone(),
            request: call.encode()?,
            silence_limit: FIRST_SILENCE_LIMIT,
            // Stop resending after at most half of the receipt's TTL, so that the last copy has the
            // other half to reach the server before the receipt expires.
            send_by: now + call.time_limit().min(CommitReceipt::TTL / 2),
            deadline: now + call.time_limit(),
            needs_new_connection: false,
            wants_wait: false,
        };
        Ok(Self {
            call,
            attempt,
            may_have_written: false,
            confirmer: None,
            has_missed_grant: false,
            began: now,
        })
    }

    /// Whether a server has applied the commit, or still may. It stays accurate if the future of
    /// [`Self::run`] is dropped.
    pub(super) const fn may_have_written(&self) -> bool {
        self.may_have_written
    }

    /// Where the replicas must confirm the commit, unless its reply has shown that they have it.
    pub(super) const fn confirmer(&self) -> Option<&Confirmer> {
        self.confirmer.as_ref()
    }

    pub(super) async fn run(&mut self) -> Result<Answer, GuardError> {
        let mut backoff = Backoff::new(MIN_PAUSE, MAX_PAUSE);
        loop {
            // Look for the primary before each copy that would be the first to run, so that a
            // commit that follows its slot to another server is confirmed there.
            if self.call.is_commit() && !self.may_have_written {
                self.confirmer =
                    Confirmer::of(&self.call.leases, &self.call.lock, Carrier::Engine).await?;
            }
            let engine = self.engine()?;
            let error = match self.send(&engine).await {
                None => return Err(self.closed()),
                Some(Ok(DataReply::Value(value))) => return Ok(value),
                Some(Ok(DataReply::Replicated(value))) => {
                    self.confirmer = None;
                    return Ok(value);
                }
                Some(Ok(DataReply::Early { .. })) => {
                    return Err(self.call.unknown("the reply is that of an early read"));
                }
                Some(Ok(DataReply::TooLarge)) => return Err(self.too_large()),
                Some(Ok(DataReply::Rejected(error_text))) => {
                    self.judge_rejection(&error_text).await?;
                    continue;
                }
                Some(Ok(DataReply::Failed { error_text, error })) => {
                    if !self.may_have_written
                        && let Some(rejection) = self.call.rejection(&error_text).await
                    {
                        return Err(rejection);
                    }
                    error
                }
                Some(Ok(DataReply::NotSent(error)) | Err(error)) => error,
            };
            let until = clock::now() + backoff.next_delay(random::jitter());
            if until >= self.attempt.send_by || !self.may_pass(&error) {
                return Err(self.failure(error));
            }
            if error.kind() == NodeErrorKind::TimedOut && error.may_be_applied() {
                // The server may only be slow, so wait twice as long for the next answer.
                self.attempt.silence_limit =
                    (2 * self.attempt.silence_limit).min(CommitReceipt::TTL);
            }
            engine.ask(|reply| Command::Sleep { until, reply }).await;
            // Stop if the lease has ended. But if an earlier attempt may have written, go on: a
            // retry can still find that attempt's receipt, and report success.
            if !self.may_have_written {
                self.call.leases.check()?;
            }
        }
    }

    /// Makes one attempt, and records whether it may have written.
    async fn send(&mut self, engine: &Engine) -> Option<Result<DataReply, NodeError>> {
        let before = self.may_have_written;
        // Send no `WAIT` if an earlier attempt may have written. A resent commit that finds its
        // receipt writes nothing, and `WAIT` would then succeed even if no replica has the commit.
        self.attempt.wants_wait = !before && self.confirmer().is_some_and(|it| it.is_of(engine));
        self.may_have_written = self.call.is_commit();
        let attempt = self.attempt.clone();
        let answer = match self.call.leases.all() {
            [lease] if self.call.is_finish() => engine.send_finish(lease.id(), attempt).await?,
            _ => engine.send_data(attempt).await?,
        };
        self.attempt.needs_new_connection = false;
        if DataReply::has_run_nothing(&answer) {
            self.may_have_written = before;
        }
        Some(answer)
    }

    /// Handles a server's rejection of the call. Returns `Ok` if the call should be retried on a
    /// new connection. That happens once, if the server lacks the grant and the lease was not found
    /// to be lost, since the old connection may lead to a former primary.
    async fn judge_rejection(&mut self, error_text: &str) -> Result<(), GuardError> {
        let lacks_grant = matches!(code_and_error_text(error_text).0, "NOTHELD" | "NOLOCK");
        let error = if self.may_have_written {
            // An earlier attempt may have been applied on another server, so this rejection leaves
            // the outcome unknown.
            self.call
                .unknown(&format!("there was no answer, and the retry has failed: {error_text}"))
        } else {
            self.call.rejection(error_text).await.unwrap_or_else(|| self.unavailable(error_text))
        };
        if !lacks_grant || self.has_missed_grant || matches!(error, GuardError::Refused(_)) {
            return Err(error);
        }
        self.has_missed_grant = true;
        self.attempt.needs_new_connection = true;
        Ok(())
    }

    /// Whether the error is likely to end soon, so that the call should be retried. A server that
    /// is out of memory, cannot save or has too few replicas may need an operator, and the caller
    /// should not keep its lock from others meanwhile.
    fn may_pass(&self, error: &NodeError) -> bool {
        use NodeErrorKind as Kind;
        match error.kind() {
            Kind::OutOfMemory | Kind::CannotSave | Kind::NoReplicas => false,
            Kind::Migrating | Kind::WrongNode => self.call.may_await_migration(),
            // Retry only briefly: the clients that occupy the connections may be waiting for this
            // caller's lock.
            Kind::TooManyClients if !self.may_have_written => {
                clock::now() < self.began + CLIENT_LIMIT_TIMEOUT
            }
            _ => error.is_retryable(),
        }
    }

    fn engine(&self) -> Result<Engine, GuardError> {
        let first = self.call.leases.all().first();
        first.and_then(|lease| lease.engine().upgrade()).ok_or_else(|| self.closed())
    }

    fn closed(&self) -> GuardError {
        match self.call.leases.check() {
            Err(refused) if !self.may_have_written => refused,
            _ => self.unavailable("the lock's client was closed"),
        }
    }

    fn too_large(&self) -> GuardError {
        let limit = MAX_DATA_SIZE >> 20;
        let reason = format!(
            "the reply exceeds {limit} MiB; read a part of a collection, or store smaller values"
        );
        invalid(&self.call.lock, reason)
    }

    fn failure(&self, error: NodeError) -> GuardError {
        if error.kind() == NodeErrorKind::ReadOnly {
            let server = error.node();
            return self.unavailable(&format!("{server} is a replica, as during a failover"));
        }
        let cause = error.source().map(|cause| format!(": {cause}")).unwrap_or_default();
        self.unavailable(&format!("{error}{cause}")).caused_by(error.into())
    }

    fn unavailable(&self, cause: &str) -> GuardError {
        if self.may_have_written || !self.call.is_commit() {
            return self.call.unknown(cause);
        }
        let cause = Shown::new(cause).at_most(2 * Shown::MAX);
        let reason = format!("the commit has failed: {cause}; nothing was written, so retry it");
        unavailable(&self.call.lock, reason)
    }
}

/// How long the first attempt waits for a connection that sends nothing. It leaves time for two
/// more attempts within the shortest time limit of a call.
const FIRST_SILENCE_LIMIT: Duration = Duration::from_secs(1);
const _: () = assert!(3 * FIRST_SILENCE_LIMIT.as_millis() <= MIN_TIME_LIMIT.as_millis());

/// How long a call is retried while the server is at its client limit. It outlasts a burst of short
/// connections. Over TLS, a server at its `maxclients` does not give that reason, so a call is then
/// retried until its own time limit.
const CLIENT_LIMIT_TIMEOUT: Duration = Duration::from_secs(1);

/// The shortest pause between retries. The lock's own connection has the same backoff, so that
/// after an outage the data is reachable as soon as the locks are.
const MIN_PAUSE: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_millis(250);

// The last copy of a commit has half of its receipt's TTL to arrive.
const _: () = assert!(CommitReceipt::TTL.as_millis() / 2 >= LATEST_ARRIVAL.as_millis());
