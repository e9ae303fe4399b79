//! Which server process a connection has met.

use std::{sync::Arc, time::Duration};

use crate::info;

/// What a server reports about its process. Empty if that is not permitted, or if a proxy answers.
#[derive(Clone, Debug, Default)]
pub struct ServerInfo {
    id: Option<Arc<str>>,
    /// How long the process has surely run.
    pub(super) least_uptime: Duration,
    is_kvrocks: bool,
}

impl ServerInfo {
    /// Parses a reply to `INFO` that has the section `server`.
    #[must_use]
    pub fn read(reply: &str) -> Self {
        let seconds = info::number(reply, "uptime_in_seconds").unwrap_or_default();
        // The server subtracts two times in whole seconds, so it may report almost one too many.
        let least_uptime = Duration::from_secs(seconds.saturating_sub(1));
        let is_kvrocks = info::field(reply, "kvrocks_version").is_some();
        Self { id: info::field(reply, "run_id").map(Into::into), least_uptime, is_kvrocks }
    }

    /// Whether a `WAIT` also holds back the replies to the commands that were sent just before it.
    #[must_use]
    pub const fn holds_replies_for_wait(&self) -> bool {
        self.is_kvrocks
    }

    /// The server's `run_id`, which changes at each start.
    #[must_use]
    pub const fn id(&self) -> Option<&Arc<str>> {
        self.id.as_ref()
    }
}
