//! Which locks a listing shows.

use std::time::Duration;

use tenure_core::{KeyPattern, LockKey, Ttl};

use super::request::ListRequest;
use crate::error::ListError;

/// Which locks [`Client::list`](crate::Client::list) shows. By default, all of tenure's locks whose
/// keys begin with the client's prefix.
///
/// ```
/// // The locks of hand-written code, too.
/// let options = tenure::list::ListOptions::new().pattern("lock:order:*").other_libraries(true);
/// ```
#[derive(Clone, Debug, Default)]
#[must_use = "options do nothing until a client lists with them"]
pub struct ListOptions {
    pattern: Option<Vec<u8>>,
    other_libraries: bool,
    only: Option<Vec<LockKey>>,
    unknown_locks: bool,
    granted_within: Duration,
}

impl ListOptions {
    /// Creates the default options.
    pub fn new() -> Self {
        Self::default()
    }

    /// Lists only locks whose keys, after the client's prefix, match this glob.
    ///
    /// As in Redis, `*` matches any bytes, `?` one byte, `[a-z]` one of these, `[^a-z]` any other,
    /// and `\` escapes the next one. The listing reports an invalid pattern.
    pub fn pattern(self, glob: impl AsRef<[u8]>) -> Self {
        Self { pattern: Some(glob.as_ref().to_vec()), ..self }
    }

    /// Also lists the locks of other libraries. Nothing marks their keys, so this needs a
    /// [pattern](Self::pattern), and takes every matching key for a lock if it has a TTL or holds a
    /// short string.
    ///
    /// Without this, another library's lock appears only at a key that tenure has used recently.
    pub fn other_libraries(self, other_libraries: bool) -> Self {
        Self { other_libraries, ..self }
    }

    /// Reads these locks, and searches for no others. The keys include the client's prefix, like
    /// those of an earlier listing.
    ///
    /// A search examines every key of a server. So a program that watches locks among many other
    /// keys can search seldom, and use this in between.
    pub fn only(self, keys: impl IntoIterator<Item = LockKey>) -> Self {
        Self { only: Some(keys.into_iter().collect()), ..self }
    }

    /// Also lists locks whose state is unknown, with the reason in
    /// [`ListedLock::unknown`](super::ListedLock::unknown). These are the locks that too few
    /// servers of a quorum remember, and the keys of [`only`](Self::only) that could not be read.
    ///
    /// A listing that meets such a lock ends with [`ListError::Incomplete`], whether or not this
    /// option is set.
    pub fn unknown_locks(self, unknown_locks: bool) -> Self {
        Self { unknown_locks, ..self }
    }

    /// Also lists the free locks that were last granted less than this time ago. A lock with many
    /// short holds is free at most moments, so a listing would otherwise miss it.
    pub fn granted_within(self, granted_within: Duration) -> Self {
        Self { granted_within, ..self }
    }

    pub(super) fn into_request(
        self,
        prefix: &[u8],
        max_ttl: Ttl,
    ) -> Result<ListRequest, ListError> {
        let Self { pattern, other_libraries, only, unknown_locks, granted_within } = self;
        if other_libraries && pattern.is_none() && only.is_none() {
            let reason =
                "there is none, but the locks of other libraries need one, such as `lock:*`";
            return Err(ListError::InvalidPattern { reason });
        }
        let pattern = KeyPattern::new(prefix, pattern.as_deref().unwrap_or(b"*"));
        let pattern = pattern.map_err(|reason| ListError::InvalidPattern { reason })?;
        Ok(ListRequest { pattern, other_libraries, only, unknown_locks, granted_within, max_ttl })
    }
}
