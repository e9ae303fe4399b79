//! Reading many locks of a table on this host, without changing it.

use std::pin::Pin;

use tenure_core::{LockKey, Sighting};

use crate::error::NodeError;

/// The pending result of a read.
pub(crate) type PendingRead<T> = Pin<Box<dyn Future<Output = Result<T, NodeError>>>>;

/// Read access to a table in memory or in a file. Each call locks the table only briefly.
pub(crate) trait Rows {
    /// Returns one page of keys, from `first` on. Rows with only a fencing token are left out.
    fn keys_from(&self, first: Vec<u8>) -> PendingRead<KeyPage>;

    /// The state of these locks, in the same order.
    fn look_at(&self, keys: Vec<LockKey>) -> PendingRead<Vec<Sighting>>;
}

/// Some of the keys of a server or a table.
#[derive(Debug)]
pub(crate) struct KeyPage {
    pub(crate) keys: Vec<Vec<u8>>,
    /// Where the next page begins; `None` after the last one.
    pub(crate) next: Option<Vec<u8>>,
}

impl KeyPage {
    /// The number of a table's rows that one page covers.
    pub(crate) const ROWS: usize = 256;
}
