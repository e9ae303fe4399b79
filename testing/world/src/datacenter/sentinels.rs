//! Spreads the result of a failover among sentinels, and has them reconfigure their servers.

use super::Datacenter;
use crate::{
    server::{
        ServerId,
        sentinel::{Opinion, OtherSentinel},
    },
    time::Nanos,
};

/// Sentinels, and the servers that they monitor.
#[derive(Debug)]
pub(crate) struct GroupState {
    /// The result of the last failover. A sentinel with a lower epoch takes it after its lag.
    pub(crate) newest: Opinion,
    pub(crate) changed_at: Nanos,
    /// The sentinel that leads a failover, and the replica that it has promoted but not announced.
    pub(crate) promotion: Option<(ServerId, ServerId)>,
    pub(crate) sentinels: Vec<ServerId>,
    /// The primary and its replicas.
    pub(crate) servers: Vec<ServerId>,
}

/// Sentinels leave a former primary alone for about this long, and it takes writes meanwhile.
const DEMOTION_DELAY: Nanos = 10_000_000_000;

impl Datacenter {
    pub(super) fn inform_sentinel(&mut self, id: ServerId) {
        let Some(node) = &self.servers[id].sentinel else { return };
        let group = &self.groups[node.group];
        let is_in_contact = self.is_in_contact(id);
        let is_behind = node.opinion.epoch < group.newest.epoch;
        let mut peers = Vec::new();
        for other in group.sentinels.iter().filter(|other| **other != id) {
            let is_up = self.are_in_contact(id, *other);
            let address = self.servers[*other].address.clone();
            peers.push(OtherSentinel { id: *other, address, is_in_contact: is_up });
        }
        let is_leading = group.promotion.is_some_and(|(leader, _)| leader == id);
        let replicas = group.servers.len() - 1;
        let mut primary = node.opinion.primary;
        if is_in_contact
            && is_behind
            && self.is_due(group.changed_at + self.servers[id].settings.lag)
        {
            primary = group.newest.primary;
            self.servers[id].switch_to(group.newest.clone());
        }
        let sees_down = !self.are_in_contact(id, primary);
        let now = self.now();
        let run_id = self.servers[primary].run_id.clone();
        if let Some(node) = &mut self.servers[id].sentinel {
            if !sees_down {
                node.primary_run_id = run_id;
            }
            node.missed_since = sees_down.then(|| node.missed_since.unwrap_or(now));
            node.is_leading = is_leading;
            node.peers = peers;
            node.replicas = replicas;
        }
    }

    /// Lets the servers of a group replicate its primary. Sentinels end the connections of each
    /// server that they reconfigure.
    pub(super) fn reconfigure(&mut self, group: usize) {
        let primary = self.groups[group].newest.primary;
        for index in 0..self.groups[group].servers.len() {
            let id = self.groups[group].servers[index];
            let follows = self.servers[id].replication.primary;
            let is_promoted = self.groups[group].promotion.is_some_and(|(_, it)| it == id);
            if id == primary || is_promoted || follows == Some(primary) || !self.is_in_contact(id) {
                continue;
            }
            if follows.is_some() || self.is_due(self.groups[group].changed_at + DEMOTION_DELAY) {
                self.set_primary(id, Some(primary));
                self.servers[id].hang_up_all();
            }
        }
    }
}
