//! Why a lock was not acquired.

use std::{error::Error, fmt, time::Duration};

use tenure_core::{Holder, HolderLabel, LockKey, TtlLeft};

use super::{ConfigError, Loss, NodeError, NodeErrorKind, STOPPED, hint, named};
use crate::measured::Measured;

/// Why a lock was not acquired.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// use tenure::error::AcquireError;
///
/// match client.lock("stock").acquire_within(std::time::Duration::from_secs(5)) {
///     Ok(guard) => guard.release()?,
///     Err(AcquireError::TimedOut { holder, .. }) => println!("{holder} holds it"),
///     Err(error) => eprintln!("{error}"),
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[non_exhaustive]
#[derive(thiserror::Error)]
pub enum AcquireError {
    /// A setting, the key or an address is invalid. No key of ours remains.
    #[error("acquiring {}: {error}", named(key.as_ref()))]
    #[non_exhaustive]
    Config {
        /// The lock's key; `None` if the key itself is invalid.
        key: Option<LockKey>,
        /// The error.
        error: ConfigError,
    },
    /// The lock was held for the whole wait. No key of this call remains.
    #[error(
        "acquiring {}: {} still holds it after {}: {holder}; {}{}",
        named(Some(key)),
        if *is_own { "this client itself" } else { "another client" },
        Measured(*waited),
        end(*ttl_left, *is_own),
        if *is_at_call_limit { AT_CALL_LIMIT } else { "" }
    )]
    #[non_exhaustive]
    TimedOut {
        /// The lock's key.
        key: LockKey,
        /// How long the call waited.
        waited: Duration,
        /// The holder at the last attempt.
        holder: Holder,
        /// The TTL that the key had left then. Without a TTL, the lock is held until somebody
        /// deletes the key.
        ttl_left: TtlLeft,
        /// Whether the holder is a guard of this same client: another task, or the caller itself.
        /// Always false after a single try.
        is_own: bool,
        /// Whether this client's guarded calls waited behind `max_guarded_calls` at the lock's
        /// server, which keeps each holder longer.
        is_at_call_limit: bool,
    },
    /// The value at the key cannot be a lock, so waiting would never succeed. Either it is not a
    /// string, or it has no TTL and is a long string, JSON or XML.
    /// [`Lock::steal`](crate::Lock::steal) also refuses any value that no lock library writes. The
    /// value was left alone, and no key of ours remains.
    #[error("{} cannot be a lock: it holds {found}; use another key", named(Some(key)))]
    #[non_exhaustive]
    NotALock {
        /// The key.
        key: LockKey,
        /// A description of the value.
        found: Holder,
    },
    /// It is unknown whether the lock is free: the server gave no usable answer or, of several
    /// servers, too few did.
    ///
    /// A key of ours may remain, at most for the TTL: if the answer to an attempt was lost, the
    /// attempt is undone in the background as soon as its server can be reached.
    #[error("acquiring {}: {none}{}", named(.0.key.as_ref()), hint(&.0.failed), none = .0)]
    #[doc(alias("unavailable", "unreachable"))]
    NoQuorum(NoQuorum),
    /// The client was closed, its engine stopped, or this is a forked child.
    ///
    /// A key of ours may remain, at most for the TTL.
    #[error("acquiring {}: {STOPPED}", named(Some(key)))]
    #[non_exhaustive]
    EngineStopped {
        /// The lock's key.
        key: LockKey,
    },
    /// An [`Owner`](crate::Owner) asked for more of this lock than it already holds, such as a
    /// write lock while it holds a read lock. Nothing has changed, and the owner keeps what it
    /// holds.
    #[error(
        "acquiring {}: its owner holds less of it than it asks for, and could wait for itself; \
         release that first, or begin with the larger request",
        named(Some(key))
    )]
    #[non_exhaustive]
    WouldDeadlock {
        /// The lock's key.
        key: LockKey,
    },
    /// A lease that the call depends on is lost. It is the lease that an [`Owner`](crate::Owner)
    /// would re-enter, the write lock in a downgrade, or an earlier lock of a
    /// [`LockSet`](crate::LockSet). No key of this call remains.
    #[error("acquiring: {0}")]
    Lost(Loss),
    /// The last run of the job used another cron schedule, and its period has not ended. The job
    /// did not begin, and no key of this call remains.
    #[error(
        "acquiring {}: this call schedules the job as {ours}, but {} last ran it as {theirs}, and \
         that period lasts for another {}s; give all hosts the same schedule, or name the old one \
         with `Period::was` to change it; after a rollback, see \"Rolling back a schedule\" in \
         docs/schedules.md",
        named(Some(key)),
        Holder::Tenure(holder.clone()),
        ends_in.as_secs()
    )]
    #[non_exhaustive]
    OtherCalendar {
        /// The lock's key.
        key: LockKey,
        /// The schedule of this call, as text for people.
        ours: String,
        /// The schedule of the last run, as text for people.
        theirs: String,
        /// The client that made the last run.
        holder: HolderLabel,
        /// How long until the last run's period ends. After that, a call with any schedule runs the
        /// job.
        ends_in: Duration,
    },
    /// The job has just run in periods of another length, or by a schedule instead of a length or
    /// the reverse, so this call would repeat that run. The job did not begin, and no key of this
    /// call remains.
    #[error(
        "acquiring {}: {} has just run the job in another interval or kind of period; give all \
         hosts the same period, or each interval a key of its own; a forced call runs the job anyway",
        named(Some(key)),
        Holder::Tenure(holder.clone())
    )]
    #[non_exhaustive]
    OtherInterval {
        /// The lock's key.
        key: LockKey,
        /// The client that made the last run.
        holder: HolderLabel,
    },
    /// The job's last run lies more than a period ahead of the server's clock, so it is unknown
    /// whether the job has run in this period. The job did not begin, and no key of this call
    /// remains.
    #[error(
        "acquiring {}: the job is not due for another {}s, since the server's clock was set back by \
         more than a period after its last run; if the clock is right now, force one run, which \
         corrects the record",
        named(Some(key)),
        due_again_in.as_secs()
    )]
    #[non_exhaustive]
    ClockSetBack {
        /// The lock's key.
        key: LockKey,
        /// How long until the last run's period ends.
        due_again_in: Duration,
    },
}

/// Why it is unknown whether a lock is free: the server failed or, of several servers, too few
/// granted the lock and too few refused it.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// use tenure::error::AcquireError;
///
/// if let Err(AcquireError::NoQuorum(unknown)) = client.lock("stock").try_acquire() {
///     for error in &unknown.failed {
///         eprintln!("{error}");
///     }
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
#[non_exhaustive]
pub struct NoQuorum {
    /// The lock's key; set when the error leaves the engine.
    pub(crate) key: Option<LockKey>,
    /// How many servers had granted the lock when the result was certain.
    pub granted: usize,
    /// How many were needed.
    pub needed: usize,
    /// The errors of the servers, in the order of the addresses. A server is listed if it neither
    /// granted nor refused the lock, or if it granted the lock but could not confirm it. If no
    /// majority could vote, closed servers that refused the lock are listed too.
    pub failed: Vec<NodeError>,
    step: FailedStep,
}

/// The step of an acquisition that failed. It decides the error's text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailedStep {
    /// An attempt that has set no key.
    Attempt,
    /// An attempt whose answer was lost.
    UnansweredAttempt,
    /// Reading the record of a job.
    Read,
    /// Checking that a job has not run in this period. A majority has answered, but one of those
    /// servers may have lost the record.
    RuleOutRun,
    /// The same check, if servers may have evicted the record.
    RuleOutEviction,
    /// Recording the start of a job.
    RecordStart,
}

impl NoQuorum {
    pub(crate) fn new(granted: usize, needed: usize, failed: Vec<NodeError>) -> Self {
        Self { key: None, granted, needed, failed, step: FailedStep::Attempt }
    }

    /// Copies the error, to report it to another caller too.
    pub(crate) fn duplicate(&self) -> Self {
        Self { key: self.key.clone(), failed: self.failed.clone(), ..*self }
    }

    pub(crate) fn of_step(self, step: FailedStep) -> Self {
        Self { step, ..self }
    }

    /// Marks whether an attempt may have set the key.
    pub(crate) fn may_hold(self, may_hold: bool) -> Self {
        self.of_step(if may_hold { FailedStep::UnansweredAttempt } else { FailedStep::Attempt })
    }

    /// What the failed call may have left on the servers, for people; `None` if nothing.
    #[must_use]
    pub const fn aftermath(&self) -> Option<&'static str> {
        match self.step {
            FailedStep::UnansweredAttempt => {
                Some("if the request arrived, its key may stay until its TTL ends")
            }
            FailedStep::RecordStart => Some(
                "the job did not begin, but if the request arrived, it may count as a failed \
                 attempt, so permit a retry",
            ),
            FailedStep::Attempt
            | FailedStep::Read
            | FailedStep::RuleOutRun
            | FailedStep::RuleOutEviction => None,
        }
    }

    /// The lock's key.
    #[must_use]
    pub const fn key(&self) -> Option<&LockKey> {
        self.key.as_ref()
    }
}

impl AcquireError {
    /// Adds the lock's key to a `NoQuorum` error, or turns it into a `Config` error if a server has
    /// shown that the key or the address is invalid.
    pub(crate) fn of_lock(mut self, key: &LockKey) -> Self {
        if let Self::NoQuorum(none) = &mut self {
            if let Some(error) = ConfigError::shown_by(&none.failed, key) {
                return Self::Config { key: Some(key.clone()), error };
            }
            none.key = Some(key.clone());
        }
        self
    }
}

/// Returns the advice that ends the message of `TimedOut`. It depends on whether this client is the
/// holder, and on whether the key has a TTL.
const fn end(ttl_left: TtlLeft, is_own: bool) -> &'static str {
    match ttl_left {
        // This client is the holder, usually in another task or in an earlier batch of orders.
        _ if is_own => {
            "wait longer, or if the caller is the holder, pass its lease on, since a lock is not \
             re-entrant"
        }
        TtlLeft::Ends(_) => "wait longer, or find out what the holder does",
        TtlLeft::Never => {
            "the key has no TTL, so it never expires, and may be data: find out what wrote it"
        }
    }
}

/// The further advice of `TimedOut` while guarded calls wait behind their limit.
const AT_CALL_LIMIT: &str = "; this client's guarded calls wait at their limit, which may delay the \
                             holder: if the server has capacity to spare, raise max_guarded_calls";

impl fmt::Display for NoQuorum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { granted, needed, failed, .. } = self;
        let is_far = failed.iter().any(|error| error.kind() == NodeErrorKind::TooFar);
        match granted < needed {
            _ if self.step == FailedStep::Read => {
                f.write_str("could not read the job's last run")?;
            }
            _ if self.step == FailedStep::RuleOutRun => f.write_str(
                "the job may have run in this period: a server that answered may have lost its \
                 record, and another one failed",
            )?,
            _ if self.step == FailedStep::RuleOutEviction => {
                f.write_str("the job may have run in this period")?;
            }
            _ if self.step == FailedStep::RecordStart => {
                f.write_str("could not record the start of the job")?;
            }
            _ if is_far => f.write_str("the lock could not be kept")?,
            true if *needed == 1 => f.write_str("could not determine whether the lock is free")?,
            true => write!(
                f,
                "only {granted} of {needed} needed servers granted the lock, {} failed",
                failed.len()
            )?,
            false => write!(
                f,
                "{granted} servers granted the lock, but did not agree in time, {} failed",
                failed.len()
            )?,
        }
        if !failed.is_empty() {
            write!(f, ": {}", super::nodes::in_one_line(failed))?;
        }
        self.aftermath().map_or(Ok(()), |aftermath| write!(f, "; {aftermath}"))
    }
}

/// The text includes all errors of the servers, so there is no source.
impl Error for NoQuorum {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_a_wait_is_shown_rounded() {
        let error = AcquireError::TimedOut {
            key: LockKey::new("k").unwrap(),
            waited: Duration::from_nanos(1_023_445_928),
            holder: Holder::from_value(b"another library"),
            ttl_left: TtlLeft::Ends(Duration::from_secs(5)),
            is_own: false,
            is_at_call_limit: false,
        };
        let message = error.to_string();
        assert!(message.contains("still holds it after 1.023s: "), "{message}");
    }
}
