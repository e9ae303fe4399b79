//! Earlier connections whose commands may still arrive at the server.

use std::sync::Arc;

use tenure_core::Timestamp;

use crate::node::LATEST_ARRIVAL;

/// Earlier connections whose commands may still arrive.
#[derive(Debug, Default)]
pub(super) struct OldConnections {
    /// Connections with unanswered commands whose client id is known.
    known: Vec<Peer>,
    /// Until when commands may arrive from connections that cannot be killed, because their client
    /// id is unknown or the user lacks the permission.
    unknown_until: Timestamp,
}

impl OldConnections {
    /// Adds a connection that ended with unanswered commands.
    pub(super) fn add(&mut self, now: Timestamp, peer: Option<Peer>) {
        match peer {
            Some(peer) => self.known.push(peer),
            None => self.unknown_until = now + LATEST_ARRIVAL,
        }
    }

    /// Whether no command of an earlier connection can arrive.
    pub(super) fn is_clear(&self, now: Timestamp) -> bool {
        self.known.is_empty() && !self.has_unknown(now)
    }

    /// The client ids of earlier connections to this server instance. Connections to another
    /// instance ended with it.
    pub(super) fn of(&mut self, instance: &str) -> Vec<i64> {
        self.known.retain(|peer| *peer.instance == *instance);
        self.known.iter().map(|peer| peer.client).collect()
    }

    /// Handles the answer to a kill.
    pub(super) fn settle(&mut self, now: Timestamp, client: i64, is_dead: bool) {
        self.known.retain(|peer| peer.client != client);
        if !is_dead {
            self.add(now, None);
        }
    }

    pub(super) fn has_unknown(&self, now: Timestamp) -> bool {
        now < self.unknown_until
    }
}

/// Identifies a connection on the server. The client id is only valid for one server instance.
#[derive(Clone, Debug)]
pub(super) struct Peer {
    pub(super) instance: Arc<str>,
    pub(super) client: i64,
}
