//! Sentinels with their servers, and what operators and failures do to them.

use std::rc::Rc;

use super::Server;
use crate::{
    World,
    datacenter::GroupState,
    server::{
        ServerId,
        sentinel::{MASTER_NAME, Opinion, SentinelNode},
    },
    world::WorldState,
};

/// A primary with its replicas, and three sentinels. They never fail over by themselves: the
/// scenario says when.
#[derive(Clone, Debug)]
pub struct SentinelGroup {
    world: Rc<WorldState>,
    index: usize,
}

impl World {
    /// Starts a primary with this many replicas, and three sentinels.
    #[must_use]
    pub fn sentinel_group(&self, replicas: usize) -> SentinelGroup {
        let primary = self.server();
        let state = GroupState {
            newest: opinion(&primary, 0),
            changed_at: 0,
            promotion: None,
            sentinels: Vec::new(),
            servers: vec![primary.id],
        };
        let index = self.state.administer(|datacenter| {
            datacenter.groups.push(state);
            datacenter.groups.len() - 1
        });
        let group = SentinelGroup { world: Rc::clone(&self.state), index };
        (0..replicas).for_each(|_| _ = group.add_replica());
        (0..3).for_each(|_| _ = group.add_sentinel());
        group
    }
}

impl SentinelGroup {
    /// The address with all sentinels. Further settings follow an `&`.
    #[must_use]
    pub fn url(&self) -> String {
        Self::url_of(&self.sentinels())
    }

    /// The address with these sentinels.
    #[must_use]
    pub fn url_of(sentinels: &[Server]) -> String {
        let sentinels: Vec<_> = sentinels.iter().map(Server::address).collect();
        format!("redis-sentinel://{}?master_name={MASTER_NAME}", sentinels.join(","))
    }

    /// The sentinels.
    #[must_use]
    pub fn sentinels(&self) -> Vec<Server> {
        self.handles(|group| group.sentinels.clone())
    }

    /// The primary that the last failover has chosen.
    #[must_use]
    pub fn primary(&self) -> Server {
        self.handles(|group| vec![group.newest.primary]).remove(0)
    }

    /// The other servers, also a former primary that is not demoted yet.
    #[must_use]
    pub fn replicas(&self) -> Vec<Server> {
        let mut servers = self.handles(|group| group.servers.clone());
        servers.retain(|server| *server != self.primary());
        servers
    }

    /// Adds a replica of the primary.
    #[must_use]
    pub fn add_replica(&self) -> Server {
        let replica = self.primary().add_replica();
        self.world.administer(|it| it.groups[self.index].servers.push(replica.id));
        replica
    }

    /// Adds a sentinel, which the others discover at once.
    #[must_use]
    pub fn add_sentinel(&self) -> Server {
        let sentinel = Server::add(&self.world, "sentinel", 26379);
        self.world.administer(|datacenter| {
            let group = &mut datacenter.groups[self.index];
            group.sentinels.push(sentinel.id);
            datacenter.servers[sentinel.id].sentinel = Some(SentinelNode {
                group: self.index,
                opinion: group.newest.clone(),
                former: None,
                missed_since: None,
                is_leading: false,
                primary_run_id: String::new(),
                peers: Vec::new(),
                replicas: 0,
            });
        });
        sentinel
    }

    /// Kills a sentinel, and lets the others forget it, as `SENTINEL RESET` does.
    pub fn remove_sentinel(&self, sentinel: &Server) {
        sentinel.kill();
        self.world.administer(|it| it.groups[self.index].sentinels.retain(|id| *id != sentinel.id));
    }

    /// Lets the sentinels leave out `last-ok-ping-reply`, as a service that imitates them may.
    pub fn hide_pings(&self) {
        for sentinel in self.sentinels() {
            sentinel.configure("hides its pings", |it| it.hides_pings = true);
        }
    }

    /// The first half of [`SentinelGroup::fail_over_to`]: the replica is a primary, but all
    /// sentinels still name the former one. With real sentinels, that lasts for about a second.
    pub fn begin_failover_to(&self, replica: &Server) {
        replica.administer("is promoted by the sentinels", |datacenter| {
            if datacenter.groups[self.index].promotion.is_some() {
                return;
            }
            datacenter.set_primary(replica.id, None);
            datacenter.servers[replica.id].hang_up_all();
            let mut sentinels = datacenter.groups[self.index].sentinels.iter().copied();
            let leader = sentinels.find(|id| datacenter.is_in_contact(*id));
            let leader = leader.expect("a sentinel that can lead");
            datacenter.groups[self.index].promotion = Some((leader, replica.id));
        });
    }

    /// The first sentinel that has contact with the others promotes a replica, with the writes
    /// that it has. A former primary that is alive takes writes for ten more seconds.
    pub fn fail_over_to(&self, replica: &Server) {
        self.begin_failover_to(replica);
        let now = self.world.clock.now();
        let former = self.primary().state().address.clone();
        let mut newest = opinion(replica, 0);
        replica.administer("is announced by the sentinels", |datacenter| {
            let group = &mut datacenter.groups[self.index];
            newest.epoch = group.newest.epoch + 1;
            let (leader, _) = group.promotion.take().expect("a failover that has begun");
            let leader = &mut datacenter.servers[leader];
            leader.switch_to(newest.clone());
            leader.sentinel.as_mut().expect("a sentinel").former =
                Some((former, now + 1_000_000_000));
            datacenter.groups[self.index].newest = newest;
            datacenter.groups[self.index].changed_at = now;
        });
    }

    /// `SENTINEL REMOVE` and `SENTINEL MONITOR` at these sentinels. They then name this primary,
    /// with epoch 0, and announce nothing. They know only the replicas that it has now.
    pub fn monitor(&self, primary: &Server, at: &[Server]) {
        let now = self.world.clock.now();
        let newest = opinion(primary, 0);
        primary.administer("is monitored anew", |datacenter| {
            for sentinel in at {
                let node = datacenter.servers[sentinel.id].sentinel.as_mut().expect("a sentinel");
                node.opinion = newest.clone();
            }
            let replicas = datacenter.servers[primary.id].replication.replicas.keys().copied();
            let group = &mut datacenter.groups[self.index];
            group.servers = replicas.chain([primary.id]).collect();
            group.newest = newest;
            // Sentinels that have just begun to monitor a server do not demote it at once.
            group.changed_at = now;
        });
    }

    fn handles(&self, ids: impl FnOnce(&GroupState) -> Vec<ServerId>) -> Vec<Server> {
        let ids = ids(&self.world.datacenter.borrow().groups[self.index]);
        ids.into_iter().map(|id| Server::of(&self.world, id)).collect()
    }
}

fn opinion(primary: &Server, epoch: u64) -> Opinion {
    Opinion { primary: primary.id, address: primary.state().address.clone(), epoch }
}
