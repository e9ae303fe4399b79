//! Why a lock could not be inspected, or released by force.

use tenure_core::{Holder, LockKey};

use super::{ConfigError, NodeErrors, STOPPED, described, named};

/// Why a lock could not be inspected or released by force, or why servers could not be checked.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// let refused = client.lock("").inspect();
/// assert!(matches!(refused, Err(tenure::error::InspectError::Config { .. })));
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[non_exhaustive]
#[derive(thiserror::Error)]
pub enum InspectError {
    /// The key, a setting or an address is invalid. Nothing was changed.
    #[error("inspecting {}: {error}", named(key.as_ref()))]
    #[non_exhaustive]
    Config {
        /// The lock's key; `None` if the key itself is invalid, or if the call does not concern a
        /// lock.
        key: Option<LockKey>,
        /// The error.
        error: ConfigError,
    },
    /// No lock library writes the value at the key, so it was left alone.
    #[error("{} cannot be a lock: it holds {found}; use another key", named(Some(key)))]
    #[non_exhaustive]
    NotALock {
        /// The key.
        key: LockKey,
        /// A description of the value.
        found: Holder,
    },
    /// Too few servers answered. A forced release may have happened, or may still happen until it
    /// is cancelled in the background.
    #[error("{}", described("inspecting", .0))]
    Unanswered(NodeErrors),
    /// The client was closed, its engine stopped, or this is a forked child.
    #[error("inspecting {}: {STOPPED}", named(key.as_ref()))]
    #[non_exhaustive]
    EngineStopped {
        /// The lock's key, if the call concerns a lock.
        key: Option<LockKey>,
    },
}

impl InspectError {
    /// Creates the error for a call that too few servers answered: `Config` if their errors reveal
    /// an invalid key or address, else `Unanswered`.
    pub(crate) fn of_nodes(errors: NodeErrors, key: &LockKey) -> Self {
        match ConfigError::shown_by(errors.iter(), key) {
            Some(error) => Self::Config { key: Some(key.clone()), error },
            None => Self::Unanswered(errors.of_lock(key)),
        }
    }
}
