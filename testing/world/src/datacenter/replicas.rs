//! Moves the writes of primaries to their replicas.

use super::Datacenter;
use crate::{
    server::ServerId,
    time::{Nanos, SECOND},
};

/// The default of `repl-timeout`.
const REPL_TIMEOUT: Nanos = 60 * SECOND;

impl Datacenter {
    /// Makes a server the replica of another, or a primary.
    pub(crate) fn set_primary(&mut self, id: ServerId, primary: Option<ServerId>) {
        if self.servers[id].replication.primary == primary {
            return;
        }
        self.story.tell(|| match primary {
            Some(primary) => {
                format!("{} is a replica of {}", self.servers[id].name, self.servers[primary].name)
            }
            None => format!("{} is a primary", self.servers[id].name),
        });
        self.detach(id);
        self.servers[id].set_primary(primary);
    }

    /// Ends a replica's connection to its primary. What it has not applied is lost to it.
    pub(super) fn detach(&mut self, id: ServerId) {
        let Some(primary) = self.servers[id].replication.primary else { return };
        if let Some(replica) = self.servers[primary].replication.replicas.get_mut(&id) {
            replica.has_left = true;
        }
        self.watch_replicas(primary);
    }

    /// Lets a primary notice which replicas are silent. It lists one until the end of its
    /// connection arrives, or until it times out.
    pub(super) fn watch_replicas(&mut self, primary: ServerId) {
        let now = self.now();
        let mut replicas = std::mem::take(&mut self.servers[primary].replication.replicas);
        replicas.retain(|id, replica| {
            if self.are_in_contact(primary, *id) {
                replica.silent_since = None;
            } else if replica.silent_since.is_none() {
                replica.silent_since = Some(now);
                self.is_due(now + REPL_TIMEOUT);
            }
            let is_closed = replica.has_left && self.has_path(primary, *id);
            !is_closed && replica.silent_since.is_none_or(|since| now < since + REPL_TIMEOUT)
        });
        self.servers[primary].replication.replicas = replicas;
    }

    /// Returns whether any replica got something.
    pub(super) fn replicate_all(&mut self) -> bool {
        let mut has_moved = false;
        for id in 0..self.servers.len() {
            has_moved |= self.replicate(id, self.servers[id].settings.lag);
        }
        has_moved
    }

    /// Gives a replica everything that its primary has, as a planned failover does first.
    pub(crate) fn catch_up(&mut self, id: ServerId) {
        self.replicate(id, 0);
    }

    /// Gives a replica the writes that are at least as old as the lag. Returns whether it got any.
    fn replicate(&mut self, id: ServerId, lag: u64) -> bool {
        let Some(primary) = self.servers[id].replication.primary else { return false };
        if !self.are_in_contact(id, primary) {
            return false;
        }
        let Some(replica) = self.servers[primary].replication.replicas.get(&id) else {
            let mut address = self.servers[id].address.clone();
            if self.servers[id].settings.is_tool {
                address.port = 0;
            }
            let (replication_id, data) = self.servers[primary].attach(id, address);
            self.servers[id].load(replication_id, data);
            return true;
        };
        let due = replica.pending.iter().take_while(|it| self.is_due(it.at + lag)).count();
        let now = self.now();
        for _ in 0..due {
            let replica =
                self.servers[primary].replication.replicas.get_mut(&id).expect("attached");
            let transaction = replica.pending.pop_front().expect("counted");
            replica.acknowledged = transaction.offset;
            replica.acknowledged_at = now;
            self.servers[id].apply(transaction);
        }
        due > 0
    }
}
