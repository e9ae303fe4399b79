//! Why work under a lock failed.

use std::{error::Error, fmt};

use super::{AcquireError, Loss, ReleaseError};

/// Why work under a lock failed.
///
/// It contains the work's output if there is one.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// use tenure::error::RunError;
///
/// match client.lock("report").run(|_lease| "the report") {
///     Ok(report) | Err(RunError::Release { output: report, .. }) => println!("{report}"),
///     Err(RunError::Lost { loss, .. }) => eprintln!("another client may have run too: {loss}"),
///     Err(error) => eprintln!("{error}"),
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[non_exhaustive]
pub enum RunError<T> {
    /// The lock was not acquired; the work did not begin.
    Acquire(AcquireError),
    /// The lease was lost during the work. The work's future was dropped at its next await.
    Lost {
        /// The lock, and why the lease was lost.
        loss: Loss,
        /// The work's output, if the work finished anyway (blocking work cannot be stopped).
        output: Option<T>,
    },
    /// The work ended, but the release was not confirmed.
    Release {
        /// The reason.
        error: ReleaseError,
        /// The work's output.
        output: T,
    },
}

impl<T, E> RunError<Result<T, E>> {
    /// Unwraps the `Result` in the work's output, turning `RunError<Result<T, E>>` into
    /// `RunError<T>`.
    ///
    /// # Errors
    ///
    /// The work's own error, if it failed.
    pub(crate) fn transpose(self) -> Result<RunError<T>, E> {
        Ok(match self {
            Self::Acquire(error) => RunError::Acquire(error),
            Self::Lost { loss, output } => RunError::Lost { loss, output: output.transpose()? },
            Self::Release { error, output } => RunError::Release { error, output: output? },
        })
    }
}

/// Shows the message, and never the output, which may be a secret or have no `Debug`.
impl<T> fmt::Debug for RunError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl<T> fmt::Display for RunError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Acquire(error) => write!(f, "the work did not begin: {error}"),
            Self::Lost { loss, .. } => write!(f, "lost during the work: {loss}"),
            Self::Release { error, .. } => write!(f, "the work is done: {error}"),
        }
    }
}

/// The message already includes the cause, so `source` returns `None`.
impl<T> Error for RunError<T> {}
