//! A quorum whose servers a test may kill.

use tenure_testkit::{Server, ServerKind, eventually};

use crate::tool::{PATIENCE, expiry_ms, opened};

/// Five servers of all kinds, each on its own port.
pub(crate) struct Nodes(pub(crate) Vec<Server>);

impl Nodes {
    pub(crate) fn start() -> Self {
        let kinds = ServerKind::ALL.into_iter().cycle().take(5);
        let nodes: Vec<_> = kinds.map(|kind| Server::builder(kind).tcp().start()).collect();
        opened(&nodes);
        Self(nodes)
    }

    /// They have started recently, but have lost no lock.
    pub(crate) fn urls(&self) -> String {
        let urls = self.0.iter().map(|node| format!("{}?durable=yes", node.url()));
        urls.collect::<Vec<_>>().join(",")
    }

    /// When each key expires, in milliseconds since the epoch. Negative if there is no key.
    pub(crate) fn ends(&self, key: &str) -> Vec<i64> {
        self.0.iter().map(|node| expiry_ms(node, key)).collect()
    }

    /// A command begins as soon as a majority has its key.
    pub(crate) fn until_all_have(&self, key: &str) {
        eventually(PATIENCE, "all have the key", || self.ends(key).iter().all(|&end| end > 0));
    }
}
