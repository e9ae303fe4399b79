//! The report about each server.

use std::{fmt, time::Duration};

use crate::error::NodeError;

/// Whether one server of a client would grant locks now. Returned by
/// [`Client::nodes`](crate::Client::nodes) and [`Lock::nodes`](crate::Lock::nodes).
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// for report in client.nodes()? {
///     println!("{} grants locks: {}", report.node, report.trouble.is_none());
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct NodeReport {
    /// The server's address, without user and password.
    pub node: String,
    /// Whether it is an embedded store, not a server.
    pub is_store: bool,
    /// Whether it is one shard of a cluster, so that no other shard can grant its locks. Only
    /// [`Lock::try_primaries`](crate::Lock::try_primaries) tells shards apart.
    pub is_shard: bool,
    /// Whether this call declared the server new, so that it grants locks at once: see
    /// [`Client::open_new`](crate::Client::open_new).
    pub is_opened: bool,
    /// Why the server would grant no locks; `None` if it would.
    pub trouble: Option<NodeError>,
    /// What the server offers; `None` if that could not be tried, or for a store in a file or in
    /// memory.
    pub level: Option<Level>,
    /// The server's `maxmemory-policy`, if it evicts keys when its memory is full. All keys of
    /// tenure but the marker have a TTL, so any such policy may remove a held lock or the record of
    /// a run. `None` if the server evicts nothing, or hides its policy.
    pub eviction_policy: Option<String>,
    /// Whether replication went untested: another client held the lock, so the replicas had no
    /// trial write to acknowledge.
    pub(crate) is_inconclusive: bool,
    pub(crate) confirmers: Confirmers,
}

/// What a client knows about the replicas that confirm its writes at one primary.
#[derive(Clone, Debug, Default)]
pub(crate) struct Confirmers {
    /// The addresses of the counted replicas; `None` if the client waits for a fixed number, has
    /// not reached the primary, or may not run `INFO`.
    pub(crate) counted: Option<Vec<String>>,
    /// Whether no replica is counted, because `WAIT` does not work.
    pub(crate) lacks_wait: bool,
    /// Whether the server lists a replica in a form that the client cannot count.
    pub(crate) has_uncountable: bool,
    /// How long the replicas took to confirm the last write; `None` if they have not confirmed it.
    pub(crate) delay: Option<Duration>,
}

impl NodeReport {
    /// The report about a server that could not be tried.
    pub(crate) fn of_failure(error: NodeError) -> Self {
        Self {
            node: error.node().to_owned(),
            is_store: false,
            is_shard: false,
            is_opened: false,
            trouble: Some(error),
            level: None,
            eviction_policy: None,
            is_inconclusive: false,
            confirmers: Confirmers::default(),
        }
    }
}

/// Which optional features a server offers to this user. The client finds out by trying them, and
/// not from the server's version. Exclusion, fencing tokens and the report of an expired lease are
/// the same at every level.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// for level in client.nodes()?.iter().filter_map(|report| report.level) {
///     println!("level {level:?} loses {}", level.lost().unwrap_or("nothing"));
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Level {
    /// The server notifies waiters, and reports changed keys.
    A,
    /// The server notifies waiters, but does not report changed keys.
    B,
    /// No notifications, so waiters poll.
    C,
}

impl Level {
    /// What does not work at this level, for people; `None` at the best one.
    #[must_use]
    pub const fn lost(self) -> Option<&'static str> {
        match self {
            Self::A => None,
            Self::B => Some(
                "it does not report changed keys, so a holder notices a deleted lock only at its \
                 next renewal",
            ),
            Self::C => Some(
                "it does not notify waiters, so they poll: they get a released lock up to 375 ms \
                 later, and in any order",
            ),
        }
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::A => "A",
            Self::B => "B",
            Self::C => "C",
        })
    }
}
