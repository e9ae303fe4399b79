//! Why an order has no result.

use std::{fmt, sync::Arc};

use super::{AcquireError, ConfigError, WorkError};

/// Why [`Batcher::submit`](crate::Batcher::submit) has no result for an order.
///
/// All callers of a failed batch share one read-only cause.
///
/// ```
/// use tenure::error::{BatchError, ErrorKind};
///
/// fn advice(error: &BatchError) -> &'static str {
///     match error.kind() {
///         Some(ErrorKind::Busy) => "this call was not run",
///         Some(ErrorKind::Invalid) => "correct the call",
///         _ => "repeat the order with the same ID",
///     }
/// }
/// ```
#[non_exhaustive]
#[derive(Clone, thiserror::Error)]
pub enum BatchError {
    /// The order's ID is empty. This call was not run.
    #[error("submitting an order: {0}")]
    Config(ConfigError),
    /// The lock was not acquired, and this is its last error. This call was not run.
    #[error("the order was not run: {0}")]
    Acquire(Arc<AcquireError>),
    /// A batch took another call with this ID, and the wait ended before a later batch could take
    /// this one. This call was not run.
    #[error("this call was not run, since a batch took another with its ID; {REPEAT}")]
    Repeated,
    /// The worker was dropped, or did not run during the whole wait. This call was not run.
    #[error(
        "the order was not run, since the batcher's worker is not running; spawn the future that \
         `Batcher::pair` returns, and do not block its thread"
    )]
    NoWorker,
    /// The work failed, the lease was lost, or one of the batcher's functions panicked. The order
    /// may have been stored, unless the message says that it was not run.
    #[error(fmt = show_work)]
    Work(Arc<WorkError>),
    /// The work returned no result for this ID, or the worker was dropped after it had taken the
    /// order. The order may have been stored.
    #[error(
        "the order may have been stored, but the work returned no result for its ID, or the \
         batcher's worker was dropped; {REPEAT}"
    )]
    NoResult,
}

/// The panic of the function that returns a batch's lock. No work has begun then.
#[derive(Debug, thiserror::Error)]
#[error("the function that returns its lock {0}")]
pub(crate) struct LockFunctionPanic(pub(crate) String);

fn show_work(error: &WorkError, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match error {
        WorkError::Failed(cause) if cause.is::<LockFunctionPanic>() => {
            write!(f, "the order was not run, since {cause}")
        }
        _ => write!(f, "the batch failed, and the order may have been stored: {error:?}; {REPEAT}"),
    }
}

const REPEAT: &str = "repeat the order with the same ID";
