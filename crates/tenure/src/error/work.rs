//! One error type for work that can fail, whatever its output is.

use std::{error::Error, fmt, iter};

use super::{BoxError, GuardError, RunError};

/// Why work that can fail did not succeed under its lock.
///
/// Unlike [`RunError`], it is not generic over the work's output. So your own error type needs only
/// one `#[from]` conversion for all calls.
///
/// ```
/// use tenure::error::{RunError, WorkError};
///
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// match client.lock("stock").run_fallible(|_| Ok("many".parse::<u32>()?)) {
///     Ok(pieces) => println!("{pieces} pieces"),
///     Err(WorkError::Failed(error)) => assert!(error.is::<std::num::ParseIntError>()),
///     Err(WorkError::Lock(RunError::Acquire(error))) => eprintln!("safe to retry: {error}"),
///     Err(error) => eprintln!("the work may have had an effect: {error}"),
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[non_exhaustive]
#[derive(thiserror::Error)]
pub enum WorkError {
    /// The lock was not acquired, the lease was lost, or the release was not confirmed. `()` stands
    /// in for the output of work that finished.
    #[error(transparent)]
    Lock(RunError<()>),
    /// The work returned this error. A method that returns the work's own error type, such as
    /// [`Lock::run_typed`](crate::Lock::run_typed), never wraps it in this variant.
    #[error(transparent)]
    Failed(BoxError),
}

impl WorkError {
    /// Whether the work has ended with [`GuardError::Refused`], so that its last `read`, `commit` or
    /// `fence` has written nothing. After any other loss, a write may have been stored.
    ///
    /// Async work is dropped as soon as its lease is lost, often before it makes a call that could
    /// be refused. To see each refusal, hold a [`LockGuard`](crate::LockGuard) instead.
    #[must_use]
    pub fn is_refused(&self) -> bool {
        matches!(self, Self::Lock(RunError::Lost { loss, .. }) if loss.is_refusal())
    }

    /// Returns the work's error if it is that of a `read`, `commit` or `fence`. A refusal is not
    /// returned, since it is reported as a lost lease. The error's [kind](GuardError::kind) tells
    /// an unknown outcome from bad input.
    ///
    /// ```
    /// use tenure::error::{ErrorKind, GuardError, WorkError};
    ///
    /// fn kind_of(error: &WorkError) -> Option<ErrorKind> {
    ///     error.kind().or_else(|| error.guard_error().map(GuardError::kind))
    /// }
    /// ```
    #[must_use]
    pub fn guard_error(&self) -> Option<&GuardError> {
        match self {
            Self::Lock(_) => None,
            Self::Failed(error) => error.downcast_ref(),
        }
    }

    /// Wraps the error that the work returned. A `GuardError::Refused` becomes a lost lease, so
    /// that code which handles losses sees it.
    pub(crate) fn of_work(error: BoxError) -> Self {
        match error.downcast_ref() {
            Some(GuardError::Refused(loss)) => {
                Self::Lock(RunError::Lost { loss: loss.clone(), output: None })
            }
            _ => Self::Failed(error),
        }
    }
}

/// Drops the work's output.
impl<T> From<RunError<T>> for WorkError {
    fn from(error: RunError<T>) -> Self {
        Self::Lock(match error {
            RunError::Acquire(error) => RunError::Acquire(error),
            RunError::Lost { loss, output } => RunError::Lost { loss, output: output.map(drop) },
            RunError::Release { error, .. } => RunError::Release { error, output: () },
        })
    }
}

/// The message, followed by the causes that an error of the work may have.
impl fmt::Debug for WorkError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")?;
        let mut causes = iter::successors(self.source(), |&cause| cause.source());
        causes.try_for_each(|cause| write!(f, ": {cause}"))
    }
}
