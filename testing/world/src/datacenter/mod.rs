//! All servers and proxies of a world, and what passes between them.
//!
//! Servers do not talk to each other over the simulated network. After each event, the datacenter
//! moves to each of them whatever is due: the writes of its primary, the newest map of its cluster,
//! and the decisions of its sentinels.

mod clusters;
mod replicas;
mod sentinels;

use std::{cell::RefCell, rc::Rc};

pub(crate) use self::{clusters::ClusterState, sentinels::GroupState};
use crate::{
    network::{Address, ConnectionId, Direction, Event, Network, Packet, Peer},
    proxy::ProxyNode,
    server::{Output, Redis, ServerId},
    story::Story,
    time::Nanos,
};

#[derive(Debug)]
pub(crate) struct Datacenter {
    pub(crate) network: Rc<RefCell<Network>>,
    pub(crate) story: Story,
    pub(crate) servers: Vec<Redis>,
    pub(crate) proxies: Vec<ProxyNode>,
    pub(crate) clusters: Vec<ClusterState>,
    pub(crate) groups: Vec<GroupState>,
}

impl Datacenter {
    pub(crate) const fn new(network: Rc<RefCell<Network>>, story: Story) -> Self {
        Self {
            network,
            story,
            servers: Vec::new(),
            proxies: Vec::new(),
            clusters: Vec::new(),
            groups: Vec::new(),
        }
    }

    /// Starts a server. Its host is named after its purpose, with a number.
    pub(crate) fn add_server(&mut self, purpose: &str, port: u16) -> ServerId {
        let id = self.servers.len();
        let address = Address { host: format!("{purpose}{id}"), port };
        let mut network = self.network.borrow_mut();
        network.listeners.insert(address.clone(), Peer::Server(id));
        self.servers.push(Redis::new(id, address, network.agenda.clock(), self.story.clone()));
        id
    }

    fn now(&self) -> Nanos {
        self.network.borrow().agenda.now()
    }

    /// Whether this time has come. If not, the datacenter works again then.
    fn is_due(&self, at: Nanos) -> bool {
        let is_due = at <= self.now();
        if !is_due {
            self.network.borrow_mut().agenda.add(at, Event::Tick);
        }
        is_due
    }

    /// Whether a server runs, and has contact with other servers.
    pub(crate) fn is_in_contact(&self, id: ServerId) -> bool {
        self.servers[id].settings.island.is_none() && self.are_in_contact(id, id)
    }

    /// Whether two servers run, and reach each other.
    pub(crate) fn are_in_contact(&self, one: ServerId, other: ServerId) -> bool {
        let runs = |id: ServerId| self.servers[id].is_up && !self.servers[id].is_frozen;
        runs(one) && runs(other) && self.has_path(one, other)
    }

    /// Whether packets pass between the hosts of two servers.
    fn has_path(&self, one: ServerId, other: ServerId) -> bool {
        let is_unplugged = |id| self.network.borrow().is_unplugged(Peer::Server(id));
        self.servers[one].settings.island == self.servers[other].settings.island
            && !is_unplugged(one)
            && !is_unplugged(other)
    }

    /// Hands over the packets that have arrived on a connection.
    pub(crate) fn deliver(&mut self, id: ConnectionId, direction: Direction) {
        let network = &mut *self.network.borrow_mut();
        while let Some((packet, sent)) = network.take_arrived(id, direction) {
            let connection = &mut network.connections[id];
            match (direction, connection.from, connection.to) {
                (Direction::ToClient, Peer::Proxy(proxy), _) => {
                    self.proxies[proxy].receive_from_server(network, id, packet);
                }
                (Direction::ToClient, ..) => connection.receive(packet),
                (_, _, Peer::Server(server)) => self.servers[server].receive(id, packet, sent),
                (_, _, Peer::Proxy(proxy)) => {
                    self.proxies[proxy].receive_from_client(network, id, packet);
                }
                _ => network.send(id, Direction::ToClient, Packet::Refused),
            }
        }
    }

    /// Does everything that is due.
    pub(crate) fn work(&mut self) {
        for id in 0..self.servers.len() {
            self.spread_map(id);
            self.inform_sentinel(id);
            self.watch_replicas(id);
        }
        for group in 0..self.groups.len() {
            self.reconfigure(group);
        }
        // A write may end a WAIT, and the commands behind that may write.
        loop {
            self.servers.iter_mut().for_each(Redis::work);
            if !self.replicate_all() {
                break;
            }
        }
        let mut network = self.network.borrow_mut();
        self.proxies.iter_mut().for_each(|proxy| proxy.work(&mut network));
        for output in self.servers.iter_mut().flat_map(|server| server.outputs.drain(..)) {
            match output {
                Output::Send(id, packet) => network.send(id, Direction::ToClient, packet),
                Output::SendAfter(pause, id, packet) => {
                    network.send_after(pause, id, Direction::ToClient, packet);
                }
                Output::WakeAt(at) => network.agenda.add(at, Event::Tick),
            }
        }
    }

    /// Starts a server that was killed.
    pub(crate) fn start(&mut self, id: ServerId) {
        self.servers[id].start();
        self.rejoin_cluster(id);
    }

    pub(crate) fn kill(&mut self, id: ServerId) {
        self.servers[id].kill();
        self.detach(id);
    }
}
