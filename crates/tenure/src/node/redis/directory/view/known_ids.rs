//! The ids by which a client recognizes its servers, wherever they move.

use std::collections::BTreeMap;

use tenure_core::Timestamp;

use super::limits::FORGET_AFTER;

/// The ids of a cluster's nodes, or of a primary's sentinels, each with the time at which a server
/// last named it.
#[derive(Clone, Debug, Default)]
pub(in crate::node::redis) struct KnownIds(BTreeMap<String, Timestamp>);

impl KnownIds {
    /// Adds the ids that a trusted node or sentinel has named, and forgets those that were last
    /// named `FORGET_AFTER` ago or earlier.
    pub(super) fn learn<'a>(&mut self, now: Timestamp, ids: impl Iterator<Item = &'a str>) {
        self.0.extend(ids.map(|id| (id.to_owned(), now)));
        self.0.retain(|_, named_at| now.since(*named_at) < FORGET_AFTER);
    }

    #[cfg(test)]
    pub(super) fn all(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn contains(&self, id: &str) -> bool {
        self.0.contains_key(id)
    }

    /// Whether `ids` contains none of the known ids, and so belongs to another deployment. False if
    /// either set is empty, so a service that hides its ids is never taken for a foreign one.
    pub(in crate::node::redis) fn excludes<'a>(&self, ids: impl Iterator<Item = &'a str>) -> bool {
        let mut ids = ids.peekable();
        !self.is_empty() && ids.peek().is_some() && !ids.any(|id| self.contains(id))
    }
}
