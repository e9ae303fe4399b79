//! The prefix that a client puts before its keys.

use tenure_core::{KeyError, LockKey};

/// A client's prefix, which is empty by default.
#[derive(Default)]
pub(crate) struct Prefix {
    bytes: Vec<u8>,
    /// Why a part of the prefix is refused. Setting a prefix cannot fail, so each lock reports it.
    refusal: Option<KeyError>,
}

impl Prefix {
    /// Returns this prefix with `part` at its end. `refusal` is what is wrong with `part`.
    pub(crate) fn followed_by(&self, part: &[u8], refusal: Option<KeyError>) -> Self {
        Self { bytes: [&self.bytes, part].concat(), refusal: self.refusal.clone().or(refusal) }
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the whole key of the lock with this name.
    pub(super) fn key(&self, name: &[u8]) -> Result<LockKey, KeyError> {
        if let Some(refusal) = &self.refusal {
            return Err(refusal.clone());
        }
        // Add no prefix to an empty key, so that it is rejected. An empty key usually comes from a
        // variable that was not set, and must not lock the prefix itself.
        if self.bytes.is_empty() || name.is_empty() {
            return LockKey::new(name);
        }
        LockKey::new([&self.bytes, name].concat())
    }
}
