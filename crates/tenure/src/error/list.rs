//! Why locks could not be listed.

use super::{NodeErrors, STOPPED, hint};

/// Why a listing has ended before it was complete.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// let locks: Result<Vec<_>, _> = client.list(tenure::list::ListOptions::new()).collect();
/// if let Err(tenure::error::ListError::Incomplete { errors, .. }) = locks {
///     eprintln!("locks may be missing: {errors}");
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[non_exhaustive]
#[derive(Clone, thiserror::Error)]
pub enum ListError {
    /// The pattern is invalid, or missing although it is needed. Nothing was sent.
    #[error("listing locks: the pattern is invalid: {reason}")]
    #[non_exhaustive]
    InvalidPattern {
        /// What is wrong with it.
        reason: &'static str,
    },
    /// Locks may be missing from the list, since a shard failed, or too many servers of a quorum
    /// did. The locks that were listed before this error are valid.
    #[error("the list of locks is incomplete: {}{}", errors.in_one_line(), hint(errors.iter()))]
    #[non_exhaustive]
    Incomplete {
        /// The error of each server that failed.
        errors: NodeErrors,
    },
    /// The client was closed, its engine stopped, or this is a forked child.
    #[error("listing locks: {STOPPED}")]
    EngineStopped,
}
