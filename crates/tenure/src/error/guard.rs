//! Errors of the calls that guard data: `read`, `commit` and `fence`.

use tenure_core::LockKey;

use super::{BoxError, Loss, named, without_full_stop};

/// Why a guarded `read`, `commit` or `fence` has failed.
///
/// ```
/// use tenure::error::GuardError;
///
/// fn may_retry(error: &GuardError) -> bool {
///     matches!(error, GuardError::Refused(_))
/// }
/// ```
#[non_exhaustive]
#[derive(thiserror::Error)]
pub enum GuardError {
    /// The lease has ended, and this call has written nothing. Acquire the lock again, and repeat
    /// the work from its first read. Do not simply repeat it if an earlier call has already stored
    /// something.
    #[error("{0}")]
    Refused(Loss),
    /// The call cannot be made safe with this lock, connection or command. It has changed no data.
    #[error("cannot guard data with {}: {reason}", named(key.as_ref()))]
    #[non_exhaustive]
    Invalid {
        /// The lock's key; `None` for an empty list of leases.
        key: Option<LockKey>,
        /// The cause, and what to change.
        reason: String,
    },
    /// A command of a commit has failed. As with `MULTI`, the commands before it were applied.
    #[error(
        "committing under {}: command {number} has failed: {}; the commands before it \
         were applied, and those after it were not",
        named(Some(key)),
        without_full_stop(reason)
    )]
    #[non_exhaustive]
    CommandFailed {
        /// The lock's key.
        key: LockKey,
        /// The command's position in the commit, from 1.
        number: usize,
        /// The server's error.
        reason: String,
    },
    /// The data's server gave no usable answer. A commit may have been applied; the next holder's
    /// read shows whether it was. After a `fence`, roll the transaction back.
    #[error("guarding data with {}: {reason}", named(Some(key)))]
    #[non_exhaustive]
    Unavailable {
        /// The lock's key.
        key: LockKey,
        /// What has happened, and what to try.
        reason: String,
        /// The error of the server, the Redis client or the SQL driver, for `downcast_ref`.
        cause: Option<BoxError>,
    },
}

impl GuardError {
    /// Attaches the error of the server, Redis client or SQL driver as the cause of an
    /// `Unavailable` error. Other variants stay unchanged.
    pub(crate) fn caused_by(mut self, error: BoxError) -> Self {
        if let Self::Unavailable { cause, .. } = &mut self {
            *cause = Some(error);
        }
        self
    }
}
