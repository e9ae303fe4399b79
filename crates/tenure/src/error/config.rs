//! Invalid input, found before anything is sent.

use tenure_core::{KeyError, LabelError, LockKey, Shown, TtlError};

use super::{NodeError, NodeErrorKind};

/// An invalid key, setting or address. Nothing was stored on a server. A request was sent only if
/// it took a server to detect the fault.
///
/// ```
/// let refused = tenure::Client::connect("ftp://redis.example");
/// assert!(matches!(refused, Err(tenure::error::ConfigError::Address { .. })));
/// ```
#[non_exhaustive]
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The lock key.
    #[error(transparent)]
    Key(KeyError),
    /// The TTL.
    #[error(transparent)]
    Ttl(TtlError),
    /// The holder's label.
    #[error(transparent)]
    Label(LabelError),
    /// Any other setting.
    #[error("{setting} is {value}; {bound}")]
    Setting {
        /// The setting's name.
        setting: &'static str,
        /// The value.
        value: String,
        /// The permitted values.
        bound: &'static str,
    },
    /// The address of a server. The message never contains a password.
    #[error("bad server address: {reason}")]
    Address {
        /// What is wrong with the address.
        reason: String,
    },
    /// The operating system refused what the client needs: a thread, or random numbers.
    #[error("the client's engine cannot start: {reason}")]
    Engine {
        /// The operating system's message.
        reason: String,
    },
}

impl ConfigError {
    pub(crate) fn setting(
        setting: &'static str,
        value: impl std::fmt::Display,
        bound: &'static str,
    ) -> Self {
        Self::Setting { setting, value: value.to_string(), bound }
    }

    /// Returns the error for an invalid key or address, if one of these server errors reveals one.
    pub(crate) fn shown_by<'a>(
        errors: impl IntoIterator<Item = &'a NodeError>,
        key: &LockKey,
    ) -> Option<Self> {
        let error = errors.into_iter().find(|error| error.is_bad_input())?;
        if error.kind() == NodeErrorKind::WrongAddress {
            return Some(Self::Address { reason: error.with_causes() });
        }
        Some(Self::Setting {
            setting: "the lock key",
            value: Shown::quoted(key.as_bytes()).to_string(),
            bound: "in a cluster, a key with a `}` needs a hash tag, as in {order:7}:lock",
        })
    }

    /// Creates the error for when the system gives no random numbers for a lock token.
    pub(crate) fn no_randomness(error: &dyn std::fmt::Display) -> Self {
        let reason = format!(
            "the system gives no random numbers for a token: {error}; permit getrandom(2), or \
             provide /dev/urandom"
        );
        Self::Engine { reason }
    }
}
